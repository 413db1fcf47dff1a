// Phase 0: who should lead. Fast leader election: each server votes for the best that it can see,
// by (current epoch, last zxid, space on disk, distance to a quorum, server id); the one with a
// quorum of votes leads.
//
// Only liveness depends on this: discovery establishes a leader only if no member of a quorum has a
// better history. So two simple rules suffice. A server votes only for itself and for servers that
// it is connected to, by what they say of themselves; so a partial partition does not confuse it.
// And it follows only a server that itself says that it leads. Whoever says that it may lead is a
// candidate: only that server has to know who counts. Pure; times are monotonic.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>

#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/zab/quorum.h"

namespace topod::zab {

struct Credentials {
  Epoch current_epoch;
  Zxid last_zxid;
  bool has_space = true;  // for its log: decides between equal histories
  uint32_t distance = 0;  // as in peer::Notification
  ServerId id;
};

class Election {
 public:
  // `quorums`: of the configurations that are in force here at any time.
  Election(ServerId self, const InstanceId& instance, const Quorums& quorums)
      : self_(self), instance_(instance), quorums_(quorums) {}

  // Does not vote; votes only for those whose histories are not behind its own; or also for itself.
  // `kGuest`: no member any more as of `last_zxid`, which must be in the history of whom it votes
  // for.
  enum class Part { kNone, kGuest, kVoter, kCandidate };
  // Begins a round.
  void look(const Credentials& mine, Part part, int64_t now_ms);
  void stop() {
    looking_ = false;
    successor_.reset();
  }
  // The last leader has named its successor, which gets this server's vote for a while.
  void prefer(ServerId successor, int64_t now_ms);
  // A quorum has found this leader silent. It often has the longest log and would win again, so it
  // gets no vote until the others have had time for an election, whatever links and rounds come.
  void note_evicted(ServerId leader, int64_t now_ms);
  [[nodiscard]] bool is_evicted(ServerId server, int64_t now_ms) const;
  void set_distance(uint32_t distance, int64_t now_ms);
  [[nodiscard]] uint32_t distance() const { return mine_.distance; }
  [[nodiscard]] bool is_eligible() const { return part_ == Part::kCandidate; }
  [[nodiscard]] bool has_space() const { return mine_.has_space; }

  // A linked peer's latest notification, and the data directory from which it votes.
  void on_notification(ServerId peer, const InstanceId& instance,
                       const peer::Notification& notification, int64_t now_ms);
  void peer_gone(ServerId peer, int64_t now_ms);
  void tick(int64_t now_ms);

  // Whether this server has a quorum of votes.
  [[nodiscard]] bool won(int64_t now_ms) const;
  [[nodiscard]] std::optional<ServerId> vote() const { return vote_; }
  [[nodiscard]] uint64_t round() const { return round_; }
  // Whether the vote or the round has changed since the last call.
  [[nodiscard]] bool take_status_changed();

 private:
  struct Peer {
    uint64_t round = 0;  // 0: it is not looking
    std::optional<ServerId> vote;
    Credentials credentials;
    InstanceId instance{};
    bool eligible = false;
    bool leads = false;
    bool states_distance = false;
    bool has_slow_disk = false;
  };

  // A candidate that this server voted for and that did not become leader is passed over for a
  // while. The waits grow, so that voters which keep changing their votes come to agree.
  struct Doubt {
    int64_t patience_ms;
    int64_t passed_over_until_ms = 0;
  };

  void choose(int64_t now_ms);
  [[nodiscard]] bool may_succeed(int64_t now_ms) const;
  [[nodiscard]] std::optional<ServerId> best_candidate(int64_t now_ms) const;
  void think_anew(int64_t now_ms);
  [[nodiscard]] bool is_passed_over(ServerId server, int64_t now_ms) const;
  [[nodiscard]] bool is_behind(const Credentials& other) const;
  [[nodiscard]] bool supports_me(const Voter& voter) const;
  [[nodiscard]] bool awaits_better_candidate(int64_t now_ms) const;

  ServerId self_;
  InstanceId instance_;
  const Quorums& quorums_;
  std::map<ServerId, Peer> peers_;
  Credentials mine_;
  Part part_ = Part::kNone;
  bool looking_ = false;
  bool status_changed_ = false;
  uint64_t round_ = 0;
  std::optional<ServerId> vote_;
  std::optional<ServerId> successor_;
  int64_t preferred_ms_ = 0;
  std::optional<ServerId> evicted_;
  int64_t evicted_ms_ = 0;
  int64_t began_ms_ = 0;
  int64_t voted_ms_ = 0;
  std::map<ServerId, Doubt> doubts_;
};

}  // namespace topod::zab
