#include "server/state/read/watches.h"

#include <algorithm>
#include <bit>
#include <deque>
#include <unordered_map>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "server/state/read/watched_paths.h"

namespace topod::state {

namespace {

constexpr uint8_t kOneShot = Watches::kData | Watches::kChild;
constexpr uint8_t kAll = kOneShot | Watches::kPersistent | Watches::kPersistentRecursive;
// What the four-letter commands list: ZooKeeper counts these kinds as data watches.
constexpr uint8_t kListed = Watches::kData | Watches::kPersistent | Watches::kPersistentRecursive;
// Erasing from a list of this many watchers takes about as long as freeing one watch.
constexpr size_t kWatchersPerErase = 512;
// A path in its connection's list, which is three quarters full on average.
constexpr size_t kListEntryBytes = 6;
// A connection in the hash table.
constexpr size_t kOwnerBytes = 104;

// The memory of a watch on a path that no other connection watches.
size_t bytes_of_watch(std::string_view path) {
  constexpr size_t kCellsBytes = 16;
  return watch_block_bytes(path.size()) + sizeof(WatchedPath) + kCellsBytes + kListEntryBytes;
}

uint64_t count_kinds(uint8_t kinds) { return static_cast<uint64_t>(std::popcount(kinds)); }

// The root is always "/" here, even if the client sent "".
std::string_view canonical(std::string_view path) { return path.empty() ? "/" : path; }

// "/a/b" -> "/a" -> "/" -> "" (the end).
std::string_view ancestor_of(std::string_view path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string_view::npos || path.size() == 1) return {};
  return path.substr(0, std::max<size_t>(slash, 1));
}

uint8_t kinds_of(WatcherType type) {
  switch (type) {
    case WatcherType::kChildren: return Watches::kChild;
    case WatcherType::kData: return Watches::kData;
    case WatcherType::kAny: return kAll;
    case WatcherType::kPersistent: return Watches::kPersistent;
    case WatcherType::kPersistentRecursive: return Watches::kPersistentRecursive;
  }
  return 0;
}

// The kinds of watches on the path itself that an event of this type fires.
uint8_t kinds_told_of(EventType type) {
  switch (type) {
    case EventType::kNodeCreated:
    case EventType::kNodeDataChanged:
      return Watches::kData | Watches::kPersistent | Watches::kPersistentRecursive;
    case EventType::kNodeDeleted: return kAll;
    case EventType::kNodeChildrenChanged: return Watches::kChild | Watches::kPersistent;
    default: return 0;
  }
}

}  // namespace

struct Watches::Impl {
  struct ConnectionWatches {
    std::vector<WatchedPaths::Slot> paths;
    uint64_t count = 0;
    uint64_t listed_count = 0;  // of `paths`
    size_t bytes = 0;
    bool is_closed = false;  // its watches are no longer part of the totals
  };
  // Looked up, never iterated.
  using Connections = std::unordered_map<ConnectionId, ConnectionWatches>;

  WatchedPaths paths;
  Connections connections;
  std::deque<ConnectionId> closed;  // events may have consumed all watches of some
  uint64_t closed_count = 0;        // of `connections`
  uint64_t count = 0;
  uint64_t refusals = 0;
  uint64_t recursive_count = 0;
  Summary listed;
  size_t list_bytes = 0;  // of the paths' watchers and the connections' paths

  // Null: the connection has no watches, or was removed.
  [[nodiscard]] const ConnectionWatches* find_open(ConnectionId connection) const {
    const auto owner = connections.find(connection);
    return owner == connections.end() || owner->second.is_closed ? nullptr : &owner->second;
  }
  void subtract(ConnectionWatches& owner, WatchedPath& watched, Watcher& watcher, uint8_t kinds);
  void unlink(Connections::iterator owner, uint32_t position);
  void remove_kinds(Connections::iterator owner, WatchedPaths::Slot slot, uint8_t kinds);
  void consume(WatchedPaths::Slot slot, uint8_t told);
  void add_recursive(std::string_view path, std::vector<ConnectionId>& told) const;
};

