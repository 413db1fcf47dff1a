// etcd's MoveLeader. As in etcd, only the leader accepts it, and answers when the successor leads.
#include <limits>

#include "server/replica/etcd/clients.h"

namespace topod::replica {

namespace {
// The leader gives a transfer up after one second. The rest is for the election.
constexpr int64_t kMoveLeaderTimeoutMs = 3'000;
constexpr etcd::Refusal kNotLeader{etcd::kFailedPrecondition, "not leader"};
constexpr etcd::Refusal kBadTransferee{etcd::kFailedPrecondition, "bad leader transferee"};
constexpr etcd::Refusal kTransferTimedOut{etcd::kUnavailable,
                                          "request timed out, leader transfer took too long"};
}  // namespace

void EtcdClients::move_leader(const EtcdStream& stream, uint64_t target) {
  const Connection& connection = *connections_.find(stream.connection);
  if (!parts_.leader_moves.authorize(connection)) return refuse(stream, etcd::kDenied);
  if (parts_.zab.leader() != parts_.config.self) return refuse(stream, kNotLeader);
  const ServerId successor(static_cast<uint32_t>(target));
  if (target > std::numeric_limits<uint32_t>::max() ||
      parts_.leader_moves.request(connection, successor, now_) != zab::MoveVerdict::kAccepted) {
    return refuse(stream, kBadTransferee);
  }
  moves_[stream] = {successor, now_.monotonic_ms() + kMoveLeaderTimeoutMs};
}

void EtcdClients::answer_moves() {
  const auto leader = parts_.zab.leader();
  for (auto next = moves_.begin(); next != moves_.end();) {
    const auto [stream, move] = *next++;
    if (leader == move.successor && parts_.forwarding.is_serving()) {
      moves_.erase(stream);
      answers_.answer(stream, etcd::MoveLeaderResponse());
      answered(stream);
    } else if (now_.monotonic_ms() >= move.deadline_ms) {
      refuse(stream, kTransferTimedOut);
    }
  }
}

}  // namespace topod::replica
