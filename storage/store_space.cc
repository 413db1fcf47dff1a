#include "storage/store_space.h"

#include <algorithm>

namespace topod::storage {

namespace {

// The roots, the free list and LMDB's table of tables.
constexpr size_t kFixedTreePages = 128;
// Held for checkpoints that delete; a small tree needs no more than a copy of itself.
constexpr size_t kReserveBytes = size_t{8} * 1024 * 1024;

// Pages that so many entries may copy, generously; none is copied twice. What a long znode has in
// Table::kData begins and ends in leaves that it shares with others, and LMDB may join what is left
// there with their neighbours; those between are only freed.
size_t copied_pages(size_t entries, const TreePages& pages) {
  constexpr size_t kDataLeaves = 4;
  constexpr size_t kBranchesAbove = 3;  // a leaf, even in a tree of a hundred million rows
  return std::min(entries, pages.leaf) + std::min(kDataLeaves * entries, pages.data) +
         std::min(kBranchesAbove * entries, pages.branch);
}

// New ones: a row that has grown may split its leaf, and what many rows make is at least half full.
size_t added_pages(size_t entries, size_t bytes, const TreePages& pages, size_t page_bytes) {
  return std::min(entries, pages.leaf) + std::min(entries, pages.data) + 2 * bytes / page_bytes;
}

}  // namespace

size_t StoreSpace::reserve_bytes() const {
  return std::min(kReserveBytes, (pages.all() + kFixedTreePages) * page_bytes);
}

size_t StoreSpace::bytes_for(size_t entries, size_t bytes) const {
  return (copied_pages(entries, pages) + added_pages(entries, bytes, pages, page_bytes)) *
         page_bytes;
}

size_t StoreSpace::bytes_for_removing(size_t entries) const {
  return copied_pages(entries, pages) * page_bytes;
}

}  // namespace topod::storage