// Removes kinds from a watcher. The caller drops it if none are left.
void Watches::Impl::subtract(ConnectionWatches& owner, WatchedPath& watched, Watcher& watcher,
                             uint8_t kinds) {
  const auto gone = static_cast<uint8_t>(watcher.kinds & kinds);
  watcher.kinds = static_cast<uint8_t>(watcher.kinds & ~kinds);
  if ((gone & kPersistentRecursive) != 0) {
    --watched.recursive_count;
    --recursive_count;
  }
  const bool is_unlisted = (gone & kListed) != 0 && (watcher.kinds & kListed) == 0;
  if (is_unlisted && --watched.listed_count == 0) --listed.paths;
  if (owner.is_closed) return;
  owner.count -= count_kinds(gone);
  count -= count_kinds(gone);
  if (!is_unlisted) return;
  --listed.pairs;
  if (--owner.listed_count == 0) --listed.connections;
}

// Removes a path from its connection's list; the last one moves into its place.
void Watches::Impl::unlink(Connections::iterator owner, uint32_t position) {
  std::vector<WatchedPaths::Slot>& list = owner->second.paths;
  owner->second.bytes -= bytes_of_watch(paths[list[position]].path());
  list_bytes -= kListEntryBytes;
  const WatchedPaths::Slot moved = list.back();
  if (position + 1 != list.size()) {
    list[position] = moved;
    Watcher* watcher = paths[moved].watchers.find(owner->first);
    CHECK(watcher != nullptr);
    watcher->position = position;
  }
  list.pop_back();
  if (!list.empty()) return;
  if (owner->second.is_closed) --closed_count;
  connections.erase(owner);
}

// The connection must watch this path. Erases `owner` with its last watch.
void Watches::Impl::remove_kinds(Connections::iterator owner, WatchedPaths::Slot slot,
                                 uint8_t kinds) {
  const ConnectionId connection = owner->first;
  WatchedPath& watched = paths[slot];
  Watcher* watcher = watched.watchers.find(connection);
  CHECK(watcher != nullptr);
  subtract(owner->second, watched, *watcher, kinds);
  if (watcher->kinds != 0) return;
  unlink(owner, watcher->position);
  list_bytes -= watched.watchers.heap_bytes();
  watched.watchers.erase(connection);
  list_bytes += watched.watchers.heap_bytes();
  if (watched.watchers.empty()) paths.remove(slot);
}

// Removes the one-shot watches of these kinds after an event.
void Watches::Impl::consume(WatchedPaths::Slot slot, uint8_t told) {
  const auto spent = static_cast<uint8_t>(told & kOneShot);
  WatchedPath& watched = paths[slot];
  bool any_empty = false;
  for (Watcher& watcher : watched.watchers.all()) {
    if ((watcher.kinds & spent) == 0) continue;
    const auto owner = connections.find(watcher.connection);
    CHECK(owner != connections.end());
    subtract(owner->second, watched, watcher, spent);
    if (watcher.kinds != 0) continue;
    any_empty = true;
    unlink(owner, watcher.position);
  }
  if (!any_empty) return;
  list_bytes -= watched.watchers.heap_bytes();
  watched.watchers.erase_empty();
  list_bytes += watched.watchers.heap_bytes();
  if (watched.watchers.empty()) paths.remove(slot);
}

// Merges the recursive watchers of the ancestors into `told`. Each list is sorted already.
void Watches::Impl::add_recursive(std::string_view path, std::vector<ConnectionId>& told) const {
  for (std::string_view above = ancestor_of(path); !above.empty(); above = ancestor_of(above)) {
    const WatchedPaths::Slot root = paths.find(above);
    if (root == WatchedPaths::kNone || paths[root].recursive_count == 0) continue;
    const auto before = std::ssize(told);
    for (const Watcher& watcher : paths[root].watchers.all()) {
      if ((watcher.kinds & kPersistentRecursive) != 0) told.push_back(watcher.connection);
    }
    if (before == 0) continue;
    std::inplace_merge(told.begin(), told.begin() + before, told.end());
    told.erase(std::unique(told.begin(), told.end()), told.end());
  }
}

Watches::Watches() : impl_(std::make_unique<Impl>()) {}
Watches::~Watches() = default;

