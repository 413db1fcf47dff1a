#include "server/net/client/socket.h"

#include <utility>

#include "proto/base/address.h"
#include "server/net/client/listener.h"
#include "server/system/clock.h"

namespace topod::net {

using asio::ip::tcp;

ClientSocket::ClientSocket(ClientListener& listener, ConnectionId id, ClientWire wire,
                           std::string address, uint16_t port, int64_t now_ms)
    : listener_(listener),
      id_(id),
      wire_(std::move(wire)),
      address_(std::move(address)),
      port_(port),
      opened_ms_(now_ms) {}

loop::ClientSocket ClientSocket::describe() const {
  return {.id = id_,
          .peer = to_string(HostPort{address_, port_}),
          .is_read = true,
          .asks_word = false,
          .unsent_bytes = unsent_bytes()};
}

void ClientSocket::await_input() {
  if (input_ != Input::kUnwanted || is_dropped_) return;
  input_ = Input::kAwaited;
  auto on_readable = [this, alive = shared_from_this()](const asio::error_code& error) {
    if (error || is_dropped_) return;
    input_ = Input::kDeferred;
    if (listener_.handler().may_read_socket(id_)) read_deferred();
  };
  wire_.socket().async_wait(asio::socket_base::wait_read, std::move(on_readable));
}

void ClientSocket::read_deferred() {
  if (!is_deferred() || is_dropped_) return;
  input_ = Input::kUnwanted;
  receive();
}

void ClientSocket::send_in_turn() {
  if (!std::exchange(is_listed_, true)) listener_.send_in_turn(shared_from_this());
}

size_t ClientSocket::take_turn(size_t bytes_max) {
  is_listed_ = false;
  return is_dropped_ ? 0 : resume_sending(bytes_max);
}

size_t ClientSocket::write_some(size_t bytes_max) {
  asio::error_code error;
  const size_t bytes = wire_.write(out_, bytes_max, error);
  if (error == asio::error::would_block || error == asio::error::try_again) {
    wait_writable();
    return 0;
  }
  if (error) {
    fail({});
    return 0;
  }
  written_ += bytes;
  listener_.stats().bytes_sent += bytes;
  return bytes;
}

void ClientSocket::wait_writable() {
  is_blocked_ = true;
  blocked_since_ms_ = system::coarse_ms();
  wire_.socket().async_wait(tcp::socket::wait_write,
                            [self = shared_from_this()](const asio::error_code& error) {
                              self->is_blocked_ = false;
                              if (self->is_dropped_) return;
                              if (error) {
                                self->fail({});
                              } else {
                                self->send_in_turn();
                              }
                            });
}

void ClientSocket::note_unsent() {
  // What TLS had encrypted of a dropped connection is never sent, either.
  const size_t unsent = is_dropped_ ? 0 : unsent_bytes();
  const size_t own = is_dropped_ ? 0 : own_unsent_bytes();
  listener_.unsent_changed(unsent - std::exchange(noted_unsent_, unsent),
                           own - std::exchange(noted_own_unsent_, own));
}

void ClientSocket::begin_closing() { closing_since_ms_ = system::coarse_ms(); }

bool ClientSocket::shut_down() {
  if (std::exchange(is_shut_, true)) return true;
  if (!wire_.has_unread_bytes()) {
    fail({});  // closing resets nothing
    return false;
  }
  asio::error_code ignored;
  wire_.socket().shutdown(tcp::socket::shutdown_send, ignored);
  return true;
}

void ClientSocket::drop() {
  if (std::exchange(is_dropped_, true)) return;
  out_.clear();
  note_unsent();
  asio::error_code ignored;
  wire_.socket().close(ignored);
}

void ClientSocket::fail(std::string_view reason) { listener_.failed(*this, reason); }

}  // namespace topod::net
