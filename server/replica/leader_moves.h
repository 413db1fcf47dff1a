// Requests of clients of either protocol to move the leadership: who may ask, and the audit record.
// Pure; one thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proto/base/moment.h"
#include "proto/codes.h"
#include "proto/leader_move.h"
#include "server/replica/audit_event.h"
#include "server/replica/config.h"
#include "server/replica/connection.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

class LeaderMoves {
 public:
  LeaderMoves(const ReplicaConfig& config, const state::State& state, zab::Zab& zab,
              std::vector<AuditEvent>& audited)
      : config_(config), state_(state), zab_(zab), audited_(audited) {}

  // Needs the permission to change the members. A denial is audited.
  [[nodiscard]] bool authorize(const Connection& connection);
  // For an authorized client. No successor means the nearest follower.
  [[nodiscard]] zab::MoveVerdict request(const Connection& connection,
                                         std::optional<ServerId> successor, Moment now);
  // Both of the above for a ZooKeeper client. Appends the body of the reply to `out`.
  [[nodiscard]] ErrorCode answer(const Connection& connection, const LeaderMoveRequest& move,
                                 Moment now, std::string& out);

 private:
  void audit(const Connection& connection, ErrorCode error);
  [[nodiscard]] std::string refusal_of(zab::MoveVerdict verdict,
                                       std::optional<ServerId> successor) const;

  const ReplicaConfig& config_;
  const state::State& state_;
  zab::Zab& zab_;
  std::vector<AuditEvent>& audited_;
};

}  // namespace topod::replica
