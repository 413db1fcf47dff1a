// All changes that evaluation makes to the tree go through here. Keeps what is derived from the
// tree up to date (digest, list of changes, ephemerals of sessions, containers and TTL nodes,
// quotas), and can undo a multi in which an operation fails. Lives for the evaluation of one entry.
// Pure.
#pragma once

#include <string_view>
#include <vector>

#include "server/state/state.h"

namespace topod::state {

// The data version of znodes that only servers write. No client can give a znode this version.
inline constexpr int32_t kServerOwnedVersion = -1;

class TreeWriter {
 public:
  explicit TreeWriter(State& state) : state_(state), tree_(state.tree) {}
  TreeWriter(const TreeWriter&) = delete;
  TreeWriter& operator=(const TreeWriter&) = delete;
  ~TreeWriter();

  // The id of this list, with one reference for the caller to hand on.
  [[nodiscard]] AclId intern(const Acl& acl);

  // Takes over a reference on the list of `fields`.
  NodeSlot create(NodeSlot parent, std::string_view name, NullableBytes data,
                  const NodeFields& fields);
  // Like `create`, but assigns the id and counts the child in its parent. Raises no watch event.
  NodeSlot add_child(NodeSlot parent, std::string_view name, NullableBytes data, NodeFields fields);
  void remove(NodeSlot slot);
  void remove_subtree(NodeSlot top);
  void set_data(NodeSlot slot, NullableBytes data);
  // Takes over a reference on the new list if it is another one. The id stays.
  void set_fields(NodeSlot slot, const NodeFields& fields);

  // From here on, changes can be undone.
  void begin();
  // Makes room in the journal for so many more changes.
  void reserve(size_t changes);
  // Restores the state as it was at `begin`, counters and digest included.
  void roll_back();

 private:
  // How to undo one change. Znodes are named by id: a slot may have been reused since.
  struct Step {
    enum class Kind : uint8_t { kCreated, kRemoved, kDataSet, kFieldsSet };
    Kind kind;
    NodeId parent;
    NodeFields fields;  // before the change; for a creation only the id
    NodeContent content;
  };
  struct Beginning {
    Digest digest;
    uint64_t next_node_id = 0;
    uint32_t acl_counter = 0;
    size_t changed_nodes = 0;
    size_t changed_acls = 0;
    uint64_t soft_quota_excesses = 0;
    NodeId last_soft_quota_excess;
  };

  Step& remember(Step::Kind kind, NodeSlot slot);
  void take_back(const Step& step);
  void enlist(NodeSlot slot);
  void delist(NodeSlot slot);
  void rewrite_stale_stats();

  State& state_;
  Tree& tree_;
  std::vector<NodeId> stale_;  // directories of quotas whose stats node is out of date
  bool journaling_ = false;
  bool taking_back_ = false;
  Beginning beginning_;
  std::vector<Step> journal_;
};

}  // namespace topod::state
