// What a copy from or to ClickHouse Keeper must know about that server.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// On Keeper, this subtree belongs to the server. Elsewhere it is ordinary data.
inline constexpr std::string_view kKeeperPath = "/keeper";

// Whether ClickHouse reads this znode to learn of Keeper's protocol extensions. It cannot use any
// other server that has a copy.
[[nodiscard]] bool announces_keeper(std::string_view path);
// Returns the warning for such a znode that a copy leaves out.
[[nodiscard]] std::string skipped_announcement_text(const std::string& path);

// The values are bits in the first byte of Keeper's feature flags.
enum class KeeperFeature : uint8_t { kMultiRead = 0x40, kPersistentWatches = 0x01 };
// Returns false for a Keeper without this feature, which would end the session on such a request.
[[nodiscard]] Result<bool> may_send(Znodes& znodes, KeeperFeature feature);

// Finds a sequence counter on Keeper, whose Stat gives only bounds: its cversion also counts
// updates of children, and lacks the deletions from before a conversion of ZooKeeper's data.
//
// Each probe is a multi that always fails, so it changes nothing and fires no watch. It creates
// `stride` sequential children, and then children with names that are `stride` numbers apart. The
// first name that already exists shows in which interval the counter is. The class is pure.
class KeeperCounterSearch {
 public:
  // The counter is known to be `at_least` or more.
  KeeperCounterSearch(const std::string& path, const Stat& stat, int64_t at_least);

  [[nodiscard]] bool is_done() const { return low_ >= high_; }
  // Returns the counter after a complete search, and otherwise an upper bound.
  [[nodiscard]] int64_t upper_bound() const { return high_; }

  [[nodiscard]] client::Request probe() const;
  // Returns false if the results tell nothing, for example because of an ACL.
  [[nodiscard]] bool take(const std::vector<client::MultiResult>& results);

 private:
  std::string prefix_;
  int64_t low_;
  int64_t high_;
  // The first probe tests only the value that ZooKeeper's rule gives.
  std::optional<int64_t> guess_;
  int64_t stride_ = 1;
  int64_t intervals_ = 1;
};

}  // namespace topod::ctl
