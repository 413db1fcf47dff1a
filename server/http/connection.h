// One connection of an HTTP client: reads a request, hands it to its port, writes the answer, and
// so on if the client wants to keep the connection. By TLS if the first byte says so. The server's
// thread only.
//
// A request must arrive in time, however slowly it comes. Whoever takes an answer may take his time
// as long as he takes something. After the last answer our side is shut down, and what the client
// still sends is dropped for a moment: closing a socket with unread bytes resets it, which could
// destroy the answer.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "server/http/answer.h"
#include "server/tls/session.h"

namespace topod::http {

class Port;

struct Timeouts {
  std::chrono::milliseconds first{10'000};    // for the first request, with the handshake before it
  std::chrono::milliseconds next{75'000};     // for the next one: scrapes come every minute
  std::chrono::milliseconds silence{10'000};  // with who has an answer to take and takes nothing
  std::chrono::milliseconds end{2'000};       // for the client to notice the end
};

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(Port& port, asio::ip::tcp::socket socket, std::string peer);

  void start();
  // To the request that the port was given.
  void answer(const Answer& answer);
  // What comes next of an answer that goes on; nothing: that was all.
  void send_piece(const std::optional<std::string>& piece);
  void close();

  // Nobody waits for an answer here.
  [[nodiscard]] bool is_idle() const {
    return state_ != State::kAsking && state_ != State::kSending;
  }
  [[nodiscard]] const std::string& peer() const { return peer_; }
  // The result is null if the connection is in plain text.
  [[nodiscard]] const tls::Session* session() const { return session_ ? &*session_ : nullptr; }

 private:
  enum class State {
    kReading,  // a request, or the handshake before it
    kAsking,   // the port has a request
    kSending,  // the answer
    kEnding,   // the last answer is sent
    kClosed,
  };

  void read();
  void received(std::string_view bytes);
  void decrypt(std::string_view bytes);
  void take_request();
  void send(std::string bytes);
  void write();
  void written();
  void end();
  void close_unless_within(std::chrono::milliseconds time);
  void time_is_over();

  Port& port_;
  asio::ip::tcp::socket socket_;
  std::string peer_;
  asio::steady_timer timer_;
  std::optional<tls::Session> session_;

  State state_ = State::kReading;
  bool has_begun_ = false;  // the first byte has come
  bool has_ended_ = false;  // the client has said by TLS that nothing more comes
  bool is_head_ = false;
  bool keeps_connection_ = false;
  decltype(Answer::more) more_;  // of the answer that is being sent
  std::array<char, 4'096> piece_;
  std::string input_;   // not yet taken, as plaintext
  std::string output_;  // as it goes over the network
  size_t written_ = 0;  // of the output
  size_t taken_ = 0;    // of that, acknowledged by the client's machine when last asked
};

}  // namespace topod::http
