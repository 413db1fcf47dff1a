#include "tools/zookeeper/rebuilt_tree.h"

#include <zlib.h>

#include <algorithm>
#include <vector>

#include "proto/jute.h"
#include "server/state/path.h"

namespace topod::zookeeper {

namespace {

using state::kNoNode;
using state::NodeFields;
using state::NodeSlot;

constexpr int64_t kOpenAclNumber = -1;  // everybody may do everything

uLong add_to_crc(uLong crc, std::string_view bytes) {
  if (bytes.empty()) return crc;  // without an address zlib would begin anew
  return ::crc32_z(crc, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
}

// As the tree's own functions spell it.
std::string_view without_root(std::string_view path) { return path == "/" ? "" : path; }

bool names_session(int64_t owner) {
  return owner != 0 && owner != kContainerOwner && !is_ttl_owner(owner);
}

}  // namespace

bool is_ttl_owner(int64_t owner) {
  constexpr int kTtlBits = 40;  // the 16 above them are 0
  return owner >> kTtlBits == kTtlOwner >> kTtlBits;
}

RebuiltTree RebuiltTree::blank() {
  RebuiltTree blank;
  for (const std::string_view path :
       {std::string_view(), state::kZookeeperPath, state::kQuotaPath, state::kConfigPath}) {
    static_cast<void>(blank.load_node(path, "", kOpenAclNumber, {}));
  }
  return blank;
}

// ---- a snapshot --------------------------------------------------------------------------------

void RebuiltTree::load_acl(int64_t number, const state::Acl& acl) {
  bool added = false;
  const AclId id = acls.acquire(acl, added);
  if (!numbered_.emplace(number, id).second) acls.release(id);
}

bool RebuiltTree::load_node(std::string_view path, NullableBytes data, int64_t acl_number,
                            NodeFields fields) {
  const bool is_root = path.empty();
  if (is_root != (tree.root() == kNoNode)) return false;
  NodeSlot parent = kNoNode;
  if (!is_root) {
    if (path[0] != '/' || path.ends_with('/')) return false;
    parent = tree.find(state::parent_path(path));
    if (parent == kNoNode || tree.child(parent, state::last_component(path)) != kNoNode) {
      return false;
    }
  }
  if (acl_number == kOpenAclNumber && !numbered_.contains(acl_number)) {
    load_acl(acl_number, state::world_acl(kPermAll));
  }
  const auto acl = numbered_.find(acl_number);
  fields.acl = acl == numbered_.end() ? AclId{} : acl->second;
  if (fields.acl != AclId{}) acls.acquire(fields.acl);
  insert(parent, path, data, fields);
  return true;
}

void RebuiltTree::finish_snapshot() {
  for (const auto& [number, id] : numbered_) acls.release(id);
  numbered_.clear();
}

// ---- the log -----------------------------------------------------------------------------------

void RebuiltTree::create(std::string_view path, NullableBytes data, const state::Acl& acl,
                         int64_t owner, int32_t created, const ChangeTime& made) {
  const std::string_view above = state::parent_path(path);
  const NodeSlot parent = tree.find(above);
  if (parent == kNoNode) return;
  const int64_t before = tree.fields(parent).children_created;
  const int64_t count = created == -1 ? before + 1 : created;
  if (count > before) {
    change(parent, above, [&](NodeFields& fields) {
      fields.children_created = count;
      fields.pzxid = made.zxid;
    });
  }
  const NodeSlot known = tree.child(parent, state::last_component(path));
  if (known != kNoNode) {
    replace_acl(known, acl);
    return;
  }
  NodeFields fields;
  fields.czxid = fields.mzxid = fields.pzxid = made.zxid;
  fields.ctime_ms = fields.mtime_ms = made.time_ms;
  fields.owner_or_ttl_ms = owner;
  bool added = false;
  fields.acl = acls.acquire(acl, added);
  insert(parent, path, data, fields);
}

void RebuiltTree::remove(std::string_view path, Zxid zxid) {
  const std::string_view above = state::parent_path(path);
  const NodeSlot parent = tree.find(above);
  if (parent == kNoNode) return;
  if (zxid > tree.fields(parent).pzxid) {
    change(parent, above, [&](NodeFields& fields) { fields.pzxid = zxid; });
  }
  const NodeSlot slot = tree.child(parent, state::last_component(path));
  if (slot != kNoNode) remove_subtree(slot);
}

void RebuiltTree::set_data(std::string_view path, NullableBytes data, int32_t version,
                           const ChangeTime& made) {
  const NodeSlot slot = tree.find(path);
  if (slot == kNoNode) return;
  change(slot, without_root(path), [&](NodeFields& fields) {
    fields.version = version;
    fields.mzxid = made.zxid;
    fields.mtime_ms = made.time_ms;
    tree.set_data(slot, data);
  });
  root_was_written_ |= slot == tree.root();
}

void RebuiltTree::set_acl(std::string_view path, const state::Acl& acl, int32_t aversion) {
  const NodeSlot slot = tree.find(path);
  if (slot == kNoNode) return;
  change(slot, without_root(path), [&](NodeFields& fields) { fields.aversion = aversion; });
  replace_acl(slot, acl);
  root_was_written_ |= slot == tree.root();
}

void RebuiltTree::close_session(int64_t id, Zxid zxid) {
  sessions_.erase(id);
  const auto owned = owned_.find(id);
  if (owned == owned_.end()) return;
  const std::set<NodeId> nodes = owned->second;  // each removal takes one away
  for (const NodeId node : nodes) {
    const NodeSlot slot = tree.by_id(node);
    if (slot != kNoNode) remove(tree.path(slot), zxid);
  }
}

// ---- znodes ------------------------------------------------------------------------------------

uint64_t RebuiltTree::digest_of(NodeSlot slot, std::string_view path) {
  if (path.starts_with("/zookeeper/")) return 0;
  const NodeFields fields = tree.fields(slot);
  fields_.clear();
  JuteWriter out(fields_);
  for (const Zxid zxid : {fields.czxid, fields.mzxid, fields.pzxid}) out.write_long(zxid.value());
  out.write_long(fields.ctime_ms);
  out.write_long(fields.mtime_ms);
  out.write_int(fields.version);
  out.write_int(static_cast<int32_t>(fields.children_created));
  out.write_int(fields.aversion);
  out.write_long(fields.owner_or_ttl_ms);
  const uLong content = add_to_crc(add_to_crc(0, path), tree.data(slot).value_or(""));
  return add_to_crc(content, fields_);
}

template <class Change>
void RebuiltTree::change(NodeSlot slot, std::string_view path, const Change& make) {
  digest_ -= digest_of(slot, path);
  NodeFields fields = tree.fields(slot);
  make(fields);
  tree.set_fields(slot, fields);
  digest_ += digest_of(slot, path);
}

void RebuiltTree::insert(NodeSlot parent, std::string_view path, NullableBytes data,
                         NodeFields fields) {
  fields.id = NodeId(tree.next_node_id());
  tree.set_next_node_id(fields.id.value() + 1);
  const std::string_view name = path.empty() ? path : state::last_component(path);
  const NodeSlot slot = tree.insert(parent, name, data, fields);
  if (names_session(fields.owner_or_ttl_ms)) owned_[fields.owner_or_ttl_ms].insert(fields.id);
  digest_ += digest_of(slot, path);
}

void RebuiltTree::replace_acl(NodeSlot slot, const state::Acl& acl) {
  bool added = false;
  const AclId id = acls.acquire(acl, added);
  NodeFields fields = tree.fields(slot);
  if (fields.acl != AclId{}) acls.release(fields.acl);
  fields.acl = id;
  tree.set_fields(slot, fields);
}

// What lies below was made later, and the log makes it again.
void RebuiltTree::remove_subtree(NodeSlot top) {
  std::vector<NodeSlot> slots;
  tree.for_each_in_subtree(top, [&](NodeSlot slot) {
    slots.push_back(slot);
    return true;
  });
  for (auto slot = slots.rbegin(); slot != slots.rend(); ++slot) {
    const NodeFields fields = tree.fields(*slot);
    digest_ -= digest_of(*slot, tree.path(*slot));
    if (fields.acl != AclId{}) acls.release(fields.acl);
    const auto owned = owned_.find(fields.owner_or_ttl_ms);
    if (owned != owned_.end()) {
      owned->second.erase(fields.id);
      if (owned->second.empty()) owned_.erase(owned);
    }
    tree.remove(*slot);
  }
}

}  // namespace topod::zookeeper
