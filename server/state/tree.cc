#include "server/state/tree.h"

#include <xxhash.h>

#include <algorithm>
#include <unordered_map>
#include <utility>
#include <vector>

#include "proto/base/check.h"
#include "server/state/child_index.h"
#include "server/state/node_slab.h"
#include "server/state/slot_index.h"

namespace topod::state {

namespace {

constexpr uint32_t kNameMask = 0x7fff'ffff;
// A longer name gives its directory an index, because few such names make a long listing.
constexpr size_t kLongNameBytes = 1'024;

uint32_t hash_of_name(NodeSlot parent, std::string_view name) {
  return static_cast<uint32_t>(XXH3_64bits_withSeed(name.data(), name.size(), parent)) & kNameMask;
}

bool needs_annex(const NodeFields& fields) {
  return fields.pzxid != fields.czxid || fields.children_created != 0 ||
         fields.owner_or_ttl_ms != 0 || fields.aversion != 0 || fields.key_base_version != 0 ||
         fields.kind != NodeKind::kPersistent;
}

Node node_with(char* blob, bool has_annex) {
  Node node{};
  node.blob = blob;
  node.has_annex = has_annex;
  return node;
}

}  // namespace

void ReleaseBlob::operator()(char* blob) const { slab->release_blob(node_with(blob, has_annex)); }

std::string_view NodeContent::name() const {
  return NodeSlab::name_of(node_with(blob_.get(), false));
}

NullableBytes NodeContent::data() const { return NodeSlab::data_of(node_with(blob_.get(), false)); }

struct Tree::Impl {
  struct ByName {
    NodeSlab* slab;
    [[nodiscard]] uint32_t hash_of(NodeSlot slot) const { return (*slab)[slot].name_hash; }
    [[nodiscard]] NodeSlot& next_of(NodeSlot slot) const { return (*slab)[slot].next_by_name; }
  };

  struct ById {
    NodeSlab* slab;
    // Fibonacci hashing: close ids get close buckets, and ids with any stride still spread evenly
    // (Knuth 6.4).
    [[nodiscard]] static uint32_t hash(NodeId id) {
      constexpr uint64_t kGoldenRatio = 0x1'9E37'79B9;  // with 32 binary places
      return static_cast<uint32_t>((id.value() * kGoldenRatio) >> 32);
    }
    [[nodiscard]] uint32_t hash_of(NodeSlot slot) const { return hash((*slab)[slot].id); }
    [[nodiscard]] NodeSlot& next_of(NodeSlot slot) const { return (*slab)[slot].next_by_id; }
  };

  NodeSlab slab;
  SlotIndex<ByName> by_name{ByName{&slab}};
  SlotIndex<ById> by_id{ById{&slab}};
  NodeSlot root = kNoNode;
  uint64_t size = 0;
  uint64_t data_bytes = 0;
  uint64_t next_node_id = 1;
  IndexOptions index_options;
  std::unordered_map<NodeSlot, ChildIndex> indices;  // looked up, never iterated
  size_t index_bytes = 0;
  // Counts that have yet to be added to this znode and to all above it. So a change next to the
  // previous one takes constant time at any depth.
  NodeSlot owed_at = kNoNode;
  Subtree owed;

