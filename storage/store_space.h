// The disk space of the stored tree at one moment, and upper bounds for the size of a checkpoint.
// Plain values.
#pragma once

#include <cstddef>

namespace topod::storage {

// The roots, the free list and LMDB's table of tables.
inline constexpr size_t kFixedTreePages = 128;

// The smallest step by which the file is extended.
inline constexpr size_t kTreeExtendBytesMin = size_t{4} * 1024 * 1024;

struct TreePages {
  size_t data = 0;    // leaves of Table::kData
  size_t leaf = 0;    // of all other tables
  size_t branch = 0;  // of all tables
  [[nodiscard]] size_t all() const { return data + leaf + branch; }
};

struct StoreSpace {
  // The disk did not give what the last `Store::prepare` asked for.
  bool is_full = false;
  // Space for checkpoints, including the reserve: in the file, and in the file and on the disk.
  size_t prepared_bytes = 0;
  size_t room_bytes = 0;
  // The part of `room_bytes` that the commit in progress may take.
  size_t expected_bytes = 0;
  TreePages pages = {};
  size_t page_bytes = 1;

  // Kept for checkpoints that delete.
  [[nodiscard]] size_t reserve_bytes() const;
  // The most that a checkpoint of so many entries, of this total length, takes before it frees
  // anything.
  [[nodiscard]] size_t bytes_for(size_t entries, size_t bytes) const;
  [[nodiscard]] size_t bytes_for_removing(size_t entries) const;
};

}  // namespace topod::storage
