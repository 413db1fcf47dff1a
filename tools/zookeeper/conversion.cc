#include "tools/zookeeper/conversion.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "proto/limits.h"
#include "server/state/path.h"
#include "server/state/takeover.h"

namespace topod::zookeeper {

namespace {

using state::kNoNode;
using state::NodeFields;
using state::NodeKind;
using state::NodeSlot;

constexpr int64_t kTtlMask = (int64_t{1} << 40) - 1;
constexpr int64_t kOldTtlMask = (int64_t{1} << 60) - 1;  // of ZooKeeper 3.5.3
// Whoever still takes itself for the owner of an ephemeral has given up by then.
constexpr int32_t kOrphansTimeoutMs = limits::kMaxSessionTimeoutTicks * limits::kTickTimeMs;
// What a request takes beside the data.
constexpr size_t kRequestBytes = 4'096;

// ZooKeeper's sequence counter has 32 bits. It sticks at 2147483647 and hands out that number again
// and again; in old versions it wraps to negative numbers. The result is above every number used.
int64_t unstuck(int64_t counter) {
  if (counter == INT32_MAX) return counter + 1;
  return counter < 0 ? static_cast<uint32_t>(counter) : counter;
}

class Conversion {
 public:
  Conversion(Rebuilt rebuilt, const Report& report, int32_t max_frame_bytes)
      : report_(report),
        zxid_(rebuilt.zxid),
        max_frame_bytes_(static_cast<size_t>(max_frame_bytes)) {
    state_.tree = std::move(rebuilt.tree.tree);
    state_.acls = std::move(rebuilt.tree.acls);
    for (const auto& [id, timeout_ms] : rebuilt.tree.sessions()) {
      if (id > 0)
        state_.sessions.insert(
            {SessionId(id), timeout_ms, state::zookeeper_password(SessionId(id)), {}, {}});
      else
        lost_sessions_.push_back(id);
    }
    while (state_.sessions.find(orphans_) != nullptr) orphans_ = SessionId(orphans_.value() + 1);
  }

  Result<state::State> run() {
    if (zxid_ <= Zxid{}) return damaged("the ZooKeeper data contains no transactions");
    make_permanent_nodes();
    const std::vector<NodeSlot> order = sorted_slots();
    state_.tree.renumber(order);
    old_acls_ = std::exchange(state_.acls, {});
    for (const NodeSlot slot : order) convert(slot);
    report_findings();
    if (orphans_count_ > 0) {
      state_.sessions.insert({orphans_, kOrphansTimeoutMs, orphans_secret(), {}, {}});
    }
    state_.acls.purge_unreferenced();
    std::string why;
    if (!state_.finish_loading(zxid_, state_.tree.next_node_id(), state_.acls.counter(),
                               state::kFeatureLevel, why)) {
      return damaged(why);
    }
    count_quotas();
    state_.digest = state::recompute_digest(state_);
    return std::move(state_);
  }

 private:
  AclId acquire(const state::Acl& acl) {
    bool added = false;
    return state_.acls.acquire(acl, added);
  }

  NodeSlot make_node(std::string_view path, int32_t version, int32_t perms) {
    NodeFields fields;
    fields.id = NodeId(state_.tree.next_node_id());
    fields.version = fields.aversion = version;
    fields.acl = acquire(state::world_acl(perms));
    state_.tree.set_next_node_id(fields.id.value() + 1);
    return state_.tree.insert(state_.tree.find(state::parent_path(path)),
                              state::last_component(path), "", fields);
  }

  // What a server of topod shows in the znode of the configuration is its own.
  void make_permanent_nodes() {
    state::Tree& tree = state_.tree;
    for (const std::string_view path : {state::kZookeeperPath, state::kQuotaPath}) {
      if (tree.find(path) == kNoNode) make_node(path, 0, kPermAll);
    }
    const NodeSlot theirs = tree.find(state::kConfigPath);
    if (theirs != kNoNode && tree.child_count(theirs) == 0) {
      if (tree.acl(theirs) != AclId{}) state_.acls.release(tree.acl(theirs));
      tree.remove(theirs);
    }
    if (tree.find(state::kConfigPath) == kNoNode) make_node(state::kConfigPath, -1, kPermRead);
  }

  // The ids of znodes and ACLs are part of the digest. They follow this order, because the order in
  // ZooKeeper's files differs between servers that have the same tree.
  [[nodiscard]] std::vector<NodeSlot> sorted_slots() const {
    const state::Tree& tree = state_.tree;
    std::vector<NodeSlot> order = {tree.root()};
    order.reserve(tree.size());
    std::vector<std::string_view> names;
    for (size_t i = 0; i < order.size(); ++i) {
      const NodeSlot parent = order[i];
      if (tree.child_count(parent) == 0) continue;
      names.clear();
      tree.children(parent, names);
      for (const std::string_view name : names) order.push_back(tree.child(parent, name));
    }
    return order;
  }

