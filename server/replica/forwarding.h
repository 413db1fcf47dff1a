// Brings the writes of this server's clients into the log, whether this server leads or follows.
// Pure; one thread.
//
// A write is *admitted* when `LogWindow` has room, and until then it waits in a fair queue. Each
// client may also have a few light writes beyond the window, so a quiet client does not wait at
// all.
//
// An admitted write gets its number, and is kept until it has been evaluated. It is repeated to the
// next leader if need be, which the number makes harmless (entry.proto, Origin).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/fairness/fair_queue.h"
#include "server/fairness/log_window.h"
#include "server/replica/config.h"
#include "server/replica/member_changes.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

// The requester of a write that no client waits for. Such a write is admitted at once.
inline constexpr fairness::Requester kThisServer{};

class Forwarding {
 public:
  // Identifies a write from its submission on, which is before it has a number. 0 is no ticket.
  using Ticket = uint64_t;
  // Returns true if a client still waits for this write.
  using IsAwaited = std::function<bool(ConnectionId, Ticket)>;

  Forwarding(const ReplicaConfig& config, Incarnation incarnation, zab::Zab& zab,
             MemberChanges& member_changes)
      : config_(config), incarnation_(incarnation), zab_(zab), member_changes_(member_changes) {}

  // Returns the work of a write with a request of this size, in small writes.
  [[nodiscard]] static uint64_t work_of(size_t bytes) { return 1 + bytes / kBytesPerWork; }

  // ---- writes --------------------------------------------------------------------------------
  // Submits an entry without an origin. The entries of one connection reach the log in this order.
  Ticket submit(entry::Entry& entry, const fairness::Requester& requester, Moment now,
                uint64_t work = 1);
  // Drops a write unless it has been admitted.
  void withdraw(ConnectionId connection, Ticket ticket);
  // Drops the writes of a closed connection that have not been admitted.
  void connection_closed(ConnectionId connection) { queue_.remove(connection); }
  // Proposes an entry with the present time. This server must be the leader.
  void propose(entry::Entry& entry, Moment now);
  // Admits what the window has room for, and gives it to the leader. Call this at the end of a
  // turn.
  void give_waiting(const IsAwaited& is_awaited, Moment now);
  // Reports a committed entry of any server that has been evaluated.
  void evaluated(const entry::Entry& entry, Moment now);
  // Returns the ticket of that entry, or 0 if it was no outstanding write of this server.
  [[nodiscard]] Ticket evaluated_ticket() const { return evaluated_ticket_; }
  // Returns true if this run of this server has made the entry or the attachment.
  [[nodiscard]] bool is_ours(const entry::Origin& origin) const {
    return origin.server() == config_.self.value() && origin.incarnation() == incarnation_.value();
  }
  [[nodiscard]] bool is_ours(const state::Attachment& attachment) const {
    return attachment.server == config_.self && attachment.incarnation == incarnation_;
  }

  // ---- changes of the leader -----------------------------------------------------------------
  // Begins to use a leader. That leader has evaluated all that it already had from this server.
  void begin(const state::State& state, Moment now);
  void leader_lost() { is_ready_ = is_serving_ = false; }
  // Drops all writes, because a snapshot has replaced the state and their clients are disconnected.
  void forget();

  // ---- status --------------------------------------------------------------------------------
  // Returns true if writes can be given to a leader.
  [[nodiscard]] bool is_ready() const { return is_ready_; }
  // Returns true if this run's SERVER_UP has been applied, too, so that sessions can be opened.
  [[nodiscard]] bool is_serving() const { return is_serving_ && !awaits_founding_; }
  // Clients wait while a new ensemble agrees on its feature level and first configuration.
  [[nodiscard]] bool awaits_founding() const { return awaits_founding_; }
  void set_awaits_founding(bool awaits) { awaits_founding_ = awaits; }
  // These two functions return the worst state of any voter, by which writes are refused.
  [[nodiscard]] zab::DiskSpace disk_space() const { return zab_.disk_space(); }
  [[nodiscard]] zab::MemorySpace memory_space() const { return zab_.memory_space(); }
  // Counts the writes that have been submitted and not evaluated.
  [[nodiscard]] size_t size() const { return admitted_.size() + queue_.size(); }

 private:
  static constexpr size_t kBytesPerWork = 2'048;

  struct Write {
    Ticket ticket = 0;
    uint64_t work = 0;
    // The serialized entry without the leader's time. It is empty if it is never to be sent again.
    std::string bytes = {};
  };
  struct Admitted : Write {
    fairness::Requester requester;
    uint64_t number = 0;
    int64_t admitted_us = 0;
    // What pays for it: the window, the allowance of its client, or nothing any more.
    enum class Room : uint8_t { kWindow, kAllowance, kNone } room = Room::kNone;

    [[nodiscard]] fairness::LogWindow::Entry in_window() const {
      return {number, work, admitted_us};
    }
  };

  [[nodiscard]] std::optional<Admitted::Room> room_for(const fairness::Requester& requester,
                                                       uint64_t work);
  Admitted& admit(Write write, const fairness::Requester& requester, Admitted::Room room,
                  Moment now);
  void admit_queued(Moment now);
  void set_origin(entry::Entry& entry, uint64_t number) const;
  void free_room(Admitted& write);
  void pop_admitted();
  void give(const std::string& bytes, Moment now);

  const ReplicaConfig& config_;
  Incarnation incarnation_;
  zab::Zab& zab_;
  MemberChanges& member_changes_;

  fairness::FairQueue<Write> queue_;
  fairness::LogWindow window_{config_.log_window_max};
  std::map<ClientId, uint64_t> allowances_used_;
  std::deque<Admitted> admitted_;  // by their numbers
  size_t given_ = 0;               // So many of `admitted_` have been given to the present leader.
  size_t given_bytes_ = 0;
  Ticket last_ticket_ = 0;
  Ticket evaluated_ticket_ = 0;
  uint64_t last_number_ = 0;

  bool is_ready_ = false;
  bool is_serving_ = false;
  bool awaits_founding_ = false;
  peer::Forward* message_ = nullptr;  // in this turn's output, with room for more
  size_t message_bytes_ = 0;
  // These two entries are reused to keep their memory.
  entry::Entry parsed_;
  entry::Entry only_origin_;
};

}  // namespace topod::replica
