// Requests about the watches of the connection that asks: leaving, finding and removing them, and
// setting them all again after a reconnect.
#include <array>

#include "proto/base/mutants.h"
#include "proto/limits.h"
#include "server/state/read/read_operations.h"

namespace topod::state {

namespace {

// Sets a watch again after a reconnect. If the path has changed since the client's last zxid, the
// event is sent at once, which consumes a one-shot watch; otherwise the watch is added. The event
// is also sent if the limit of watches is reached: clients ignore an error of setWatches, but react
// to an event by reading again, and that request is then refused with an error that they see.
class CatchUp {
 public:
  CatchUp(const ReadContext& context, int64_t seen, std::string& events)
      : context_(context), seen_(seen), events_(events) {}

  void data(std::string_view path) {
    const NodeSlot slot = context_.state.tree.find(path);
    if (slot == kNoNode) return tell(EventType::kNodeDeleted, path);
    const Zxid changed = context_.state.tree.fields(slot).mzxid;
    if (changed.value() > seen_ && !MUTANT(WatchesNotCaughtUp)) {
      return tell_if_readable(EventType::kNodeDataChanged, path, slot);
    }
    leave_or_tell(Watches::kData, EventType::kNodeDataChanged, path);
  }

  void exist(std::string_view path) {
    const NodeSlot slot = context_.state.tree.find(path);
    if (slot != kNoNode) return tell_if_readable(EventType::kNodeCreated, path, slot);
    leave_or_tell(Watches::kData, EventType::kNodeCreated, path);
  }

  void child(std::string_view path) {
    const NodeSlot slot = context_.state.tree.find(path);
    if (slot == kNoNode) return tell(EventType::kNodeDeleted, path);
    const Zxid changed = context_.state.tree.fields(slot).pzxid;
    if (changed.value() > seen_) {
      return tell_if_readable(EventType::kNodeChildrenChanged, path, slot);
    }
    leave_or_tell(Watches::kChild, EventType::kNodeChildrenChanged, path);
  }

  [[nodiscard]] bool leave(Watches::Kind kind, std::string_view path) {
    const Reader& reader = context_.reader;
    return context_.watches.add(reader.connection, path, kind, reader.watch_limit);
  }

 private:
  void leave_or_tell(Watches::Kind kind, EventType type, std::string_view path) {
    if (!leave(kind, path)) tell(type, path);
  }
  // As with a live event, the watch is used up even if its client may not see the change.
  void tell_if_readable(EventType type, std::string_view path, NodeSlot slot) {
    if (check_readable(context_, slot) == ErrorCode::kOk) tell(type, path);
  }
  void tell(EventType type, std::string_view path) {
    append_notification(events_, kNoTransaction, type, path);
  }

