// One TLS handshake of a client: from its first byte until it is through, or refused. A refused
// client is told why, and gets a moment to read it: under TLS 1.3 its first request may be here
// already, and closing a socket with unread bytes would destroy the alert.
//
// Runs on the thread of its io_context, and calls `Ended` there, once. Times are monotonic
// milliseconds.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "server/loop/interfaces.h"
#include "server/net/client/handshake_queue.h"
#include "server/net/client/options.h"
#include "server/tls/port_keys.h"
#include "server/tls/session.h"

namespace topod::net {

// A client that has connected and may have said something.
struct NewClient {
  std::string address;
  uint16_t port = 0;
  int64_t accepted_ms = 0;
  std::string first_bytes;
};

struct HandshakeResult {
  std::string address;
  uint16_t port = 0;
  int64_t accepted_ms = 0;

  // Of one that is through.
  std::optional<asio::ip::tcp::socket> socket;
  std::unique_ptr<tls::Session> session;
  std::string plaintext;  // read already
  std::vector<state::AuthId> ids;

  // Of one that failed; nothing: it left without a reason to wonder.
  std::optional<loop::HandshakeFailure> failure;
  std::string why;
  std::string subject;  // of its certificate, as far as one was seen
  std::string issuer;
  std::optional<int64_t> cpu_us;  // nothing: no TLS session was begun
};

class ClientHandshake : public std::enable_shared_from_this<ClientHandshake> {
 public:
  using Ended = std::function<void(HandshakeResult result)>;

  // `socket` belongs to this thread's io_context, the one in the result to `loop`.
  ClientHandshake(asio::ip::tcp::socket socket, NewClient client, const ClientTls& tls,
                  ClientHandshakeQueue& queue, asio::io_context& loop, Ended ended);

  // The delay does not count against the client's timeouts.
  void start(int64_t delay_ms);

  // For the queue.
  void take_turn();
  void evict();
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  void await_first_bytes();
  void await_turn();
  void drop_session();
  void wait();
  void read();
  void take(std::string_view bytes);
  void answer();
  void succeed();
  void refuse(loop::HandshakeFailure failure, std::string why);
  void refuse_session();
  void say_last_words();
  void client_left();
  void expire_at(int64_t at_ms);
  void expired();
  void end();

  asio::ip::tcp::socket socket_;
  asio::steady_timer timer_;
  const ClientTls& tls_;
  ClientHandshakeQueue& queue_;
  asio::io_context& loop_;
  Ended ended_;
  int64_t accepted_ms_;
  std::string first_bytes_;
  HandshakeResult result_;
  std::unique_ptr<tls::Session> session_;  // from its turn until it is through or refused
  std::string sent_;                       // while it is being written
  int64_t answered_ms_ = -1;               // when the client was first answered
  bool is_queued_ = false;
  bool has_turn_ = false;
  bool is_refused_ = false;
  bool has_ended_ = false;
};

// The same connection, served by another io_context. Any thread, while nothing waits on it.
[[nodiscard]] asio::ip::tcp::socket move_to(asio::io_context& io, asio::ip::tcp::socket socket);

}  // namespace topod::net
