// The only code that changes the state. It reads the state and the entry and nothing else, so
// every replica that evaluates the same entries reaches the same state, results and errors
// included. One thread (the state's owner).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/codes.h"
#include "proto/ids.h"
#include "server/state/state.h"

namespace topod::entry {
class Entry;
}

namespace topod::state {

// A change that watchers may have to be told of. Paths are stored in `Effects::event_paths`; the
// parent's is a prefix of the child's, so both events of a create or delete share one string.
struct TreeEvent {
  EventType type = EventType::kNone;
  bool had_data = false;      // not null, before the change or deletion
  bool is_directory = false;  // it was created with null data
  uint8_t lock_spelling = 0;  // of an etcd lock key that was deleted (etcd/keys.h)
  uint32_t path_offset = 0;
  uint32_t path_size = 0;
  AclId acl;             // only watchers with READ permission on it are told
  SessionId owner = {};  // of an ephemeral znode that was deleted
  uint32_t past = 0;  // what was there before: the place behind it in `Effects::past`; 0: unknown
};

// A znode before its data were changed, or it was deleted.
struct PastNode {
  NodeFields fields;
  std::string data;
};

// The results of one entry. Reused from entry to entry to keep its buffers.
struct Effects {
  // Ok and the reply body (for Ok, and for multi in any case), or the error of the request.
  ErrorCode error = ErrorCode::kOk;
  std::string body;  // jute, without reply header
  // The request was evaluated before, or comes from an earlier run of its server: nothing changed,
  // and nobody waits for an answer.
  bool ignored = false;
  // CreateSession and Attach: the session and its negotiated timeout; Attach with
  // SessionExpired: refused.
  SessionId session;
  int32_t timeout_ms = 0;
  Secret secret{};
  // Attach: where the session was attached before (that connection is to be closed).
  Attachment previous;
  // Of etcd's API, where `error` is not Ok: gRPC's number; `body` is the text then.
  int32_t etcd_code = 0;
  // CloseSession, ExpireSession, the end of a lease: this session is gone (0: none).
  SessionId closed_session;
  Attachment closed_attachment;

  std::vector<TreeEvent> events;  // in the order in which watchers must hear of them
  std::string event_paths;
  bool may_delete = false;  // one of them may be about a znode that is gone, or has lost its data
  // Whether somebody wants to know what was there before. It stays from entry to entry.
  bool keeps_past = false;
  // Once the old values of an entry exceed what the etcd history holds, only those are kept whose
  // keys this accepts. It stays from entry to entry.
  std::function<bool(std::string_view key)> needs_past;
  std::deque<PastNode> past;
  size_t past_bytes = 0;  // kept or not

  [[nodiscard]] std::string_view path_of(const TreeEvent& event) const {
    const std::string_view path(event_paths.data() + event.path_offset, event.path_size);
    return path.empty() ? std::string_view("/") : path;
  }
  // Whether `past` lacks nothing, if it is kept at all.
  [[nodiscard]] bool has_whole_past() const;
  void clear();
};

// Evaluates `entry` at `zxid` (above `state.applied`). Afterwards `state.applied == zxid`, even if
// the request failed. Keys of changed items are appended to `state.changes`.
void evaluate(State& state, Zxid zxid, const entry::Entry& entry, Effects& effects);

}  // namespace topod::state
