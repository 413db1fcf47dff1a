// Where in the log a restart has to begin, given the zxid of the stored tree: the last place before
// which everything is applied. Records that are durable but not committed must be read again.
//
// Plain values; one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

#include "proto/base/mutants.h"
#include "proto/ids.h"
#include "proto/log_record.h"
#include "storage/wal/log_format.h"

namespace topod::loop {

class LogPositions {
 public:
  // The log as it was found: it ends at `end` with `last`; a restart would begin at `from`.
  void start(storage::LogPosition from, Zxid last, storage::LogPosition end) {
    safe_ = from;
    last_ = highest_ = last_durable_ = last;
    durable_.assign({{last, end}});
  }

  // Records in the order of the log, numbered from 1; those of a turn are submitted together.
  void add(LogRecordKind kind, Zxid zxid) {
    ++added_;
    if (kind == LogRecordKind::kTransaction || kind == LogRecordKind::kSnapshot) last_ = zxid;
    if (kind == LogRecordKind::kTruncate) last_ = std::min(last_, zxid);
    highest_ = std::max(highest_, last_);
  }
  void submit() {
    if (!submitted_.empty() && submitted_.back().number == added_) return;
    submitted_.push_back({added_, highest_, last_});
    highest_ = last_;
  }
  // The records up to this number are before `end`.
  void durable(uint64_t number, storage::LogPosition end) {
    while (!submitted_.empty() && submitted_.front().number < number) submitted_.pop_front();
    if (submitted_.empty()) return;
    const Submitted& turn = submitted_.front();
    // Of a turn that was cut in two, anything may be in the first part.
    const Zxid highest = turn.number == number ? turn.last : turn.highest;
    if (turn.number == number) last_durable_ = turn.last;
    while (!durable_.empty() && durable_.back().highest >= highest) durable_.pop_back();
    durable_.push_back({highest, end});
  }

  // The last zxid of the last turn that is durable as a whole.
  [[nodiscard]] Zxid last_durable() const { return last_durable_; }

  [[nodiscard]] storage::LogPosition restart_position(Zxid applied) {
    if (MUTANT(CheckpointPlaceTooLate) && !durable_.empty()) return durable_.back().end;
    while (!durable_.empty() && durable_.front().highest <= applied) {
      safe_ = durable_.front().end;
      durable_.pop_front();
    }
    return safe_;
  }

 private:
  struct Submitted {
    uint64_t number = 0;  // of its last record
    Zxid highest;         // the log's last transaction at any time in this turn, at most
    Zxid last;            // at its end
  };
  struct Durable {
    Zxid highest;  // that stands before `end`
    storage::LogPosition end;
  };

  storage::LogPosition safe_;
  std::deque<Submitted> submitted_;
  std::deque<Durable> durable_;  // ascending in both
  uint64_t added_ = 0;
  Zxid highest_;
  Zxid last_;
  Zxid last_durable_;
};

}  // namespace topod::loop
