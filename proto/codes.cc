#include "proto/codes.h"

#include <optional>

namespace topod {

namespace {

enum class OpKind : uint8_t {
  kRead,
  kWrite,
  kControl,   // concerns the connection, not the tree
  kInternal,  // is never a request by itself
};
enum class FirstField : uint8_t { kPath, kOther };

struct OpTraits {
  std::string_view name;
  OpKind kind;
  FirstField first_field;
  std::optional<OpCode> part_of = std::nullopt;
};

// The table of opcodes. Inlining reduces it to the one column that a caller reads.
[[gnu::always_inline]] inline OpTraits traits_of(OpCode op) {
  using enum OpCode;
  using enum OpKind;
  using enum FirstField;
  switch (op) {
    case kNotification: return {"notification", kInternal, kOther};
    case kCreate: return {"create", kWrite, kPath, kMulti};
    case kDelete: return {"delete", kWrite, kPath, kMulti};
    case kExists: return {"exists", kRead, kPath};
    case kGetData: return {"getData", kRead, kPath, kMultiRead};
    case kSetData: return {"setData", kWrite, kPath, kMulti};
    case kGetAcl: return {"getACL", kRead, kPath};
    case kSetAcl: return {"setACL", kWrite, kPath};
    case kGetChildren: return {"getChildren", kRead, kPath, kMultiRead};
    case kSync: return {"sync", kControl, kPath};
    case kPing: return {"ping", kControl, kOther};
    case kGetChildren2: return {"getChildren2", kRead, kPath};
    case kCheck: return {"check", kInternal, kPath, kMulti};
    case kMulti: return {"multi", kWrite, kOther};
    case kCreate2: return {"create2", kWrite, kPath, kMulti};
    case kReconfig: return {"reconfig", kWrite, kOther};
    case kCheckWatches: return {"checkWatches", kRead, kPath};
    case kRemoveWatches: return {"removeWatches", kRead, kPath};
    case kCreateContainer: return {"createContainer", kWrite, kPath, kMulti};
    case kDeleteContainer: return {"deleteContainer", kInternal, kPath};
    case kCreateTtl: return {"createTTL", kWrite, kPath, kMulti};
    case kMultiRead: return {"multiRead", kRead, kOther};
    case kAuth: return {"auth", kControl, kOther};
    case kSetWatches: return {"setWatches", kRead, kOther};
    case kSasl: return {"sasl", kControl, kOther};
    case kGetEphemerals: return {"getEphemerals", kRead, kPath};
    case kGetAllChildrenNumber: return {"getAllChildrenNumber", kRead, kPath};
    case kSetWatches2: return {"setWatches2", kRead, kOther};
    case kAddWatch: return {"addWatch", kRead, kPath};
    case kWhoAmI: return {"whoAmI", kRead, kOther};
    case kCreateSession: return {"createSession", kInternal, kOther};
    case kCloseSession: return {"closeSession", kWrite, kOther};
    case kError: return {"error", kInternal, kOther};
  }
  return {"unknown", kInternal, kOther};
}

}  // namespace

std::string_view name_of(OpCode op) { return traits_of(op).name; }
bool is_client_request(OpCode op) { return traits_of(op).kind != OpKind::kInternal; }
bool is_read(OpCode op) { return traits_of(op).kind == OpKind::kRead; }
bool is_write(OpCode op) { return traits_of(op).kind == OpKind::kWrite; }
bool begins_with_path(OpCode op) { return traits_of(op).first_field == FirstField::kPath; }
bool may_contain(OpCode whole, OpCode part) { return traits_of(part).part_of == whole; }

std::string_view name_of(ErrorCode error) {
  switch (error) {
    case ErrorCode::kOk: return "Ok";
    case ErrorCode::kSystemError: return "SystemError";
    case ErrorCode::kRuntimeInconsistency: return "RuntimeInconsistency";
    case ErrorCode::kDataInconsistency: return "DataInconsistency";
    case ErrorCode::kConnectionLoss: return "ConnectionLoss";
    case ErrorCode::kMarshallingError: return "MarshallingError";
    case ErrorCode::kUnimplemented: return "Unimplemented";
    case ErrorCode::kOperationTimeout: return "OperationTimeout";
    case ErrorCode::kBadArguments: return "BadArguments";
    case ErrorCode::kInvalidState: return "InvalidState";
    case ErrorCode::kUnknownSession: return "UnknownSession";
    case ErrorCode::kNewConfigNoQuorum: return "NewConfigNoQuorum";
    case ErrorCode::kReconfigInProgress: return "ReconfigInProgress";
    case ErrorCode::kSslConnectionError: return "SslConnectionError";
    case ErrorCode::kApiError: return "ApiError";
    case ErrorCode::kNoNode: return "NoNode";
    case ErrorCode::kNoAuth: return "NoAuth";
    case ErrorCode::kBadVersion: return "BadVersion";
    case ErrorCode::kNoChildrenForEphemerals: return "NoChildrenForEphemerals";
    case ErrorCode::kNodeExists: return "NodeExists";
    case ErrorCode::kNotEmpty: return "NotEmpty";
    case ErrorCode::kSessionExpired: return "SessionExpired";
    case ErrorCode::kInvalidCallback: return "InvalidCallback";
    case ErrorCode::kInvalidAcl: return "InvalidACL";
    case ErrorCode::kAuthFailed: return "AuthFailed";
    case ErrorCode::kClosing: return "Closing";
    case ErrorCode::kNothing: return "Nothing";
    case ErrorCode::kSessionMoved: return "SessionMoved";
    case ErrorCode::kNotReadOnly: return "NotReadOnly";
    case ErrorCode::kEphemeralOnLocalSession: return "EphemeralOnLocalSession";
    case ErrorCode::kNoWatcher: return "NoWatcher";
    case ErrorCode::kRequestTimeout: return "RequestTimeout";
    case ErrorCode::kReconfigDisabled: return "ReconfigDisabled";
    case ErrorCode::kSessionClosedRequireAuth: return "SessionClosedRequireAuth";
    case ErrorCode::kQuotaExceeded: return "QuotaExceeded";
    case ErrorCode::kThrottledOp: return "ThrottledOp";
  }
  return "unknown";
}

}  // namespace topod
