// A blocking byte stream to one server, over TCP, TLS or a local socket. It cannot be used after an
// error. One thread.
#pragma once

#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "tools/client/core/tls_end.h"
#include "tools/client/four_letter.h"

namespace topod::client {

class BlockingConnection {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // `idle_timeout` limits each wait for the server, and the deadline limits all of them together.
  explicit BlockingConnection(std::chrono::milliseconds idle_timeout)
      : idle_timeout_(idle_timeout) {}
  void set_deadline(Time deadline) { deadline_ = deadline; }

  // A local socket ignores `tls`. The handshake takes place in `receive`.
  tl::expected<void, ConnectionError> connect(const Address& server, const Tls* tls = nullptr);
  // Starts TLS with the caller's own context. The session lives as long as the connection.
  const tls::Session& start_tls(SSL_CTX& context, bool has_certificate);
  // Queues bytes, which `receive` sends.
  void send(std::string_view bytes);
  // Appends the next bytes, possibly none. Returns false with the last ones.
  tl::expected<bool, ConnectionError> receive(std::string& bytes);
  [[nodiscard]] std::string own_address() const;

 private:
  tl::expected<void, ConnectionError> await(const char* step);

  const std::chrono::milliseconds idle_timeout_;
  Time deadline_ = Time::max();
  std::unique_ptr<TlsEnd> tls_;
  std::string unsent_;       // only without TLS
  std::string first_bytes_;  // likewise; they show whether the server uses TLS
  std::array<char, 16'384> piece_{};
  std::optional<asio::error_code> outcome_;  // of the last operation; empty if that timed out
  asio::io_context io_;
  asio::ip::tcp::socket socket_{io_};
};

}  // namespace topod::client
