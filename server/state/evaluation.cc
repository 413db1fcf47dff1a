// Dispatches a client's write to its operation; what the operations have in common.
#include "server/state/evaluation.h"

#include <algorithm>

#include "proto/requests.h"
#include "server/state/etcd/keys.h"

namespace topod::state {

ErrorCode Evaluation::write(const entry::ClientWrite& write) {
  write_ = &write;
  owner_ = write.session();
  const auto op = static_cast<OpCode>(write.op());
  if (op == OpCode::kMulti) return multi(write.body());
  if (!is_write(op)) return ErrorCode::kUnimplemented;
  JuteReader in(write.body());
  return operation(op, in, effects_.body);
}

ErrorCode Evaluation::operation(OpCode op, JuteReader& in, std::string& out) {
  const Visitor execute{
      [&](const CreateRequest& request) { return create(op, request, out); },
      [&](const DeleteRequest& request) { return remove(request); },
      [&](const SetDataRequest& request) { return set_data(request, out); },
      [&](const SetAclRequest& request) { return set_acl(request, out); },
      [&](const CheckRequest& request) { return check(request); },
      [](const ReconfigRequest&) { return ErrorCode::kReconfigDisabled; },
      [](const ChangesNoZnode auto&) { return ErrorCode::kUnimplemented; },
  };
  ErrorCode error = ErrorCode::kMarshallingError;
  read_operation(op, in, [&](Operation, const auto& record) {
    error = execute(record);
    return true;
  });
  return error;
}

bool Evaluation::allowed(NodeSlot slot, int32_t wanted) {
  const Acl& acl = state_.checked_acl(state_.tree.acl(slot));
  if (permits_anyone(acl, wanted)) return true;
  // A session that ends has no caller.
  return write_ != nullptr && (write_->skip_acl() || permits(acl, wanted, caller_ids()));
}

tl::expected<Acl, ErrorCode> Evaluation::stored_acl(const std::vector<AclEntry>& requested) {
  const bool needs_ids = std::any_of(requested.begin(), requested.end(), [](const AclEntry& entry) {
    return entry.scheme == kSchemeAuth;
  });
  if (needs_ids) return normalise_acl(requested, caller_ids());
  return normalise_acl(requested, {});
}

// Most lists grant to world:anyone, so most writes need no copy of the ids.
const std::vector<AuthId>& Evaluation::caller_ids() {
  if (!caller_ids_) {
    caller_ids_.emplace();
    caller_ids_->reserve(static_cast<size_t>(write_->auth_ids_size()));
    for (const entry::AuthId& id : write_->auth_ids()) {
      caller_ids_->push_back({id.scheme(), id.id()});
    }
  }
  return *caller_ids_;
}

ErrorCode Evaluation::check_quota(NodeSlot parent, std::string_view name, const QuotaUsage& more) {
  const Quotas::Row* const quota = state_.quotas.governing(state_.tree, parent, name);
  if (quota == nullptr) return ErrorCode::kOk;
  const QuotaVerdict verdict = judge(quota->second, more);
  if (verdict == QuotaVerdict::kOverHardLimit && write_->enforce_quota()) {
    return ErrorCode::kQuotaExceeded;
  }
  if (verdict != QuotaVerdict::kWithin) {
    ++state_.soft_quota_excesses;
    state_.last_soft_quota_excess = quota->first;
  }
  return ErrorCode::kOk;
}

void Evaluation::tell(EventType type, size_t path_offset, size_t path_size, AclId acl) {
  effects_.events.push_back({.type = type,
                             .path_offset = static_cast<uint32_t>(path_offset),
                             .path_size = static_cast<uint32_t>(path_size),
                             .acl = acl});
}

void Evaluation::note_past(NodeSlot slot) {
  const NullableBytes data = state_.tree.data(slot);
  TreeEvent& event = effects_.events.back();
  event.had_data = data.has_value();
  if (!data || !effects_.keeps_past) return;
  effects_.past_bytes += sizeof(PastNode) + data->size();
  if (!effects_.has_whole_past() &&
      !(effects_.needs_past &&
        effects_.needs_past(key_of(state_, slot, effects_.path_of(event))))) {
    return;
  }
  effects_.past.push_back({state_.tree.fields(slot), std::string(*data)});
  event.past = static_cast<uint32_t>(effects_.past.size());
}

}  // namespace topod::state
