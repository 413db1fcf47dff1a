// Keeps a tree in the target ensemble equal to a tree in the source, through failures of both.
//
// The mirror copies state, not history: an event or a scan only says which znode to read again, so
// lost events, sessions and replies lose nothing. It works in *rounds*, each of which copies the
// znodes that were queued when it began. Times are monotonic. The class is not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/mirror/counters.h"
#include "tools/ctl/mirror/ledger.h"
#include "tools/ctl/mirror/scan.h"
#include "tools/ctl/mirror/side.h"
#include "tools/ctl/mirror/writer.h"
#include "tools/ctl/transfer/omissions.h"

namespace topod::ctl {

struct MirrorOptions {
  std::vector<std::string> roots;  // relative paths, see side.h
  bool overwrite = false;          // replaces what other clients wrote to the target
  std::optional<int64_t> scan_every_ms = {};
  bool polls = false;  // sets no watches, even if the server has them
};

class Mirror {
 public:
  // The mirror first compares only what the target already has.
  Mirror(const Target& target, MirrorSide& from, MirrorSide& to, MirrorOptions options);
  // Starts copying the source and following its changes.
  void follow();

  // Does the next part of the work, and returns false if there is none now. The call can be
  // repeated after kUnreachable.
  [[nodiscard]] Result<bool> step();
  // Returns after the next event from the source, or after this time.
  void wait(std::chrono::milliseconds time);

  // Starts comparing the Stats of both sides with the ledger.
  void scan_both();
  // Starts comparing the content of all znodes on both sides.
  void compare();
  [[nodiscard]] bool is_comparing() const { return scan_.is_running() || ledger_.uncompared() > 0; }

  // All events that arrived and all scans that began before this time have been dealt with.
  [[nodiscard]] int64_t drained_ms() const { return done_.drained_ms; }
  // Whether events may have been lost since the last complete scan began.
  [[nodiscard]] bool has_gap() const { return has_gap_; }
  // Returns the lag, or nothing until the first copy and its sequence counters are complete.
  [[nodiscard]] std::optional<int64_t> behind_ms() const;
  [[nodiscard]] size_t waiting() { return ledger_.waiting().size() + round_.size(); }
  [[nodiscard]] MirrorLedger& ledger() { return ledger_; }
  [[nodiscard]] MirrorCounters& counters() { return counters_; }
  [[nodiscard]] Omissions omissions();

 private:
  struct Progress {
    int64_t complete_ms = 0;  // the target has all changes from before this time, except for ACLs
    int64_t drained_ms = 0;
  };

  [[nodiscard]] Result<void> follow_events();
  [[nodiscard]] Result<void> begin_session(Znodes& znodes);
  [[nodiscard]] Result<void> must_not_have_lost_data(int64_t zxid);
  [[nodiscard]] Result<bool> add_watches(Znodes& znodes);
  void take(const client::WatchNews& news);
  void begin_round(int64_t now_ms);
  void scan_source();
  void scan_after_gap();
  [[nodiscard]] Result<void> continue_scan();

  const Target& target_;
  MirrorSide& from_;
  MirrorSide& to_;
  const MirrorOptions options_;
  MirrorLedger ledger_;
  MirrorWriter writer_;
  MirrorScan scan_;
  MirrorCounters counters_;
  bool is_following_ = false;
  bool is_watching_ = false;
  bool has_gap_ = true;
  int session_ = 0;    // the source's session that has the watches
  size_t events_ = 0;  // since the last batch was copied

  std::set<std::string> round_;  // the rest of the current round
  Progress after_round_;
  Progress done_;

  int64_t scan_began_ms_ = 0;
  int64_t scanned_ms_ = 0;  // the start of the last complete scan of the source
  int64_t next_scan_ms_ = 0;
};

}  // namespace topod::ctl
