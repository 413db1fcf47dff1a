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
  peer::SyncRequest request;
  request.set_number(number);
  for (const peer::Touch& asker : askers) *request.add_touches() = asker;
  if (zab_.leading() != nullptr) {
    asked_by(config_.self, request);
  } else if (peer::Message* message = zab_.send_to_leader()) {
    for (const SessionId lease : leases) request.add_leases(lease.value());
    *message->mutable_sync_request() = std::move(request);
  }
}

void Syncs::asked_by(ServerId server, const peer::SyncRequest& request) {
  zab::Leader& leader = *zab_.leading();
  // The barrier covers the leader's initial history, and what followers may have committed and
  // answered before the leader knows of it. The asker takes the answer as proof that its session
  // lives, so no answer comes before an expiry that is under way.
  const Zxid barrier = MUTANT(SyncIgnoresOffers) ? leader.committed() : leader.maybe_committed();
  Sync& sync = asked_[server].emplace_back();
  sync.number = request.number();
  sync.token = leader.ask_confirmation(server);
  sync.zxid = std::max(barrier, last_expiry_);
  for (const int64_t lease : request.leases()) sync.leases.emplace_back(lease);
  for (const peer::Touch& touch : request.touches()) {
    if (touch.timeout_ms() == 0) sync.renewals.emplace_back(touch.session());
  }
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

std::vector<peer::SyncReply> Syncs::answer(const SessionTracker& tracker, Moment now) {
  const zab::Leader* leader = zab_.leading();
  if (leader == nullptr) return {};
  std::vector<peer::SyncReply> own;
  for (auto& [server, syncs] : asked_) {
    for (; !syncs.empty(); syncs.pop_front()) {
      const Sync& sync = syncs.front();
      if (!leader->confirmed(sync.token, server) && !MUTANT(SyncUnconfirmed)) break;
      // The asker may have granted a lease that the tracker does not know yet.
      if (!sync.leases.empty() && zab_.history().applied_zxid() < sync.zxid) break;
      if (server == config_.self) {
        own.push_back(reply_to(sync, tracker, now));
      } else if (peer::Message* message = zab_.send_to(server)) {
        *message->mutable_sync_reply() = reply_to(sync, tracker, now);
      }
    }
  }
  return own;
}

peer::SyncReply Syncs::reply_to(const Sync& sync, const SessionTracker& tracker, Moment now) const {
  peer::SyncReply reply;
  reply.set_number(sync.number);
  reply.set_zxid(sync.zxid.value());
  for (const SessionId lease : sync.leases) reply.add_left_ms(tracker.left_ms(lease, now));
  // A renewal cannot stop an expiry that this leader or an earlier one has already proposed.
  const auto initial = zab_.barrier();
  const bool may_be_expiring =
      !initial || zab_.history().applied_zxid() < std::max(*initial, last_expiry_);
  if (may_be_expiring && !MUTANT(EtcdExpiringRenewed)) return reply;
  for (const SessionId lease : sync.renewals) {
    if (tracker.left_ms(lease, now) > 0) reply.add_renewed(lease.value());
  }
  return reply;
}

std::optional<uint64_t> Syncs::take_ready(Zxid applied) {
  if (ready_.empty() || ready_.begin()->first > applied) return std::nullopt;
  const uint64_t number = ready_.begin()->second;
  ready_.erase(ready_.begin());
  return number;
}

}  // namespace topod::replica
