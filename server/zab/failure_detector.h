// Decides when a silent leader is suspected, and when it may be replaced. Timing only decides when
// an election begins, and discovery decides who may lead, so a wrong suspicion never costs safety.
//
// A follower suspects its leader after four heartbeat periods of silence. It says so in its
// notification and keeps following. It leaves only after a pre-vote: the voters that suspect their
// leader or look for one are a quorum, or a looking peer reports such a quorum. These statements
// are repeated every period and expire, because their sender may be cut off too.
//
// Pure; times are monotonic, in milliseconds.
#pragma once

#include <cstdint>
#include <optional>

#include "server/zab/config.h"
#include "server/zab/peers.h"
#include "server/zab/quorum.h"

namespace topod::zab {

class FailureDetector {
 public:
  // The shortest silence that is suspicious, and the lifetime of a repeated statement.
  static constexpr int64_t kSilenceMs = 400;

  FailureDetector(const Config& config, const Quorums& quorums, const Peers& peers)
      : config_(config), quorums_(quorums), peers_(peers) {}

  // The time since the last tick.
  struct Elapsed {
    int64_t awake_ms = 0;
    int64_t paused_ms = 0;  // this server stood still, and heard neither its peers nor its disk
  };
  [[nodiscard]] Elapsed tick(int64_t now_ms);
  // How long a server with this heartbeat period may be silent. 0 stands for an earlier version,
  // which gets all of syncLimit.
  [[nodiscard]] int64_t base_timeout_ms(int64_t period_ms) const;
  // The same after recent evictions. It delays the next election, but not the report of an outage.
  [[nodiscard]] int64_t timeout_ms(int64_t period_ms, int64_t now_ms) const;
  // A leader was given up for its silence. From the second eviction in a minute on, each doubles
  // the timeout: every new leader restarts the session clocks, so dead locks would stay.
  void note_eviction(int64_t now_ms);
  void forget_evictions() { evictions_ = 0; }

  // Returns true if the suspicion begins or ends.
  [[nodiscard]] bool set_suspects(bool suspects, int64_t now_ms);
  [[nodiscard]] std::optional<int64_t> suspects_since_ms() const { return suspects_since_ms_; }
  // Whether the statement of a server that suspects or looks must be sent again.
  [[nodiscard]] bool take_repeat_due(int64_t now_ms);

  // This server and the peers that it hears are a quorum with no use for their leader.
  [[nodiscard]] bool has_pre_votes(int64_t now_ms, std::optional<ServerId> without = {}) const;
  // This server has left a silent leader, or lost its link with one.
  void note_silent_leader(ServerId leader, int64_t now_ms);
  // Returns that leader for a short time, while a quorum without it is ready for an election.
  [[nodiscard]] std::optional<ServerId> replaceable_leader(int64_t now_ms) const;
  // Reports the winner of an election. If it fails too, the silent leader may win again.
  void note_elected(ServerId winner);
  // A peer reports that it hears such a quorum.
  [[nodiscard]] bool is_pre_vote_reported(int64_t now_ms) const;

 private:
  const Config& config_;
  const Quorums& quorums_;
  const Peers& peers_;
  std::optional<int64_t> ticked_ms_;
  std::optional<int64_t> suspects_since_ms_;
  int64_t repeated_ms_ = 0;
  int evictions_ = 0;  // each within a minute of the one before
  int64_t evicted_ms_ = 0;
  std::optional<ServerId> silent_leader_;
  int64_t left_ms_ = 0;
};

}  // namespace topod::zab
