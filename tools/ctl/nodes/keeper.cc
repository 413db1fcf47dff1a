#include "tools/ctl/nodes/keeper.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr const char* kKeeperFlagsPath = "/keeper/feature_flags";
// A probe has at most twice as many operations, and covers the square of this number.
constexpr int64_t kProbeStrideMax = 1'024;

}  // namespace

bool announces_keeper(std::string_view path) {
  return path == kKeeperFlagsPath || path == "/keeper/api_version";
}

std::string skipped_announcement_text(const std::string& path) {
  return path + " is not copied, because ClickHouse would take the target for a Keeper";
}

Result<bool> may_send(Znodes& znodes, KeeperFeature feature) {
  if (!znodes.client().is_keeper()) return true;
  const auto flags = TRY(znodes.get_if_there(kKeeperFlagsPath));
  return flags && !flags->bytes().empty() && (flags->bytes()[0] & static_cast<int>(feature)) != 0;
}

KeeperCounterSearch::KeeperCounterSearch(const std::string& path, const Stat& stat,
                                         int64_t at_least)
    : prefix_(join_path(path, "topoctl-probe-")),
      // The server's own children of the root are not counted.
      low_(std::max<int64_t>(at_least, path == "/" ? 0 : stat.num_children)),
      high_(std::max<int64_t>(low_, static_cast<uint32_t>(stat.cversion))),
      guess_(children_created(stat)) {}

client::Request KeeperCounterSearch::probe() const {
  const auto create = [](const std::string& path, CreateMode mode) {
    return client::without_stat(client::create_request(path, "", {.mode = mode}));
  };
  std::vector<client::Request> operations(static_cast<size_t>(stride_),
                                          create(prefix_, CreateMode::kEphemeralSequential));
  for (int64_t i = 1; i <= intervals_; ++i) {
    const int64_t last = guess_.value_or(low_) + i * stride_ - 1;
    operations.push_back(create(fmt::format("{}{:010}", prefix_, last), CreateMode::kEphemeral));
  }
  // This operation fails if no other has.
  operations.push_back(operations.back());
  return client::multi_request(operations);
}

bool KeeperCounterSearch::take(const std::vector<client::MultiResult>& results) {
  const auto failed =
      std::ranges::find(results, ErrorCode::kNodeExists, &client::MultiResult::error);
  const int64_t interval = failed - results.begin() - stride_;
  if (failed == results.end() || interval < 0) return false;
  const int64_t first = guess_.value_or(low_) + interval * stride_;
  if (interval >= intervals_) {
    if (!guess_) low_ = first;
    stride_ = intervals_ = std::min(2 * stride_, kProbeStrideMax);
  } else if (stride_ == 1) {
    low_ = high_ = first;
  } else {
    low_ = first;
    // This bound ends the search although clients keep creating children.
    high_ = std::min(high_, first + stride_ - 1);
    intervals_ = std::exchange(stride_, 1);
  }
  guess_.reset();
  return true;
}

}  // namespace topod::ctl
