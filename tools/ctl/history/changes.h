// Turns replayed entries into the changes of a znode or a subtree, with their authors. It follows
// `State::changes` and not the watch events, because a change of an ACL has no event. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "proto/entry.pb.h"
#include "server/state/state.h"
#include "tools/client/core/request.h"

namespace topod::ctl {

// Holds no session password and no hash of a password.
struct ZnodeEvent {
  int64_t time_ms = 0;
  Zxid zxid;
  const char* operation = "";  // create, set, set-acl or delete
  std::string path;
  std::vector<std::string> identities;
  const char* via = "";            // the protocol, or why the server itself made the change
  std::vector<std::string> lines;  // a diff of the decoded data, or of the ACL
};

struct TrackedPaths {
  std::string path;
  bool recursive = false;
  bool all = false;  // ephemerals and `locks` directories below the path too
};

class ChangeTracker {
 public:
  explicit ChangeTracker(TrackedPaths paths) : paths_(std::move(paths)) {}

  void begin(const state::State& state);
  // Appends the changes of this entry to `events`, unless that is null.
  void evaluated(const state::State& state, const entry::Entry& entry,
                 std::vector<ZnodeEvent>* events);

 private:
  struct Image {
    std::string path;
    client::Data data;
    client::Acls acls;
    Zxid mzxid;
    int32_t aversion = 0;
  };
  // Returns nothing for a znode that is not tracked.
  [[nodiscard]] std::optional<Image> image_of(const state::State& state,
                                              state::NodeSlot slot) const;
  [[nodiscard]] static ZnodeEvent event_of(const entry::Entry& entry, Zxid zxid,
                                           const Image* before, const Image* after);

  TrackedPaths paths_;
  std::unordered_map<NodeId, Image> images_;
};

}  // namespace topod::ctl
