// Reads all of a store again and again, slowly, to find bit rot while the state in memory is still
// intact, not at the next restart: the hashes of its rows, as the kernel has cached them, and
// whether the disk has the same. Only for the thread that writes the store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "proto/base/error.h"
#include "storage/file.h"
#include "storage/store.h"

namespace topod::storage {

class Scrubber {
 public:
  explicit Scrubber(const Store& store, FileSystem& files = posix_file_system())
      : store_(store), files_(files) {}

  // Reads up to this many rows in a snapshot of its own, continuing where the last step ended.
  // Returns how many there were; none of them is damaged.
  Result<uint64_t> step(uint64_t rows_max);

  // Compares this share (0 to 1) of the file, continuing where the last call ended. A sector that
  // cannot be read is found here too, where it is an error: in LMDB's memory map it would end the
  // process.
  Result<> check_disk(double share);

  // The number of rows in this share of all; at least one.
  [[nodiscard]] uint64_t rows_in(double share) const;

  // How many times all rows have been seen.
  [[nodiscard]] uint64_t rounds() const { return rounds_; }

 private:
  const Store& store_;
  size_t table_ = 0;
  std::string position_;  // the last key seen in that table
  uint64_t rounds_ = 0;

  FileSystem& files_;
  uint64_t offset_ = 0;  // of the file, checked up to here
  AlignedBuffer on_disk_;
  AlignedBuffer cached_;
};

}  // namespace topod::storage
