// The decoder of ZooKeeper requests. It yields the operations of a request as typed records: the
// request itself, each part of a multi or multiRead, or each path of a setWatches. A visitor is
// called as `visit(operation, record)`, and only for a record that was decoded completely. The
// views in a record point into the request. Pure functions.
#pragma once

#include <concepts>
#include <cstddef>
#include <optional>
#include <string_view>

#include "proto/codes.h"
#include "proto/jute.h"
#include "proto/records.h"

namespace topod {

struct Operation {
  OpCode op = OpCode::kError;
  size_t bytes = 0;  // the length of the encoded record
};

struct DeleteRequest : PathVersionRequest {};
struct CheckRequest : PathVersionRequest {};
// One element of a list in a setWatches or setWatches2.
struct ListedPath : PathRequest {};
// The record of ping, whoAmI and closeSession, which have no fields. The token of a SASL step is
// not decoded either.
struct EmptyRequest {
  void read(JuteReader& /*in*/) {}
};

// These records describe no change of a znode. A visitor of writes takes them with one overload,
// and has another for each remaining record, so it does not compile while it lacks a new write.
template <class Record>
concept ChangesNoZnode =
    std::same_as<Record, PathWatchRequest> || std::same_as<Record, PathModeRequest> ||
    std::derived_from<Record, PathRequest> || std::same_as<Record, AuthRequest> ||
    std::same_as<Record, EmptyRequest>;

// Returns the path of a record, or null if it has none.
template <class Record>
[[nodiscard]] NullableBytes path_in(const Record& record) {
  if constexpr (requires { record.path; }) return record.path;
  return std::nullopt;
}

// Combines lambdas into one visitor.
template <class... Lambdas>
struct Visitor : Lambdas... {
  using Lambdas::operator()...;
};
template <class... Lambdas>
Visitor(Lambdas...) -> Visitor<Lambdas...>;

[[nodiscard]] constexpr bool has_parts(OpCode op) {
  return op == OpCode::kMulti || op == OpCode::kMultiRead;
}

// Reads the header of the next part of `whole`, which is a multi or a multiRead. Returns nothing
// after the last part, and also fails `in` if `whole` may not contain the next one.
[[nodiscard]] std::optional<OpCode> next_part(OpCode whole, JuteReader& in);

// Returns the path of a request, or of its first part, even if the rest is truncated or malformed.
// The result is empty if there is no complete path.
[[nodiscard]] std::string_view first_path(OpCode op, std::string_view body);

namespace requests_detail {

template <class Record, class Visit, class... Options>
bool visit_record(OpCode op, JuteReader& in, const Visit& visit, Options... options) {
  const size_t before = in.remaining();
  Record record;
  record.read(in, options...);
  return in.ok() && visit(Operation{op, before - in.remaining()}, record);
}

template <class Visit>
bool visit_listed_paths(OpCode op, JuteReader& in, const Visit& visit) {
  in.read_long();  // the zxid that the client has seen
  for (int lists = op == OpCode::kSetWatches2 ? 5 : 3; lists > 0; --lists) {
    for (uint32_t left = in.read_count(sizeof(int32_t)).value_or(0); left > 0; --left) {
      if (!visit_record<ListedPath>(op, in, visit)) return false;
    }
  }
  return in.ok();
}

}  // namespace requests_detail

// Reads one part, or a request that has no parts, from `in`. The result is true if it was decoded
// and `visit` returned true.
template <class Visit>
bool read_operation(OpCode op, JuteReader& in, const Visit& visit) {
  using requests_detail::visit_record;
  using enum OpCode;
  switch (op) {
    case kCreate:
    case kCreate2:
    case kCreateContainer:
    case kCreateTtl: return visit_record<CreateRequest>(op, in, visit, op == kCreateTtl);
    case kDelete: return visit_record<DeleteRequest>(op, in, visit);
    case kCheck: return visit_record<CheckRequest>(op, in, visit);
    case kSetData: return visit_record<SetDataRequest>(op, in, visit);
    case kSetAcl: return visit_record<SetAclRequest>(op, in, visit);
    case kReconfig: return visit_record<ReconfigRequest>(op, in, visit);
    case kExists:
    case kGetData:
    case kGetChildren:
    case kGetChildren2: return visit_record<PathWatchRequest>(op, in, visit);
    case kGetAcl:
    case kSync:
    case kGetAllChildrenNumber:
    case kGetEphemerals: return visit_record<PathRequest>(op, in, visit);
    case kAddWatch:
    case kCheckWatches:
    case kRemoveWatches: return visit_record<PathModeRequest>(op, in, visit);
    case kAuth: return visit_record<AuthRequest>(op, in, visit);
    case kPing:
    case kSasl:
    case kWhoAmI:
    case kCloseSession: return visit_record<EmptyRequest>(op, in, visit);
    case kSetWatches:
    case kSetWatches2: return requests_detail::visit_listed_paths(op, in, visit);
    case kMulti:
    case kMultiRead:
    case kNotification:
    case kDeleteContainer:
    case kCreateSession:
    case kError: break;
  }
  in.fail();
  return false;
}

// Returns whether the request can be decoded, and `holds` is true for each of its operations.
// Decoding ends at the first for which it is false.
template <class Predicate>
bool all_operations(OpCode op, std::string_view body, const Predicate& holds) {
  JuteReader in(body);
  if (!has_parts(op)) return read_operation(op, in, holds);
  while (const std::optional<OpCode> part = next_part(op, in)) {
    if (!read_operation(*part, in, holds)) return false;
  }
  return in.ok();
}

// Visits all operations before the first malformed one, and returns whether there is none.
template <class Visit>
bool for_each_operation(OpCode op, std::string_view body, const Visit& visit) {
  return all_operations(op, body, [&](Operation operation, const auto& record) {
    visit(operation, record);
    return true;
  });
}

}  // namespace topod
