// The record on disk: whole lines in `record`, those before them in `record.old`. Behind the last
// whole line stands the unfinished one, and the next write begins at its place. Nothing is flushed:
// no client waits for a line.
//
// One thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/error.h"
#include "storage/file.h"

namespace topod::record {

// Both together hold one to two weeks.
inline constexpr uint64_t kFileBytes = uint64_t{16} * 1024 * 1024;

// The older one first.
[[nodiscard]] std::vector<std::string> files_in(const std::string& data_dir);
// At most so many bytes from the end of both, as far as they can be read. It may begin and end
// within a line.
[[nodiscard]] std::string read_tail(storage::FileSystem& files, const std::string& data_dir,
                                    uint64_t bytes);

class RecordFile {
 public:
  RecordFile(storage::FileSystem& files, std::string data_dir, uint64_t bytes_max = kFileBytes)
      : files_(files), data_dir_(std::move(data_dir)), bytes_max_(bytes_max) {}

  // Each line with its end. After a failure the same lines may be written again.
  [[nodiscard]] Result<> write(std::string lines, std::string_view unfinished);

 private:
  [[nodiscard]] Result<> open(uint64_t freed_bytes);
  [[nodiscard]] Result<> begin_another();
  void reserve_ahead(uint64_t freed_bytes);

  storage::FileSystem& files_;
  const std::string data_dir_;
  const uint64_t bytes_max_;
  // A second process that fails to start must not write between the lines of the first.
  std::unique_ptr<storage::FileLock> lock_;
  std::unique_ptr<storage::File> file_;  // null: not open yet
  uint64_t whole_bytes_ = 0;
  uint64_t size_ = 0;
  uint64_t reserve_again_at_ = 0;  // a size
};

}  // namespace topod::record
