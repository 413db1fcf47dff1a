// A client of etcd's API that takes the lock of a keyspace, as Vitess does it: a lease, a key named
// after it, and patience until no older key stands beside it. LockClient takes the same lock by
// ZooKeeper's recipe; the witness watches that only one of them all uses it. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "proto/etcd.pb.h"
#include "server/replica/etcd/calls.h"
#include "tests/sim/network.h"
#include "tests/sim/witness.h"

namespace topod::sim {

class EtcdLockClient final : public StreamHandler {
 public:
  EtcdLockClient(World& world, Network& network, Place place, const std::vector<Place>& servers);

  void start() { step_after(0); }
  // From now on it only leaves.
  void stop_asking() { is_asking_ = false; }
  [[nodiscard]] bool is_quiet() const { return phase_ == Phase::kIdle && !answered_; }
  [[nodiscard]] std::string describe() const {
    return "etcd's lock client " + std::to_string(place_);
  }

  void stream_received(StreamId stream, std::string bytes) override;
  void stream_closed(StreamId stream) override;

 private:
  using Method = replica::EtcdMethod;
  enum class Phase : uint8_t { kIdle, kQueueing, kWaiting, kHolding, kLeaving };

  void step();
  void step_after(int64_t us);
  void take_lease();
  void take_place();
  void look_ahead();
  void use_lock();
  void renew();
  void leave();
  // One call at a time. Of an error, or where nobody answers, `then` hears nothing.
  template <class Response, class Request>
  void call(Method method, const Request& request, std::function<void(const Response&)> then);
  // Makes this txn differ from all others.
  void add_nonce(etcd::TxnRequest& txn);

  World& world_;
  Network& network_;
  Place place_;
  const std::vector<Place>& servers_;
  bool is_asking_ = true;
  Phase phase_ = Phase::kIdle;
  StreamId stream_ = 0;
  int32_t last_call_ = 0;
  std::function<void(const std::string&)> answered_;
  int64_t asked_us_ = 0;
  uint64_t nonces_ = 0;
  int64_t lease_ = 0;
  std::string key_;
  int64_t revision_ = 0;  // of the key's creation: tells its holder from all others
};

}  // namespace topod::sim
