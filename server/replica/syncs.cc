#include "server/replica/syncs.h"

#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"

namespace topod::replica {

peer::Touch touch_of(SessionId session, int32_t timeout_ms) {
  peer::Touch touch;
  touch.set_session(session.value());
  touch.set_timeout_ms(timeout_ms);
  return touch;
}

bool Syncs::is_confirmed(Zxid applied) const {
  if (MUTANT(SyncWithoutBarrier)) return true;
  // No other server can have committed anything while the only voter leads. A guest may have
  // applied and answered more than this server, though.
  const zab::Leader* leader = zab_.leading();
  if (leader == nullptr || !zab_.membership().is_alone()) return false;
  return last_expiry_ <= applied &&
         (leader->maybe_committed() <= applied || MUTANT(AloneMeansApplied));
}

void Syncs::ask(uint64_t number, std::span<const peer::Touch> askers,
                std::span<const SessionId> leases) {
  if (zab_.leading() != nullptr) {
    asked_by(config_.self, number);
  } else if (peer::Message* message = zab_.send_to_leader()) {
    peer::SyncRequest& request = *message->mutable_sync_request();
    request.set_number(number);
    for (const peer::Touch& asker : askers) *request.add_touches() = asker;
    for (const SessionId lease : leases) request.add_leases(lease.value());
  }
}

void Syncs::asked_by(ServerId server, uint64_t number, std::vector<SessionId> leases) {
  zab::Leader& leader = *zab_.leading();
  // The barrier covers the leader's initial history, and what followers may have committed and
  // answered before the leader knows of it. The asker takes the answer as proof that its session
  // lives, so no answer comes before an expiry that is under way.
  const Zxid barrier = MUTANT(SyncIgnoresOffers) ? leader.committed() : leader.maybe_committed();
  asked_[server].push_back({number, leader.ask_confirmation(server),
                            std::max(barrier, last_expiry_), std::move(leases)});
}

size_t Syncs::pending() const {
  size_t count = 0;
  for (const auto& [server, syncs] : asked_) count += syncs.size();
  return count;
}

void Syncs::leader_lost() {
  last_expiry_ = Zxid(0);
  asked_.clear();
  ready_.clear();
}

void Syncs::answer(const SessionTracker& tracker, Moment now) {
  const zab::Leader* leader = zab_.leading();
  if (leader == nullptr) return;
  for (auto& [server, syncs] : asked_) {
    for (; !syncs.empty(); syncs.pop_front()) {
      const Sync& sync = syncs.front();
      if (!leader->confirmed(sync.token, server) && !MUTANT(SyncUnconfirmed)) break;
      // The asker may have granted a lease that the tracker does not know yet.
      if (!sync.leases.empty() && zab_.history().applied_zxid() < sync.zxid) break;
      if (server == config_.self) {
        confirmed(sync.number, sync.zxid);
      } else if (peer::Message* message = zab_.send_to(server)) {
        peer::SyncReply& reply = *message->mutable_sync_reply();
        reply.set_number(sync.number);
        reply.set_zxid(sync.zxid.value());
        for (const SessionId lease : sync.leases) reply.add_left_ms(tracker.left_ms(lease, now));
      }
    }
  }
}

std::optional<uint64_t> Syncs::take_ready(Zxid applied) {
  if (ready_.empty() || ready_.begin()->first > applied) return std::nullopt;
  const uint64_t number = ready_.begin()->second;
  ready_.erase(ready_.begin());
  return number;
}

}  // namespace topod::replica