bool Watches::add(ConnectionId connection, std::string_view path, Kind kind, uint32_t limit) {
  // The server never reuses the id of a connection, but nothing here relies on that.
  while (impl_->closed_count > 0 && impl_->connections.contains(connection) &&
         impl_->find_open(connection) == nullptr) {
    free_closed();
  }
  Impl::ConnectionWatches& owner = impl_->connections[connection];
  const bool is_full = limit != 0 && (owner.count >= limit || limit == kNoNewWatches);
  path = canonical(path);
  const WatchedPaths::Slot slot =
      is_full ? impl_->paths.find(path) : impl_->paths.find_or_add(path);
  Watcher* watcher =
      slot == WatchedPaths::kNone ? nullptr : impl_->paths[slot].watchers.find(connection);
  if (watcher != nullptr && (watcher->kinds & kind) != 0) return true;
  if (is_full) {
    ++impl_->refusals;
    if (owner.paths.empty()) impl_->connections.erase(connection);
    return false;
  }

  WatchedPath& watched = impl_->paths[slot];
  if (watcher == nullptr) {
    impl_->list_bytes -= watched.watchers.heap_bytes();
    watcher = &watched.watchers.insert(connection);
    impl_->list_bytes += watched.watchers.heap_bytes() + kListEntryBytes;
    watcher->position = static_cast<uint32_t>(owner.paths.size());
    owner.paths.push_back(slot);
    owner.bytes += bytes_of_watch(path);
  }
  if ((kind & kListed) != 0 && (watcher->kinds & kListed) == 0) {
    ++impl_->listed.pairs;
    if (watched.listed_count++ == 0) ++impl_->listed.paths;
    if (owner.listed_count++ == 0) ++impl_->listed.connections;
  }
  watcher->kinds = static_cast<uint8_t>(watcher->kinds | kind);
  ++owner.count;
  ++impl_->count;
  if (kind == kPersistentRecursive) {
    ++watched.recursive_count;
    ++impl_->recursive_count;
  }
  return true;
}

bool Watches::contains(ConnectionId connection, std::string_view path, WatcherType type) const {
  const WatchedPaths::Slot slot = impl_->paths.find(canonical(path));
  if (slot == WatchedPaths::kNone || impl_->find_open(connection) == nullptr) return false;
  const Watcher* watcher = impl_->paths[slot].watchers.find(connection);
  return watcher != nullptr && (watcher->kinds & kinds_of(type)) != 0;
}

bool Watches::remove(ConnectionId connection, std::string_view path, WatcherType type) {
  if (!contains(connection, path, type)) return false;
  impl_->remove_kinds(impl_->connections.find(connection), impl_->paths.find(canonical(path)),
                      kinds_of(type));
  return true;
}

void Watches::remove_connection(ConnectionId connection) {
  const auto found = impl_->connections.find(connection);
  if (found == impl_->connections.end() || found->second.is_closed) return;
  Impl::ConnectionWatches& owner = found->second;
  owner.is_closed = true;
  impl_->count -= owner.count;
  impl_->listed.pairs -= owner.listed_count;
  if (owner.listed_count > 0) --impl_->listed.connections;
  ++impl_->closed_count;
  impl_->closed.push_back(connection);
}

bool Watches::free_closed() {
  for (size_t work = 0; work < kFreedPerCall && !impl_->closed.empty(); ++work) {
    const auto owner = impl_->connections.find(impl_->closed.front());
    if (owner == impl_->connections.end() || !owner->second.is_closed) {
      impl_->closed.pop_front();
      continue;
    }
    const WatchedPaths::Slot slot = owner->second.paths.back();
    work += impl_->paths[slot].watchers.all().size() / kWatchersPerErase;
    impl_->remove_kinds(owner, slot, kAll);
  }
  return !impl_->closed.empty();
}

