// Reads the surviving transactions of a log in order: for replay at start, and for sending recent
// history to a peer while the log is still being written.
//
// One thread at a time; independent of the writing thread, as long as `end` is durable. If
// retention removes a segment meanwhile, reading it fails: the history is gone.
#pragma once

#include <functional>
#include <string>

#include "proto/base/error.h"
#include "storage/wal/log_recovery.h"

namespace topod::storage {

class LogReader {
 public:
  // Goes through the log twice, first to find truncations. `from` may be anywhere in a segment.
  // `is_cancelled` can end the first pass with an error.
  static Result<LogReader> open(FileSystem& file_system, const std::string& dir,
                                const LogIdentity& identity, LogPosition from, LogPosition end,
                                const std::function<bool()>& is_cancelled = {});
  // With what `scan_log` found out about the same log.
  LogReader(FileSystem& file_system, const std::string& dir, const LogIdentity& identity,
            const LogScan& scan, LogPosition from);

  // The next surviving transaction, valid until the next call; nullptr at the end.
  Result<const LogRecordView*> next();
  // Of the batch that holds it; before the first, where reading began.
  [[nodiscard]] LogPosition position() const { return place_.batch; }

 private:
  Result<bool> next_batch();

  LogContents contents_;
  BatchWalker walker_;
  LogPosition from_;
  LogPosition end_;
  RecordCursor cursor_{{}};
  RecordPlace place_;
  LogRecordView record_;
};

}  // namespace topod::storage
