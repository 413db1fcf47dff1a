// Lock and Campaign calls that have their key in a queue and wait for it to be the first. The queue
// is that of etcd's own recipes: the keys below the name, by their create revisions. Pure; one
// thread.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/etcd.pb.h"
#include "proto/ids.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/forwarding.h"
#include "server/state/etcd/read.h"
#include "server/state/state.h"

namespace topod::replica {

class EtcdLocks {
 public:
  using Decided = std::vector<std::pair<EtcdStream, state::EtcdResult<etcd::LeaderKey>>>;

  EtcdLocks(const state::State& state, Forwarding& forwarding)
      : state_(state), forwarding_(forwarding) {}

  // This write has just put its key, and `answer` is a LockResponse with that key. Without a
  // stream, the client has given up already.
  void queued(std::optional<EtcdStream> stream, const entry::ClientWrite& write,
              const std::string& answer, Moment now);
  // If the call waits here, its key is deleted.
  void give_up(const EtcdStream& stream, Moment now);
  // To be asked when somebody is queued, or keys may have gone: who holds the lock now, or has lost
  // its place.
  [[nodiscard]] Decided take_decided();

 private:
  // A key for as long as it lives.
  struct Place {
    NodeId znode;
    Zxid created;
  };
  struct Waiter {
    etcd::LeaderKey answer;
    entry::ClientWrite asker;  // without a request
    Zxid put;
    Place own;
    Place ahead = {};  // an older key; the queue is read again when that is deleted
  };

  [[nodiscard]] bool exists(const Place& place) const;
  [[nodiscard]] Place ahead_of(const Waiter& waiter) const;
  void leave(const Waiter& waiter, Moment now);

  const state::State& state_;
  Forwarding& forwarding_;
  std::map<EtcdStream, Waiter> waiters_;
};

}  // namespace topod::replica
