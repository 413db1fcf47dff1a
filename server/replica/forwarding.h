// The way of clients' requests that need the log to the leader, be it this server or another one.
// Each request is kept until it has been evaluated, and repeated to the next leader if need be; its
// number makes a repetition harmless (entry.proto, Origin). Pure; one thread.
#pragma once

#include <cstdint>
#include <functional>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/replica/forwards.h"
#include "server/replica/member_changes.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

// In place of a connection, where nobody waits for the answer.
inline constexpr ConnectionId kThisServer{0};

class Forwarding {
 public:
  Forwarding(const ReplicaConfig& config, Incarnation incarnation, zab::Zab& zab,
             MemberChanges& member_changes)
      : config_(config), incarnation_(incarnation), zab_(zab), member_changes_(member_changes) {}

  // Gives an entry of this server's clients its number, by which its outcome is recognised.
  uint64_t number(entry::Entry& entry);
  // Of this run of this server.
  [[nodiscard]] bool is_ours(const entry::Origin& origin) const {
    return origin.server() == config_.self.value() && origin.incarnation() == incarnation_.value();
  }
  [[nodiscard]] bool is_ours(const state::Attachment& attachment) const {
    return attachment.server == config_.self && attachment.incarnation == incarnation_;
  }

  // `connection`: who asks, perhaps `kThisServer`. Once it has closed, the request is not repeated
  // to the next leader.
  void submit(entry::Entry& entry, ConnectionId connection, Moment now);
  // This server leads. Gives the entry its time.
  void propose(entry::Entry& entry, Moment now);

  // The leader has evaluated everything it already had from this server.
  void begin(const state::State& state, Moment now);
  void leader_lost() { is_ready_ = is_serving_ = false; }
  // The end of a turn: gives the leader what waits, in order and at most kPeerWindowBytes at a
  // time. Skips requests of connections that have closed.
  void give_waiting(const std::function<bool(ConnectionId)>& is_open, Moment now);
  // Of a committed entry that has been evaluated.
  void evaluated(const entry::Entry& entry);
  // The state was replaced: nobody waits for an answer any more.
  void forget() { forwards_.clear(); }

  // Requests can be given to a leader.
  [[nodiscard]] bool is_ready() const { return is_ready_; }
  // Up to date with a leader, and this run's SERVER_UP is applied: sessions can be opened.
  [[nodiscard]] bool is_serving() const { return is_serving_ && !awaits_founding_; }
  // Clients wait while a new ensemble agrees on its feature level and first configuration.
  [[nodiscard]] bool awaits_founding() const { return awaits_founding_; }
  void set_awaits_founding(bool awaits) { awaits_founding_ = awaits; }
  // Writes for which there is none are answered SystemError.
  [[nodiscard]] zab::DiskSpace disk_space() const { return zab_.disk_space(); }
  [[nodiscard]] zab::MemorySpace memory_space() const { return zab_.memory_space(); }
  [[nodiscard]] size_t size() const { return forwards_.size(); }

 private:
  void give(const std::string& bytes, Moment now);

  const ReplicaConfig& config_;
  Incarnation incarnation_;
  zab::Zab& zab_;
  MemberChanges& member_changes_;
  Forwards forwards_;
  uint64_t last_number_ = 0;
  bool is_ready_ = false;
  bool is_serving_ = false;
  bool awaits_founding_ = false;
  peer::Forward* message_ = nullptr;  // in this turn's output, with room for more
  size_t message_bytes_ = 0;
  entry::Entry parsed_;
};

}  // namespace topod::replica
