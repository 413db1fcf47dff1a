#include "server/state/read/read.h"

#include "proto/frame.h"
#include "proto/limits.h"
#include "server/state/attribute_paths.h"
#include "server/state/child_index.h"
#include "server/state/path.h"
#include "server/state/published_members.h"
#include "server/state/read/read_operations.h"

namespace topod::state {

namespace {

bool permits_reader(const ReadContext& context, NodeSlot slot, int32_t wanted) {
  if (context.reader.skip_acl) return true;
  const AclId acl = context.state.tree.acl(slot);
  return permits(context.state.checked_acl(acl), wanted, context.reader.ids);
}

// False: no more watches for this connection.
bool leave_watch(const ReadContext& context, const PathWatchRequest& request, Watches::Kind kind) {
  return !request.watch || context.watches.add(context.reader.connection, *request.path, kind,
                                               context.reader.watch_limit);
}

// Whether the reader gets the published members in place of the znode's data.
bool shows_configuration(const ReadContext& context, std::string_view path) {
  return !context.reader.config_node_data.empty() && path == kConfigPath;
}

NullableBytes data_of(const ReadContext& context, std::string_view path, NodeSlot slot) {
  return shows_configuration(context, path) ? context.reader.config_node_data
                                            : context.state.tree.data(slot);
}

Stat stat_of(const ReadContext& context, std::string_view path, NodeSlot slot) {
  Stat stat = context.state.tree.stat(slot);
  if (shows_configuration(context, path)) {
    stat.data_length = static_cast<int32_t>(context.reader.config_node_data.size());
  }
  // Clients recognise their own znodes by this.
  if (context.reader.shown_session != SessionId{} &&
      stat.ephemeral_owner == context.reader.session.value()) {
    stat.ephemeral_owner = context.reader.shown_session.value();
  }
  return stat;
}

// The length of the data and the Stat, with some to spare.
constexpr size_t kStatBytes = 128;
// A longer listing shares the blocks of the index. A shorter one is quickly copied, and then takes
// fewer system calls to send.
constexpr size_t kCopiedListingBytes = limits::kTurnWorkBytes;

template <class Encode>
void answer_long(const ReadContext& context, OpCode op, std::string_view path, NodeSlot slot,
                 size_t bytes, const Encode& encode) {
  const LongAnswers::Subject subject{op, context.state.tree.id(slot), stat_of(context, path, slot)};
  context.long_answer->body = context.long_answer->answers.get(subject, bytes, encode);
}

// Reads a record that begins with a path. A null path can be decoded but is a bad argument.
template <class Request>
ErrorCode read_request(JuteReader& in, Request& request) {
  request.read(in);
  if (!in.ok()) return ErrorCode::kMarshallingError;
  return request.path ? ErrorCode::kOk : ErrorCode::kBadArguments;
}

ErrorCode exists(const ReadContext& context, JuteReader& in, std::string& out) {
  PathWatchRequest request;
  if (const ErrorCode error = read_request(in, request); error != ErrorCode::kOk) return error;
  if (request.path->find('\0') != std::string_view::npos) return ErrorCode::kBadArguments;
  const NodeSlot slot = context.state.tree.find(*request.path);
  const ErrorCode error = check_readable(context, slot);
  // exists also leaves a watch on a missing znode, to wait for its creation.
  if (error == ErrorCode::kOk || error == ErrorCode::kNoNode) {
    if (!leave_watch(context, request, Watches::kData)) return ErrorCode::kThrottledOp;
  }
  if (error != ErrorCode::kOk) return error;
  JuteWriter writer(out);
  stat_of(context, *request.path, slot).write(writer);
  return ErrorCode::kOk;
}

ErrorCode get_member_lines(const ReadContext& context, std::string_view lines, std::string& out) {
  if (lines.empty()) return ErrorCode::kNoNode;
  const ErrorCode error = check_readable(context, context.state.tree.find(kConfigPath));
  if (error != ErrorCode::kOk) return error;
  Stat stat;
  stat.data_length = static_cast<int32_t>(lines.size());
  JuteWriter writer(out);
  writer.write_buffer(lines);
  stat.write(writer);
  return ErrorCode::kOk;
}

ErrorCode get_attribute(const ReadContext& context, std::string_view path, std::string_view suffix,
                        std::string& out) {
  const NodeSlot slot = context.state.tree.find(path);
  if (const ErrorCode error = check_readable(context, slot); error != ErrorCode::kOk) return error;
  const NodeFields fields = context.state.tree.fields(slot);
  JuteWriter writer(out);
  writer.write_buffer(suffix == kTypeSuffix ? std::string(type_name(fields.kind))
                                            : std::to_string(fields.children_created));
  stat_of(context, path, slot).write(writer);
  return ErrorCode::kOk;
}

ErrorCode get_data(const ReadContext& context, JuteReader& in, std::string& out) {
  PathWatchRequest request;
  if (const ErrorCode error = read_request(in, request); error != ErrorCode::kOk) return error;
  const NodeSlot slot = context.state.tree.find(*request.path);
  if (slot == kNoNode && *request.path == kClientAddressesPath) {
    return get_member_lines(context, context.reader.client_addresses, out);
  }
  if (slot == kNoNode && *request.path == kStoredMembersPath) {
    return get_member_lines(context, context.reader.stored_members, out);
  }
  if (slot == kNoNode) {
    for (const std::string_view suffix : {kCounterSuffix, kTypeSuffix}) {
      const auto owner = attribute_owner(*request.path, suffix);
      if (owner) return get_attribute(context, *owner, suffix, out);
    }
  }
  if (const ErrorCode error = check_readable(context, slot); error != ErrorCode::kOk) return error;
  if (!leave_watch(context, request, Watches::kData)) return ErrorCode::kThrottledOp;
  const NullableBytes data = data_of(context, *request.path, slot);
  const auto encode = [&](std::string& body) {
    JuteWriter writer(body);
    writer.write_buffer(data);
    stat_of(context, *request.path, slot).write(writer);
  };
  // Long answers are shared, but the published members depend on the connection.
  if (data && data->size() >= kLongAnswerBytes && context.long_answer != nullptr &&
      !shows_configuration(context, *request.path)) {
    answer_long(context, OpCode::kGetData, *request.path, slot, data->size() + kStatBytes,
                [&](LongBody::Blocks& /*blocks*/, std::string& body) { encode(body); });
  } else {
    encode(out);
  }
  return ErrorCode::kOk;
}

ErrorCode get_children(const ReadContext& context, JuteReader& in, bool with_stat,
                       std::string& out) {
  PathWatchRequest request;
  if (const ErrorCode error = read_request(in, request); error != ErrorCode::kOk) return error;
  const NodeSlot slot = context.state.tree.find(*request.path);
  if (const ErrorCode error = check_readable(context, slot); error != ErrorCode::kOk) return error;
  if (!leave_watch(context, request, Watches::kChild)) return ErrorCode::kThrottledOp;
  const Tree& tree = context.state.tree;
  const ChildIndex* const index = context.long_answer != nullptr ? tree.index(slot) : nullptr;
  const size_t bytes = index == nullptr ? 0 : index->encoded_bytes();
  const bool shares_blocks = bytes > kCopiedListingBytes;
  const auto encode = [&](LongBody::Blocks& blocks, std::string& body) {
    if (shares_blocks) {
      auto count = std::make_shared<std::string>();
      JuteWriter(*count).write_count(tree.child_count(slot));
      blocks.reserve(1 + index->blocks().size());
      blocks.push_back(std::move(count));
      for (const auto& [key, block] : index->blocks()) {
        if (!block->empty()) blocks.push_back(block);
      }
    } else {
      write_children(tree, slot, body);
    }
    JuteWriter writer(body);
    if (with_stat) stat_of(context, *request.path, slot).write(writer);
  };
  if (bytes >= kLongAnswerBytes) {
    answer_long(context, with_stat ? OpCode::kGetChildren2 : OpCode::kGetChildren, *request.path,
                slot, kStatBytes + (shares_blocks ? 0 : bytes), encode);
  } else {
    LongBody::Blocks none;
    encode(none, out);
  }
  return ErrorCode::kOk;
}

ErrorCode get_acl(const ReadContext& context, JuteReader& in, std::string& out) {
  PathRequest request;
  if (const ErrorCode error = read_request(in, request); error != ErrorCode::kOk) return error;
  const Tree& tree = context.state.tree;
  const NodeSlot slot = tree.find(*request.path);
  if (slot == kNoNode) return ErrorCode::kNoNode;
  if (!permits_reader(context, slot, kPermRead | kPermAdmin)) return ErrorCode::kNoAuth;
  const bool is_admin = permits_reader(context, slot, kPermAdmin);
  const Acl& acl = context.state.acls.get(tree.acl(slot));
  JuteWriter writer(out);
  writer.write_count(acl.size());
  for (const StoredAclEntry& entry : acl) {
    writer.write_int(entry.perms);
    writer.write_string(entry.scheme);
    writer.write_string(is_admin ? entry.id : masked_id(entry));
  }
  stat_of(context, *request.path, slot).write(writer);
  return ErrorCode::kOk;
}

ErrorCode get_all_children_number(const ReadContext& context, JuteReader& in, std::string& out) {
  PathRequest request;
  if (const ErrorCode error = read_request(in, request); error != ErrorCode::kOk) return error;
  const NodeSlot slot = context.state.tree.find(*request.path);
  if (const ErrorCode error = check_readable(context, slot); error != ErrorCode::kOk) return error;
  JuteWriter(out).write_int(static_cast<int32_t>(context.state.tree.subtree(slot).znodes - 1));
  return ErrorCode::kOk;
}

// Java's isBlank, as far as it matters: nothing but white space.
bool is_blank(std::string_view text) {
  return text.find_first_not_of(" \t\n\v\f\r") == std::string_view::npos;
}

ErrorCode get_ephemerals(const ReadContext& context, JuteReader& in, std::string& out) {
  const std::string_view prefix = read_ephemerals_prefix(in);
  if (!in.ok()) return ErrorCode::kMarshallingError;
  JuteWriter writer(out);
  const size_t count_place = writer.position();
  writer.write_int(0);
  const Session* session = context.state.sessions.find(context.reader.session);
  if (session == nullptr) return ErrorCode::kOk;
  int32_t count = 0;
  for (const NodeId id : session->ephemerals) {
    const std::string path = context.state.tree.path(context.state.tree.by_id(id));
    if (!path.starts_with(prefix)) continue;
    writer.write_string(path);
    ++count;
  }
  writer.patch_int(count_place, count);
  return ErrorCode::kOk;
}

// The part of an id that is no secret.
std::string_view user_of(const AuthId& id) {
  const std::string_view user = id.id;
  return id.scheme == kSchemeDigest ? user.substr(0, user.find(':')) : user;
}

ErrorCode who_am_i(const ReadContext& context, std::string& out) {
  JuteWriter writer(out);
  writer.write_count(context.reader.ids.size());
  for (const AuthId& id : context.reader.ids) {
    writer.write_string(id.scheme);
    writer.write_string(user_of(id));
  }
  return ErrorCode::kOk;
}

ErrorCode dispatch(const ReadContext& context, OpCode op, JuteReader& in, std::string& out,
                   std::string& events) {
  switch (op) {
    case OpCode::kExists: return exists(context, in, out);
    case OpCode::kGetData: return get_data(context, in, out);
    case OpCode::kGetChildren: return get_children(context, in, false, out);
    case OpCode::kGetChildren2: return get_children(context, in, true, out);
    case OpCode::kGetAcl: return get_acl(context, in, out);
    case OpCode::kGetAllChildrenNumber: return get_all_children_number(context, in, out);
    case OpCode::kGetEphemerals: return get_ephemerals(context, in, out);
    case OpCode::kWhoAmI: return who_am_i(context, out);
    case OpCode::kMultiRead: return multi_read(context, in, out);
    case OpCode::kAddWatch: return add_watch(context, in, out);
    case OpCode::kCheckWatches: return check_watches(context, in);
    case OpCode::kRemoveWatches: return remove_watches(context, in);
    case OpCode::kSetWatches: return set_watches(context, in, false, events);
    case OpCode::kSetWatches2: return set_watches(context, in, true, events);
    default: return ErrorCode::kUnimplemented;
  }
}

}  // namespace

ErrorCode check_readable(const ReadContext& context, NodeSlot slot) {
  if (slot == kNoNode) return ErrorCode::kNoNode;
  return permits_reader(context, slot, kPermRead) ? ErrorCode::kOk : ErrorCode::kNoAuth;
}

std::string_view read_ephemerals_prefix(JuteReader& in) {
  PathRequest request;
  request.read(in);
  return request.path && !is_blank(*request.path) ? *request.path : std::string_view("/");
}

void write_data_and_stat(const ReadContext& context, std::string_view path, NodeSlot slot,
                         JuteWriter& out) {
  out.write_buffer(data_of(context, path, slot));
  stat_of(context, path, slot).write(out);
}

void write_children(const Tree& tree, NodeSlot slot, std::string& out) {
  JuteWriter writer(out);
  if (const ChildIndex* const index = tree.index(slot)) {
    out.reserve(out.size() + index->encoded_bytes() + kStatBytes);
    writer.write_count(tree.child_count(slot));
    for (const auto& [key, block] : index->blocks()) out += *block;
    return;
  }
  // Static only to reuse its memory: its views are invalid after the next change of the tree.
  static thread_local std::vector<std::string_view> names;
  tree.children(slot, names);
  write_strings(writer, names);
  names.clear();
}

ErrorCode read(const State& state, Watches& watches, const Reader& reader, OpCode op,
               std::string_view body, std::string& out, std::string& events,
               LongAnswer* long_answer) {
  const size_t start = out.size();
  JuteReader in(body);
  const ErrorCode error = dispatch({state, watches, reader, long_answer}, op, in, out, events);
  if (error != ErrorCode::kOk) {
    out.resize(start);
  } else if (long_answer != nullptr && out.size() - start >= kLongAnswerBytes) {
    // Of several znodes, or a few children with long names.
    long_answer->body = long_answer->answers.add(out.substr(start));
    out.resize(start);
  }
  return error;
}

void append_notification(std::string& out, Zxid zxid, EventType type, std::string_view path) {
  const size_t place = begin_frame(out);
  JuteWriter writer(out);
  ReplyHeader{kXidNotification, zxid.value(), ErrorCode::kOk}.write(writer);
  WatchEvent{type, EventState::kSyncConnected, path}.write(writer);
  end_frame(out, place);
}

}  // namespace topod::state
