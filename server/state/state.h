// The replicated state: everything that follows from the log, and nothing else. Equal logs give
// equal states, digests included. Only the loader and `evaluate` change it. One thread owns it (the
// loop); nothing here blocks.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "server/state/acl.h"
#include "server/state/digest.h"
#include "server/state/quota.h"
#include "server/state/sessions.h"
#include "server/state/tree.h"
#include "server/state/work_meter.h"

namespace topod::state {

// The newest feature level that this binary knows. A new ensemble starts at it, and an upgraded one
// rises to it with featureLevelMax. A state with a higher one is refused.
inline constexpr uint32_t kFeatureLevel = 7;
// What every ensemble begins with, for ever: old and new binaries may found one together. It rises
// by an entry, once all members understand more.
inline constexpr uint32_t kFirstFeatureLevel = 1;

// From this level on, the members are part of the state, and can be changed (configuration.h).
inline constexpr uint32_t kConfigurationLevel = 2;
// From this level on, subjects of certificates in access control lists may be written in any way.
inline constexpr uint32_t kSubjectsLevel = 4;
// From this level on, a znode that gets data in place of null is an etcd key at version 1.
inline constexpr uint32_t kKeyVersionLevel = 6;

// What has changed since the last `clear`: keys only, the after-images are read from the state
// at the end of the turn, so that a znode touched a hundred times in a turn is written once.
// May name a key twice; the reader of the list removes duplicates.
struct Changes {
  std::vector<NodeId> nodes;  // changed, or gone if the tree no longer has them
  std::vector<AclId> acls;
  std::vector<SessionId> sessions;
  std::vector<ServerId> members;
  std::vector<SessionId> revoked;  // of the sessions: leases that their clients have given back
  [[nodiscard]] bool empty() const {
    return nodes.empty() && acls.empty() && sessions.empty() && members.empty();
  }
  void add(NodeId id) { append(nodes, id); }
  void add(AclId id) { append(acls, id); }
  void add(SessionId id) { append(sessions, id); }
  void add(ServerId id) { append(members, id); }
  void clear() {
    nodes.clear();
    acls.clear();
    sessions.clear();
    members.clear();
    revoked.clear();
  }

 private:
  template <class Id>
  static void append(std::vector<Id>& ids, Id id) {
    if (ids.empty() || ids.back() != id) ids.push_back(id);
  }
};

// What is known of rows that are loaded.
enum class Rows : uint8_t {
  kDoubtful,
  // The state is only used if they add up to the digest of the one that they were taken from. In
  // that one no name and no id was twice, so they are not looked for.
  kSummed,
};

class State {
 public:
  Tree tree;
  AclTable acls;
  Sessions sessions;
  std::map<ServerId, Member> members;
  Digest digest;
  Zxid applied;  // the last entry evaluated
  // The last one that has changed a znode; derived from the tree: its greatest mzxid or pzxid.
  Zxid changed;
  uint32_t feature_level = kFirstFeatureLevel;

  // Containers and TTL nodes, for the reaper; derived from the tree.
  std::map<NodeId, NodeKind> reapable;
  // Where deleted keys are listed for clients of etcd (etcd/deletions.h); derived from the tree.
  NodeId deletions;
  // Limits and usage; derived from the tree.
  Quotas quotas;
  // Writes that exceeded a soft quota limit, counted by this process: not replicated.
  uint64_t soft_quota_excesses = 0;
  // The directory of the quota that the last of them exceeded.
  NodeId last_soft_quota_excess;

  Changes changes;
  // Of this process: not replicated, stored or part of the digest. Assigning another state to this
  // one replaces the total and the listener too.
  mutable WorkMeter work;

  // The list that callers are checked against: what it grants, at this feature level.
  [[nodiscard]] const Acl& checked_acl(AclId id) const {
    return feature_level >= kSubjectsLevel ? acls.meant(id) : acls.get(id);
  }

  // A state as it is before the first entry: root, /zookeeper, /zookeeper/quota,
  // /zookeeper/config, with the Stats that ZooKeeper gives them. All of it is in `changes`.
  [[nodiscard]] static State initial();

  // ---- loading, in this order: acls, nodes, sessions, members, finish -------------------------
  // Functions without a `why` leave their errors to `finish_loading`.
  void load_acl(AclId id, Acl acl);
  // Parent before child; the root has parent id 0 and an empty name. False: the row is invalid (no
  // parent, a duplicate name, an unknown ACL), and `why` says so.
  [[nodiscard]] bool load_node(NodeId parent, std::string_view name, NullableBytes data,
                               const NodeFields& fields, std::string& why,
                               Rows rows = Rows::kDoubtful);
  void load_session(Session session);
  void load_member(Member member);
  // Rebuilds what is derived from the rows (ephemerals, reapable, quotas) and the digest.
  [[nodiscard]] bool finish_loading(Zxid applied, uint64_t next_node_id, uint32_t acl_counter,
                                    uint32_t level, std::string& why);

 private:
  [[nodiscard]] bool adopt_node(NodeSlot slot, std::string& why);

  std::string load_error_;  // of the first invalid row
};

// Computes the digest from scratch; `State::digest` must always equal it.
[[nodiscard]] Digest recompute_digest(const State& state);

}  // namespace topod::state