void Watches::fire(EventType type, std::string_view path, std::vector<ConnectionId>& connections) {
  connections.clear();
  path = canonical(path);
  const uint8_t told = kinds_told_of(type);
  const WatchedPaths::Slot slot = impl_->paths.find(path);
  if (slot != WatchedPaths::kNone) {
    for (const Watcher& watcher : impl_->paths[slot].watchers.all()) {
      if ((watcher.kinds & told) != 0) connections.push_back(watcher.connection);
    }
  }
  if (impl_->recursive_count > 0 && type != EventType::kNodeChildrenChanged) {
    impl_->add_recursive(path, connections);
  }
  if (impl_->closed_count > 0) {
    std::erase_if(connections, [&](ConnectionId id) { return impl_->find_open(id) == nullptr; });
  }
  if (slot != WatchedPaths::kNone && (told & kOneShot) != 0 && !MUTANT(WatchFiresTwice)) {
    impl_->consume(slot, told);
  }
}

bool Watches::empty() const { return impl_->count == 0; }

uint64_t Watches::watch_count() const { return impl_->count; }

uint64_t Watches::refusals() const { return impl_->refusals; }

uint64_t Watches::path_count() const { return impl_->paths.size(); }

uint64_t Watches::connection_count() const {
  return impl_->connections.size() - impl_->closed_count;
}

uint64_t Watches::count_of(ConnectionId connection) const {
  const Impl::ConnectionWatches* owner = impl_->find_open(connection);
  return owner == nullptr ? 0 : owner->count;
}

size_t Watches::memory_bytes() const {
  return impl_->paths.memory_bytes() + impl_->list_bytes + impl_->connections.size() * kOwnerBytes;
}

size_t Watches::memory_bytes_of(ConnectionId connection) const {
  const auto owner = impl_->connections.find(connection);
  return owner == impl_->connections.end() ? 0 : kOwnerBytes + owner->second.bytes;
}

Watches::Summary Watches::summary() const { return impl_->listed; }

bool Watches::has_listed(ConnectionId connection) const {
  const Impl::ConnectionWatches* owner = impl_->find_open(connection);
  return owner != nullptr && owner->listed_count > 0;
}

// A path keeps its slot for as long as it is watched.
std::map<std::string, std::set<ConnectionId>> Watches::by_path(Cursor& cursor) const {
  std::map<std::string, std::set<ConnectionId>> piece;
  auto slot = static_cast<WatchedPaths::Slot>(cursor.last.value_or(-1) + 1);
  size_t rows = 0;
  size_t bytes = 0;
  for (; slot < impl_->paths.slot_count() && rows < kPieceRows && bytes < kPieceBytes; ++slot) {
    const WatchedPath& watched = impl_->paths[slot];
    cursor.last = slot;
    rows += std::max<size_t>(watched.watchers.all().size(), 1);
    if (watched.listed_count == 0) continue;
    std::set<ConnectionId> watchers;
    for (const Watcher& watcher : watched.watchers.all()) {
      if ((watcher.kinds & kListed) == 0) continue;
      if (impl_->closed_count > 0 && impl_->find_open(watcher.connection) == nullptr) continue;
      watchers.insert(watchers.end(), watcher.connection);
    }
    if (watchers.empty()) continue;
    bytes += watched.size;
    piece.emplace(watched.path(), std::move(watchers));
  }
  cursor.visited = rows;
  cursor.is_at_end = slot >= impl_->paths.slot_count();
  return piece;
}

// Walks backwards: `unlink` moves paths only towards the front, so none gets past the cursor.
std::vector<std::string> Watches::paths_of(ConnectionId connection, Cursor& cursor) const {
  std::vector<std::string> piece;
  const Impl::ConnectionWatches* owner = impl_->find_open(connection);
  size_t left = owner == nullptr ? 0 : owner->paths.size();
  if (cursor.last) left = std::min(left, static_cast<size_t>(*cursor.last));
  size_t rows = 0;
  for (size_t bytes = 0; left > 0 && rows < kPieceRows && bytes < kPieceBytes; ++rows) {
    const WatchedPath& watched = impl_->paths[owner->paths[--left]];
    if ((watched.watchers.find(connection)->kinds & kListed) == 0) continue;
    bytes += watched.size;
    piece.emplace_back(watched.path());
  }
  cursor = {.last = static_cast<int64_t>(left), .visited = rows, .is_at_end = left == 0};
  std::sort(piece.begin(), piece.end());
  return piece;
}

}  // namespace topod::state
