// The history of a data directory: bases, and the logs that continue them (archive_format.h).
//
//   history/base-ZXID-TIME            the tree at ZXID
//   history/log-AFTER-THROUGH-TIME    the entries after AFTER, up to and including THROUGH
//
// Zxids are 16 hex digits. TIME is when the file was begun, in ms since 1970 by this server's
// clock. Files never change, but the server may remove them at any moment. A gap is where no log
// continues a file; the WAL continues the last one.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/error.h"
#include "storage/archive_format.h"
#include "storage/data_dir.h"
#include "storage/store.h"
#include "storage/wal/history_reader.h"

namespace topod::storage {

struct HistoryFile {
  std::string path;
  bool is_base = false;
  Zxid after;  // of a base, the same as `through`
  Zxid through;
  int64_t time_ms = 0;
  uint64_t bytes = 0;
};

// Sorted by `through`, a log before the base that it leads to. Takes no lock and reads no file's
// contents. The result is empty if there is no history.
[[nodiscard]] Result<std::vector<HistoryFile>> list_history(FileSystem& files,
                                                            const std::string& data_dir);

[[nodiscard]] std::string name_of(const HistoryFile& file);
// Leaves the path and the size empty. Returns nothing for any other name.
[[nodiscard]] std::optional<HistoryFile> parse_history_name(const std::string& name);

// The index of the last base that precedes every file with a higher zxid or a later time.
[[nodiscard]] std::optional<size_t> last_base_before(const std::vector<HistoryFile>& files,
                                                     Zxid zxid, int64_t time_ms);

struct ArchiveOptions {
  std::string data_dir;
  std::string log_dir;
  LogIdentity identity;
  int64_t retain_ms = 0;  // 0: there is no history
  uint64_t max_bytes = 0;
  int64_t scrub_period_ms = 0;  // 0: files are not verified
  FileSystem* files = &posix_file_system();
  FileSystem* log_files = &posix_file_system();
  // Runs the writing or verification of one file, for example at a low priority.
  std::function<Result<>(const std::function<Result<>()>&)> run = [](const auto& write) {
    return write();
  };
  // Is asked while a file is written, and ends that.
  std::function<bool()> is_cancelled = [] { return false; };
};

// Produces the log of the WAL's entries after `after`, through the state that `meta` describes. The
// producer fails if those entries are gone.
[[nodiscard]] Result<Producer> log_producer(const ArchiveOptions& options, Zxid after,
                                            const CheckpointMeta& meta, LogPosition end,
                                            std::function<bool()> is_cancelled);

// Writes the history and enforces its retention. It only reads the WAL and the stored tree, and
// holds neither back. One thread at a time.
class Archive {
 public:
  explicit Archive(ArchiveOptions options) : options_(std::move(options)) {}

  // Does what is due; to be called about once a second, also after an error. `is_disk_full`: the
  // server lacks space. kNoSpace: nothing is archived for lack of space. kDamaged: a corrupt
  // file was found.
  Result<> step(const Store& store, const DurableLog& log, bool is_disk_full, int64_t now_ms);

  // The time since which the history has no gap; 0 during a gap.
  [[nodiscard]] int64_t begin_ms() const;
  [[nodiscard]] uint64_t bytes() const;
  [[nodiscard]] uint64_t failures() const { return failures_; }

 private:
  enum class Priority { kLow, kNormal };

  Result<> open();
  Result<> pause(const Store& store, bool is_disk_full, int64_t now_ms);
  Result<> advance(const Store& store, const DurableLog& log, int64_t now_ms);
  // `held` is the store if a snapshot of it is open, and otherwise null.
  Result<> write_log(const CheckpointMeta& meta, LogPosition end, const Store* held, int64_t now_ms,
                     Priority priority = Priority::kLow);
  Result<> write(HistoryFile file, const Store* held, int64_t now_ms, const Producer& produce,
                 Priority priority = Priority::kLow);
  Result<> scrub(int64_t now_ms);
  Result<> expire(int64_t now_ms);
  Result<> remove_after(Zxid zxid);
  Result<> remove_oldest();
  [[nodiscard]] bool must_stop(const Store* held) const;
  [[nodiscard]] bool has_free(uint64_t bytes) const;
  [[nodiscard]] bool needs_base(Zxid zxid, int64_t now_ms) const;
  [[nodiscard]] const HistoryFile* first_base_without_gap() const;
  [[nodiscard]] double share_of_logs() const;

  ArchiveOptions options_;
  std::vector<HistoryFile> files_;
  bool is_open_ = false;
  bool has_gap_ = false;    // the WAL does not continue the last file
  bool is_log_due_ = true;  // also at a start, before a snapshot can void the WAL
  uint64_t kept_free_bytes_ = 0;
  uint64_t failures_ = 0;
  CheckpointMeta checkpoint_;            // the last one that was seen
  std::string tree_dir_;                 // of that checkpoint
  std::vector<std::string> unverified_;  // the paths that the current scrub has yet to read
  std::optional<int64_t> scrub_ms_;      // when that scrub began
  std::optional<int64_t> new_segment_ms_;
  std::optional<int64_t> base_ms_;    // the last attempt
  std::optional<int64_t> failed_ms_;  // the last failure
  Error failure_;
};

}  // namespace topod::storage
