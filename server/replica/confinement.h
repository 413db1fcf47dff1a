// What a connection may do if its certificate is confined to a prefix. The prefix is one top-level
// name, such as "/billing". The server that receives a request checks it before it reads or logs
// anything, so the check outranks ACLs, the superuser and skipACL, and evaluation knows nothing of
// it. A request that is not listed here, or that cannot be decoded, is denied. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/codes.h"
#include "proto/etcd_status.h"
#include "proto/ids.h"
#include "server/replica/etcd/calls.h"
#include "server/state/state.h"

namespace topod::replica {

class Confinement {
 public:
  explicit Confinement(std::string prefix);

  [[nodiscard]] const std::string& prefix() const { return prefix_; }
  // Whether the path or key is the prefix, or lies below it.
  [[nodiscard]] bool contains(std::string_view path) const;
  // Whether every key of this etcd range does. An empty `range_end` means a single key.
  [[nodiscard]] bool contains(std::string_view key, std::string_view range_end) const;
  // Whether all ephemeral znodes of the session do.
  [[nodiscard]] bool contains(const state::Tree& tree, const state::Session& session) const;

  // Whether the connection may send this ZooKeeper request.
  [[nodiscard]] bool allows(OpCode op, std::string_view body) const;
  // Returns the error for a ZooKeeper request that is not allowed.
  [[nodiscard]] static ErrorCode error_for(OpCode op, std::string_view body);
  // Returns the reason to end this etcd call, if there is one. Streams of watches and renewals are
  // shared and must not end, so their handlers check each element with `contains` and `owns`.
  [[nodiscard]] std::optional<etcd::Refusal> objection_to(EtcdMethod method,
                                                          std::string_view message) const;

  // A lease has no stored owner, so the upper half of its id names the prefix. The lower half is a
  // hash of `seed`, which should differ from call to call.
  [[nodiscard]] SessionId new_lease(std::string_view seed) const;
  // Whether the lease belongs to the prefix. All others must look as if they did not exist.
  [[nodiscard]] bool owns(SessionId lease) const { return state::mark_of(lease) == lease_mark_; }
  [[nodiscard]] uint32_t lease_mark() const { return lease_mark_; }

 private:
  [[nodiscard]] bool allows_path(OpCode op, std::string_view path) const;

  std::string prefix_;
  uint32_t lease_mark_;  // the upper half of the ids of its leases
};

}  // namespace topod::replica
