// A TCP connection, with or without TLS. One thread. Handlers never run inside a call to the
// stream, and may call or destroy it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include <asio/ip/tcp.hpp>

#include "tools/client/tls.h"

namespace topod::ctl::proxy {

using asio::ip::tcp;

// One address of a member.
struct MemberAddress {
  std::string host;  // the name that its certificate must have
  tcp::endpoint endpoint;
  [[nodiscard]] std::string text() const;
};

class Stream {
 public:
  struct Handlers {
    std::function<void()> connected = {};  // only after `connect`
    std::function<void(std::string_view)> received = {};
    std::function<void()> drained = {};  // the kernel has taken everything; optional
    // Nothing more will arrive. Sending is still possible if the peer has only shut down its side.
    std::function<void(const std::string& why)> ended = {};
  };

  // Starts reading from an accepted socket.
  Stream(tcp::socket socket, Handlers handlers);
  // Connects, and then starts reading.
  Stream(asio::io_context& io, const tcp::endpoint& endpoint, Handlers handlers);
  // Closes the connection. No handler runs afterwards.
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  // Call this once the stream is connected, and before `send`.
  void start_tls(const client::Tls& tls, const std::string& host);
  void send(std::string_view bytes);
  [[nodiscard]] size_t unsent_bytes() const;
  // The shortest round trip that the kernel has measured, which no busy process can lengthen. It is
  // zero if it is unknown.
  [[nodiscard]] int64_t distance_us() const;
  // A write has failed, and further bytes are discarded.
  [[nodiscard]] bool is_broken() const;
  // The stream has ended because one side does not accept the other's certificate.
  [[nodiscard]] bool is_refused() const;
  // One read that is under way may still deliver its bytes.
  void set_paused(bool is_paused);
  // The destructor then leaves the connection open until everything has been sent.
  void linger();

 private:
  struct State;
  const std::shared_ptr<State> state_;
};

}  // namespace topod::ctl::proxy
