#include "server/replica/client_stats.h"

#include "proto/etcd_status.h"
#include "proto/requests.h"

namespace topod::replica {

namespace {

// Returns an empty text for an error that a working application receives.
std::string_view failure_reason(ErrorCode error) {
  switch (error) {
    case ErrorCode::kNoAuth: return Usage::kDenied;
    case ErrorCode::kQuotaExceeded: return "quota";
    case ErrorCode::kThrottledOp: return "too_many_watches";
    case ErrorCode::kInvalidAcl: return "invalid_acl";
    case ErrorCode::kUnimplemented: return "unimplemented";
    case ErrorCode::kMarshallingError: return "malformed_request";
    case ErrorCode::kBadArguments: return "bad_arguments";
    case ErrorCode::kNoChildrenForEphemerals: return "no_children_for_ephemerals";
    case ErrorCode::kEphemeralOnLocalSession: return "ephemeral_on_local_session";
    default: return {};
  }
}

struct Outcome {
  OpCode op;
  std::string_view body;
  ErrorCode error;
};

// Returns the part that has failed, or else the whole multi. The reply to a failed multi has an
// error code for each part, which is 0 before the one at fault.
Outcome outcome_of_multi(std::string_view body, std::string_view reply) {
  JuteReader results(reply);
  JuteReader parts(body);
  MultiHeader result;
  for (result.read(results); results.ok() && !result.done; result.read(results)) {
    if (result.type != static_cast<int32_t>(OpCode::kError)) break;
    const std::optional<OpCode> part = next_part(OpCode::kMulti, parts);
    const auto code = static_cast<ErrorCode>(results.read_int());
    if (code != ErrorCode::kOk) return {part.value_or(OpCode::kMulti), parts.rest(), code};
    if (part) read_operation(*part, parts, [](Operation, const auto&) { return true; });
  }
  return {OpCode::kMulti, body, ErrorCode::kOk};
}

}  // namespace

void Usage::Writes::add(uint64_t amount, int32_t its_op, std::string_view its_body) {
  sum += amount;
  if (amount <= largest) return;
  largest = amount;
  op = its_op;
  body = its_body.substr(0, Failed::kBodyBytesMax);
}

void Usage::count_write(int32_t op, std::string_view body, bool has_failed) {
  ++writes;
  written_bytes.add(body.size(), op, body);
  if (has_failed) failed_writes.add(1, op, body);
}

Usage::Failed& Usage::fail(std::string_view reason, int32_t op, std::string_view body) {
  const auto known = std::ranges::find(failed, reason, &Failed::reason);
  Failed& entry = known != failed.end() ? *known : failed.emplace_back(Failed{reason});
  ++entry.count;
  entry.op = op;
  entry.body = body.substr(0, Failed::kBodyBytesMax);
  return entry;
}

void Usage::note_error(OpCode op, std::string_view body, ErrorCode error) {
  const std::string_view reason = failure_reason(error);
  if (!reason.empty()) fail(reason, static_cast<int32_t>(op), body);
}

void Usage::note_write(OpCode op, std::string_view body, ErrorCode error, std::string_view reply) {
  const Outcome outcome = op == OpCode::kMulti && error == ErrorCode::kOk
                              ? outcome_of_multi(body, reply)
                              : Outcome{op, body, error};
  count_write(static_cast<int32_t>(op), body, outcome.error != ErrorCode::kOk);
  note_error(outcome.op, outcome.body, outcome.error);
}

void Usage::note_etcd_status(int32_t op, std::string_view body, int32_t code) {
  if (code == etcd::kPermissionDenied) fail(kDenied, op, body);
  if (code == etcd::kResourceExhausted) fail("etcd_resource_exhausted", op, body);
}

}  // namespace topod::replica
