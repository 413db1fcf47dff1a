#include "tools/ctl/proxy/core/request.h"

#include "proto/requests.h"
#include "server/replica/zk/local_writes.h"

namespace topod::ctl::proxy {

namespace {

bool deletes(std::string_view multi) {
  bool has_delete = false;
  for_each_operation(OpCode::kMulti, multi, [&](Operation part, const auto&) {
    has_delete |= part.op == OpCode::kDelete;
  });
  return has_delete;
}

}  // namespace

RequestKind classify(OpCode op, std::string_view body, bool has_ephemerals) {
  switch (op) {
    case OpCode::kExists:
    case OpCode::kGetData:
    case OpCode::kGetAcl:
    case OpCode::kGetChildren:
    case OpCode::kGetChildren2:
    case OpCode::kGetAllChildrenNumber:
    case OpCode::kGetEphemerals:
    case OpCode::kMultiRead:
    case OpCode::kWhoAmI:
    case OpCode::kSync:
    case OpCode::kAuth:
    case OpCode::kCheckWatches:
    case OpCode::kRemoveWatches:
    // If it was applied, the session cannot be resumed.
    case OpCode::kCloseSession: return RequestKind::kRepeatable;
    case OpCode::kSetData:
    case OpCode::kSetAcl:
    case OpCode::kCreateContainer:
    case OpCode::kCreateTtl:
    case OpCode::kReconfig: return RequestKind::kWrite;
    case OpCode::kCreate:
    case OpCode::kCreate2:
      return replica::makes_ephemeral(op, body) ? RequestKind::kCreateEphemeral
                                                : RequestKind::kWrite;
    case OpCode::kDelete: return has_ephemerals ? RequestKind::kDelete : RequestKind::kWrite;
    case OpCode::kMulti: {
      const bool may_touch_lock =
          replica::makes_ephemeral(op, body) || (has_ephemerals && deletes(body));
      return may_touch_lock ? RequestKind::kUnsettleable : RequestKind::kWrite;
    }
    // Some of its watches may have fired already.
    case OpCode::kSetWatches: return RequestKind::kUnsettleable;
    // A SASL login cannot be replayed. A persistent watch misses the changes during a move, and
    // only a disconnect tells its client to read again.
    case OpCode::kSasl:
    case OpCode::kAddWatch:
    case OpCode::kSetWatches2:
    // A ping is never queued, and the others are not valid requests.
    case OpCode::kPing:
    case OpCode::kNotification:
    case OpCode::kCheck:
    case OpCode::kDeleteContainer:
    case OpCode::kCreateSession:
    case OpCode::kError: break;
  }
  return RequestKind::kPinning;
}

}  // namespace topod::ctl::proxy
