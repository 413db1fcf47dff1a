#include "tools/ctl/nodes/sequence.h"

#include <algorithm>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

// Of one transaction: others have their turn in between.
constexpr size_t kMultiBytes = size_t{64} * 1024;
constexpr size_t kBytesPerChild = 100;  // beside its path, which is there twice
constexpr const char* kPassingChild = "topoctl-counts";

int64_t children_per_multi(const std::string& parent) {
  return static_cast<int64_t>(kMultiBytes / (2 * parent.size() + kBytesPerChild)) + 1;
}

std::vector<client::Request> passing_children(const std::string& parent, int64_t count) {
  const std::string path = join_path(parent, kPassingChild);
  std::vector<client::Request> operations;
  operations.reserve(static_cast<size_t>(count) * 2);
  for (int64_t i = 0; i < count; ++i) {
    operations.push_back(client::create_request(path, std::nullopt, {}));
    operations.push_back(client::remove_request(path, kAnyVersion));
  }
  return operations;
}

}  // namespace

std::optional<client::Request> counting_request(const std::string& path, int64_t count,
                                                int64_t wanted) {
  if (wanted - count > children_per_multi(path)) return std::nullopt;
  return client::multi_request(passing_children(path, wanted - count));
}

Result<std::optional<LowCount>> count_up(Znodes& znodes, const std::string& path, int64_t wanted) {
  for (int64_t before = -1;;) {
    const auto stat = TRY(znodes.exists(path));
    if (!stat) return LowCount{0, "the znode was removed in the meantime"};
    const int64_t count = children_created(*stat);
    if (count >= wanted) return std::optional<LowCount>();
    if (wanted - count > kCountedUpMax) return LowCount{count, kTooFarToCount};
    if (count <= before)
      return LowCount{count, "the server does not assign sequence numbers as ZooKeeper does"};
    before = count;
    const int64_t step = std::min(wanted - count, children_per_multi(path));
    const auto done = znodes.client().multi(passing_children(path, step));
    if (done) continue;
    if (done.error().failure != client::Failure::kRefused) {
      return tl::unexpected(done.error());
    }
    return LowCount{count, Failure(done.error()).what};
  }
}

}  // namespace topod::ctl
