// Decides which connection is served next, wherever connections wait for the same resource. Pure;
// one thread.
//
// Clients take turns, and so do the connections of one client, so more connections gain a client
// nothing. The next turn belongs to whoever has been charged the least work. Idle time earns no
// credit, but a connection that was idle is served before the busy ones. This is start-time fair
// queueing on two levels.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>

#include "proto/ids.h"

namespace topod::fairness {

// A connection, and the client that pays for its work.
struct Requester {
  ClientId client;
  ConnectionId connection;
};

class FairOrder {
 public:
  // A connection owes its client's other connections at most so many units, which take about a
  // microsecond each. Its ping therefore waits only briefly after a large request of its own.
  static constexpr uint64_t kConnectionDebtMax = 256;

  // Lets a connection wait for a turn. A connection that already waits keeps its place.
  void add(const Requester& requester);
  // Ends the wait of the next connection, and returns it.
  [[nodiscard]] std::optional<Requester> take() {
    return take_if([](const Requester&) { return true; });
  }
  // Likewise, but passes over the connections that fail the test. They keep their places.
  template <class Test>
  [[nodiscard]] std::optional<Requester> take_if(const Test& may_go);
  // Charges work to a connection that `take` has returned, and to its client.
  void charge(ConnectionId id, uint64_t units) { charge(id, units, units); }
  void charge(ConnectionId id, uint64_t client_units, uint64_t connection_units);
  // Ends the wait of a connection without a turn. Its charges remain.
  void withdraw(ConnectionId id);
  // Forgets a connection. Every connection that was ever added must be removed when it closes.
  void remove(ConnectionId id);

  [[nodiscard]] bool empty() const { return clients_waiting_.empty(); }

 private:
  // The waiting members of one level, by the virtual time at which their next turn starts.
  template <class Member>
  using Waiting = std::multimap<uint64_t, Member*>;
  template <class Member>
  struct Place {
    uint64_t start = 0;
    std::optional<typename Waiting<Member>::iterator> waiting;
  };
  struct Client;
  struct Flow : Place<Flow> {
    Requester requester;
    Client* client = nullptr;
  };
  struct Client : Place<Client> {
    uint64_t now = 1;  // the virtual time among its connections
    Waiting<Flow> flows_waiting;
    size_t flows = 0;
  };

  Requester begin_turn(Flow& flow);
  void stop_waiting(Flow& flow);

  uint64_t now_ = 1;  // the virtual time among the clients
  Waiting<Client> clients_waiting_;
  std::unordered_map<ClientId, Client> clients_;
  std::unordered_map<ConnectionId, Flow> flows_;
};

template <class Test>
std::optional<Requester> FairOrder::take_if(const Test& may_go) {
  for (const auto& [client_start, client] : clients_waiting_) {
    for (const auto& [flow_start, flow] : client->flows_waiting) {
      if (may_go(flow->requester)) return begin_turn(*flow);
    }
  }
  return std::nullopt;
}

}  // namespace topod::fairness
