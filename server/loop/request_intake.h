// Decides whose requests are read, for both protocols. Loop thread only.
//
// A turn reads only so much counted work, so that peer messages, fsyncs and replies never wait
// long. While that budget lasts and no connection waits, requests are read as they arrive.
// Otherwise connections take turns in a `FairOrder`. A connection is also *paused* while it or the
// server has too many unanswered requests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

#include "proto/ids.h"
#include "proto/limits.h"
#include "server/fairness/fair_order.h"
#include "server/loop/etcd_interfaces.h"
#include "server/loop/interfaces.h"
#include "server/replica/replica.h"
#include "server/system/clock.h"

namespace topod::loop {

struct LoopLimits {
  uint32_t max_outstanding_per_connection = limits::kMaxOutstandingPerConnection;
  uint32_t max_outstanding_total = limits::kMaxOutstandingTotal;
  size_t max_outstanding_bytes = limits::kMaxOutstandingBytes;
};

class RequestIntake {
 public:
  // A unit of work takes about a microsecond. A turn has so many units. A connection that has had
  // to wait gets as many, even at the end of a turn.
  static constexpr uint64_t kTurnUnits = 256;

  RequestIntake(LoopLimits limits, const replica::Replica& replica, ClientNet& net,
                const LogStore& log, const TreeStore& tree, const system::Clock& clock)
      : limits_(limits), replica_(replica), net_(net), log_(log), tree_(tree), clock_(clock) {}

  void set_limits(const LoopLimits& limits) { limits_ = limits; }
  void set_etcd(EtcdNet& etcd) { etcd_ = &etcd; }

  // Returns true if the socket may be read now. Otherwise `ClientNet::read_socket` follows.
  [[nodiscard]] bool may_read_socket(ConnectionId id);
  void note_socket_read(size_t bytes) { units_ += kSocketUnits + bytes / kBytesPerUnit; }
  // Counts a request, with the bytes that it has encoded and the keys that it has visited so far.
  void note_request(size_t encoded_bytes, uint64_t keys) {
    units_ += kRequestUnits + encoded_bytes / kBytesPerUnit + keys / kKeysPerUnit;
  }
  // Returns true if the connection's next request may follow at once. Otherwise
  // `ClientNet::resume_reading` or `EtcdNet::resume_etcd` follows.
  [[nodiscard]] bool may_continue(ConnectionId id, bool is_etcd);
  // Resumes a ZooKeeper connection whose socket has taken all replies, now or in its turn.
  void drained(ConnectionId id);
  void closed(ConnectionId id);

  // Resumes waiting connections for the rest of the turn's budget. Returns false if there were
  // none.
  bool resume();
  // Renews the budget.
  void begin_turn() { units_ = 0; }
  // Returns true if `resume` would find a connection in the next turn.
  [[nodiscard]] bool has_ready() const;

  // Returns null if the connection is unknown to the replica.
  [[nodiscard]] const replica::Connection* find(ConnectionId id) const;

 private:
  static constexpr uint64_t kSocketUnits = 16;  // for a read, and for the write that follows
  static constexpr uint64_t kRequestUnits = 2;
  static constexpr size_t kBytesPerUnit = 1'024;
  static constexpr uint64_t kKeysPerUnit = 8;

  struct Wait {
    bool is_etcd = false;
    bool has_unread_socket = false;
    bool holds_requests = false;
    bool is_paused = false;  // it is listed in `paused_`
  };

  void wait_for_turn(const replica::Connection& connection) { ready_.add(connection.requester()); }
  void pause(ConnectionId id, Wait& wait);
  void unpause();
  void serve(ConnectionId id);
  [[nodiscard]] bool has_room_for(ConnectionId id, bool is_etcd) const;
  [[nodiscard]] bool has_room_for_zookeeper(const replica::Connection& connection) const;
  [[nodiscard]] bool has_room_for_etcd(const replica::Connection& connection) const;
  [[nodiscard]] bool may_resume(ConnectionId id, bool is_etcd) const;
  [[nodiscard]] bool may_write() const;
  [[nodiscard]] bool may_take_more(size_t own_bytes) const;
  // Returns the unanswered requests of both protocols.
  [[nodiscard]] replica::Outstanding outstanding() const;

  LoopLimits limits_;
  const replica::Replica& replica_;
  ClientNet& net_;
  const LogStore& log_;
  const TreeStore& tree_;
  const system::Clock& clock_;
  EtcdNet* etcd_ = nullptr;

  std::unordered_map<ConnectionId, Wait> waits_;
  fairness::FairOrder ready_;
  std::vector<ConnectionId> paused_;
  uint64_t units_ = 0;               // in this turn
  uint64_t slice_end_ = kTurnUnits;  // The present connection must stop at this value of `units_`.
};

}  // namespace topod::loop
