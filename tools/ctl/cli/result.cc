#include "tools/ctl/cli/result.h"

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
    return error.detail.empty() ? "no server serves" : "no server serves: " + error.detail;
  }
  if (error.failure == client::Failure::kConnectionLost) {
    return path +
           "the connection was lost before the answer came; what was asked may have "
           "happened or not";
  }
  if (error.failure == client::Failure::kTimedOut) {
    return path + "no answer in time; what was asked may have happened, or may happen yet";
  }
  if (error.failure == client::Failure::kNotObtained) return path + error.detail;
  if (error.failure == client::Failure::kAuthenticationFailed) {
    return error.detail.empty() ? "the servers do not accept these credentials" : error.detail;
  }
  switch (error.code) {
    case ErrorCode::kNoNode: return path + "there is no such znode";
    case ErrorCode::kNoAuth: return path + "the access control list does not permit it";
    case ErrorCode::kBadVersion: return path + "it has been changed meanwhile (other version)";
    case ErrorCode::kNodeExists: return path + "it exists already";
    case ErrorCode::kNotEmpty: return path + "it has children";
    case ErrorCode::kNoChildrenForEphemerals:
      return path + "an ephemeral znode cannot have children";
    case ErrorCode::kBadArguments: return path + "this is no valid path";
    case ErrorCode::kInvalidAcl:
      return path +
             "the server does not accept this access control list; auth::cdrwa is for who has "
             "credentials (--auth-file)";
    case ErrorCode::kSessionClosedRequireAuth:
      return "the servers let in only who has credentials: name them with --auth-file, or a "
             "certificate with --tls-cert";
    case ErrorCode::kNotReadOnly: return path + "the server has no quorum and serves reads only";
    case ErrorCode::kQuotaExceeded:
      return path + "a quota is used up: see `topoctl tree -v /zookeeper/quota`";
    case ErrorCode::kThrottledOp:
      return path + "the server has too much to do, or too many watches: try again later";
    // What a server says that has no room for it.
    case ErrorCode::kSystemError:
      return path +
             "the server cannot write it, as on a full disk: see `topoctl doctor`. Deletes may go "
             "on";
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
