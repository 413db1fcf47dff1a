// The connections of etcd clients, and their open calls. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "server/replica/audit_event.h"
#include "server/replica/config.h"
#include "server/replica/connection_table.h"
#include "server/replica/etcd/answers.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/etcd/cluster.h"
#include "server/replica/forwarding.h"
#include "server/replica/leader_moves.h"
#include "server/replica/session_tracker.h"
#include "server/replica/syncs.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

// The parts of the replica that serve etcd clients.
struct EtcdParts {
  const ReplicaConfig& config;
  const state::State& state;
  const zab::Zab& zab;
  SessionTracker& tracker;
  Forwarding& forwarding;
  Syncs& syncs;
  LeaderMoves& leader_moves;
  Tenants& tenants;
};

// This bit is set in the numbers that etcd calls use with `Syncs`. The numbers of ZooKeeper clients
// never reach it.
inline constexpr uint64_t kEtcdNumbers = uint64_t{1} << 63;

// Returns the operation under which `Usage` counts a method.
[[nodiscard]] inline int32_t usage_op_of(EtcdMethod method) {
  return Usage::kEtcdOps + static_cast<int32_t>(method);
}

struct EtcdCall {
  EtcdMethod method = EtcdMethod::kRange;
  size_t unanswered = 0;         // requests that have no response yet
  bool has_ended = false;        // the client has sent its last request
  Forwarding::Ticket write = 0;  // of the call's outstanding write
};

class EtcdCallTable {
 public:
  // Frees what other classes hold for a call that has failed or was cancelled.
  using Release = std::function<void(const EtcdStream&, const EtcdCall&)>;

  EtcdCallTable(const ReplicaConfig& config, EtcdAnswers& answers, Release release)
      : config_(config), answers_(answers), release_(std::move(release)) {}

  ConnectionTable connections;
  std::map<ConnectionId, ClientEndpoint> endpoints;

  // Counts a request. The first request of a stream opens its call.
  void requested(const EtcdStream& stream, EtcdMethod method);
  // The client will send no more requests on this stream.
  void ended(const EtcdStream& stream);
  // Counts a response. The only response of a unary call closes the call.
  void answered(const EtcdStream& stream);
  // Sends the response of a unary call, and closes the call.
  template <class Response>
  void answer(const EtcdStream& stream, Response response) {
    answers_.answer(stream, std::move(response));
    answered(stream);
  }
  // Sends the final status, and closes the call.
  void end(const EtcdStream& stream, EtcdStatus status);
  void refuse(const EtcdStream& stream, const etcd::Refusal& why) { end(stream, why.status()); }
  // Refuses the call, and records its request for the audit log.
  void refuse_and_audit(const EtcdStream& stream, const etcd::Refusal& why, std::string_view bytes);
  // Closes the call without a response.
  void cancel(const EtcdStream& stream);
  // Cancels all calls of the connection, and removes the connection.
  void closed(ConnectionId id);

  // Decodes a request, or refuses its call and returns nothing.
  template <class Request>
  [[nodiscard]] std::optional<Request> parse(const EtcdStream& stream, std::string_view bytes) {
    Request request;
    if (request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return request;
    refuse(stream, etcd::kUndecodable);
    return std::nullopt;
  }

  [[nodiscard]] bool contains(const EtcdStream& stream) const { return calls_.contains(stream); }
  [[nodiscard]] EtcdCall& at(const EtcdStream& stream) { return calls_.at(stream); }
  [[nodiscard]] const std::map<EtcdStream, EtcdCall>& all() const { return calls_; }
  // The stream of a backup may belong to a connection that was never opened here.
  [[nodiscard]] fairness::Requester requester_of(ConnectionId id) const {
    const Connection* const connection = connections.find(id);
    return {connection == nullptr ? ClientId{} : connection->client, id};
  }
  [[nodiscard]] bool is_restricted(const EtcdStream& stream) const {
    return connections.find(stream.connection)->is_restricted;
  }
  [[nodiscard]] std::vector<AuditEvent> take_refusals() { return std::exchange(refusals_, {}); }

 private:
  const ReplicaConfig& config_;
  EtcdAnswers& answers_;
  const Release release_;
  std::map<EtcdStream, EtcdCall> calls_;
  std::vector<AuditEvent> refusals_;
};

}  // namespace topod::replica
