// The tree of znodes in memory. It knows structure, data and Stat rules; `evaluate` takes care of
// permissions, sessions, version checks and quotas. Pure; one thread.
//
// Memory limits how large a topology a small machine can hold. So a znode is one slot in a slab
// (links are 32-bit slot numbers) and one blob with name and data (node_slab.h), found by (parent,
// name) and by id through hash chains in the slots (slot_index.h). Target: at most 230 bytes for a
// znode of 100 bytes. A large directory also keeps its names in order (child_index.h).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/codes.h"
#include "proto/ids.h"
#include "proto/records.h"

namespace topod::state {

class ChildIndex;
class NodeSlab;

enum class NodeKind : uint8_t { kPersistent = 0, kEphemeral = 1, kContainer = 2, kTtl = 3 };

// A slot of the slab. It stays the same for the life of a znode and is reused after its deletion.
using NodeSlot = uint32_t;
inline constexpr NodeSlot kNoNode = 0xffffffffU;

// All that is stored of a znode, besides its place in the tree.
struct NodeFields {
  NodeId id;
  Zxid czxid, mzxid, pzxid;
  int64_t ctime_ms = 0, mtime_ms = 0;
  int32_t version = 0;
  int32_t aversion = 0;
  // Children ever created: sequence numbers and the visible cversion
  // (2 * created - present, low 32 bits) come from it. Signed: the root starts at 0 with one
  // child that was never counted. The znode of an etcd lock key has no children, and stores the
  // spelling of the key's name here (etcd/keys.h).
  int64_t children_created = 0;
  int64_t owner_or_ttl_ms = 0;  // session of an ephemeral, time to live of a TTL node, else 0
  AclId acl;
  NodeKind kind = NodeKind::kPersistent;
  // The znode's `version` when it last became an etcd key. etcd clients count from there.
  uint16_t key_base_version = 0;
};

// No result depends on these. Tests lower them, so that small trees have indices with many blocks.
struct IndexOptions {
  // A directory gets an index with so many children (at least 2), and loses it below half as many.
  uint32_t min_children = 512;
  // A name takes four bytes more than its length. With 1, each name has a block of its own.
  uint32_t block_bytes = 2'048;
};

struct ReleaseBlob {
  NodeSlab* slab = nullptr;
  bool has_annex = false;
  void operator()(char* blob) const;
};

// The name and data that a znode had. It holds memory of the tree, and must not outlive the tree.
class NodeContent {
 public:
  [[nodiscard]] std::string_view name() const;
  [[nodiscard]] NullableBytes data() const;

 private:
  friend class Tree;
  std::unique_ptr<char, ReleaseBlob> blob_;
};

class Tree {
 public:
  // A new tree is empty, without even a root; `State::initial` or the loader fills it.
  Tree();
  ~Tree();
  Tree(Tree&&) noexcept;
  Tree& operator=(Tree&&) noexcept;

  // ---- reading -----------------------------------------------------------------------------
  // Exact path; "" and "/" are the root. kNoNode if missing.
  [[nodiscard]] NodeSlot find(std::string_view path) const;
  [[nodiscard]] NodeSlot child(NodeSlot parent, std::string_view name) const;
  [[nodiscard]] NodeSlot by_id(NodeId id) const;  // O(1) expected
  [[nodiscard]] NodeSlot root() const;

  [[nodiscard]] NodeFields fields(NodeSlot slot) const;
  [[nodiscard]] NodeId id(NodeSlot slot) const;
  [[nodiscard]] AclId acl(NodeSlot slot) const;
  // Views of name and data live until the next change of the tree.
  [[nodiscard]] std::string_view name(NodeSlot slot) const;
  [[nodiscard]] NullableBytes data(NodeSlot slot) const;
  // Name and data with their lengths, in one piece: the input of the digest.
  [[nodiscard]] std::string_view content(NodeSlot slot) const;
  [[nodiscard]] uint32_t data_length(NodeSlot slot) const;  // of null: 0
  [[nodiscard]] NodeSlot parent(NodeSlot slot) const;       // of the root: kNoNode
  [[nodiscard]] uint32_t child_count(NodeSlot slot) const;
  [[nodiscard]] Stat stat(NodeSlot slot) const;
  [[nodiscard]] std::string path(NodeSlot slot) const;
  // Names in ascending byte order; views live until the next change of the tree.
  void children(NodeSlot slot, std::vector<std::string_view>& names) const;
  // Of a large directory; null for others.
  [[nodiscard]] const ChildIndex* index(NodeSlot slot) const;
  // Some of the children whose names are `from` or above: all that are below the returned name, or
  // all if that is empty. They are a bounded number, in no defined order.
  std::string children_from(NodeSlot slot, std::string_view from,
                            std::vector<NodeSlot>& slots) const;
  // Children in no defined order, to walk subtrees: first, then next until kNoNode.
  [[nodiscard]] NodeSlot first_child(NodeSlot slot) const;
  [[nodiscard]] NodeSlot next_sibling(NodeSlot slot) const;
  // Calls visit(slot) for a znode and all below it, parents first; where it returns false, what
  // lies below is left out. Needs no stack: a path may have half a million components.
  template <class Visit>
  void for_each_in_subtree(NodeSlot top, Visit visit) const {
    NodeSlot slot = top;
    bool descend = visit(slot);
    while (true) {
      NodeSlot next = descend ? first_child(slot) : kNoNode;
      while (next == kNoNode) {
        if (slot == top) return;
        next = next_sibling(slot);
        if (next == kNoNode) slot = parent(slot);
      }
      slot = next;
      descend = visit(slot);
    }
  }
  // A znode and all below it; kept up to date by every change, so that nobody has to walk.
  struct Subtree {
    uint64_t znodes = 0;
    uint64_t data_bytes = 0;
  };
  [[nodiscard]] Subtree subtree(NodeSlot slot) const;

  [[nodiscard]] uint64_t size() const;        // znodes, the permanent ones included
  [[nodiscard]] uint64_t data_bytes() const;  // approximate: paths are not counted, names are
  // Allocated for slots, blobs, hash tables and child indices. O(1).
  [[nodiscard]] size_t memory_bytes() const;
  // Of these, the free places that deleted znodes have left in pages. O(1).
  [[nodiscard]] size_t unused_bytes() const;
  [[nodiscard]] uint64_t next_node_id() const;
  void set_next_node_id(uint64_t next);

  // ---- changing ----------------------------------------------------------------------------
  // Makes room in the indices for so many znodes: inserting them then takes a third less time.
  void reserve(uint64_t znodes);
  // Adds a child with these fields (their id included) without changing the parent's fields.
  // `name` must not exist there.
  NodeSlot insert(NodeSlot parent, std::string_view name, NullableBytes data,
                  const NodeFields& fields);
  // The znode must have no children and not be the root. Its content is moved out, not copied.
  NodeContent remove(NodeSlot slot);
  [[nodiscard]] NodeContent copy_content(NodeSlot slot);
  void set_data(NodeSlot slot, NullableBytes data);
  // All fields may be changed except for `id`.
  void set_fields(NodeSlot slot, const NodeFields& fields);
  // Gives the znodes the ids from 1 on, in this order. It must list all of them, parents first.
  void renumber(const std::vector<NodeSlot>& order);
  // Builds all indices again.
  void set_index_options(const IndexOptions& options);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace topod::state
