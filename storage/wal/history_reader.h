// Reads recent history for peers from the log, while it is still being written: the transactions
// that follow a given one, without those that were truncated.
//
// The head of each segment says which zxid it begins after. Reading starts at the last segment that
// begins early enough, with one pass to the end of the log to find truncations. That happens once
// for each peer: its next request continues where the last one ended.
//
// One thread. The log must not lose segments from `HistoryAnswer::needed` on. If it has, the
// history is gone, which is no error: the peer then takes a whole tree.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "proto/log_record.h"
#include "storage/wal/log_reader.h"

namespace topod::storage {

// The part of the log that is on the disk.
struct DurableLog {
  LogPosition end;
  Zxid last;
};

struct HistoryRequest {
  LinkId link;
  Zxid after;
  Zxid through;
  size_t max_bytes = 0;  // of payload; exceeded by the last transaction only
  LogPosition end;       // of what is durable
  // Changes whenever the log is truncated or replaced by a tree, which invalidates what is known
  // about truncations.
  uint64_t revision = 0;
};

struct HistoryAnswer {
  // Follow `after` and each other without a gap. Empty: the history is gone.
  std::vector<LogRecord> transactions;
  LogPosition needed;  // from here on the log is needed for the next request
  std::string why;     // the history is gone
};

class HistoryReader {
 public:
  // `is_cancelled` as for LogReader::open.
  HistoryReader(FileSystem& file_system, std::string dir, const LogIdentity& identity,
                std::function<bool()> is_cancelled = {});

  [[nodiscard]] HistoryAnswer read(const HistoryRequest& request);
  // The peer will send no further request.
  void forget(LinkId link) { cursors_.erase(link); }
  // Peers whose place in the log is kept open for their next request.
  [[nodiscard]] size_t open_cursors() const { return cursors_.size(); }

 private:
  struct Cursor {
    LogReader reader;
    LogPosition end;
    uint64_t revision = 0;
    Zxid last;                       // given out
    std::optional<LogRecord> ahead;  // read and not given out
  };
  // nullptr: `why` says so.
  Cursor* cursor_for(const HistoryRequest& request, std::string& why);
  [[nodiscard]] std::optional<LogPosition> start_for(const HistoryRequest& request,
                                                     std::string& why);
  // Adds what fits; false: the log cannot be read.
  static bool fill(Cursor& cursor, const HistoryRequest& request, HistoryAnswer& answer);

  FileSystem& file_system_;
  const std::string dir_;
  const LogIdentity identity_;
  std::function<bool()> is_cancelled_;
  std::map<uint64_t, Zxid> heads_;  // segment -> last transaction before it
  std::map<LinkId, Cursor> cursors_;
};

// The oldest transaction after which the retained log is complete, according to the heads of its
// segments; `scan` may begin later.
[[nodiscard]] Zxid history_begin(FileSystem& file_system, const std::string& dir,
                                 const LogIdentity& identity, const LogScan& scan);

}  // namespace topod::storage