  void link_child(NodeSlot parent, NodeSlot slot);
  void unlink_child(NodeSlot slot);
  void sorted_names(NodeSlot parent, std::vector<std::string_view>& names) const;
  void build_index(NodeSlot parent);
  // Counts changes below `slot` and all above it; modulo 2^64.
  void count_below(NodeSlot slot, uint64_t znodes, uint64_t bytes);
  void add_counts(NodeSlot slot, uint64_t znodes, uint64_t bytes);
  void settle_counts(NodeSlot until);
};

void Tree::Impl::count_below(NodeSlot slot, uint64_t znodes, uint64_t bytes) {
  if (slot == kNoNode) return;
  if (owed_at != kNoNode && slab[slot].parent == owed_at) {
    // The debt moves down to a child, to which it was not owed.
    add_counts(slot, uint64_t{0} - owed.znodes, uint64_t{0} - owed.data_bytes);
  } else {
    settle_counts(slot);
  }
  owed_at = slot;
  owed.znodes += znodes;
  owed.data_bytes += bytes;
}

void Tree::Impl::add_counts(NodeSlot slot, uint64_t znodes, uint64_t bytes) {
  Annex& annex = slab.mutable_annex(slab[slot]);
  annex.znodes_below += znodes;
  annex.data_bytes_below += bytes;
}

// Adds what is owed from `owed_at` upwards, and stops before `until` if that lies on the way.
void Tree::Impl::settle_counts(NodeSlot until) {
  for (; owed_at != until && owed_at != kNoNode; owed_at = slab[owed_at].parent) {
    add_counts(owed_at, owed.znodes, owed.data_bytes);
  }
  if (owed_at == kNoNode) owed = {};
}

void Tree::Impl::sorted_names(NodeSlot parent, std::vector<std::string_view>& names) const {
  const Annex annex = NodeSlab::annex_of(slab[parent]);
  names.reserve(annex.child_count);
  for (NodeSlot at = annex.first_child; at != kNoNode; at = slab[at].next_sibling) {
    names.push_back(NodeSlab::name_of(slab[at]));
  }
  std::sort(names.begin(), names.end());
}

void Tree::Impl::build_index(NodeSlot parent) {
  slab.mutable_annex(slab[parent]).is_indexed = true;
  std::vector<std::string_view> names;
  sorted_names(parent, names);
  ChildIndex& index = indices.try_emplace(parent, index_options.block_bytes).first->second;
  for (const std::string_view name : names) index.insert(name);
  index_bytes += index.memory_bytes();
}

void Tree::Impl::link_child(NodeSlot parent, NodeSlot slot) {
  Annex& above = slab.mutable_annex(slab[parent]);
  Node& node = slab[slot];
  node.next_sibling = above.first_child;
  node.previous_sibling = kNoNode;
  if (above.first_child != kNoNode) slab[above.first_child].previous_sibling = slot;
  above.first_child = slot;
  ++above.child_count;
  const std::string_view name = NodeSlab::name_of(node);
  if (above.is_indexed) {
    ChildIndex& index = indices.at(parent);
    index_bytes -= index.memory_bytes();
    index.insert(name);
    index_bytes += index.memory_bytes();
  } else if (above.child_count >= index_options.min_children || name.size() > kLongNameBytes) {
    build_index(parent);
  }
}

void Tree::Impl::unlink_child(NodeSlot slot) {
  const Node& node = slab[slot];
  Annex& above = slab.mutable_annex(slab[node.parent]);
  if (node.previous_sibling == kNoNode) {
    above.first_child = node.next_sibling;
  } else {
    slab[node.previous_sibling].next_sibling = node.next_sibling;
  }
  if (node.next_sibling != kNoNode) {
    slab[node.next_sibling].previous_sibling = node.previous_sibling;
  }
  --above.child_count;
  if (!above.is_indexed) return;
  ChildIndex& index = indices.at(node.parent);
  index_bytes -= index.memory_bytes();
  index.remove(NodeSlab::name_of(node));
  const size_t few = index_options.min_children / 2;
  if (above.child_count < few && index.encoded_bytes() < few * kLongNameBytes) {
    above.is_indexed = false;
    indices.erase(node.parent);
  } else {
    index_bytes += index.memory_bytes();
  }
}

Tree::Tree() : impl_(std::make_unique<Impl>()) {}
Tree::~Tree() = default;
Tree::Tree(Tree&&) noexcept = default;
Tree& Tree::operator=(Tree&&) noexcept = default;

// ---- reading -------------------------------------------------------------------------------

NodeSlot Tree::find(std::string_view path) const {
  NodeSlot slot = impl_->root;
  if (path.empty() || path == "/") return slot;
  if (path[0] != '/') return kNoNode;
  size_t begin = 1;
  while (slot != kNoNode) {
    const size_t end = path.find('/', begin);
    slot = child(slot, path.substr(begin, end - begin));
    if (end == std::string_view::npos) return slot;
    begin = end + 1;
  }
  return kNoNode;
}

NodeSlot Tree::child(NodeSlot parent, std::string_view name) const {
  return impl_->by_name.find(hash_of_name(parent, name), [&](NodeSlot slot) {
    const Node& node = impl_->slab[slot];
    return node.parent == parent && NodeSlab::name_of(node) == name;
  });
}

NodeSlot Tree::by_id(NodeId id) const {
  return impl_->by_id.find(Impl::ById::hash(id),
                           [&](NodeSlot slot) { return impl_->slab[slot].id == id; });
}

NodeSlot Tree::root() const { return impl_->root; }

NodeFields Tree::fields(NodeSlot slot) const {
  const Node& node = impl_->slab[slot];
  const Annex annex = NodeSlab::annex_of(node);
  return {.id = node.id,
          .czxid = node.czxid,
          .mzxid = node.mzxid,
          .pzxid = annex.pzxid,
          .ctime_ms = node.ctime_ms,
          .mtime_ms = node.mtime_ms,
          .version = node.version,
          .aversion = annex.aversion,
          .children_created = annex.children_created,
          .owner_or_ttl_ms = annex.owner_or_ttl_ms,
          .acl = node.acl,
          .kind = annex.kind,
          .key_base_version = annex.key_base_version};
}

NodeId Tree::id(NodeSlot slot) const { return impl_->slab[slot].id; }

AclId Tree::acl(NodeSlot slot) const { return impl_->slab[slot].acl; }

std::string_view Tree::name(NodeSlot slot) const { return NodeSlab::name_of(impl_->slab[slot]); }

NullableBytes Tree::data(NodeSlot slot) const { return NodeSlab::data_of(impl_->slab[slot]); }

std::string_view Tree::content(NodeSlot slot) const { return NodeSlab::blob_of(impl_->slab[slot]); }

uint32_t Tree::data_length(NodeSlot slot) const {
  return NodeSlab::data_size_of(impl_->slab[slot]);
}

NodeSlot Tree::parent(NodeSlot slot) const { return impl_->slab[slot].parent; }

uint32_t Tree::child_count(NodeSlot slot) const {
  return NodeSlab::annex_of(impl_->slab[slot]).child_count;
}

Stat Tree::stat(NodeSlot slot) const {
  const Node& node = impl_->slab[slot];
  Stat stat;
  stat.czxid = stat.pzxid = node.czxid.value();
  stat.mzxid = node.mzxid.value();
  stat.ctime_ms = node.ctime_ms;
  stat.mtime_ms = node.mtime_ms;
  stat.version = node.version;
  stat.data_length = static_cast<int32_t>(NodeSlab::data_size_of(node));
  if (node.has_annex == 0) return stat;
  const Annex annex = NodeSlab::annex_of(node);
  stat.pzxid = annex.pzxid.value();
  stat.aversion = annex.aversion;
  // The number of creations and deletions of children: a deleted child counts twice.
  stat.cversion = static_cast<int32_t>(2 * static_cast<uint64_t>(annex.children_created) -
                                       static_cast<uint64_t>(annex.child_count));
  stat.ephemeral_owner = annex.kind == NodeKind::kEphemeral ? annex.owner_or_ttl_ms : 0;
  stat.num_children = static_cast<int32_t>(annex.child_count);
  return stat;
}

std::string Tree::path(NodeSlot slot) const {
  if (slot == impl_->root) return "/";
  size_t size = 0;
  for (NodeSlot at = slot; at != impl_->root; at = parent(at)) size += 1 + name(at).size();
  std::string path(size, '/');
  for (NodeSlot at = slot; at != impl_->root; at = parent(at)) {
    const std::string_view component = name(at);
    size -= component.size();
    std::copy(component.begin(), component.end(), path.begin() + static_cast<ptrdiff_t>(size));
    --size;
  }
  return path;
}

void Tree::children(NodeSlot slot, std::vector<std::string_view>& names) const {
  names.clear();
  const ChildIndex* const sorted = index(slot);
  if (sorted == nullptr) return impl_->sorted_names(slot, names);
  names.reserve(child_count(slot));
  std::string_view from;
  do {
    from = sorted->names_from(from, names);
  } while (!from.empty());
}

const ChildIndex* Tree::index(NodeSlot slot) const {
  return NodeSlab::annex_of(impl_->slab[slot]).is_indexed ? &impl_->indices.at(slot) : nullptr;
}

std::string Tree::children_from(NodeSlot slot, std::string_view from,
                                std::vector<NodeSlot>& slots) const {
  slots.clear();
  const ChildIndex* const sorted = index(slot);
  if (sorted == nullptr) {
    for (NodeSlot at = first_child(slot); at != kNoNode; at = next_sibling(at)) {
      if (name(at) >= from) slots.push_back(at);
    }
    return {};
  }
  std::vector<std::string_view> names;
  std::string until(sorted->names_from(from, names));
  // Each lookup misses the cache at the bucket, the slot and the blob. These passes overlap the
  // misses of a whole block.
  const Impl& tree = *impl_;
  for (const std::string_view one : names) tree.by_name.prefetch(hash_of_name(slot, one));
  slots.reserve(names.size());
  for (const std::string_view one : names) {
    slots.push_back(tree.by_name.first(hash_of_name(slot, one)));
    __builtin_prefetch(&tree.slab[slots.back()].blob);
    __builtin_prefetch(&tree.slab[slots.back()].next_by_name);
  }
  for (const NodeSlot first : slots) {
    const Node& node = tree.slab[first];
    __builtin_prefetch(node.blob);
    if (node.next_by_name != kNoNode) __builtin_prefetch(&tree.slab[node.next_by_name].parent);
  }
  for (size_t i = 0; i < names.size(); ++i) slots[i] = child(slot, names[i]);
  return until;
}

NodeSlot Tree::first_child(NodeSlot slot) const {
  return NodeSlab::annex_of(impl_->slab[slot]).first_child;
}

NodeSlot Tree::next_sibling(NodeSlot slot) const { return impl_->slab[slot].next_sibling; }

Tree::Subtree Tree::subtree(NodeSlot slot) const {
  impl_->settle_counts(kNoNode);
  const Annex annex = NodeSlab::annex_of(impl_->slab[slot]);
  return {1 + annex.znodes_below, data_length(slot) + annex.data_bytes_below};
}

uint64_t Tree::size() const { return impl_->size; }
uint64_t Tree::data_bytes() const { return impl_->data_bytes; }
size_t Tree::memory_bytes() const {
  return impl_->slab.memory_bytes() + impl_->by_name.memory_bytes() + impl_->by_id.memory_bytes() +
         impl_->index_bytes;
}
size_t Tree::unused_bytes() const { return impl_->slab.unused_bytes(impl_->size); }
uint64_t Tree::next_node_id() const { return impl_->next_node_id; }
void Tree::set_next_node_id(uint64_t next) { impl_->next_node_id = next; }

// ---- changing ------------------------------------------------------------------------------

void Tree::reserve(uint64_t znodes) {
  const auto slots = static_cast<uint32_t>(std::min<uint64_t>(znodes, kNoNode));
  impl_->by_name.reserve(slots);
  impl_->by_id.reserve(slots);
}

void Tree::renumber(const std::vector<NodeSlot>& order) {
  CHECK(order.size() == impl_->size);
  impl_->by_id = SlotIndex(Impl::ById{&impl_->slab});
  impl_->by_id.reserve(static_cast<uint32_t>(order.size()));
  impl_->next_node_id = 1;
  for (const NodeSlot slot : order) {
    impl_->slab[slot].id = NodeId(impl_->next_node_id++);
    impl_->by_id.insert(slot);
  }
}

NodeSlot Tree::insert(NodeSlot parent, std::string_view name, NullableBytes data,
                      const NodeFields& fields) {
  CHECK((parent == kNoNode) == (impl_->root == kNoNode));
  const uint32_t hash = hash_of_name(parent, name);
  impl_->by_name.prefetch(hash);
  const NodeSlot slot = impl_->slab.allocate();
  Node& node = impl_->slab[slot];
  node = {};
  impl_->slab.store(node, name, data, needs_annex(fields));
  node.id = fields.id;
  set_fields(slot, fields);
  node.parent = parent;
  node.next_sibling = node.previous_sibling = kNoNode;
  node.name_hash = hash & kNameMask;
  impl_->by_id.insert(slot);
  impl_->count_below(parent, 1, NodeSlab::data_size_of(node));
  ++impl_->size;
  impl_->data_bytes += name.size() + data.value_or(std::string_view{}).size();
  if (parent == kNoNode) {
    // Not indexed by name: the root must not be found as a child with an empty name.
    impl_->root = slot;
  } else {
    impl_->link_child(parent, slot);
    impl_->by_name.insert(slot);
  }
  return slot;
}

NodeContent Tree::remove(NodeSlot slot) {
  Node& node = impl_->slab[slot];
  CHECK(child_count(slot) == 0 && slot != impl_->root);
  impl_->data_bytes -= NodeSlab::name_of(node).size() + NodeSlab::data_size_of(node);
  impl_->count_below(node.parent, uint64_t{0} - 1, uint64_t{0} - NodeSlab::data_size_of(node));
  impl_->by_id.remove(slot);
  impl_->by_name.remove(slot);
  impl_->unlink_child(slot);
  NodeContent content;
  content.blob_ = {std::exchange(node.blob, nullptr),
                   ReleaseBlob{&impl_->slab, node.has_annex != 0}};
  impl_->slab.release(slot);
  --impl_->size;
  return content;
}

NodeContent Tree::copy_content(NodeSlot slot) {
  Node copy{};
  impl_->slab.store(copy, name(slot), data(slot));
  NodeContent content;
  content.blob_ = {copy.blob, ReleaseBlob{&impl_->slab, false}};
  return content;
}

void Tree::set_data(NodeSlot slot, NullableBytes data) {
  Node& node = impl_->slab[slot];
  const uint64_t before = NodeSlab::data_size_of(node);
  impl_->slab.store_data(node, data);
  const uint64_t more = NodeSlab::data_size_of(node) - before;  // modulo 2^64
  if (more != 0) impl_->count_below(node.parent, 0, more);
  impl_->data_bytes += more;
}

void Tree::set_fields(NodeSlot slot, const NodeFields& fields) {
  Node& node = impl_->slab[slot];
  CHECK(node.id == fields.id);
  node.czxid = fields.czxid;
  node.mzxid = fields.mzxid;
  node.ctime_ms = fields.ctime_ms;
  node.mtime_ms = fields.mtime_ms;
  node.version = fields.version;
  node.acl = fields.acl;
  if (node.has_annex == 0 && !needs_annex(fields)) return;
  Annex& annex = impl_->slab.mutable_annex(node);
  annex.pzxid = fields.pzxid;
  annex.children_created = fields.children_created;
  annex.owner_or_ttl_ms = fields.owner_or_ttl_ms;
  annex.aversion = fields.aversion;
  annex.kind = fields.kind;
  annex.key_base_version = fields.key_base_version;
}

void Tree::set_index_options(const IndexOptions& options) {
  CHECK(options.min_children >= 2);
  impl_->index_options = options;
  impl_->indices.clear();
  impl_->index_bytes = 0;
  if (impl_->root == kNoNode) return;
  for_each_in_subtree(impl_->root, [&](NodeSlot slot) {
    if (NodeSlab::annex_of(impl_->slab[slot]).is_indexed ||
        child_count(slot) >= options.min_children) {
      impl_->build_index(slot);
    }
    return true;
  });
}

}  // namespace topod::state