  const ReadContext& context_;
  int64_t seen_;
  std::string& events_;
};

// Before anything is done for a request of millions of paths. Any path that a read may leave a
// watch on is taken: were it refused, its client could never set its watches again.
ErrorCode check_lists(JuteReader in, bool has_persistent) {
  in.read_long();
  uint64_t paths = 0;
  for (int lists = has_persistent ? 5 : 3; lists > 0; --lists) {
    const uint32_t count = in.read_count(sizeof(int32_t)).value_or(0);
    paths += count;
    if (paths > limits::kMaxSetWatchesPaths) return ErrorCode::kThrottledOp;
    for (uint32_t i = 0; i < count; ++i) {
      const NullableBytes path = in.read_string();
      if (!in.ok()) return ErrorCode::kMarshallingError;
      if (!path) return ErrorCode::kBadArguments;
    }
  }
  return in.ok() ? ErrorCode::kOk : ErrorCode::kMarshallingError;
}

struct WatcherQuery {
  NullableBytes path;
  WatcherType type = WatcherType::kAny;
};

ErrorCode read_query(JuteReader& in, WatcherQuery& query) {
  PathModeRequest request;
  request.read(in);
  if (!in.ok()) return ErrorCode::kMarshallingError;
  query = {request.path, static_cast<WatcherType>(request.mode)};
  switch (query.type) {
    case WatcherType::kChildren:
    case WatcherType::kData:
    case WatcherType::kAny:
    case WatcherType::kPersistent:
    case WatcherType::kPersistentRecursive:
      return query.path ? ErrorCode::kOk : ErrorCode::kBadArguments;
  }
  return ErrorCode::kMarshallingError;
}

}  // namespace

ErrorCode add_watch(const ReadContext& context, JuteReader& in, std::string& out) {
  PathModeRequest request;
  request.read(in);
  if (!in.ok()) return ErrorCode::kMarshallingError;
  Watches::Kind kind = Watches::kPersistent;
  switch (static_cast<AddWatchMode>(request.mode)) {
    case AddWatchMode::kPersistent: break;
    case AddWatchMode::kPersistentRecursive: kind = Watches::kPersistentRecursive; break;
    default: return ErrorCode::kMarshallingError;
  }
  if (!request.path) return ErrorCode::kBadArguments;
  const Reader& reader = context.reader;
  if (!context.watches.add(reader.connection, *request.path, kind, reader.watch_limit)) {
    return ErrorCode::kThrottledOp;
  }
  // The body is an error code of its own.
  JuteWriter(out).write_int(static_cast<int32_t>(ErrorCode::kOk));
  return ErrorCode::kOk;
}

ErrorCode check_watches(const ReadContext& context, JuteReader& in) {
  WatcherQuery query;
  if (const ErrorCode error = read_query(in, query); error != ErrorCode::kOk) return error;
  return context.watches.contains(context.reader.connection, *query.path, query.type)
             ? ErrorCode::kOk
             : ErrorCode::kNoWatcher;
}

ErrorCode remove_watches(const ReadContext& context, JuteReader& in) {
  WatcherQuery query;
  if (const ErrorCode error = read_query(in, query); error != ErrorCode::kOk) return error;
  return context.watches.remove(context.reader.connection, *query.path, query.type)
             ? ErrorCode::kOk
             : ErrorCode::kNoWatcher;
}

WatchesToSet::WatchesToSet(std::string_view body, bool has_persistent)
    : error_(check_lists(JuteReader(body), has_persistent)) {
  if (error_ != ErrorCode::kOk) return;
  JuteReader in(body);
  request_.read(in, has_persistent);
}

bool WatchesToSet::step(const State& state, Watches& watches, const Reader& reader,
                        size_t paths_max, std::string& events) {
  const ReadContext context{state, watches, reader};
  CatchUp catch_up(context, request_.relative_zxid, events);
  const auto leave = [&](Watches::Kind kind, std::string_view path) {
    if (!catch_up.leave(kind, path)) error_ = ErrorCode::kThrottledOp;
  };
  // Persistent ones first: if there is no room, the others can be replaced by an event at once.
  const std::array lists{&request_.persistent, &request_.persistent_recursive, &request_.data,
                         &request_.exist, &request_.child};
  for (; list_ < lists.size(); ++list_, next_ = 0) {
    const std::vector<std::string_view>& paths = *lists[list_];
    for (; next_ < paths.size(); ++next_) {
      if (paths_max-- == 0) return true;
      const std::string_view path = paths[next_];
      switch (list_) {
        case 0: leave(Watches::kPersistent, path); break;
        case 1: leave(Watches::kPersistentRecursive, path); break;
        case 2: catch_up.data(path); break;
        case 3: catch_up.exist(path); break;
        default: catch_up.child(path); break;
      }
    }
  }
  return false;
}

ErrorCode set_watches(const ReadContext& context, JuteReader& in, bool has_persistent,
                      std::string& events) {
  WatchesToSet request(in.rest(), has_persistent);
  static_cast<void>(request.step(context.state, context.watches, context.reader, SIZE_MAX, events));
  return request.error();
}

}  // namespace topod::state
