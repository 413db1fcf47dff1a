// Revokes the leases of a client whose credentials have been revoked, a batch at a time. Pure; one
// thread.
//
// A lease has no stored owner. It is revoked if it belongs to a prefix that has no client left, or
// if the revoked client was the last to grant or renew it. Only the leader knows whether another
// client has renewed it at another member since, so the leader is asked for its remaining time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "proto/base/moment.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/replica/etcd/call_table.h"

namespace topod::replica {

class RevokedLeases {
 public:
  explicit RevokedLeases(const EtcdParts& parts) : parts_(parts) {}

  // Adds all leases that the prefix has now.
  void add_prefix(const std::string& prefix);
  // Adds a lease that the revoked client has granted or renewed here at that monotonic time.
  void add(SessionId lease, int64_t renewed_ms) { doubtful_.push_back({lease, renewed_ms}); }
  // Submits the next batch once the last one has been applied.
  void tick(Moment now);
  // Takes the remaining times from the leader's reply, if that is the awaited one.
  void take_lease_status(const peer::SyncReply& reply);

 private:
  struct Doubtful {
    SessionId lease;
    int64_t renewed_ms = 0;
  };

  void ask_leader(Moment now);
  void judge_first(int64_t left_ms);
  void revoke_batch(Moment now);

  const EtcdParts parts_;
  std::deque<Doubtful> doubtful_;
  size_t asked_ = 0;  // So many of `doubtful_` are in the request to the leader.
  int64_t asked_ms_ = 0;
  uint64_t last_number_ = kEtcdNumbers | (kEtcdNumbers >> 1);  // above those of etcd reads
  std::deque<SessionId> certain_;
  SessionId last_submitted_;
  int64_t retry_ms_ = 0;  // Until then, the reply or the last batch is awaited.
};

}  // namespace topod::replica
