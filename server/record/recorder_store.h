// The store of the flight recorder, with one JSON object on each line. The last days are kept in
// memory to answer queries, and the last weeks on disk. A separate thread writes the file, so no
// caller waits for a slow, full or dead disk.
//
// Any thread. Times are wall-clock milliseconds.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "proto/base/worker.h"
#include "server/record/record_file.h"

namespace topod::record {

using Json = nlohmann::ordered_json;

// With its end. Clients choose some of the texts: what is no UTF-8 is replaced.
[[nodiscard]] std::string line_of(const Json& json);

class RecorderStore {
 public:
  static constexpr size_t kMemoryBytes = size_t{4} * 1024 * 1024;

  explicit RecorderStore(storage::FileSystem& files = storage::posix_file_system())
      : files_(files) {}
  // Writes the rest.
  ~RecorderStore() { worker_.drain_and_stop(); }
  RecorderStore(const RecorderStore&) = delete;
  RecorderStore& operator=(const RecorderStore&) = delete;

  // Reads what earlier runs have left there, and writes from now on; also what was added so far.
  // Further calls do nothing.
  void open(const std::string& data_dir);

  // It begins with its time, "t", and then its seconds, "s", if it lasts.
  void add(std::string line);
  // In the place of the last such line. `is_whole`: there will be no later one of this time.
  void set_minute(std::string line, bool is_whole);
  // The clock was set forward by so much: what was a minute ago still is.
  void shift(int64_t ms);
  // Returns when all is written, or has failed to be, or after this time.
  void flush(std::chrono::milliseconds patience);

  // The lines that end at this time or later, then the unfinished one.
  void append_since(int64_t wall_ms, std::string& text) const;
  // Of the oldest line in memory.
  [[nodiscard]] std::optional<int64_t> begin_ms() const;

 private:
  struct Line {
    int64_t begin_ms = 0;
    int64_t end_ms = 0;
    std::string text;
  };
  [[nodiscard]] static std::optional<Line> parse(std::string text);
  void keep(std::string text);
  // The caller holds the mutex.
  void schedule_write();
  void write();

  storage::FileSystem& files_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Line> lines_;
  size_t bytes_ = 0;
  std::string unfinished_;
  // Lines are numbered as they are added.
  uint64_t added_ = 0;
  uint64_t written_ = 0;
  bool is_write_scheduled_ = false;
  bool is_writing_ = false;
  bool has_failed_ = false;         // used only by the worker
  std::optional<RecordFile> file_;  // set once by `open`, then written by the worker
  Worker worker_{"recorder"};
};

}  // namespace topod::record
