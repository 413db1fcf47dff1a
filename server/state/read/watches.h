// Watches of the connections of this server: volatile, never replicated. A watch belongs to
// (connection, path, kind); setting it again is a no-op. Pure; one thread.
//
// A connection can have several kinds of watches on one path. It gets each event once, however many
// of its watches match. Firing consumes the one-shot ones.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/codes.h"
#include "proto/ids.h"
#include "server/state/cursor.h"

namespace topod::state {

class Watches {
 public:
  enum Kind : uint8_t {
    kData = 1,   // left by getData and exists
    kChild = 2,  // left by getChildren
    kPersistent = 4,
    kPersistentRecursive = 8,
  };

  Watches();
  ~Watches();
  Watches(const Watches&) = delete;
  Watches& operator=(const Watches&) = delete;

  // As a `limit`, it refuses every watch that the connection does not have yet.
  static constexpr uint32_t kNoNewWatches = UINT32_MAX;
  // False: `limit` (0 = none) is reached and nothing was added.
  bool add(ConnectionId connection, std::string_view path, Kind kind, uint32_t limit = 0);
  // checkWatches / removeWatches; false if there is none of that type on exactly this path.
  [[nodiscard]] bool contains(ConnectionId connection, std::string_view path,
                              WatcherType type) const;
  bool remove(ConnectionId connection, std::string_view path, WatcherType type);
  // Takes constant time: the watches stop firing and counting at once, and `free_closed` frees
  // them.
  void remove_connection(ConnectionId connection);
  // Frees at most kFreedPerCall watches of removed connections. True: more are left.
  bool free_closed();
  static constexpr size_t kFreedPerCall = 4'096;

  // Puts the connections that must get this event into `connections`, in ascending order and each
  // once; their matching one-shot watches are consumed. NodeDeleted also goes to the child watches
  // of the path.
  void fire(EventType type, std::string_view path, std::vector<ConnectionId>& connections);

  [[nodiscard]] bool empty() const;
  [[nodiscard]] uint64_t watch_count() const;  // (connection, path, kind) triples
  [[nodiscard]] uint64_t refusals() const;     // by `add`, so far
  [[nodiscard]] uint64_t path_count() const;   // including those that are not freed yet
  [[nodiscard]] uint64_t connection_count() const;
  [[nodiscard]] uint64_t count_of(ConnectionId connection) const;
  // The heap memory of all watches, including those that are not freed yet. Constant time.
  [[nodiscard]] size_t memory_bytes() const;
  // The share of one connection, as if no other one watched the same paths. Constant time.
  [[nodiscard]] size_t memory_bytes_of(ConnectionId connection) const;

  // The four-letter commands list data, persistent and recursive watches, but no child watches.
  // For wchs: the connections that have such watches, their paths, and (connection, path) pairs.
  struct Summary {
    uint64_t connections = 0;
    uint64_t paths = 0;
    uint64_t pairs = 0;
  };
  [[nodiscard]] Summary summary() const;
  [[nodiscard]] bool has_listed(ConnectionId connection) const;
  // The next piece for wchp, and for one connection in wchc. A piece is sorted and may be empty. A
  // watch that exists during the whole listing is never missed; one that changes may come twice.
  [[nodiscard]] std::map<std::string, std::set<ConnectionId>> by_path(Cursor& cursor) const;
  [[nodiscard]] std::vector<std::string> paths_of(ConnectionId connection, Cursor& cursor) const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace topod::state
