// Memory for the names and data of znodes. A blob lives as long as its znode, often for months,
// while a server's other allocations live for a request. On one heap, the blobs would fragment it.
// So blobs have pages of their own, each divided into places of one size, and no headers.
//
// Sizes are rounded up to 8 bytes. Blobs above kSmallBytes come from malloc, whose overhead hardly
// matters at that size. An empty page is freed, except for the last one of its size with room:
// otherwise creating and deleting one znode in turn could allocate a page each time.
//
// Pure; one thread. Blobs never move. Out of memory ends the process.
#pragma once

#include <array>
#include <cstddef>

namespace topod::state {

class BlobArena {
 public:
  BlobArena() = default;
  BlobArena(const BlobArena&) = delete;
  BlobArena& operator=(const BlobArena&) = delete;
  // All blobs must have been released.
  ~BlobArena();

  // Uninitialized, without alignment beyond 8 bytes.
  [[nodiscard]] char* allocate(size_t bytes);
  // `bytes`: as it was allocated.
  void release(char* blob, size_t bytes);

  // Of all pages and large blobs.
  [[nodiscard]] size_t memory_bytes() const { return memory_bytes_; }
  // Of these, what no blob uses.
  [[nodiscard]] size_t unused_bytes() const { return unused_bytes_; }

 private:
  struct Page;
  struct FreePlace;

  static constexpr size_t kGranuleBytes = 8;
  static constexpr size_t kSmallBytes = 1'024;
  static constexpr size_t kClasses = kSmallBytes / kGranuleBytes + 1;

  static Page* page_of(char* blob);
  Page* new_page(size_t place_bytes);
  void link(Page* page);
  void unlink(Page* page);
  [[nodiscard]] static size_t class_of(size_t bytes) {
    return (bytes + kGranuleBytes - 1) / kGranuleBytes;
  }

  // For each size the pages with room, in no order.
  std::array<Page*, kClasses> with_room_{};
  size_t memory_bytes_ = 0;
  size_t unused_bytes_ = 0;
};

}  // namespace topod::state
