// The socket of a client, whatever it speaks: how much waits to be written to it, how that goes out
// in turn with others, and how it ends. What is said on it is the business of derived classes. Loop
// thread only. Times are monotonic milliseconds.
//
// Closing: everything is flushed and our side shut down; what the client still sends is read and
// dropped for a moment, because closing a socket with unread bytes resets it, which could destroy
// the last reply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proto/ids.h"
#include "server/loop/interfaces.h"
#include "server/net/client/wire.h"

namespace topod::net {

class ClientListener;

class ClientSocket : public std::enable_shared_from_this<ClientSocket> {
 public:
  virtual ~ClientSocket() = default;
  ClientSocket(const ClientSocket&) = delete;
  ClientSocket& operator=(const ClientSocket&) = delete;

  // Its turn has come, for so many bytes; returns how many were written.
  size_t take_turn(size_t bytes_max);
  // Reads once, if the socket has had to wait for its turn.
  void read_deferred();
  // After `ClientListener::slow_down`.
  virtual void resume_reading() = 0;
  // The server stops.
  virtual void stop_reading() = 0;
  virtual void close_after_sending() = 0;
  // Called about twice a second. The reason for which it must be closed now, which is empty if
  // nothing is wrong; nothing: it stays.
  [[nodiscard]] virtual std::optional<std::string> overdue(int64_t now_ms) = 0;
  // Frees unsent bytes without closing the connection. Returns false if that is not possible.
  [[nodiscard]] virtual bool shed_unsent() { return false; }
  // Closes the socket at once; pending handlers do nothing.
  virtual void drop();
  // It has been dropped: whoever answers its client is told.
  virtual void tell_closed(std::string_view reason) = 0;

  [[nodiscard]] ConnectionId id() const { return id_; }
  [[nodiscard]] const std::string& address() const { return address_; }
  [[nodiscard]] uint16_t port() const { return port_; }
  [[nodiscard]] const ClientWire& wire() const { return wire_; }
  [[nodiscard]] bool is_dropped() const { return is_dropped_; }
  [[nodiscard]] bool closing() const { return closing_since_ms_ >= 0; }
  [[nodiscard]] virtual loop::ClientSocket describe() const;
  // Not with the kernel yet.
  [[nodiscard]] virtual size_t unsent_bytes() const = 0;
  // Of these, what takes memory for this connection alone.
  [[nodiscard]] virtual size_t own_unsent_bytes() const = 0;
  // What would come free if it were closed, as far as it can be told.
  [[nodiscard]] virtual size_t held_bytes() const { return own_unsent_bytes(); }

 protected:
  ClientSocket(ClientListener& listener, ConnectionId id, ClientWire wire, std::string address,
               uint16_t port, int64_t now_ms);

  // Calls `receive` once input has arrived and the connection has its turn.
  void await_input();
  [[nodiscard]] bool is_deferred() const { return input_ == Input::kDeferred; }
  virtual void receive() = 0;
  virtual size_t resume_sending(size_t bytes_max) = 0;
  // Offers the kernel what is in `out_`, once. If it takes nothing, the connection's turn comes
  // when it does.
  size_t write_some(size_t bytes_max);
  void send_in_turn();
  void note_unsent();
  void begin_closing();
  // All is sent. False: it is gone; else the client has yet to close it.
  bool shut_down();
  void fail(std::string_view reason);

  ClientListener& listener_;
  const ConnectionId id_;
  ClientWire wire_;
  const std::string address_;
  const uint16_t port_;
  const int64_t opened_ms_;
  replica::ClientBytes out_;
  uint64_t written_ = 0;  // to the socket, so far
  int64_t closing_since_ms_ = -1;
  int64_t blocked_since_ms_ = 0;
  bool is_listed_ = false;   // its turn to send will come
  bool is_blocked_ = false;  // until the kernel takes more
  bool is_shut_ = false;     // our side is; what comes is dropped
  bool is_dropped_ = false;

 private:
  enum class Input : uint8_t { kUnwanted, kAwaited, kDeferred };

  void wait_writable();

  Input input_ = Input::kUnwanted;
  size_t noted_unsent_ = 0;
  size_t noted_own_unsent_ = 0;
};

}  // namespace topod::net
