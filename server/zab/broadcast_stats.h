// Stats of elections, proposals and synchronisations since start.
#pragma once

#include <cstdint>
#include <deque>

#include "proto/base/histogram.h"
#include "proto/ids.h"

namespace topod::zab {

struct BroadcastStats {
  uint64_t proposals = 0;
  uint64_t commits_received = 0;  // transactions that a leader has told to be committed
  uint64_t difference_syncs = 0;
  uint64_t truncating_syncs = 0;  // a difference after a truncation
  uint64_t snapshot_syncs = 0;
  Histogram proposal_us;  // from the proposal until a quorum has it on disk
};

// Periods in which this server could get nothing committed. Times are monotonic.
struct OutageStats {
  uint64_t count = 0;
  int64_t total_ms = 0;
  int64_t last_began_ms = 0;
  int64_t last_ms = 0;
};

struct ElectionStats {
  uint64_t count = 0;  // times that this server began to lead or to follow
  // How long it was without a leader that takes requests, each time that it found one.
  Histogram durations_us;
  int64_t last_us = 0;
  uint64_t suspicions = 0;  // of a silent leader
  uint64_t evictions = 0;   // this server left a silent leader, or stepped down without a quorum
  uint64_t transfers = 0;   // this server stepped down in favour of a successor
  OutageStats outages;      // those that are over
};

// Measures how long proposals take until they are committed.
class ProposalTimes {
 public:
  void proposed(Zxid zxid, int64_t now_us) { proposed_.push_back({zxid, now_us}); }
  void committed(Zxid zxid, int64_t now_us, Histogram& times_us) {
    for (; !proposed_.empty() && proposed_.front().zxid <= zxid; proposed_.pop_front()) {
      times_us.add(now_us - proposed_.front().at_us);
    }
  }

 private:
  struct Proposed {
    Zxid zxid;
    int64_t at_us = 0;
  };
  std::deque<Proposed> proposed_;
};

}  // namespace topod::zab