  AclId acquire_renumbered(AclId old) {
    const auto [known, is_new] = new_acl_ids_.try_emplace(old);
    if (is_new) return known->second = acquire(old_acls_.get(old));
    state_.acls.acquire(known->second);
    return known->second;
  }

  void convert(NodeSlot slot) {
    NodeFields fields = state_.tree.fields(slot);
    const int64_t owner = std::exchange(fields.owner_or_ttl_ms, 0);
    if (owner == kContainerOwner) {
      fields.kind = NodeKind::kContainer;
    } else if (is_ttl_owner(owner)) {
      fields.kind = NodeKind::kTtl;
      fields.owner_or_ttl_ms = owner & kTtlMask;
    } else if (owner < 0 && !is_lost_session(owner)) {
      fields.kind = NodeKind::kTtl;
      fields.owner_or_ttl_ms = owner & kOldTtlMask;
    } else if (owner != 0 && state_.tree.child_count(slot) == 0) {
      fields.kind = NodeKind::kEphemeral;
      const bool is_kept = state_.sessions.find(SessionId(owner)) != nullptr;
      if (!is_kept) ++orphans_count_;
      fields.owner_or_ttl_ms = is_kept ? owner : orphans_.value();
    } else if (owner != 0) {
      ++parents_count_;
    }
    if (fields.acl == AclId{}) {
      fields.acl = acquire(state::world_acl(0));
      if (closed_count_++ == 0) first_closed_ = state_.tree.path(slot);
    } else {
      fields.acl = acquire_renumbered(fields.acl);
    }
    fields.children_created = unstuck(fields.children_created);
    state_.tree.set_fields(slot, fields);
    if (state_.tree.data_length(slot) > longest_bytes_) {
      longest_bytes_ = state_.tree.data_length(slot);
      longest_ = slot;
    }
  }

  [[nodiscard]] bool is_lost_session(int64_t id) const {
    return std::binary_search(lost_sessions_.begin(), lost_sessions_.end(), id);
  }

  void report_findings() const {
    if (!lost_sessions_.empty()) {
      report_(
          fmt::format("{} sessions have ids that topod cannot keep, such as those from server ids "
                      "above 127. Their clients get new sessions",
                      lost_sessions_.size()));
    }
    if (orphans_count_ > 0) {
      report_(
          fmt::format("{} ephemeral znodes have no session that is kept. They are deleted {} s "
                      "after the server starts",
                      orphans_count_, kOrphansTimeoutMs / 1'000));
    }
    if (parents_count_ > 0) {
      report_(
          fmt::format("{} ephemeral znodes have children and become persistent", parents_count_));
    }
    if (closed_count_ > 0) {
      report_(
          fmt::format("the ACLs of {} znodes are lost, starting with {}. Only the superuser can "
                      "access them until they get new ACLs",
                      closed_count_, first_closed_));
    }
    if (longest_bytes_ + kRequestBytes > max_frame_bytes_) {
      report_(
          fmt::format("{} holds {} bytes: to write that much again, raise jute.maxbuffer in "
                      "topod's configuration",
                      state_.tree.path(longest_), longest_bytes_));
    }
  }

  // ZooKeeper changes these texts without logging it.
  void count_quotas() {
    for (const auto& [directory, quota] : state_.quotas) {
      const NodeSlot stats =
          state_.tree.child(state_.tree.by_id(directory), state::kQuotaStatsName);
      if (stats != kNoNode) state_.tree.set_data(stats, state::format_quota_usage(quota.usage));
    }
  }

  // Nobody may go on with that session. Each voter must find the same secret, and nobody else can:
  // one would have to know every znode and list.
  [[nodiscard]] state::Secret orphans_secret() const {
    const state::Digest digest = state::recompute_digest(state_);
    const std::array<uint64_t, 2> known = {digest.high(), digest.low()};
    std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
    EVP_Digest(known.data(), sizeof known, hash.data(), nullptr, EVP_sha256(), nullptr);
    state::Secret secret;
    std::copy_n(hash.begin(), secret.size(), secret.begin());
    return secret;
  }

  const Report& report_;
  const Zxid zxid_;
  const size_t max_frame_bytes_;
  state::State state_;
  state::AclTable old_acls_;
  std::unordered_map<AclId, AclId> new_acl_ids_;
  std::vector<int64_t> lost_sessions_;  // topod's ids are positive
  SessionId orphans_{1};                // older than any that topod will make
  uint64_t orphans_count_ = 0;
  uint64_t parents_count_ = 0;
  uint64_t closed_count_ = 0;
  std::string first_closed_;
  uint32_t longest_bytes_ = 0;
  NodeSlot longest_ = kNoNode;
};

}  // namespace

Result<state::State> convert(Rebuilt rebuilt, const Report& report, int32_t max_frame_bytes) {
  return Conversion(std::move(rebuilt), report, max_frame_bytes).run();
}

}  // namespace topod::zookeeper
