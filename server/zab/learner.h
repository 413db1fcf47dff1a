// A follower or observer as its leader sees it. Plain data of `Leader`. Times are monotonic.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "proto/ids.h"
#include "proto/limits.h"
#include "proto/peer.pb.h"
#include "server/zab/history.h"
#include "server/zab/zxid_times.h"

namespace topod::zab {

struct Learner {
  enum class Phase {
    kInfo,           // has said that it follows
    kEpochSent,      // has been asked to promise the epoch
    kAnswered,       // has answered; its log must not be touched yet
    kSyncing,        // its log is being brought to the leader's
    kNewLeaderSent,  // has been sent all of the initial history
    kActive,         // has all of it on disk, with the epoch
    kUpToDate,       // has been told to serve
  };

  enum class Sync { kNone, kDifference, kTruncation, kSnapshot };

  ServerId server;
  LinkId link;
  InstanceId instance{};
  uint32_t feature_level = 0;
  std::string lines;  // what its own file says of it
  Phase phase = Phase::kInfo;
  bool votes = false;  // its acknowledgements count
  Epoch accepted_epoch;
  // A guest that has accepted a later epoch than the leader's. It must not vote in this one.
  bool is_ahead = false;
  // Such a guest is served once a quorum has answered this heartbeat; 0: never.
  int64_t awaited_token = 0;
  peer::AckEpoch answer;   // until its log is brought to the leader's
  bool promised = false;   // and has no better history than the leader had
  bool is_better = false;  // it has
  bool wants_snapshot = false;
  peer::StateCheck state_check = peer::STATE_UNCHECKED;
  Zxid checked_at;  // the zxid of that comparison

  Zxid cursor;           // sent up to here
  Zxid acked;            // on its disk up to here
  Zxid joined_with;      // Its log held this much of the history when it joined.
  Zxid catch_up_to;      // up to date once it has acknowledged this
  Zxid barrier;          // last zxid appended when its link was accepted
  Zxid sent_commit;      // the last commit that it was told of
  Zxid offered;          // it may commit up to here by its own fsync
  Zxid read_through;     // up to here the log is read for it
  bool reading = false;  // history is being read from the log for it
  bool snapshotting = false;
  int64_t snapshot_ms = 0;  // when it was last being sent one
  Sync sync = Sync::kNone;  // how its log was brought to the leader's
  bool buffers = false;     // it has been sent a snapshot, and acknowledges nothing until NEWLEADER

  struct Sent {
    Zxid last;
    size_t bytes = 0;
  };
  std::deque<Sent> unacked;
  size_t unacked_bytes = 0;

  struct Progress {
    Phase phase = Phase::kInfo;
    Zxid cursor;
    Zxid acked;
    bool operator==(const Progress&) const = default;
  };
  Progress progress;
  int64_t progress_ms = 0;      // when it last changed
  int64_t last_contact_ms = 0;  // when it last sent anything but its status
  int64_t confirmed_token = 0;  // of the last heartbeat that it has answered
  struct Reply {
    int64_t sent_us = 0;  // by the learner's clock
    int64_t token = 0;    // of the first heartbeat after its arrival
  };
  std::deque<Reply> unechoed;  // until a quorum has answered that heartbeat
  int64_t echo_us = 0;
  // It keeps up: at the last check it had on its disk what was committed at the one before.
  bool is_in_sync = false;
  Zxid expected;  // at the next check
  int64_t checked_ms = 0;

  // Returns the age of the oldest committed entry that the learner lacks, or 0.
  [[nodiscard]] int64_t lag_ms(const ZxidTimes& commit_times, int64_t now_ms) const {
    const auto* const oldest = commit_times.find_above(std::max(acked, joined_with));
    return oldest == nullptr ? 0 : now_ms - oldest->at_ms;
  }

  // Synchronisation may take long as long as it makes progress. True: it takes a snapshot, which
  // has a time limit of its own, and then reads what it was sent, the longer the more there is.
  bool note_progress(int64_t now_ms) {
    const Progress now{phase, cursor, acked};
    const bool waits = phase == Phase::kInfo || phase == Phase::kAnswered;
    if (snapshotting) snapshot_ms = now_ms;
    const bool takes_snapshot = sync == Sync::kSnapshot && phase < Phase::kActive &&
                                now_ms - snapshot_ms < limits::kSnapshotMaxMs;
    if (phase >= Phase::kActive || waits || takes_snapshot || progress != now) {
      progress = now;
      progress_ms = now_ms;
    }
    return takes_snapshot;
  }

  // Whether the log must be read for what it is to be sent next. That goes on well into what is in
  // memory, whose beginning moves on meanwhile: who was only brought there would run after it for
  // as long as there are writes.
  [[nodiscard]] bool needs_log(const History& history) {
    const bool is_behind = cursor < history.window_begin();
    if (is_behind && cursor >= read_through) read_through = history.window_middle();
    return cursor < read_through;
  }
};

using Learners = std::map<ServerId, Learner>;

}  // namespace topod::zab
