// Linearizable reads: before a sync is answered, a quorum confirms to the leader that it still
// leads, and what was committed by then is applied here. Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "proto/base/moment.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/replica/config.h"
#include "server/replica/session_tracker.h"
#include "server/zab/zab.h"

namespace topod::replica {

// What the leader is told of a session that was active. A lease has the timeout 0.
[[nodiscard]] peer::Touch touch_of(SessionId session, int32_t timeout_ms);

class Syncs {
 public:
  Syncs(const ReplicaConfig& config, zab::Zab& zab) : config_(config), zab_(zab) {}

  // Whether a sync of this server needs nobody's confirmation.
  [[nodiscard]] bool is_confirmed(Zxid applied) const;
  // Asks the leader, perhaps this server, for clients of this server. `take_ready` answers.
  // `leases`: whose ends are asked for.
  void ask(uint64_t number, std::span<const peer::Touch> askers,
           std::span<const SessionId> leases = {});
  void ask(uint64_t number, const peer::Touch& asker) { ask(number, std::span(&asker, 1)); }
  // Leading: a server asks, which may be this one.
  void asked_by(ServerId server, const peer::SyncRequest& request);
  // The leader has confirmed that it led after it was asked; `zxid` was committed.
  void confirmed(uint64_t number, Zxid zxid) { ready_.emplace(zxid, number); }
  // Leading: an expiry that is under way.
  void expiry_proposed(Zxid zxid) { last_expiry_ = zxid; }
  void leader_lost();

  // Leading: answers what a quorum has confirmed. Returns the replies to this server itself.
  [[nodiscard]] std::vector<peer::SyncReply> answer(const SessionTracker& tracker, Moment now);
  // The number of a sync of this server that can be answered.
  [[nodiscard]] std::optional<uint64_t> take_ready(Zxid applied);
  // Leading: those that wait for a quorum.
  [[nodiscard]] size_t pending() const;

 private:
  struct Sync {
    uint64_t number = 0;
    int64_t token = 0;
    Zxid zxid;
    std::vector<SessionId> leases;
    std::vector<SessionId> renewals;
  };

  [[nodiscard]] peer::SyncReply reply_to(const Sync& sync, const SessionTracker& tracker,
                                         Moment now) const;

  const ReplicaConfig& config_;
  zab::Zab& zab_;
  Zxid last_expiry_;                            // proposed in this epoch
  std::map<ServerId, std::deque<Sync>> asked_;  // leading: by this server and its followers
  std::multimap<Zxid, uint64_t> ready_;         // confirmed, to be applied up to here
};

}  // namespace topod::replica
