// Which requests go into the log, as things are now; and carries out those that this server answers
// by itself: reads, pings, authentication, and writes that are refused at once. Pure; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/moment.h"
#include "proto/codes.h"
#include "proto/records.h"
#include "server/replica/audit_event.h"
#include "server/replica/config.h"
#include "server/replica/connection.h"
#include "server/replica/forwarding.h"
#include "server/replica/leader_moves.h"
#include "server/replica/memory_reserve.h"
#include "server/replica/zk/long_requests.h"
#include "server/replica/zk/reply_writer.h"
#include "server/replica/zk/turn_work.h"
#include "server/state/read/long_answers.h"
#include "server/state/read/long_read.h"
#include "server/state/read/read.h"
#include "server/state/read/watches.h"
#include "server/state/state.h"

namespace topod::replica {

class RequestHandler {
 public:
  RequestHandler(const ReplicaConfig& config, state::State& state, const Forwarding& forwarding,
                 LeaderMoves& leader_moves, state::Watches& watches, ReplyWriter& replies,
                 const Moment& now);

  // A write that may not is answered by this server.
  [[nodiscard]] bool may_forward(const Connection& connection, OpCode op,
                                 std::string_view body) const {
    return is_write(op) && !connection.is_local && may_log(connection, op, body);
  }
  // The log's order and numbers are those of sessions that the ensemble knows: it must know this
  // one before the write can go there.
  [[nodiscard]] bool must_upgrade(const Connection& connection, OpCode op,
                                  std::string_view body) const {
    return connection.is_local && !connection.is_read_only && is_write(op) &&
           op != OpCode::kCloseSession && may_log(connection, op, body);
  }
  // Reads before a write must be answered before it is applied, whether or not the client takes
  // their answers. So a write goes into the log ahead of only so many as fit `maxUnsentBytes`.
  [[nodiscard]] bool is_held_by(const Connection& connection, OpCode read,
                                std::string_view body) const;

  // Answers one request, after everything before it.
  void execute(Connection& connection, const RequestHeader& header, std::string_view body,
               int64_t arrived_us);
  // The same for a session that only this server knows.
  void execute_locally(Connection& connection, const RequestHeader& header, std::string_view body,
                       int64_t arrived_us);
  // Answers a request that the confinement of its connection denies.
  void deny(Connection& connection, const PendingRequest& request, std::string_view body);
  // Goes on with a setWatches that is carried out in parts. True: it is answered.
  [[nodiscard]] bool set_some_watches(Connection& connection, const PendingRequest& request);

  // A long getEphemerals or multiRead is prepared by `read_piece`, until that returns true. Then
  // `execute` answers it.
  [[nodiscard]] bool is_read_in_pieces(const Connection& connection, OpCode op,
                                       std::string_view body) const {
    return (op == OpCode::kGetEphemerals || op == OpCode::kMultiRead) && connection.may_ask(op) &&
           state::LongRead::is_needed(state_, connection.session, op, body, limits::kTurnWorkBytes);
  }
  [[nodiscard]] bool read_piece(const Connection& connection, OpCode op, std::string_view body);
  // The connection whose reply is being prepared; 0: none.
  [[nodiscard]] ConnectionId piece_reader() const { return piece_reader_; }
  void forget_pieces() {
    pieces_.reset();
    piece_reader_ = {};
  }

  // Its answer is long, and enough has been done in this turn.
  [[nodiscard]] bool must_wait_for_turn(OpCode op, std::string_view body) const {
    return !work_.has_room() && is_long(state_.tree, op, body, state::kLongAnswerBytes);
  }
  // No `reconfig` is given to the leader, whoever asks.
  [[nodiscard]] bool is_reconfig_disabled() const {
    return state_.feature_level < state::kConfigurationLevel || config_.reconfig_enabled == false;
  }
  // The request would give an ephemeral znode to a session that may not have any.
  [[nodiscard]] bool must_not_own(const Connection& connection, OpCode op,
                                  std::string_view body) const;
  [[nodiscard]] MemoryReserve& reserve() { return reserve_; }
  [[nodiscard]] TurnWork& work() { return work_; }
  [[nodiscard]] const state::LongAnswers& long_answers() const { return long_answers_; }
  // The writes that were refused since the last call, if the server audits.
  [[nodiscard]] std::vector<AuditEvent> take_refusals() { return std::exchange(refusals_, {}); }
  // The state was replaced.
  void forget() { long_answers_.clear(); }

 private:
  [[nodiscard]] bool may_log(const Connection& connection, OpCode write,
                             std::string_view body) const;
  [[nodiscard]] bool is_forbidden(const Connection& connection, OpCode write) const;
  [[nodiscard]] bool has_memory_for(const Connection& connection, OpCode write,
                                    std::string_view body) const;
  [[nodiscard]] uint32_t watch_limit_of(const Connection& connection) const;
  [[nodiscard]] ErrorCode answer(Connection& connection, OpCode op, std::string_view body,
                                 std::string& out);
  // Audits the refusal, and returns `error`.
  ErrorCode refuse(const Connection& connection, OpCode write, std::string_view body,
                   ErrorCode error);
  void authenticate(Connection& connection, const RequestHeader& header, std::string_view body);
  [[nodiscard]] state::Reader reader_of(const Connection& connection) const;

  const ReplicaConfig& config_;
  state::State& state_;
  const Forwarding& forwarding_;
  LeaderMoves& leader_moves_;
  state::Watches& watches_;
  ReplyWriter& replies_;
  const Moment& now_;
  state::LongAnswers long_answers_;
  TurnWork work_;
  std::vector<AuditEvent> refusals_;
  MemoryReserve reserve_{config_};
  std::optional<state::LongRead> pieces_;
  ConnectionId piece_reader_;
  state::LongAnswer long_answer_{long_answers_, nullptr};  // to the request being carried out
  std::string events_;                                     // reused to keep its memory
};

}  // namespace topod::replica
