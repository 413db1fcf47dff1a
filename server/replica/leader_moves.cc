#include "server/replica/leader_moves.h"

#include "server/state/configuration.h"

namespace topod::replica {

bool LeaderMoves::authorize(const Connection& connection) {
  entry::ClientWrite caller;
  caller.set_skip_acl(config_.skip_acl || connection.is_super);
  connection.copy_ids_to(caller);
  if (state::may_reconfigure(state_, caller)) return true;
  audit(connection, ErrorCode::kNoAuth);
  return false;
}

zab::MoveVerdict LeaderMoves::request(const Connection& connection,
                                      std::optional<ServerId> successor, Moment now) {
  const zab::MoveVerdict verdict = zab_.request_leader_move(successor, now);
  audit(connection,
        verdict == zab::MoveVerdict::kAccepted ? ErrorCode::kOk : ErrorCode::kBadArguments);
  return verdict;
}

ErrorCode LeaderMoves::answer(const Connection& connection, const LeaderMoveRequest& move,
                              Moment now, std::string& out) {
  LeaderMoveReply reply{.leader = zab_.leader(), .refusal = {}};
  if (!move.is_query) {
    if (!authorize(connection)) return ErrorCode::kNoAuth;
    reply.refusal = refusal_of(request(connection, move.successor, now), move.successor);
  }
  JuteWriter writer(out);
  reply.write(writer);
  return ErrorCode::kOk;
}

std::string LeaderMoves::refusal_of(zab::MoveVerdict verdict,
                                    std::optional<ServerId> successor) const {
  switch (verdict) {
    case zab::MoveVerdict::kAccepted: return {};
    case zab::MoveVerdict::kNoLeader: return "there is no leader now; try again after the election";
    case zab::MoveVerdict::kOldLeader:
      return "the leader runs an older version of topod; restart it to cause an election";
    case zab::MoveVerdict::kSuccessorLags:
      return zab::name_of(*successor) + " is " +
             std::to_string(zab_.lag_ms(zab_.leading()->learners().at(*successor))) +
             " ms behind; try again when it has caught up";
    case zab::MoveVerdict::kNoSuccessor: break;
  }
  if (zab_.membership().is_alone()) return "a standalone server has no other member to take over";
  if (!successor) return "the ensemble has no other voting member";
  return "server " + std::to_string(successor->value()) +
         " is not a voting member; see `topoctl member list`";
}

void LeaderMoves::audit(const Connection& connection, ErrorCode error) {
  if (!config_.audits) return;
  AuditEvent& record = audited_.emplace_back();
  record.kind = AuditEvent::Kind::kLeaderMove;
  record.session = connection.shown_session();
  record.ids = connection.ids;
  record.error = error;
}

}  // namespace topod::replica
