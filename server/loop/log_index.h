// Positions in the log: where a restart would start to read, which part the peers still need, and
// which part can be read for them. It does no I/O.
//
// Plain values; one thread. Times are in milliseconds.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "server/loop/log_holds.h"
#include "server/loop/log_positions.h"
#include "server/replica/output.h"
#include "server/zab/history.h"
#include "storage/wal/history_reader.h"
#include "storage/wal/log.h"

namespace topod::loop {

class LogIndex {
 public:
  explicit LogIndex(const storage::Log& log)
      : end_(log.end()), last_logged_(log.contents().last_zxid()) {}

  // Called before any record: a restart now would begin at `from`.
  void start_positions(storage::LogPosition from) { positions_.start(from, last_logged_, end_); }

  // As LogPositions.
  void add(const zab::Append& record) {
    positions_.add(record.kind, record.zxid);
    if (record.kind == LogRecordKind::kSnapshot) logged_generation_ = record.number;
    if (record.kind == LogRecordKind::kSnapshot || record.kind == LogRecordKind::kTruncate) ++cuts_;
  }
  void submit() { positions_.submit(); }
  void durable(uint64_t number, storage::LogPosition end) {
    end_ = end;
    positions_.durable(number, end);
  }
  // Where a restart would begin if the stored tree had this zxid.
  [[nodiscard]] storage::LogPosition restart_position(Zxid applied) {
    return positions_.restart_position(applied);
  }
  [[nodiscard]] storage::DurableLog durable_log() const {
    return {end_, positions_.last_durable()};
  }
  // The newest tree whose installation was logged in this run; 0: none.
  [[nodiscard]] uint64_t logged_generation() const { return logged_generation_; }

  // ---- for peers -----------------------------------------------------------------------------
  // Keeps the log from here on while a tree is streamed over this link, and until the peer has had
  // time to ask for what follows it.
  void hold(LinkId link, storage::LogPosition from) { holds_.hold(link, from, LogHolds::kForever); }
  void end_hold(LinkId link, int64_t now_ms) { holds_.limit(link, now_ms + kHoldMs); }
  // What must be kept if a restart needs the log from `keep` on.
  [[nodiscard]] storage::LogPosition needed_from(storage::LogPosition keep, int64_t now_ms) {
    return holds_.needed_from(keep, now_ms);
  }
  // What is to be read; the log is kept meanwhile.
  [[nodiscard]] storage::HistoryRequest request(const zab::HistoryRead& read) {
    hold(read.link, {});  // where it begins is not known yet
    return {read.link, read.after, read.through, read.max_bytes, end_, cuts_};
  }
  // What was read; nothing: the log no longer holds it.
  [[nodiscard]] std::vector<zab::HistoryEntry> take(const storage::HistoryRequest& request,
                                                    storage::HistoryAnswer& answer,
                                                    int64_t now_ms) {
    if (answer.transactions.empty() || answer.transactions.back().zxid >= request.through) {
      holds_.release(request.link);
    } else {
      holds_.hold(request.link, answer.needed, now_ms + kHoldMs);
    }
    std::vector<zab::HistoryEntry> entries;
    entries.reserve(answer.transactions.size());
    for (LogRecord& record : answer.transactions) {
      entries.push_back(
          {record.zxid, Zxid(static_cast<int64_t>(record.number)), std::move(record.payload)});
    }
    return entries;
  }

 private:
  static constexpr int64_t kHoldMs = 60'000;  // for a peer's next request

  storage::LogPosition end_;  // of what is durable
  Zxid last_logged_;          // when the log was opened
  uint64_t cuts_ = 0;         // TRUNCATE and SNAPSHOT records of this run
  uint64_t logged_generation_ = 0;
  LogPositions positions_;
  LogHolds holds_;
};

}  // namespace topod::loop
