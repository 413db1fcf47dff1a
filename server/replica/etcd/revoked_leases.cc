#include "server/replica/etcd/revoked_leases.h"

#include <algorithm>
#include <cstddef>

#include "server/state/etcd/requests.h"

namespace topod::replica {

namespace {
constexpr size_t kRevokedPerBatch = 500;
constexpr int64_t kBatchPatienceMs = 5'000;
// Two servers may disagree so much about the time since one renewal, because their clocks are
// coarse.
constexpr int64_t kClockSlackMs = 30;
}  // namespace

// Every member does this, because any of them may fail or be too old. Each begins elsewhere in the
// list, so that few leases are revoked twice.
void RevokedLeases::add_prefix(const std::string& prefix) {
  const uint32_t mark = Confinement(prefix).lease_mark();
  const state::Sessions& sessions = parts_.state.sessions;
  std::vector<SessionId> leases;
  for (auto next = sessions.after(SessionId((int64_t{mark} << 32) - 1));
       next != sessions.end() && state::mark_of(next->first) == mark; ++next) {
    if (state::is_lease(next->second)) leases.push_back(next->first);
  }
  if (leases.empty()) return;
  const size_t eighths = parts_.config.self.value() * 3 % 8;
  const auto first = leases.begin() + static_cast<ptrdiff_t>(leases.size() * eighths / 8);
  std::rotate(leases.begin(), first, leases.end());
  certain_.insert(certain_.end(), leases.begin(), leases.end());
}

void RevokedLeases::tick(Moment now) {
  if ((certain_.empty() && doubtful_.empty()) || !parts_.forwarding.is_serving()) return;
  const bool is_waiting = asked_ > 0 || parts_.state.sessions.find(last_submitted_) != nullptr;
  if (is_waiting && now.monotonic_ms() < retry_ms_) return;
  retry_ms_ = now.monotonic_ms() + kBatchPatienceMs;
  asked_ = 0;
  if (certain_.empty()) ask_leader(now);
  revoke_batch(now);
}

void RevokedLeases::ask_leader(Moment now) {
  while (!doubtful_.empty() && parts_.state.sessions.find(doubtful_.front().lease) == nullptr) {
    doubtful_.pop_front();
  }
  const size_t count = std::min(doubtful_.size(), kRevokedPerBatch);
  asked_ms_ = now.monotonic_ms();
  if (parts_.tracker.is_active()) {
    for (size_t i = 0; i < count; ++i) {
      judge_first(parts_.tracker.left_ms(doubtful_.front().lease, now));
    }
    return;
  }
  std::vector<SessionId> leases(count);
  for (size_t i = 0; i < count; ++i) leases[i] = doubtful_[i].lease;
  asked_ = count;
  if (count > 0) parts_.syncs.ask(++last_number_, {}, leases);
}

void RevokedLeases::take_lease_status(const peer::SyncReply& reply) {
  if (asked_ == 0 || reply.number() != last_number_) return;
  if (static_cast<size_t>(reply.left_ms_size()) != asked_) return;
  for (const int64_t left_ms : reply.left_ms()) judge_first(left_ms);
  asked_ = 0;
}

// The leader had this server's renewal before `renewed_ms`, and answers after `asked_ms_`. A
// shorter idle time therefore proves a later renewal. A new leader renews every lease, so a lease
// from before an election is left to expire.
void RevokedLeases::judge_first(int64_t left_ms) {
  const Doubtful first = doubtful_.front();
  doubtful_.pop_front();
  const state::Session* const lease = parts_.state.sessions.find(first.lease);
  if (lease == nullptr) return;
  const int64_t idle_ms = state::lifetime_ms(*lease) - left_ms;
  if (idle_ms + kClockSlackMs >= asked_ms_ - first.renewed_ms) {
    certain_.push_back(first.lease);
  }
}

void RevokedLeases::revoke_batch(Moment now) {
  if (!admits(parts_.forwarding.disk_space(), zab::Need::kReserve)) return;
  for (size_t count = 0; count < kRevokedPerBatch && !certain_.empty(); certain_.pop_front()) {
    if (parts_.state.sessions.find(certain_.front()) == nullptr) continue;
    last_submitted_ = certain_.front();
    etcd::LeaseRevokeRequest request;
    request.set_id(last_submitted_.value());
    entry::Entry entry;
    entry::ClientWrite& write = *entry.mutable_etcd_write();
    write.set_op(static_cast<int32_t>(state::EtcdWrite::kLeaseRevoke));
    write.set_body(request.SerializeAsString());
    write.set_skip_acl(true);
    parts_.forwarding.submit(entry, kThisServer, now);
    ++count;
  }
}

}  // namespace topod::replica
