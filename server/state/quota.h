// Quotas: how much may lie below a path, and how much does. A quota on /a/b is made by a client
// as the node /zookeeper/quota/a/b/zookeeper_limits; the node zookeeper_stats beside it shows the
// usage. A znode counts for the nearest quota at or above it and for no other. There is none on
// "/", on /zookeeper and on what lies below it.
//
// All of this follows from the tree, which knows what lies below each znode. Every write pays
// O(depth), and nothing at all until there is a quota; a new quota pays for the quotas below its
// path. One that is deleted and made again does not: by default everybody may do so, and a thousand
// times in one multi. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proto/ids.h"
#include "server/state/tree.h"

namespace topod::state {

inline constexpr std::string_view kQuotaLimitsName = "zookeeper_limits";
inline constexpr std::string_view kQuotaStatsName = "zookeeper_stats";

// -1: no limit. A soft limit only causes a warning; a hard limit replaces it.
struct QuotaLimits {
  int64_t count = -1;
  int64_t bytes = -1;
  int64_t count_hard = -1;
  int64_t bytes_hard = -1;
  bool operator==(const QuotaLimits&) const = default;
};

// Znodes, that of the path itself included, and bytes of their data.
struct QuotaUsage {
  int64_t count = 0;
  int64_t bytes = 0;
  bool operator==(const QuotaUsage&) const = default;
};

struct Quota {
  QuotaLimits limits;
  QuotaUsage usage;
  bool operator==(const Quota&) const = default;
};

enum class QuotaVerdict { kWithin, kOverSoftLimit, kOverHardLimit };

// "count=5,bytes=-1=;byteHardLimit=-1;countHardLimit=10"; what does not parse is no limit.
[[nodiscard]] QuotaLimits parse_quota_limits(std::string_view text);
// Returns the text that ZooKeeper's own setquota writes.
[[nodiscard]] std::string format_quota_limits(const QuotaLimits& limits);
// "count=2,bytes=7"
[[nodiscard]] std::string format_quota_usage(const QuotaUsage& usage);
// Whether `quota` has room for this much more; shrinking is always within.
[[nodiscard]] QuotaVerdict judge(const Quota& quota, const QuotaUsage& more);

// All quotas, by the id of their directory below /zookeeper/quota.
class Quotas {
 public:
  [[nodiscard]] bool empty() const { return quotas_.empty(); }
  [[nodiscard]] const Quota* find(NodeId directory) const;
  [[nodiscard]] auto begin() const { return quotas_.begin(); }
  [[nodiscard]] auto end() const { return quotas_.end(); }

  // The quota that a child of this name counts for, with its directory; or nullptr.
  using Row = std::map<NodeId, Quota>::value_type;
  [[nodiscard]] const Row* governing(const Tree& tree, NodeSlot parent,
                                     std::string_view name) const;

  // To be called after a creation or change of data, and before a removal. Appends the directories
  // whose stats node must be rewritten to `stale`.
  void created(const Tree& tree, NodeSlot slot, std::vector<NodeId>& stale);
  void data_changed(const Tree& tree, NodeSlot slot, uint32_t old_length,
                    std::vector<NodeId>& stale);
  void removing(const Tree& tree, NodeSlot slot, std::vector<NodeId>& stale);

  // Finds all quotas of a tree that has been loaded.
  void rebuild(const Tree& tree);

  // What is remembered of former quotas saves time and has no other effect.
  bool operator==(const Quotas& other) const { return quotas_ == other.quotas_; }

 private:
  [[nodiscard]] Row* governing_row(const Tree& tree, NodeSlot parent, std::string_view name);
  void charge(const Tree& tree, NodeSlot slot, const QuotaUsage& more, std::vector<NodeId>& stale);
  void add(const Tree& tree, NodeSlot limits, std::vector<NodeId>& stale);
  // What counts for a quota on `top`, whose directory is `top_directory`: all that lies there and
  // has no nearer quota. Looks at no more znodes than either of the two subtrees has.
  [[nodiscard]] QuotaUsage measure(const Tree& tree, NodeSlot top, NodeSlot top_directory) const;

  std::map<NodeId, Quota> quotas_;
  // By the id of a znode that had a quota: what would count for it if it still had. Follows all
  // changes, so that the quota can come back without a count.
  std::unordered_map<NodeId, QuotaUsage> former_;
};

}  // namespace topod::state
