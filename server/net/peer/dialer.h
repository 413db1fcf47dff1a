// Connects to one member: resolves each of its addresses in order and tries the results, until a
// connection is made that the owner keeps. Loop thread only.
//
// If a name cannot be resolved in time, its last known addresses are used. Handlers may be queued
// after `cancel`; the object must live until the loop has run them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/address.h"
#include "proto/base/worker.h"
#include "proto/link_fault.h"
#include "server/net/peer/options.h"

namespace topod::net {

class PeerDialer {
 public:
  struct Events {
    // Connected. If the connection is not usable, the owner calls `next`.
    std::function<void(asio::ip::tcp::socket socket, const std::string& address)> connected;
    // All addresses have been tried. `why` names the last one.
    std::function<void(const std::string& why, LinkFault fault)> failed;
  };

  // `resolver` looks up names, and must be stopped before the dialer is destroyed.
  // `dial_from`: local address, empty for the kernel's choice.
  PeerDialer(asio::io_context& io, Worker& resolver, std::vector<HostPort> addresses,
             std::string dial_from, Events events);

  // From now on, for a member that has moved. An attempt that is under way ends.
  void set_addresses(std::vector<HostPort> addresses);
  // Begins with the first address. Only while idle. Each connect may take `connect_ms`.
  void dial(int64_t connect_ms = kPeerConnectMs);
  // The last connection was not usable, for this reason: tries the next one.
  void next(const std::string& why, LinkFault fault);
  // Nothing more is reported until the next `dial`.
  void cancel();
  [[nodiscard]] bool is_busy() const { return busy_; }
  // The address that is being tried is the first of the list.
  [[nodiscard]] bool is_at_first_address() const { return address_ == 0; }
  // A lookup is under way, perhaps of an attempt that was given up: nothing can end it.
  [[nodiscard]] bool awaits_name() const {
    return std::any_of(known_.begin(), known_.end(),
                       [](const auto& known) { return known.second.is_asked; });
  }

 private:
  using Endpoints = std::vector<asio::ip::tcp::endpoint>;
  struct Known {
    Endpoints endpoints;    // when last resolved
    bool is_asked = false;  // a lookup is under way, perhaps of an earlier attempt
  };

  void next_address();
  void resolve();
  void resolved(Endpoints endpoints, const std::string& why);
  void connect();
  void time_out_after_ms(int64_t milliseconds, std::function<void()> action);
  [[nodiscard]] asio::error_code open_socket(const asio::ip::tcp::endpoint& endpoint);

  asio::io_context& io_;
  std::vector<HostPort> addresses_;
  std::map<std::string, Known> known_;  // by address
  std::string dial_from_;
  Events events_;

  bool busy_ = false;
  int64_t connect_ms_ = kPeerConnectMs;
  uint64_t step_ = 0;                      // handlers of earlier steps are ignored
  size_t address_ = 0;                     // being tried, one past the last when all have been
  Endpoints endpoints_;                    // of that address
  size_t endpoint_ = 0;                    // index of the next one
  std::string why_;                        // reason of the last failure
  LinkFault fault_ = LinkFault::kUnknown;  // This classifies `why_`.
  Worker& resolver_;
  asio::ip::tcp::socket socket_;
  asio::steady_timer timer_;
};

}  // namespace topod::net
