// The paths that are watched, each stored once, with their watchers. An open-addressing table over
// a slab, since a busy server holds a million of them. Pure; one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "proto/ids.h"

namespace topod::state {

// What malloc takes for a block of this size.
[[nodiscard]] constexpr size_t watch_block_bytes(size_t bytes) {
  return std::max<size_t>((bytes + 8 + 15) / 16 * 16, 32);
}

// One connection on one path.
struct Watcher {
  ConnectionId connection;
  uint32_t position = 0;  // of the path in the connection's own list
  uint8_t kinds = 0;      // Watches::Kind bits; 0: no watcher
};

// The watchers of one path in ascending order of connection. There is nearly always just one, which
// is stored without an allocation.
class WatcherList {
 public:
  [[nodiscard]] std::span<const Watcher> all() const;
  [[nodiscard]] std::span<Watcher> all();
  [[nodiscard]] Watcher* find(ConnectionId connection);
  [[nodiscard]] const Watcher* find(ConnectionId connection) const;
  // Adds a watcher of no kind yet. There must be none of this connection.
  Watcher& insert(ConnectionId connection);
  void erase(ConnectionId connection);
  // Drops every watcher whose `kinds` is 0.
  void erase_empty();
  [[nodiscard]] bool empty() const { return all().empty(); }
  [[nodiscard]] size_t heap_bytes() const {
    if (!many_) return 0;
    return watch_block_bytes(sizeof(std::vector<Watcher>)) +
           watch_block_bytes(many_->capacity() * sizeof one_);
  }

 private:
  [[nodiscard]] bool has_one() const { return one_.connection != ConnectionId{}; }

  Watcher one_;  // unless `many_` holds them
  std::unique_ptr<std::vector<Watcher>> many_;
};

struct WatchedPath {
  std::unique_ptr<char[]> bytes;
  uint32_t size = 0;
  uint32_t recursive_count = 0;  // watchers that also watch everything below
  uint32_t listed_count = 0;     // watchers that the four-letter commands list
  WatcherList watchers;
  [[nodiscard]] std::string_view path() const { return {bytes.get(), size}; }
};

class WatchedPaths {
 public:
  using Slot = uint32_t;
  static constexpr Slot kNone = 0xffffffffU;

  [[nodiscard]] Slot find(std::string_view path) const;
  Slot find_or_add(std::string_view path);
  void remove(Slot slot);
  [[nodiscard]] WatchedPath& operator[](Slot slot) { return paths_[slot]; }
  [[nodiscard]] const WatchedPath& operator[](Slot slot) const { return paths_[slot]; }
  [[nodiscard]] size_t size() const { return count_; }
  // Including the free ones, which have no watchers.
  [[nodiscard]] size_t slot_count() const { return paths_.size(); }
  // Without the lists of watchers.
  [[nodiscard]] size_t memory_bytes() const {
    return paths_.size() * sizeof(WatchedPath) + free_.capacity() * sizeof(Slot) +
           cells_.size() * sizeof(Cell) + path_bytes_;
  }

 private:
  struct Cell {
    Slot slot = kNone;
    uint32_t hash = 0;
  };
  // The cell that holds the path, or the free cell in which it belongs.
  [[nodiscard]] size_t place_of(std::string_view path, uint32_t hash) const;
  void grow();

  std::deque<WatchedPath> paths_;  // a vector would move all of them when it grows
  std::vector<Slot> free_;
  std::vector<Cell> cells_;  // a power of two, at most three quarters full
  size_t count_ = 0;
  size_t path_bytes_ = 0;
};

}  // namespace topod::state
