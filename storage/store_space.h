// The disk space of the stored tree at one moment, and upper bounds for the size of a checkpoint.
// Plain values.
#pragma once

#include <cstddef>

namespace topod::storage {

struct TreePages {
  size_t data = 0;    // leaves of Table::kData
  size_t leaf = 0;    // of all other tables
  size_t branch = 0;  // of all tables
  [[nodiscard]] size_t all() const { return data + leaf + branch; }
};

struct StoreSpace {
  // The file could not be extended in advance, or a write has failed for lack of space.
  bool is_full = false;
  // A snapshot or a copy would keep the old file's blocks, and the disk cannot afford both files.
  bool is_pinned = false;
  // A compaction would shorten the file by at least so much.
  size_t reclaimable_bytes = 0;
  // A compaction would write about so much. Deletes may leave the live pages mostly empty.
  size_t copy_bytes = 0;
  // `Store::release_step` would return so much to the disk.
  size_t spare_bytes = 0;
  // Space for checkpoints in the file and on the disk, including the reserve.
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
