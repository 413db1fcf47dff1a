#include "tools/ctl/base/result.h"

#include "tools/client/core/error.h"

namespace topod::ctl {

namespace {

ExitCode exit_code_of(const client::Error& error) {
  switch (error.failure) {
    case client::Failure::kRefused: break;
    case client::Failure::kBadArgument: return ExitCode::kUsage;
    case client::Failure::kNotObtained: return ExitCode::kConflict;
    case client::Failure::kAuthenticationFailed: return ExitCode::kForbidden;
    default: return ExitCode::kUnreachable;
  }
  switch (error.code) {
    case ErrorCode::kNoNode: return ExitCode::kNotFound;
    case ErrorCode::kNoAuth:
    case ErrorCode::kAuthFailed:
    case ErrorCode::kSessionClosedRequireAuth: return ExitCode::kForbidden;
    case ErrorCode::kBadVersion:
    case ErrorCode::kNodeExists:
    case ErrorCode::kNotEmpty: return ExitCode::kConflict;
    case ErrorCode::kBadArguments:
    case ErrorCode::kInvalidAcl: return ExitCode::kUsage;
    default: return ExitCode::kFailed;
  }
}

std::string sentence_of(const client::Error& error) {
  const std::string path = error.path.empty() ? "" : error.path + ": ";
  if (error.failure == client::Failure::kNotSent) {
    return error.detail.empty() ? "no server is available"
                                : "no server is available: " + error.detail;
  }
  if (error.failure == client::Failure::kConnectionLost) {
    return path +
           "the connection was lost before the response arrived; the request may or may not have "
           "been applied";
  }
  if (error.failure == client::Failure::kTimedOut) {
    return path + "the request timed out; it may have been applied, or may still be";
  }
  if (error.failure == client::Failure::kNotObtained) return path + error.detail;
  if (error.failure == client::Failure::kAuthenticationFailed) {
    return error.detail.empty() ? "the servers do not accept these credentials" : error.detail;
  }
  if (error.op == OpCode::kCreateTtl && error.is(ErrorCode::kUnimplemented)) {
    return path +
           "TTL nodes are disabled (Unimplemented): set extendedTypesEnabled=true on the servers";
  }
  switch (error.code) {
    case ErrorCode::kNoNode: return path + "there is no such znode";
    case ErrorCode::kNoAuth:
      return path + "permission denied by the ACL, or by a read-only or confined certificate";
    case ErrorCode::kBadVersion:
      return path + "version mismatch: the znode was changed in the meantime";
    case ErrorCode::kNodeExists: return path + "the znode already exists";
    case ErrorCode::kNotEmpty: return path + "the znode has children";
    case ErrorCode::kNoChildrenForEphemerals:
      return path + "an ephemeral znode cannot have children";
    case ErrorCode::kBadArguments: return path + "invalid path";
    case ErrorCode::kInvalidAcl:
      return path + "the server rejected this ACL; auth::cdrwa requires credentials (--auth-file)";
    case ErrorCode::kSessionClosedRequireAuth:
      return "the servers require authentication: give credentials with --auth-file, or a "
             "certificate with --tls-cert";
    case ErrorCode::kNotReadOnly: return path + "the server has no quorum and is read-only";
    case ErrorCode::kQuotaExceeded:
      return path + "a quota is exceeded: delete data, or have it raised with `topoctl quota set`";
    case ErrorCode::kThrottledOp:
      return path + "the server is overloaded or has too many watches: try again later";
    // What a server says that has no room for it.
    case ErrorCode::kSystemError:
      return path +
             "the server cannot write, probably because a disk or its memory is full: run `topoctl "
             "doctor`. Deletes may still work. A confined client also gets this error when its "
             "prefix has used up its share";
    default: return error.text();
  }
}

}  // namespace

Failure::Failure(const client::Error& error)
    : code(exit_code_of(error)), what(sentence_of(error)) {}

Failure::Failure(const Error& error)
    : code(error.kind == Error::kMissing  ? ExitCode::kNotFound
           : error.kind == Error::kLocked ? ExitCode::kConflict
                                          : ExitCode::kFailed),
      what(error.what) {}

}  // namespace topod::ctl
