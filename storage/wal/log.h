// The log: makes records durable in one order. Synchronous; used by the log thread, and by tests
// without a thread.
//
// Rules, each with a test: one flush in flight; nothing durable is ever rewritten; a batch is
// acknowledged only after its flush; segments are filled with zeros and synced before use, so that
// an append changes no metadata.
//
// An append still needs free space if the segment is copy-on-write. A write that fails for lack of
// space waits, with all later ones, until `flush` has written the same bytes to the same place
// again. Every other call that fails with kNoSpace may be repeated. Any other error of a write or
// flush ends the use of the log, which is read again from the disk after a restart.
//
// One thread at a time. Offsets and sizes in bytes.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "proto/base/error.h"
#include "storage/file.h"
#include "storage/wal/log_contents.h"
#include "storage/wal/log_format.h"
#include "storage/wal/log_recovery.h"

namespace topod::storage {

// The usual size of a segment. One of limits::kSegmentBytes holds any record.
inline constexpr size_t kSmallSegmentBytes = size_t{16} * 1024 * 1024;

struct LogOptions {
  size_t segment_bytes = kSmallSegmentBytes;
  // Kept before the checkpoint's position for peers that were away for a while.
  size_t retain_bytes = limits::kLogRetainBytes;
  // New segments are numbered from here, or on from the last one if that is higher.
  uint64_t first_new_segment = 1;
  // `Log::shrink` keeps only this much.
  size_t rest_bytes = SIZE_MAX;
};

// Why a log cannot be used: the disk refuses, or what it holds is damaged.
using LogOpenError = std::variant<Error, LogDamage>;

class Log {
 public:
  // Reads the log in the folder and makes it ready for appending; creates folder and first
  // segment if there are none. A torn tail is cleared, a snapshot that never took effect given up.
  // On a full disk those two writes wait for `flush`. `from`: as in `scan_log`. A damaged log is
  // left as it is.
  static tl::expected<std::unique_ptr<Log>, LogOpenError> open(FileSystem& file_system,
                                                               std::string dir,
                                                               const LogIdentity& identity,
                                                               const LogOptions& options,
                                                               std::optional<LogPosition> from);
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  // What was found at opening; `LogReader` reads its transactions.
  [[nodiscard]] const LogScan& recovered() const { return recovered_; }
  // What holds now.
  [[nodiscard]] const LogContents& contents() const { return contents_; }
  // The end of what is durable.
  [[nodiscard]] LogPosition end() const { return durable_end_; }
  // For readers of the same log.
  [[nodiscard]] FileSystem& file_system() const { return file_system_; }
  [[nodiscard]] const std::string& dir() const { return dir_; }
  [[nodiscard]] const LogIdentity& identity() const { return identity_; }

  // Whether a batch with so many bytes of records fits into prepared space.
  [[nodiscard]] bool has_room(size_t record_bytes) const;

  // If such a batch fits no segment, gives up the prepared ones and continues with large ones.
  Result<> enlarge_segments_for(size_t record_bytes);
  [[nodiscard]] size_t segment_bytes() const { return options_.segment_bytes; }

  // Makes the records durable as one batch; `pieces` are whole encoded records. Requires
  // `has_room`. Returns the end of the log, a place for a checkpoint that covers all of it.
  // After kNoSpace the batch waits for `flush`. After another error only destruction is allowed.
  Result<LogPosition> append(std::span<const std::string_view> pieces);
  // Marks the last batch as durable for later readers. Does nothing if it is marked already or
  // there is no room. It fails like `append`.
  Result<LogPosition> seal();
  // Repeats the writes that wait for space, in order. It returns and fails like `append`.
  Result<LogPosition> flush();
  [[nodiscard]] bool has_waiting_writes() const { return !waiting_.empty(); }
  // Overwrites this much unused room with zeros, so that it no longer shares blocks with a copy.
  Result<> claim_room(uint64_t bytes);

  // Continues in the next segment even if there is room; prepares it if necessary.
  Result<LogPosition> begin_segment();

  // Continues preparing the next segment by writing at most this many bytes. True: it is ready. On
  // a full disk, reuses a segment that is only kept for peers. After a `no_space` error it may be
  // called again later, after any other it may not.
  Result<bool> prepare_spare(size_t budget_bytes);
  // The next segment is ready.
  [[nodiscard]] bool spare_ready() const { return !spares_.empty(); }
  // The next segment is less prepared than the current one is used, so it may be needed too soon.
  [[nodiscard]] bool preparation_is_late() const;

  // Frees segments that are not needed. `keep` is where a restart would begin to read; older ones
  // stay as long as `LogOptions::retain_bytes` and the disk allow. One of them is reused for the
  // next segment. It is done again, with the last `keep`, whenever a segment is begun.
  Result<> trim(LogPosition keep);
  // After `trim`, on a full disk: gives it back what no restart needs, but for a segment to go on
  // in.
  Result<> release();
  // After `trim`, while little is written: frees one more segment, down to `rest_bytes`.
  Result<> shrink();
  // Of all segments that hold records.
  [[nodiscard]] uint64_t retained_bytes() const;
  // Prepared and not used.
  [[nodiscard]] uint64_t room_bytes() const;
  // Where the oldest retained segment begins.
  [[nodiscard]] LogPosition begin() const;

 private:
  struct Segment {
    uint64_t number = 0;
    uint64_t size = 0;
  };

  struct WaitingWrite {
    LogPosition place;
    size_t size = 0;
    AlignedBuffer batch;  // It is empty for a write of zeros.
  };

  Log(FileSystem& file_system, std::string dir, const LogIdentity& identity,
      const LogOptions& options);
  Result<> start(LogScan scan);
  Result<> write_durably(const WaitingWrite& write);
  [[nodiscard]] Result<LogPosition> outcome() const;
  Result<> sync_names();
  Result<> adopt_segments();
  Result<> adopt_unfinished_spare();
  Result<> create_first_segment();
  Result<> prepare_whole_spare();
  Result<> open_current();
  Result<> give_up_pending_snapshot();
  Result<> begin_spare();
  Result<> finish_spare();
  Result<bool> give_up_spare(const Error& error);
  // No restart needs the oldest segment.
  [[nodiscard]] bool oldest_is_superfluous() const;
  Result<> give_up_oldest();
  Result<> enter_next_segment();
  Result<> write_head();
  Result<> write_batch(std::span<const std::string_view> pieces, size_t record_bytes,
                       BatchHeader header);
  [[nodiscard]] bool fits_current(size_t record_bytes) const;
  [[nodiscard]] size_t head_bytes() const;

  FileSystem& file_system_;
  std::string dir_;
  LogIdentity identity_;
  LogOptions options_;
  BatchBuilder builder_;
  LogScan recovered_;
  LogContents contents_;

  std::vector<Segment> old_;  // before the current one, oldest first
  Segment current_;
  std::unique_ptr<File> file_;  // of the current segment
  std::deque<Segment> spares_;  // ready for use
  LogPosition keep_;            // a restart reads from here, as far as is known
  LogPosition end_;             // of all batches, including those that wait
  LogPosition durable_end_;
  std::deque<WaitingWrite> waiting_;
  bool are_names_synced_ = true;
  size_t block_bytes_ = kDirectAlignBytes;  // batches end at a multiple of this
  uint64_t hash_ = 0;                       // of the last batch
  bool sealed_ = true;                      // nothing to prove
  bool failed_ = false;

  std::unique_ptr<File> spare_file_;  // being filled with zeros
  uint64_t spare_written_ = 0;
  bool spare_exists_ = false;  // a file is there to be filled
};

}  // namespace topod::storage
