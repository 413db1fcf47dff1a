#include "server/state/tree.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/base/check.h"
#include "server/state/node_slab.h"
#include "server/state/slot_index.h"

namespace topod::state {

namespace {

constexpr uint32_t kNameMask = 0x7fff'ffff;

uint32_t hash_of_name(NodeSlot parent, std::string_view name) {
  return static_cast<uint32_t>(XXH3_64bits_withSeed(name.data(), name.size(), parent)) & kNameMask;
}

bool needs_annex(const NodeFields& fields) {
  return fields.pzxid != fields.czxid || fields.children_created != 0 ||
         fields.owner_or_ttl_ms != 0 || fields.aversion != 0 ||
         fields.kind != NodeKind::kPersistent;
}

// The names of a large directory often begin alike, and lie far apart in memory. So they are sorted
// by the eight bytes behind their common beginning, and compared whole only where those are equal.
void sort_names(std::vector<std::string_view>& names) {
  constexpr size_t kFew = 128;
  if (names.size() < kFew) {
    std::sort(names.begin(), names.end());
    return;
  }
  std::string_view common = names.front();
  for (const std::string_view name : names) {
    const auto end = std::mismatch(common.begin(), common.end(), name.begin(), name.end()).first;
    common = common.substr(0, static_cast<size_t>(end - common.begin()));
  }
  std::vector<std::pair<uint64_t, std::string_view>> keyed;
  keyed.reserve(names.size());
  for (const std::string_view name : names) {
    uint64_t key = 0;
    for (size_t at = common.size(); at < common.size() + sizeof key; ++at) {
      key = key << 8 | (at < name.size() ? static_cast<uint8_t>(name[at]) : 0);
    }
    keyed.emplace_back(key, name);
  }
  std::sort(keyed.begin(), keyed.end());
  std::transform(keyed.begin(), keyed.end(), names.begin(),
                 [](const auto& item) { return item.second; });
}

}  // namespace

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

  void link_child(NodeSlot parent, NodeSlot slot);
  void unlink_child(NodeSlot slot);
  // Counts changes below `slot` and all above it; modulo 2^64.
  void count_below(NodeSlot slot, uint64_t znodes, uint64_t bytes);
};

void Tree::Impl::count_below(NodeSlot slot, uint64_t znodes, uint64_t bytes) {
  for (; slot != kNoNode; slot = slab[slot].parent) {
    Annex& annex = slab.mutable_annex(slab[slot]);
    annex.znodes_below += znodes;
    annex.data_bytes_below += bytes;
  }
}

void Tree::Impl::link_child(NodeSlot parent, NodeSlot slot) {
  Annex& above = slab.mutable_annex(slab[parent]);
  Node& node = slab[slot];
  node.next_sibling = above.first_child;
  node.previous_sibling = kNoNode;
  if (above.first_child != kNoNode) slab[above.first_child].previous_sibling = slot;
  above.first_child = slot;
  ++above.child_count;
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
          .kind = annex.kind};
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
  names.reserve(child_count(slot));
  for (NodeSlot at = first_child(slot); at != kNoNode; at = next_sibling(at)) {
    names.push_back(name(at));
  }
  sort_names(names);
}

NodeSlot Tree::first_child(NodeSlot slot) const {
  return NodeSlab::annex_of(impl_->slab[slot]).first_child;
}

NodeSlot Tree::next_sibling(NodeSlot slot) const { return impl_->slab[slot].next_sibling; }

Tree::Subtree Tree::subtree(NodeSlot slot) const {
  const Annex annex = NodeSlab::annex_of(impl_->slab[slot]);
  return {1 + annex.znodes_below, data_length(slot) + annex.data_bytes_below};
}

uint64_t Tree::size() const { return impl_->size; }
uint64_t Tree::data_bytes() const { return impl_->data_bytes; }
size_t Tree::memory_bytes() const {
  return impl_->slab.memory_bytes() + impl_->by_name.memory_bytes() + impl_->by_id.memory_bytes();
}
uint64_t Tree::next_node_id() const { return impl_->next_node_id; }
void Tree::set_next_node_id(uint64_t next) { impl_->next_node_id = next; }

// ---- changing ------------------------------------------------------------------------------

void Tree::reserve(uint64_t znodes) {
  const auto slots = static_cast<uint32_t>(std::min<uint64_t>(znodes, kNoNode));
  impl_->by_name.reserve(slots);
  impl_->by_id.reserve(slots);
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

void Tree::remove(NodeSlot slot) {
  const Node& node = impl_->slab[slot];
  CHECK(child_count(slot) == 0 && slot != impl_->root);
  impl_->data_bytes -= NodeSlab::name_of(node).size() + NodeSlab::data_size_of(node);
  impl_->count_below(node.parent, uint64_t{0} - 1, uint64_t{0} - NodeSlab::data_size_of(node));
  impl_->by_id.remove(slot);
  impl_->by_name.remove(slot);
  impl_->unlink_child(slot);
  impl_->slab.release(slot);
  --impl_->size;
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
}

}  // namespace topod::state
