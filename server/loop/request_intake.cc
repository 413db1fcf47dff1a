#include "server/loop/request_intake.h"

#include <algorithm>
#include <utility>

namespace topod::loop {

const replica::Connection* RequestIntake::find(ConnectionId id) const {
  const replica::Connection* const connection = replica_.clients().find(id);
  return connection != nullptr ? connection : replica_.etcd().find(id);
}

// ---- turns --------------------------------------------------------------------------------------

bool RequestIntake::may_read_socket(ConnectionId id) {
  if (units_ < kTurnUnits && ready_.empty()) return true;
  const replica::Connection* const connection = find(id);
  if (connection == nullptr) return true;  // It only scrapes or downloads.
  waits_[id].has_unread_socket = true;
  wait_for_turn(*connection);
  return false;
}

bool RequestIntake::may_continue(ConnectionId id, bool is_etcd) {
  const bool has_room = has_room_for(id, is_etcd);
  if (has_room && units_ < slice_end_) return true;
  const replica::Connection* const connection = find(id);
  if (connection == nullptr) return false;
  Wait& wait = waits_[id];
  wait.is_etcd = is_etcd;
  wait.holds_requests = true;
  if (has_room) {
    wait_for_turn(*connection);
  } else {
    pause(id, wait);
  }
  return false;
}

void RequestIntake::drained(ConnectionId id) {
  const replica::Connection* const connection = replica_.clients().find(id);
  if (connection == nullptr) return;
  if (ready_.empty() && units_ < kTurnUnits && has_room_for_zookeeper(*connection)) {
    return net_.resume_reading(id);
  }
  waits_[id].holds_requests = true;
  wait_for_turn(*connection);
}

void RequestIntake::closed(ConnectionId id) {
  waits_.erase(id);
  ready_.remove(id);
}

void RequestIntake::pause(ConnectionId id, Wait& wait) {
  if (!std::exchange(wait.is_paused, true)) paused_.push_back(id);
}

void RequestIntake::unpause() {
  std::erase_if(paused_, [this](ConnectionId id) {
    const auto wait = waits_.find(id);
    if (wait == waits_.end()) return true;
    if (!may_resume(id, wait->second.is_etcd)) return false;
    wait->second.is_paused = false;
    wait_for_turn(*find(id));
    return true;
  });
}

bool RequestIntake::resume() {
  if (units_ >= kTurnUnits || (paused_.empty() && ready_.empty())) return false;
  unpause();
  if (ready_.empty()) return false;
  // The clock guards against work that the count misses.
  const int64_t end_ms = clock_.now().monotonic_ms() + limits::kFrameBudgetMs;
  while (units_ < kTurnUnits) {
    const auto next = ready_.take();
    if (!next) break;
    const uint64_t before = units_;
    slice_end_ = units_ + kTurnUnits;
    serve(next->connection);
    if (units_ > before) ready_.charge(next->connection, units_ - before);
    if (clock_.now().monotonic_ms() >= end_ms) units_ = std::max(units_, kTurnUnits);
  }
  slice_end_ = kTurnUnits;
  return true;
}

// Any call to the network may close the connection, or make it wait again.
void RequestIntake::serve(ConnectionId id) {
  Wait& wait = waits_.at(id);
  const bool reads_socket = std::exchange(wait.has_unread_socket, false);
  const bool is_etcd = wait.is_etcd;
  const bool resumes = wait.holds_requests && has_room_for(id, is_etcd);
  if (resumes) wait.holds_requests = false;
  if (wait.holds_requests) pause(id, wait);
  if (resumes && is_etcd) etcd_->resume_etcd(id);
  if (resumes && !is_etcd) net_.resume_reading(id);
  if (reads_socket) net_.read_socket(id);
}

bool RequestIntake::has_ready() const {
  return !ready_.empty() || std::ranges::any_of(paused_, [this](ConnectionId id) {
    const auto wait = waits_.find(id);
    return wait != waits_.end() && may_resume(id, wait->second.is_etcd);
  });
}

// ---- limits of unanswered requests --------------------------------------------------------------

bool RequestIntake::has_room_for(ConnectionId id, bool is_etcd) const {
  const replica::Connection* const connection =
      is_etcd ? replica_.etcd().find(id) : replica_.clients().find(id);
  if (connection == nullptr) return false;
  return is_etcd ? has_room_for_etcd(*connection) : has_room_for_zookeeper(*connection);
}

bool RequestIntake::has_room_for_zookeeper(const replica::Connection& connection) const {
  // Replies of this turn: a few requests can ask for many megabytes.
  if (connection.out.size() > limits::kUnsentPauseBytes) return false;
  const size_t mine = connection.pending.size();
  if (mine >= limits_.max_outstanding_per_connection) return false;
  // What a write has changed takes memory until the checkpoint before it is through. A client that
  // has written waits for that, even with one write at a time; refused writes change nothing. The
  // same holds for what a nearly full disk has room for.
  const bool writes = mine > 0 || is_write(connection.stats.last_op);
  if (writes && !may_write()) return false;
  // One request in flight is always allowed, so that no connection starves.
  return mine == 0 || may_take_more(connection.pending_bytes);
}

// One connection carries all calls of a client, so they all wait where a write has to. One write in
// flight is always allowed, so that no connection starves.
bool RequestIntake::has_room_for_etcd(const replica::Connection& connection) const {
  return connection.etcd_writes == 0 || (may_write() && may_take_more(connection.etcd_write_bytes));
}

// A full memory still admits etcd writes that replace a value, and their changes must not pile up.
bool RequestIntake::may_resume(ConnectionId id, bool is_etcd) const {
  const bool is_memory_full = replica_.zab().memory_space() != zab::MemorySpace::kEnough;
  return has_room_for(id, is_etcd) && (!is_etcd || !is_memory_full || may_write());
}

replica::Outstanding RequestIntake::outstanding() const {
  const replica::Clients& clients = replica_.clients();
  const replica::EtcdClients& etcd = replica_.etcd();
  return {.requests = clients.outstanding_total() + etcd.outstanding(),
          .bytes = clients.outstanding_bytes() + etcd.outstanding_bytes()};
}

bool RequestIntake::may_take_more(size_t own_bytes) const {
  const replica::Outstanding all = outstanding();
  if (all.requests >= limits_.max_outstanding_total) return false;
  // The large writes of other clients must not keep this client's pings and renewals unread.
  constexpr size_t kSmallShare = 1'024;
  return own_bytes < limits_.max_outstanding_bytes / kSmallShare ||
         std::max(all.bytes, log_.queued_bytes()) < limits_.max_outstanding_bytes;
}

bool RequestIntake::may_write() const {
  if (!admits(replica_.zab().disk_space(), zab::Need::kReserve)) return true;
  const replica::Outstanding all = outstanding();
  return tree_.gathered_bytes() < limits::kMaxGatheredBytes &&
         tree_.has_room_for(all.requests, all.bytes);
}

}  // namespace topod::loop
