#include "tools/ctl/proxy/stream.h"

#include <netinet/tcp.h>

#include <array>
#include <utility>

#include <asio/write.hpp>

#include "proto/base/address.h"
#include "tools/client/core/tls_end.h"

namespace topod::ctl::proxy {

namespace {

constexpr size_t kStreamReadBytes = size_t{16} * 1024;
// A send buffer that has grown beyond this is freed when it is empty.
constexpr size_t kSendBufferKeptBytes = size_t{64} * 1024;
// A firewall can drop one connection to a healthy member, and etcd clients may never notice that.
constexpr int kKeepAliveSeconds = 5;
constexpr int kUnacknowledgedMs = 15'000;

void set_tcp_option(tcp::socket& socket, int option, int value) {
  setsockopt(socket.native_handle(), IPPROTO_TCP, option, &value, sizeof value);
}

}  // namespace

std::string MemberAddress::text() const { return to_string(HostPort{host, endpoint.port()}); }

// Operations under way keep this alive.
struct Stream::State : std::enable_shared_from_this<State> {
  State(tcp::socket opened, Handlers given)
      : socket(std::move(opened)), handlers(std::move(given)) {}

  std::string& output() { return tls ? tls->output() : plain_output; }
  void read();
  void received(asio::error_code error, size_t bytes);
  void write();

  tcp::socket socket;
  const Handlers handlers;
  std::unique_ptr<client::TlsEnd> tls;
  std::array<char, kStreamReadBytes> input;
  std::string plain_output;
  std::string sending;
  bool has_owner = true;
  bool may_read = false;  // connected, not ended, and no read is under way
  bool is_paused = false;
  bool lingers = false;
  bool is_broken = false;
};

void Stream::State::read() {
  if (!has_owner || !may_read || is_paused) return;
  may_read = false;
  socket.async_read_some(asio::buffer(input),
                         [self = shared_from_this()](asio::error_code error, size_t bytes) {
                           if (self->has_owner) self->received(error, bytes);
                         });
}

void Stream::State::received(asio::error_code error, size_t bytes) {
  std::string_view data(input.data(), bytes);
  std::string plaintext;
  bool is_open = !error;
  if (tls && is_open) {
    is_open = tls->receive(data, plaintext);
    data = plaintext;
    write();
  }
  if (!data.empty()) handlers.received(data);
  if (!has_owner) return;
  if (!is_open) {
    const bool is_explained = tls && (!error || error == asio::error::eof);
    return handlers.ended(is_explained ? tls->ending().why : error.message());
  }
  may_read = true;
  read();
}

void Stream::State::write() {
  // After a failed write, asio would wait for ever for the socket to become writable.
  if (is_broken) output().clear();
  if (!sending.empty() || output().empty()) return;
  sending.swap(output());
  asio::async_write(socket, asio::buffer(sending),
                    [self = shared_from_this()](asio::error_code error, size_t /*bytes*/) {
                      // Reading reports the error, after what the peer sent before it.
                      if (error) self->is_broken = true;
                      self->sending.clear();
                      if (self->sending.capacity() > kSendBufferKeptBytes) {
                        self->sending.shrink_to_fit();
                      }
                      self->write();
                      const bool is_drained = self->has_owner && self->sending.empty();
                      if (is_drained && self->handlers.drained) self->handlers.drained();
                    });
}

Stream::Stream(tcp::socket socket, Handlers handlers)
    : state_(std::make_shared<State>(std::move(socket), std::move(handlers))) {
  set_tcp_option(state_->socket, TCP_NODELAY, 1);
  state_->may_read = true;
  state_->read();
}

Stream::Stream(asio::io_context& io, const tcp::endpoint& endpoint, Handlers handlers)
    : state_(std::make_shared<State>(tcp::socket(io), std::move(handlers))) {
  state_->socket.async_connect(endpoint, [state = state_](asio::error_code error) {
    if (!state->has_owner) return;
    if (error) return state->handlers.ended("connect: " + error.message());
    state->socket.set_option(tcp::socket::keep_alive(true), error);
    set_tcp_option(state->socket, TCP_KEEPIDLE, kKeepAliveSeconds);
    set_tcp_option(state->socket, TCP_KEEPINTVL, kKeepAliveSeconds);
    set_tcp_option(state->socket, TCP_USER_TIMEOUT, kUnacknowledgedMs);
    set_tcp_option(state->socket, TCP_NODELAY, 1);
    state->may_read = true;
    state->handlers.connected();
    state->read();
  });
}

Stream::~Stream() {
  state_->has_owner = false;
  asio::error_code ignored;
  if (!state_->lingers || state_->sending.empty()) {
    state_->socket.close(ignored);
    return;
  }
  // These two end the read, and the write if the peer takes nothing more.
  state_->socket.shutdown(tcp::socket::shutdown_receive, ignored);
  set_tcp_option(state_->socket, TCP_USER_TIMEOUT, kUnacknowledgedMs);
}

void Stream::start_tls(const client::Tls& tls, const std::string& host) {
  state_->tls = tls.begin(host);
  state_->write();
}

void Stream::send(std::string_view bytes) {
  if (bytes.empty()) return;
  if (state_->tls) {
    state_->tls->send(bytes);
  } else {
    state_->plain_output += bytes;
  }
  state_->write();
}

size_t Stream::unsent_bytes() const { return state_->sending.size() + state_->output().size(); }

int64_t Stream::distance_us() const {
  // glibc's tcp_info ends before this field, and the kernel's header conflicts with glibc's.
  constexpr size_t kMinRttOffset = 148;
  std::array<uint32_t, kMinRttOffset / sizeof(uint32_t) + 1> info{};
  socklen_t size = sizeof info;
  getsockopt(state_->socket.native_handle(), IPPROTO_TCP, TCP_INFO, info.data(), &size);
  return info.back() == UINT32_MAX ? 0 : info.back();
}

bool Stream::is_broken() const { return state_->is_broken; }

bool Stream::is_refused() const { return state_->tls && state_->tls->ending().is_refused; }

void Stream::set_paused(bool is_paused) {
  state_->is_paused = is_paused;
  state_->read();
}

void Stream::linger() { state_->lingers = true; }

}  // namespace topod::ctl::proxy
