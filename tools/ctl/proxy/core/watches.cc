#include "tools/ctl/proxy/core/watches.h"

namespace topod::ctl::proxy {

namespace {
constexpr size_t kBytesPerWatch = 64;  // besides its path
}  // namespace

void Watches::answered(OpCode op, std::string_view body, ErrorCode error) {
  const bool is_missing = op == OpCode::kExists && error == ErrorCode::kNoNode;
  if (error != ErrorCode::kOk && !is_missing) return;
  JuteReader in(body);
  const bool lists = op == OpCode::kGetChildren || op == OpCode::kGetChildren2;
  if (lists || op == OpCode::kExists || op == OpCode::kGetData) {
    PathWatchRequest read;
    read.read(in);
    const Table table = is_missing ? kExistence : kData;
    if (read.watch) add(lists ? kChildren : table, read.path.value_or(""));
  } else if (op == OpCode::kSetWatches) {
    SetWatchesRequest set;
    set.read(in, false);
    for (const std::string_view path : set.data) add(kData, path);
    for (const std::string_view path : set.exist) add(kExistence, path);
    for (const std::string_view path : set.child) add(kChildren, path);
  } else if (op == OpCode::kRemoveWatches) {
    PathModeRequest removal;
    removal.read(in);
    const auto type = static_cast<WatcherType>(removal.mode);
    const std::string_view path = removal.path.value_or("");
    if (type == WatcherType::kAny) fired(EventType::kNodeDeleted, path);
    if (type == WatcherType::kData) fired(EventType::kNodeDataChanged, path);
    if (type == WatcherType::kChildren) fired(EventType::kNodeChildrenChanged, path);
  }
}

void Watches::fired(EventType type, std::string_view path) {
  if (type == EventType::kNodeChildrenChanged || type == EventType::kNodeDeleted) {
    remove(kChildren, path);
  }
  if (type == EventType::kNodeChildrenChanged) return;
  remove(kData, path);
  remove(kExistence, path);
}

SetWatchesRequest Watches::request(int64_t zxid) const {
  return {.relative_zxid = zxid,
          .data = {tables_[kData].begin(), tables_[kData].end()},
          .exist = {tables_[kExistence].begin(), tables_[kExistence].end()},
          .child = {tables_[kChildren].begin(), tables_[kChildren].end()}};
}

void Watches::add(Table table, std::string_view path) {
  if (tables_[table].emplace(path).second) bytes_ += path.size() + kBytesPerWatch;
}

void Watches::remove(Table table, std::string_view path) {
  const auto found = tables_[table].find(path);
  if (found == tables_[table].end()) return;
  bytes_ -= path.size() + kBytesPerWatch;
  tables_[table].erase(found);
}

}  // namespace topod::ctl::proxy
