// Whether all members are in the same state: compares their digests. The majority is believed.
// Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/replica/config.h"
#include "server/replica/digest_table.h"
#include "server/state/digest.h"
#include "server/zab/zab.h"

namespace topod::replica {

class StateComparison {
 public:
  struct Sample {
    Zxid zxid;
    state::Digest digest;
  };
  struct Mismatches {
    uint64_t count = 0;
    // Of these: this server had applied committed entries that the leader lacks.
    uint64_t dropped_commits = 0;
    std::string last;  // in words
  };

  StateComparison(const ReplicaConfig& config, zab::Zab& zab) : config_(config), zab_(zab) {}

  // Each returns why this server's own state is wrong; empty: it is not, as far as is known.
  // To be called after every transaction; looks at some of them.
  [[nodiscard]] std::string applied(Zxid zxid, const state::Digest& digest);
  // Leading: another server's digest.
  [[nodiscard]] std::string heard(ServerId server, const peer::Digest& digest);
  // Leading: decides about the learners whose state differed from this server's when they joined.
  // They do not serve meanwhile.
  [[nodiscard]] std::string judge_learners();
  // Following: counts the mismatch if this server's state differed from the leader's when it
  // joined.
  void check_joining();
  [[nodiscard]] bool awaits_verdict() const { return awaits_verdict_; }
  // Following: the leader's verdict.
  [[nodiscard]] static std::string reason_of(const peer::Diverged& told);

  void note_mismatch(std::string what, bool drops_commits = false);
  void peer_gone(ServerId server) { table_.forget(server); }
  void leader_lost();
  void state_replaced() { samples_.clear(); }
  // Following: tells the leader the last digest.
  void report_in(peer::HeartbeatReply& reply);

  // Digests after every so many transactions, the oldest first.
  [[nodiscard]] const std::deque<Sample>& samples() const { return samples_; }
  // States that did not agree: this server's own, and while it led those of others.
  [[nodiscard]] const Mismatches& mismatches() const { return mismatches_; }

 private:
  [[nodiscard]] std::string compare(ServerId server, Zxid zxid, const state::Digest& digest);

  const ReplicaConfig& config_;
  zab::Zab& zab_;
  std::deque<Sample> samples_;
  std::optional<peer::Digest> unreported_;  // following
  DigestTable table_;                       // leading
  Zxid open_question_;  // leading: the last zxid at which no majority had the same digest
  bool awaits_verdict_ = false;
  Mismatches mismatches_;
};

}  // namespace topod::replica
