#include "server/replica/forwarding.h"

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "proto/limits.h"
#include "server/replica/connection.h"

namespace topod::replica {

namespace {
// This is room for the origin, so that appending it does not copy the entry.
constexpr size_t kOriginBytesMax = 32;
}  // namespace

// ---- admission ----------------------------------------------------------------------------------

Forwarding::Ticket Forwarding::submit(entry::Entry& entry, const fairness::Requester& requester,
                                      Moment now, uint64_t work) {
  Write write{++last_ticket_, work};
  const auto room = room_for(requester, work);
  if (!room) {
    if (entry.has_origin()) entry.clear_origin();
    write.bytes.reserve(entry.ByteSizeLong() + kOriginBytesMax);
    CHECK(entry.AppendToString(&write.bytes));
    queue_.push_back(MUTANT(FloodHoldsQuietWrites) ? fairness::Requester{} : requester,
                     std::move(write));
    return last_ticket_;
  }
  const bool is_proposed = is_ready_ && zab_.may_propose() && given_ == admitted_.size();
  Admitted& admitted = admit(std::move(write), requester, *room, now);
  set_origin(entry, admitted.number);
  // The proposal of the only member stays in the log whatever happens, and is never repeated.
  if (!is_proposed || !zab_.membership().is_alone())
    CHECK(entry.SerializeToString(&admitted.bytes));
  if (is_proposed) {
    ++given_;
    given_bytes_ += admitted.bytes.size();
    propose(entry, now);
  }
  return last_ticket_;
}

std::optional<Forwarding::Admitted::Room> Forwarding::room_for(const fairness::Requester& requester,
                                                               uint64_t work) {
  if (requester.connection == kThisServer.connection) return Admitted::Room::kNone;
  if (window_.has_room() && !queue_.has_ready()) return Admitted::Room::kWindow;
  window_.note_full();
  if (queue_.contains(requester.connection) || MUTANT(FloodHoldsQuietWrites)) return std::nullopt;
  const auto used = allowances_used_.find(requester.client);
  const uint64_t wanted = work + (used == allowances_used_.end() ? 0 : used->second);
  if (wanted > std::min(fairness::LogWindow::kLightWork, config_.log_window_max))
    return std::nullopt;
  return Admitted::Room::kAllowance;
}

Forwarding::Admitted& Forwarding::admit(Write write, const fairness::Requester& requester,
                                        Admitted::Room room, Moment now) {
  Admitted& admitted = admitted_.emplace_back(
      Admitted{std::move(write), requester, ++last_number_, now.monotonic_us, room});
  if (room == Admitted::Room::kWindow) window_.admitted(admitted.in_window());
  if (room == Admitted::Room::kAllowance) allowances_used_[requester.client] += admitted.work;
  return admitted;
}

void Forwarding::admit_queued(Moment now) {
  while (window_.has_room()) {
    auto next = queue_.take();
    if (!next) return;
    // A connection's next write waits until each busy connection of its client has caught up with
    // this charge. After a large write, the full charge could take seconds.
    const uint64_t work = next->item.work;
    queue_.charge(next->requester.connection, work,
                  std::min(work, fairness::LogWindow::kLightWork));
    Admitted& admitted =
        admit(std::move(next->item), next->requester, Admitted::Room::kWindow, now);
    // Concatenated messages are decoded as one.
    set_origin(only_origin_, admitted.number);
    CHECK(only_origin_.AppendToString(&admitted.bytes));
  }
  if (queue_.has_ready()) window_.note_full();
}

void Forwarding::set_origin(entry::Entry& entry, uint64_t number) const {
  entry::Origin& origin = *entry.mutable_origin();
  origin.set_server(config_.self.value());
  origin.set_incarnation(incarnation_.value());
  origin.set_forward_number(number);
}

void Forwarding::withdraw(ConnectionId connection, Ticket ticket) {
  queue_.erase_first(connection, [&](const Write& write) { return write.ticket == ticket; });
}

void Forwarding::free_room(Admitted& write) {
  const Admitted::Room room = std::exchange(write.room, Admitted::Room::kNone);
  if (room == Admitted::Room::kWindow) window_.released(write.in_window());
  if (room != Admitted::Room::kAllowance) return;
  const auto used = allowances_used_.find(write.requester.client);
  used->second -= write.work;
  if (used->second == 0) allowances_used_.erase(used);
}

// ---- the way to the leader ----------------------------------------------------------------------

void Forwarding::propose(entry::Entry& entry, Moment now) {
  // The reaper gives its entries their time.
  if (!entry.has_reap()) entry.set_time_ms(now.wall_ms);
  member_changes_.resolve(entry);
  zab_.propose(entry, now);
}

void Forwarding::begin(const state::State& state, Moment now) {
  is_ready_ = true;
  zab_.note_ready();
  const auto known = state.members.find(config_.self);
  const bool is_up = known != state.members.end() && known->second.incarnation == incarnation_;
  if (is_up) {
    while (!admitted_.empty() && admitted_.front().number <= known->second.last_number) {
      pop_admitted();
    }
    is_serving_ = true;
  } else {
    // From this entry on, requests of this run count and those of earlier runs do not.
    entry::Entry up;
    set_origin(up, 0);
    up.mutable_server_up();
    message_ = nullptr;
    give(up.SerializeAsString(), now);
  }
  window_.leader_changed(last_number_);
  if (!MUTANT(ForwardsNotRepeated) || known == state.members.end()) given_ = given_bytes_ = 0;
}

void Forwarding::give_waiting(const IsAwaited& is_awaited, Moment now) {
  message_ = nullptr;
  while (is_ready_) {
    if (queue_.has_ready()) admit_queued(now);
    if (given_ == admitted_.size()) return;
    if (zab_.following() != nullptr && given_bytes_ >= limits::kPeerWindowBytes) return;
    if (zab_.leading() != nullptr && !zab_.may_propose()) return;
    Admitted& write = admitted_[given_++];
    const ConnectionId connection = write.requester.connection;
    if (write.bytes.empty() ||
        (connection != kThisServer.connection && !is_awaited(connection, write.ticket))) {
      std::string().swap(write.bytes);
      free_room(write);
    } else {
      given_bytes_ += write.bytes.size();
      give(write.bytes, now);
    }
  }
}

void Forwarding::give(const std::string& bytes, Moment now) {
  if (zab_.leading() != nullptr) {
    CHECK(parsed_.ParseFromString(bytes));
    propose(parsed_, now);
    return;
  }
  if (message_ == nullptr || message_bytes_ >= limits::kProposeBytes) {
    peer::Message* message = zab_.send_to_leader();
    if (message == nullptr) return;  // given again to the next leader
    message_ = message->mutable_forward();
    message_bytes_ = 0;
  }
  message_->add_entries(bytes);
  message_bytes_ += bytes.size();
}

// ---- evaluation ---------------------------------------------------------------------------------

void Forwarding::evaluated(const entry::Entry& entry, Moment now) {
  evaluated_ticket_ = 0;
  if (!entry.has_origin()) return;
  window_.note_log_time(entry.time_ms());
  if (window_.is_in_use()) {
    const auto& ids = (entry.has_etcd_write() ? entry.etcd_write() : entry.write()).auth_ids();
    if (!ids.empty()) {
      const entry::AuthId& id =
          ids[static_cast<int>(client_index(static_cast<size_t>(ids.size())))];
      window_.note_writer(client_of(id.scheme(), id.id()), now.monotonic_us);
    }
  }
  if (!is_ours(entry.origin())) return;
  is_serving_ |= entry.has_server_up() && is_ready_;
  const uint64_t number = entry.origin().forward_number();
  while (!admitted_.empty() && admitted_.front().number < number) pop_admitted();
  if (admitted_.empty() || admitted_.front().number != number) return;
  evaluated_ticket_ = admitted_.front().ticket;
  const fairness::LogWindow::Entry measured = admitted_.front().in_window();
  const bool was_in_window = admitted_.front().room == Admitted::Room::kWindow;
  pop_admitted();
  if (was_in_window) window_.applied(measured, now.monotonic_us);
}

void Forwarding::pop_admitted() {
  if (given_ > 0) {
    --given_;
    given_bytes_ -= admitted_.front().bytes.size();
  }
  free_room(admitted_.front());
  admitted_.pop_front();
}

void Forwarding::forget() {
  while (!admitted_.empty()) pop_admitted();
  queue_.clear();
}

}  // namespace topod::replica
