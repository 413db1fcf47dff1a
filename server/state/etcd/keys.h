// Keys of etcd's API on the tree. A key is the path of a znode whose data are not null, or stands
// for it (names.h); null data make a directory, which etcd does not have. The root and
// /zookeeper are hidden.
//
// Locks are the exception. Clients of etcd lock a directory P by the key P/locks/L with their lease
// L, and the oldest key holds. ZooKeeper's clients wait for names that sort before their own. So
// that the order of both is the same, such a key is stored as the next sequential ephemeral znode
// of P/locks, and shown under its own name to clients of etcd alone. That name follows from the
// znode's owner and its `LockSpelling`.
//
// So are elections. For etcd's clients they are locks of R/elections/N, and the candidates of
// ZooKeeper's stand in R/elections/N itself: there stand all, and etcd's clients see every one of
// them below R/elections/N/locks. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "server/state/state.h"

namespace topod::state {

// One key, or all from `key` on and before the end, in the byte order of whole keys.
class KeyRange {
 public:
  // As a request has them: without an end it is one key, one zero byte means to the last key.
  KeyRange(std::string_view key, std::string_view range_end);

  [[nodiscard]] const std::string& key() const { return key_; }
  [[nodiscard]] bool is_single() const { return is_single_; }
  [[nodiscard]] size_t bytes() const { return key_.size() + end_.size(); }
  // No key can be in it.
  [[nodiscard]] bool is_empty() const { return !end_.empty() && end_ <= key_; }
  [[nodiscard]] bool contains(std::string_view key) const;
  // Whether a key that begins with this may be in it.
  [[nodiscard]] bool meets(std::string_view prefix) const;
  // Whether every key that begins with this is in it.
  [[nodiscard]] bool covers(std::string_view prefix) const;
  // The znodes of all its keys lie below it; empty: below the root.
  [[nodiscard]] std::string_view directory() const;
  // What all of its keys begin with.
  [[nodiscard]] std::string_view common_prefix() const;
  auto operator<=>(const KeyRange&) const = default;

 private:
  std::string key_;
  std::string end_;  // empty: to the last key
  bool is_single_;
};

// What clients of etcd are told as the revision: only changes raise it, and it is never 0.
inline constexpr Zxid kFirstRevision{1};
[[nodiscard]] inline Zxid revision_of(const State& state) {
  return std::max(state.changed, kFirstRevision);
}

// The root, and what ZooKeeper keeps for itself.
[[nodiscard]] bool is_hidden(std::string_view path);
// Whether it is a path, and not hidden.
[[nodiscard]] bool may_be_key(std::string_view path);

// How the name of a lock key spells its lease. The numbers are stored.
enum class LockSpelling : uint8_t {
  kUnknown = 0,  // created below kLockNamesLevel: found by any spelling, and listed in decimal
  kDecimal = 1,  // Vitess
  kHex = 2,      // etcd's recipes and services
  kUpperHex = 3,
};
[[nodiscard]] std::string lock_name(SessionId lease, LockSpelling spelling);
// The result has a meaning only for the znode of a lock key.
[[nodiscard]] LockSpelling spelling_of(const NodeFields& fields);
// The spelling to store for a new key with this lease, or nothing if the key is no lock key.
[[nodiscard]] std::optional<LockSpelling> lock_spelling(uint32_t level, std::string_view path,
                                                        SessionId lease);
// Whether this is the path of a sequential znode in the queue of a lock or an election.
[[nodiscard]] bool is_lock_path(std::string_view path);
// Whether Vitess queues in this directory to lock a keyspace, a shard, a workflow or the routing
// rules. Vitess waits for every key in such a directory, whatever its name or owner.
[[nodiscard]] bool is_vitess_lock_queue(std::string_view directory);

// The lease that a key of this form locks with; 0: the key has another form.
[[nodiscard]] SessionId lock_in(std::string_view key, int base = 10);
// Whether this is R/elections/N.
[[nodiscard]] bool is_election(std::string_view directory);
// Where the places stand whose keys are in this directory: there, or of an election above it.
[[nodiscard]] std::string_view queue_of(std::string_view directory);

// The key of an ephemeral znode that has this path. `lease`: its owner; 0: it is another session's.
[[nodiscard]] std::string key_of_ephemeral(std::string_view path, SessionId lease,
                                           LockSpelling spelling);
// Whether children of this directory can be renamed.
[[nodiscard]] bool is_queue(const Tree& tree, NodeSlot directory);
// Whether the key of this znode is not its path.
[[nodiscard]] bool is_renamed(const State& state, NodeSlot slot);
// The key of any znode that has data; empty: there is none (names.h).
[[nodiscard]] std::string key_of(const State& state, NodeSlot slot, std::string_view path);
// What clients call the key that lies at this path; empty: there is none.
[[nodiscard]] std::string shown_key(const State& state, std::string path);
// Where this key lies, or would.
[[nodiscard]] std::string place_of(const State& state, std::string_view key);
// A znode below which all keys of the range lie; empty: the root. It need not exist.
[[nodiscard]] std::string directory_of(const State& state, const KeyRange& range);

// kNoNode: there is no such key.
[[nodiscard]] NodeSlot find_key(const State& state, std::string_view key);

// Calls visit(key, slot) for the keys of the range in ascending order, until it returns false.
void for_each_key(const State& state, const KeyRange& range,
                  const std::function<bool(const std::string&, NodeSlot)>& visit);

}  // namespace topod::state
