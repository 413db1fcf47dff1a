// Requests that are answered from the applied state of the server that the client is connected
// to, and those that only concern its connection's watches. They never change the state. Pure;
// one thread (the state's owner).
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "proto/codes.h"
#include "proto/ids.h"
#include "proto/records.h"
#include "server/state/acl.h"
#include "server/state/read/long_answers.h"
#include "server/state/read/watches.h"
#include "server/state/state.h"

namespace topod::state {

// The connection that asks.
struct Reader {
  ConnectionId connection;
  SessionId session;
  SessionId shown_session = {};  // what the client calls it, if that is something else; or 0
  std::span<const AuthId> ids;
  bool skip_acl = false;     // skipACL=yes (a super identity is among the ids)
  uint32_t watch_limit = 0;  // 0: none
  // What this connection reads in /zookeeper/config, kClientAddressesPath and kStoredMembersPath.
  // All are empty on a standalone server.
  std::string_view config_node_data = {};
  std::string_view client_addresses = {};
  std::string_view stored_members = {};
};

// Where a long body goes.
struct LongAnswer {
  LongAnswers& answers;
  SharedBody body;
};

// Answers one of: exists, getData, getACL, getChildren, getChildren2, getEphemerals,
// getAllChildrenNumber, whoAmI, multiRead, checkWatches, removeWatches, addWatch, setWatches,
// setWatches2. Appends the reply body to `out` if the result is Ok (nothing otherwise). `body`
// is the request behind its header.
//
// ThrottledOp: the connection has reached its limit of watches and the requested one was not added;
// setWatches adds those up to the limit.
//
// `events`: setWatches' immediate notifications are appended there as whole frames (they go out
// before the reply).
//
// `long_answer`, if there is one, gets a long body in place of `out`.
[[nodiscard]] ErrorCode read(const State& state, Watches& watches, const Reader& reader, OpCode op,
                             std::string_view body, std::string& out, std::string& events,
                             LongAnswer* long_answer = nullptr);

// A setWatches or setWatches2 that is carried out in parts, as it may name half a million paths.
// Each path is compared with the state at its moment, so that none misses a change.
class WatchesToSet {
 public:
  // `body` must live as long as this.
  WatchesToSet(std::string_view body, bool has_persistent);

  // Deals with the next paths, at most so many. False: none are left.
  [[nodiscard]] bool step(const State& state, Watches& watches, const Reader& reader,
                          size_t paths_max, std::string& events);
  // What the reply says, once none are left.
  [[nodiscard]] ErrorCode error() const { return error_; }

 private:
  SetWatchesRequest request_;
  ErrorCode error_;
  size_t list_ = 0;
  size_t next_ = 0;  // in that list
};

// Appends a notification frame (length included).
void append_notification(std::string& out, Zxid zxid, EventType type, std::string_view path);

// The zxid in the header of events that were not caused by a transaction.
inline constexpr Zxid kNoTransaction{-1};

}  // namespace topod::state
