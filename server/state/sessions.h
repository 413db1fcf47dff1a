// The replicated table of sessions. Their deadlines are known only to the leader (expiry.h);
// closing a session is a log entry. Pure; one thread.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>

#include "proto/codes.h"
#include "proto/ids.h"

namespace topod::state {

// The one connection that a session belongs to.
struct Attachment {
  ServerId server;
  Incarnation incarnation;
  ConnectionId connection;
  bool operator==(const Attachment&) const = default;
};

using Secret = std::array<uint8_t, kPasswordBytes>;

// Takes the same time wherever the first difference is, so that timing reveals nothing.
[[nodiscard]] bool equal_in_constant_time(const Secret& expected, std::string_view given);

struct Session {
  SessionId id;
  int32_t timeout_ms = 0;  // of a lease that is too long for this: its seconds, negative
  Secret secret{};
  Attachment attachment;
  // Ordered, so that closing removes them in the same order everywhere.
  std::set<NodeId> ephemerals;
};

// A lease of etcd's clients is a session without a connection, in whose place it has a number that
// none has. (Sessions that were taken over from a ZooKeeper have number 0 until their clients
// come.) If its client has chosen its id, its incarnation tells it from others that had this id.
inline constexpr Attachment kNoConnection{ServerId(0), Incarnation(0), ConnectionId(UINT64_MAX)};
[[nodiscard]] inline bool is_lease(const Attachment& attachment) {
  return attachment.connection == kNoConnection.connection;
}
[[nodiscard]] inline bool is_lease(const Session& session) { return is_lease(session.attachment); }
// How long it lives without a sign of life.
[[nodiscard]] inline int64_t lifetime_ms(const Session& session) {
  return session.timeout_ms >= 0 ? session.timeout_ms : int64_t{session.timeout_ms} * -1000;
}

// The upper half of the id of a confined client's lease names its prefix (replica/confinement.h).
[[nodiscard]] inline uint32_t mark_of(SessionId id) {
  return static_cast<uint32_t>(static_cast<uint64_t>(id.value()) >> 32);
}
// Every such mark has this bit as its highest.
inline constexpr uint32_t kConfinedLeaseMark = uint32_t{1} << 29;

class Sessions {
 public:
  [[nodiscard]] const Session* find(SessionId id) const;
  [[nodiscard]] Session* find(SessionId id);
  Session& insert(Session session);  // must be new
  void erase(SessionId id);
  [[nodiscard]] size_t size() const { return sessions_.size(); }
  [[nodiscard]] uint64_t ephemeral_count() const { return ephemeral_count_; }
  [[nodiscard]] size_t lease_count() const { return lease_count_; }
  // Counts the leases of one prefix.
  [[nodiscard]] size_t count_marked(uint32_t mark) const;
  static constexpr size_t kMapNodeBytes = 48;  // with malloc's header; an id fits into that
  // Allocated for the sessions and their sets of ephemerals. O(1).
  [[nodiscard]] size_t memory_bytes() const {
    return sessions_.size() * (kMapNodeBytes + sizeof(Session)) +
           (ephemeral_count_ + marked_.size()) * kMapNodeBytes;
  }
  void add_ephemeral(Session& session, NodeId node);
  void remove_ephemeral(Session& session, NodeId node);

  // In ascending order of id.
  [[nodiscard]] auto begin() const { return sessions_.begin(); }
  [[nodiscard]] auto end() const { return sessions_.end(); }
  // The first one that is younger than this.
  [[nodiscard]] auto after(SessionId id) const { return sessions_.upper_bound(id); }

 private:
  std::map<SessionId, Session> sessions_;
  uint64_t ephemeral_count_ = 0;
  size_t lease_count_ = 0;
  std::map<uint32_t, size_t> marked_;
};

// The replicated facts about one server of the ensemble.
struct Member {
  ServerId server;
  // Its current run, and the last of its numbered requests that was evaluated.
  Incarnation incarnation;
  uint64_t last_number = 0;
  // The data directory that votes for it; zeros: the one named in the FOUNDING record.
  InstanceId instance{};
};

}  // namespace topod::state
