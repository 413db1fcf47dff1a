#include "server/replica/audit_event.h"

#include <utility>

#include "proto/etcd.pb.h"
#include "proto/jute.h"
#include "proto/leader_move.h"
#include "proto/requests.h"
#include "server/replica/connection.h"
#include "server/state/etcd/names.h"
#include "server/state/path.h"

namespace topod::replica {

namespace {

// The path of a refused request is cut off here.
constexpr size_t kRefusedPathBytesMax = 1'024;

std::string text_of(NullableBytes bytes) { return std::string(bytes.value_or("")); }

state::Acl copy_of(const std::vector<AclEntry>& requested) {
  state::Acl acl;
  for (const AclEntry& entry : requested) {
    acl.push_back({entry.perms, text_of(entry.scheme), text_of(entry.id)});
  }
  return acl;
}

bool is_create(OpCode op) {
  return op == OpCode::kCreate || op == OpCode::kCreate2 || op == OpCode::kCreateContainer ||
         op == OpCode::kCreateTtl;
}

// Returns what the request asks to change. Every request but a multi has an item, even if it is
// malformed.
std::vector<AuditEvent::Item> items_of(OpCode op, std::string_view body) {
  if (op == OpCode::kReconfig) return {{op, std::string(state::kConfigPath), {}, {}}};
  std::vector<AuditEvent::Item> items;
  const auto add = [&](Operation part, NullableBytes path) -> AuditEvent::Item& {
    return items.emplace_back(AuditEvent::Item{part.op, text_of(path), {}, {}});
  };
  const Visitor add_item{
      [&](Operation part, const CreateRequest& request) {
        add(part, request.path).mode = static_cast<CreateMode>(request.flags);
      },
      [&](Operation part, const SetAclRequest& request) {
        add(part, request.path).acl = copy_of(request.acl);
      },
      [&](Operation part, const SetDataRequest& request) { add(part, request.path); },
      [&](Operation part, const DeleteRequest& request) { add(part, request.path); },
      [](Operation, const CheckRequest&) {},
      [](Operation, const ReconfigRequest&) {},
      [](Operation, const ChangesNoZnode auto&) {},
  };
  for_each_operation(op, body, add_item);
  if (items.empty() && op != OpCode::kMulti) add({op}, first_path(op, body));
  return items;
}

// Sequential znodes have got their names.
void name_created(const state::Effects& effects, std::vector<AuditEvent::Item>& items) {
  auto item = items.begin();
  for (const state::TreeEvent& event : effects.events) {
    if (event.type != EventType::kNodeCreated) continue;
    while (item != items.end() && !is_create(item->op)) ++item;
    if (item == items.end()) return;
    item->path = effects.path_of(event);
    ++item;
  }
}

// The first operation of a multi that failed, by its reply, which tells them all.
ErrorCode error_of_multi(std::string_view reply) {
  JuteReader in(reply);
  MultiHeader header;
  for (header.read(in); in.ok() && !header.done && header.type == -1; header.read(in)) {
    const auto error = static_cast<ErrorCode>(in.read_int());
    if (error != ErrorCode::kOk) return error;
  }
  return ErrorCode::kOk;
}

AuditEvent refusal_event(const Connection& connection, ErrorCode error) {
  AuditEvent record;
  record.kind = AuditEvent::Kind::kRefusal;
  record.session = connection.shown_session();
  record.ids = connection.ids;
  record.error = error;
  return record;
}

template <class Request>
AuditEvent::Item refused_key(OpCode op, std::string_view message) {
  Request request;
  if (!request.ParseFromArray(message.data(), static_cast<int>(message.size())) ||
      request.key().empty()) {
    return {op, {}, {}, {}};
  }
  const std::string path = state::path_of_key(request.key().substr(0, kRefusedPathBytesMax));
  return {op, path.substr(0, kRefusedPathBytesMax), {}, {}};
}

}  // namespace

AuditEvent audited_refusal(const Connection& connection, OpCode write, std::string_view body,
                           ErrorCode error) {
  AuditEvent record = refusal_event(connection, error);
  if (write == OpCode::kReconfig && LeaderMoveRequest::parse(body)) {
    record.operation = "moveLeader";
  } else if (write != OpCode::kMulti) {
    for (const AuditEvent::Item& item : items_of(write, body)) {
      record.items.push_back({item.op, item.path.substr(0, kRefusedPathBytesMax), item.mode, {}});
    }
  }
  return record;
}

AuditEvent audited_refusal(const Connection& connection, EtcdMethod method,
                           std::string_view message, ErrorCode error) {
  AuditEvent record = refusal_event(connection, error);
  switch (method) {
    case EtcdMethod::kPut:
      record.items = {refused_key<etcd::PutRequest>(OpCode::kSetData, message)};
      break;
    case EtcdMethod::kDeleteRange:
      record.items = {refused_key<etcd::DeleteRangeRequest>(OpCode::kDelete, message)};
      break;
    case EtcdMethod::kTxn: break;  // like a multi that failed
    case EtcdMethod::kLeaseGrant: record.operation = "leaseGrant"; break;
    case EtcdMethod::kLeaseRevoke: record.operation = "leaseRevoke"; break;
    case EtcdMethod::kLeaseKeepAlive: record.operation = "leaseKeepAlive"; break;
    case EtcdMethod::kLock: record.operation = "lock"; break;
    case EtcdMethod::kCampaign: record.operation = "campaign"; break;
    case EtcdMethod::kProclaim: record.operation = "proclaim"; break;
    case EtcdMethod::kResign: record.operation = "resign"; break;
    case EtcdMethod::kMoveLeader: record.operation = "moveLeader"; break;
    case EtcdMethod::kSnapshot: record.operation = "backup"; break;
    case EtcdMethod::kHistory: record.operation = "history"; break;
    default: record.operation = "maintenance"; break;
  }
  return record;
}

AuditEvent audited_download(EtcdMethod method, std::vector<state::AuthId> ids, bool has_begun) {
  AuditEvent record;
  record.ids = std::move(ids);
  record.operation = method == EtcdMethod::kHistory ? "history" : "backup";
  if (!has_begun) {
    record.kind = AuditEvent::Kind::kRefusal;
    record.error = ErrorCode::kSystemError;
  }
  return record;
}

AuditEvent audited_change(const entry::Entry& entry, Zxid zxid, const state::Effects& effects) {
  const entry::ClientWrite& write = entry.write();
  const auto op = static_cast<OpCode>(write.op());
  AuditEvent record;
  record.session = SessionId(write.session());
  record.zxid = zxid;
  record.error = effects.error;
  for (const entry::AuthId& id : write.auth_ids()) record.ids.push_back({id.scheme(), id.id()});
  if (op == OpCode::kMulti && effects.error == ErrorCode::kOk) {
    record.error = error_of_multi(effects.body);
  }
  if (op != OpCode::kMulti || record.error == ErrorCode::kOk) {
    record.items = items_of(op, write.body());
    name_created(effects, record.items);
  }
  return record;
}

std::optional<AuditEvent> audited_etcd_change(const entry::Entry& entry, Zxid zxid,
                                              const state::Effects& effects) {
  AuditEvent record;
  record.zxid = zxid;
  record.error = effects.error;
  for (const entry::AuthId& id : entry.etcd_write().auth_ids()) {
    record.ids.push_back({id.scheme(), id.id()});
  }
  for (const state::TreeEvent& event : effects.events) {
    const std::string path(effects.path_of(event));
    switch (event.type) {
      case EventType::kNodeCreated: record.items.push_back({OpCode::kCreate, path, {}, {}}); break;
      case EventType::kNodeDataChanged:
        record.items.push_back({OpCode::kSetData, path, {}, {}});
        break;
      case EventType::kNodeDeleted: record.items.push_back({OpCode::kDelete, path, {}, {}}); break;
      default: break;
    }
  }
  if (record.items.empty() && record.error == ErrorCode::kOk) return std::nullopt;
  return record;
}

std::optional<AuditEvent> audited_session_end(Zxid zxid, const state::Effects& effects,
                                              std::vector<state::AuthId> ids) {
  AuditEvent record;
  record.kind = AuditEvent::Kind::kSessionEnd;
  record.session = effects.closed_session;
  record.zxid = zxid;
  record.ids = std::move(ids);
  for (const state::TreeEvent& event : effects.events) {
    if (event.type != EventType::kNodeDeleted) continue;
    record.items.push_back({OpCode::kDelete, std::string(effects.path_of(event)), {}, {}});
  }
  if (record.items.empty()) return std::nullopt;
  return record;
}

}  // namespace topod::replica
