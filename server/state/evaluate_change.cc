// delete, setData, setACL and the check of a multi.
#include <limits>

#include <utility>
#include "proto/base/mutants.h"
#include "proto/base/text.h"
#include "server/state/attribute_paths.h"
#include "server/state/etcd/keys.h"
#include "server/state/evaluation.h"
#include "server/state/path.h"

namespace topod::state {

namespace {

bool is_valid(NullableBytes path) { return path && is_valid_path(*path); }

bool version_differs(int32_t wanted, int32_t actual) {
  return wanted != kAnyVersion && wanted != actual;
}

// Skips -1 when it wraps around: in a request, -1 means "any version".
int32_t next_version(int32_t version) {
  if (version == std::numeric_limits<int32_t>::max()) return std::numeric_limits<int32_t>::min();
  return version == -2 ? 0 : version + 1;
}

int32_t wrapping_increment(int32_t number) {
  return static_cast<int32_t>(static_cast<uint32_t>(number) + 1);
}

}  // namespace

ErrorCode Evaluation::remove(const PathVersionRequest& request) {
  const std::string_view path = request.path.value_or(std::string_view{});
  if (!has_path_shape(path) || is_permanent_path(path)) return ErrorCode::kBadArguments;
  const std::string_view above = parent_path(path);
  const NodeSlot parent = state_.tree.find(above);
  if (parent == kNoNode) return ErrorCode::kNoNode;
  if (!allowed(parent, kPermDelete)) return ErrorCode::kNoAuth;
  // "//a" is not another name of "/a", although "/" is one of the root.
  const NodeSlot slot = above == "/" ? kNoNode : state_.tree.child(parent, last_component(path));
  if (slot == kNoNode) return ErrorCode::kNoNode;
  if (version_differs(request.version, state_.tree.fields(slot).version)) {
    return ErrorCode::kBadVersion;
  }
  if (state_.tree.child_count(slot) > 0) return ErrorCode::kNotEmpty;
  remove(slot, path);
  return ErrorCode::kOk;
}

void Evaluation::remove(NodeSlot slot, std::string_view path) {
  const size_t offset = effects_.event_paths.size();
  effects_.event_paths.append(path);
  remove_at(slot, offset, path.size());
}

void Evaluation::remove_at(NodeSlot slot, size_t path_offset, size_t path_size) {
  const NodeSlot parent = state_.tree.parent(slot);
  const NodeFields fields = state_.tree.fields(slot);
  tell(EventType::kNodeDeleted, path_offset, path_size, fields.acl);
  note_past(slot);
  effects_.may_delete = true;
  if (fields.kind == NodeKind::kEphemeral) {
    effects_.events.back().owner = SessionId(fields.owner_or_ttl_ms);
    effects_.events.back().lock_spelling = static_cast<uint8_t>(spelling_of(fields));
  }
  tell(EventType::kNodeChildrenChanged, path_offset, path_size - 1 - state_.tree.name(slot).size(),
       state_.tree.acl(parent));
  writer_.remove(slot);
  NodeFields above = state_.tree.fields(parent);
  if (above.pzxid == zxid_) return;
  above.pzxid = zxid_;
  writer_.set_fields(parent, above);
}

// A directory may change and be removed as well, hence the spare room.
void Evaluation::reserve_removals(size_t znodes) {
  znodes += znodes / 8;
  std::vector<TreeEvent>& events = effects_.events;
  if (events.size() + 2 * znodes > events.capacity()) events.reserve(2 * (events.size() + znodes));
  writer_.reserve(znodes + 1);
}

void Evaluation::remove_ephemerals(const Session& session) {
  reserve_removals(session.ephemerals.size());
  const size_t left = MUTANT(EphemeralsStay) && session.ephemerals.size() > 1 ? 1 : 0;
  while (session.ephemerals.size() > left) {
    const NodeSlot slot = state_.tree.by_id(*session.ephemerals.begin());
    remove(slot, state_.tree.path(slot));
  }
}

// The last first: what lies below a key is younger.
void Evaluation::remove_leased_keys(const Session& lease) {
  reserve_removals(lease.ephemerals.size());
  while (!lease.ephemerals.empty()) remove_key(state_.tree.by_id(*lease.ephemerals.rbegin()));
}

void Evaluation::remove_key(NodeSlot slot) {
  const Tree& tree = state_.tree;
  if (tree.child_count(slot) > 0) {
    store_data(slot, tree.path(slot), std::nullopt);
    NodeFields fields = tree.fields(slot);
    if (fields.kind != NodeKind::kEphemeral) return;
    fields.kind = NodeKind::kContainer;
    fields.owner_or_ttl_ms = 0;
    writer_.set_fields(slot, fields);
    return;
  }
  NodeSlot directory = tree.parent(slot);
  const size_t offset = effects_.event_paths.size();
  const std::string whole = tree.path(slot);
  remove(slot, whole);
  const auto is_empty = [&] {
    return directory != tree.root() && tree.child_count(directory) == 0 && !tree.data(directory);
  };
  // If this path may be a key, so may all above it. Their events share the bytes of the first one.
  std::string_view path = parent_path(whole);
  if (!is_empty() || !may_be_key(path)) return;
  for (; is_empty(); path = parent_path(path)) {
    const NodeSlot parent = tree.parent(directory);
    if (is_election(path) || !allowed(parent, kPermDelete)) return;
    remove_at(directory, offset, path.size());
    directory = parent;
  }
}

ErrorCode Evaluation::set_data(const SetDataRequest& request, std::string& out) {
  if (!is_valid(request.path)) return raise_counter(request, out);
  const NodeSlot slot = state_.tree.find(*request.path);
  if (slot == kNoNode) return ErrorCode::kNoNode;
  const ErrorCode error = change_data(slot, *request.path, request.data, request.version);
  if (error != ErrorCode::kOk) return error;
  JuteWriter writer(out);
  state_.tree.stat(slot).write(writer);
  return ErrorCode::kOk;
}

ErrorCode Evaluation::raise_counter(const SetDataRequest& request, std::string& out) {
  const NullableBytes path = attribute_owner(request.path.value_or(""), kCounterSuffix);
  const bool is_enabled = state_.feature_level >= kCounterLevel || MUTANT(CounterIgnoresLevel);
  int64_t wanted = 0;
  if (!is_enabled || in_multi_ || !is_valid(path) || request.version != kAnyVersion ||
      !parse_integer(request.data.value_or(""), wanted) || wanted < 0 ||
      wanted > counter_max(*path)) {
    return ErrorCode::kBadArguments;
  }
  // The servers find some of their own znodes by these counters.
  if (request.path->starts_with("/zookeeper/")) return ErrorCode::kNoAuth;
  const NodeSlot slot = state_.tree.find(*path);
  if (slot == kNoNode) return ErrorCode::kNoNode;
  if (!allowed(slot, kPermCreate) || !allowed(slot, kPermDelete)) return ErrorCode::kNoAuth;
  NodeFields fields = state_.tree.fields(slot);
  if (fields.kind == NodeKind::kEphemeral) return ErrorCode::kNoChildrenForEphemerals;
  if (wanted > fields.children_created || MUTANT(CounterFalls)) {
    fields.children_created = wanted;
    // The cversion has only 32 bits, so it does not show every change of the counter.
    fields.pzxid = state_.changed = zxid_;
    writer_.set_fields(slot, fields);
  }
  JuteWriter writer(out);
  state_.tree.stat(slot).write(writer);
  return ErrorCode::kOk;
}

ErrorCode Evaluation::change_data(NodeSlot slot, std::string_view path, NullableBytes data,
                                  int32_t version) {
  const Tree& tree = state_.tree;
  // Only servers define it: other clients take server addresses from there.
  if (path == kConfigPath || !allowed(slot, kPermWrite)) return ErrorCode::kNoAuth;
  const auto length = static_cast<int64_t>(data.value_or(std::string_view{}).size());
  if (const ErrorCode error = check_quota(tree.parent(slot), tree.name(slot),
                                          {0, length - int64_t{tree.data_length(slot)}});
      error != ErrorCode::kOk) {
    return error;
  }
  if (version_differs(version, tree.fields(slot).version)) return ErrorCode::kBadVersion;
  store_data(slot, path, data);
  return ErrorCode::kOk;
}

void Evaluation::store_data(NodeSlot slot, std::string_view path, NullableBytes data) {
  NodeFields fields = state_.tree.fields(slot);
  fields.version = next_version(fields.version);
  if (data && !state_.tree.data(slot) && state_.feature_level >= kKeyVersionLevel) {
    fields.key_base_version =
        std::in_range<uint16_t>(fields.version) ? static_cast<uint16_t>(fields.version) : 0;
  }
  fields.mzxid = zxid_;
  fields.mtime_ms = time_ms_;
  const size_t offset = effects_.event_paths.size();
  effects_.event_paths.append(path);
  tell(EventType::kNodeDataChanged, offset, path.size(), fields.acl);
  note_past(slot);
  effects_.may_delete |= !data;
  writer_.set_fields(slot, fields);
  writer_.set_data(slot, data);
}

ErrorCode Evaluation::set_acl(const SetAclRequest& request, std::string& out) {
  if (!is_valid(request.path)) return ErrorCode::kBadArguments;
  const auto acl = stored_acl(request.acl);
  if (!acl) return acl.error();
  const NodeSlot slot = state_.tree.find(*request.path);
  if (slot == kNoNode) return ErrorCode::kNoNode;
  if (!allowed(slot, kPermAdmin)) return ErrorCode::kNoAuth;
  NodeFields fields = state_.tree.fields(slot);
  if (version_differs(request.version, fields.aversion)) return ErrorCode::kBadVersion;

  fields.aversion = wrapping_increment(fields.aversion);
  const AclId before = fields.acl;
  fields.acl = writer_.intern(*acl);
  writer_.set_fields(slot, fields);
  // An equal list: the node already holds a reference.
  if (fields.acl == before) state_.acls.release(before);
  JuteWriter writer(out);
  state_.tree.stat(slot).write(writer);
  return ErrorCode::kOk;
}

ErrorCode Evaluation::check(const PathVersionRequest& request) {
  if (!is_valid(request.path)) return ErrorCode::kBadArguments;
  const NodeSlot slot = state_.tree.find(*request.path);
  if (slot == kNoNode) return ErrorCode::kNoNode;
  if (!allowed(slot, kPermRead)) return ErrorCode::kNoAuth;
  return version_differs(request.version, state_.tree.fields(slot).version) ? ErrorCode::kBadVersion
                                                                            : ErrorCode::kOk;
}

}  // namespace topod::state
