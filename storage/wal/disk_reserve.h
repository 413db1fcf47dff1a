// A file that holds free space for the log. A segment that shares blocks with a copy or a snapshot
// needs new blocks for every write, so its own room is no reserve on a full disk.
//
// The file has no contents, and a start does not need it. It is empty while the reserve is spent.
// One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "storage/file.h"

namespace topod::storage {

class DiskReserve {
 public:
  // With 0 bytes there is no reserve.
  DiskReserve(FileSystem& files, std::string dir, uint64_t bytes);

  // Allocates the reserve if it is spent, or if it is missing or shared on a disk that may fill up.
  // The disk must have twice its size free.
  void renew();
  // Returns the space of the reserve to the disk.
  void spend();
  // A reserve that was never allocated counts as spent only after a call of `spend`.
  [[nodiscard]] bool is_spent() const { return is_spent_; }

 private:
  FileSystem& files_;
  const std::string dir_;
  const uint64_t bytes_;
  std::unique_ptr<File> file_;
  bool is_spent_ = false;
  bool can_allocate_ = true;  // On ZFS, an allocation holds no space.
};

}  // namespace topod::storage
