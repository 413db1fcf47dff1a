#include "server/net/peer/dialer.h"

#include <chrono>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/check.h"
#include "server/net/listening_socket.h"
#include "server/net/peer/options.h"

namespace topod::net {

using asio::ip::tcp;

PeerDialer::PeerDialer(asio::io_context& io, Worker& resolver, std::vector<HostPort> addresses,
                       std::string dial_from, Events events)
    : io_(io),
      addresses_(std::move(addresses)),
      dial_from_(std::move(dial_from)),
      events_(std::move(events)),
      resolver_(resolver),
      socket_(io),
      timer_(io) {}

void PeerDialer::set_addresses(std::vector<HostPort> addresses) {
  cancel();
  addresses_ = std::move(addresses);
}

void PeerDialer::dial(int64_t connect_ms) {
  CHECK(!busy_);
  connect_ms_ = connect_ms;
  busy_ = true;
  why_ = "no address is configured";
  fault_ = LinkFault::kUnknown;
  address_ = 0;
  resolve();
}

void PeerDialer::cancel() {
  busy_ = false;
  ++step_;
  timer_.cancel();
  asio::error_code ignored;
  socket_.close(ignored);
}

void PeerDialer::next(const std::string& why, LinkFault fault) {
  if (!busy_) return;
  why_ = why;
  fault_ = fault;
  connect();
}

void PeerDialer::next_address() {
  ++address_;
  resolve();
}

void PeerDialer::resolve() {
  if (address_ == addresses_.size()) {
    busy_ = false;
    events_.failed(why_, fault_);
    return;
  }
  const HostPort& wanted = addresses_[address_];
  asio::error_code error;
  const asio::ip::address literal = asio::ip::make_address(wanted.host, error);
  if (!error) {
    // Avoids the resolver's thread, which a slow lookup of another name may block.
    resolved({tcp::endpoint(literal, wanted.port)}, {});
    return;
  }
  const uint64_t step = ++step_;
  Known& known = known_[to_string(wanted)];
  if (!known.is_asked) {
    known.is_asked = true;
    resolver_.post([this, wanted, step, &known] {
      asio::error_code failure;
      const auto results =
          tcp::resolver(io_).resolve(wanted.host, std::to_string(wanted.port), failure);
      asio::post(io_,
                 [this, step, &known, failure, found = Endpoints(results.begin(), results.end())] {
                   known.is_asked = false;
                   if (step == step_) return resolved(found, failure ? failure.message() : "");
                   if (!found.empty())
                     known.endpoints = found;  // A late result serves the next attempt.
                 });
    });
  }
  time_out_after_ms(kPeerConnectMs, [this] { resolved({}, "the name service does not answer"); });
}

void PeerDialer::resolved(Endpoints endpoints, const std::string& why) {
  ++step_;
  timer_.cancel();
  Known& known = known_[to_string(addresses_[address_])];
  if (endpoints.empty()) {
    why_ = "cannot resolve " + addresses_[address_].host + ": " + why;
    fault_ = LinkFault::kUnresolved;
  } else {
    known.endpoints = std::move(endpoints);
  }
  endpoints_ = known.endpoints;
  endpoint_ = 0;
  connect();
}

void PeerDialer::connect() {
  asio::error_code error;
  socket_.close(error);
  if (endpoint_ == endpoints_.size()) {
    next_address();
    return;
  }
  const tcp::endpoint endpoint = endpoints_[endpoint_++];
  const std::string address = text_of(endpoint);
  fault_ = LinkFault::kUnknown;
  error = open_socket(endpoint);
  if (error) {
    why_ = "cannot connect to " + address + ": " + error.message();
    connect();
    return;
  }
  const uint64_t step = ++step_;
  const auto failed = [this, address](const std::string& why) {
    why_ = "cannot connect to " + address + ": " + why;
    connect();
  };
  socket_.async_connect(endpoint, [this, step, address, failed](const asio::error_code& failure) {
    if (step != step_) return;
    ++step_;
    timer_.cancel();
    asio::error_code ignored;
    if (failure) {
      failed(failure.message());
    } else if (socket_.local_endpoint(ignored) == socket_.remote_endpoint(ignored)) {
      // On one machine the kernel may pick the destination port itself as the local port.
      failed("connected to itself");
    } else {
      events_.connected(std::move(socket_), address);
    }
  });
  time_out_after_ms(connect_ms_, [failed] { failed("no answer"); });
}

asio::error_code PeerDialer::open_socket(const tcp::endpoint& endpoint) {
  asio::error_code error;
  socket_ = tcp::socket(io_);
  socket_.open(endpoint.protocol(), error);
  if (error || dial_from_.empty()) return error;
  const asio::ip::address local = asio::ip::make_address(dial_from_, error);
  // An address of the other family cannot be meant for this connection.
  if (!error && local.is_v4() == endpoint.address().is_v4()) {
    socket_.bind(tcp::endpoint(local, 0), error);
  }
  return error;
}

// For the step that has just begun.
void PeerDialer::time_out_after_ms(int64_t milliseconds, std::function<void()> action) {
  timer_.expires_after(std::chrono::milliseconds(milliseconds));
  timer_.async_wait(
      [this, step = step_, action = std::move(action)](const asio::error_code& error) {
        if (error || step != step_) return;
        ++step_;
        action();
      });
}

}  // namespace topod::net
