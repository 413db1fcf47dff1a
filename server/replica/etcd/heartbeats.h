// Sends heartbeats to instances of `topoctl proxy`, so that thousands of them need not poll this
// member for its health and for its view of the deployment. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>

#include "server/replica/etcd/answers.h"
#include "server/state/evaluate.h"
#include "server/zab/zab.h"

namespace topod::replica {

class ProxyHeartbeats {
 public:
  ProxyHeartbeats(const ReplicaConfig& config, const state::State& state, EtcdAnswers& answers)
      : config_(config), state_(state), answers_(answers) {}

  // Returns false if the connection already gets heartbeats.
  [[nodiscard]] bool add(const EtcdStream& stream, int64_t now_ms);
  void remove(const EtcdStream& stream);
  // Notices changes of Vitess's CellInfo records, which are part of a proxy's view.
  void applied(const state::Effects& effects);
  void state_replaced() { ++cell_changes_; }
  // Sends the heartbeats that are due.
  void tick(bool has_quorum, const zab::Zab& zab, int64_t now_ms);
  // Makes a heartbeat due for every proxy, which says that this member is about to stop.
  void announce_stop();
  [[nodiscard]] bool is_stopping() const { return is_stopping_; }
  [[nodiscard]] bool has_subscribers() const { return !subscribers_.empty(); }

 private:
  struct Subscriber {
    int32_t stream = 0;
    int64_t sent_ms = 0;
    bool had_quorum = true;  // in its last heartbeat
  };

  const ReplicaConfig& config_;
  const state::State& state_;
  EtcdAnswers& answers_;
  std::map<ConnectionId, Subscriber> subscribers_;
  uint64_t cell_changes_ = 0;
  bool is_stopping_ = false;
};

}  // namespace topod::replica
