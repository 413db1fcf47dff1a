#include "server/http/connection.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <utility>

#include <asio/buffer.hpp>

#include "server/http/port.h"
#include "server/http/request.h"

namespace topod::http {

namespace {
constexpr char kTlsHandshake = 0x16;
}  // namespace

Connection::Connection(Port& port, asio::ip::tcp::socket socket, std::string peer)
    : port_(port),
      socket_(std::move(socket)),
      peer_(std::move(peer)),
      timer_(socket_.get_executor()) {}

void Connection::start() {
  close_unless_within(port_.timeouts().first);
  read();
}

void Connection::read() {
  socket_.async_read_some(asio::buffer(piece_),
                          [self = shared_from_this()](const asio::error_code& error, size_t bytes) {
                            if (self->state_ == State::kClosed) return;
                            if (error) return self->close();
                            self->received({self->piece_.data(), bytes});
                          });
}

void Connection::received(std::string_view bytes) {
  if (state_ == State::kEnding) return read();
  if (!std::exchange(has_begun_, true) && bytes.front() == kTlsHandshake) {
    if (const tls::ContextPtr context = port_.tls_context()) session_.emplace(*context);
  }
  if (session_) return decrypt(bytes);
  input_.append(bytes);
  take_request();
}

void Connection::decrypt(std::string_view bytes) {
  const tls::Session::Status status = session_->receive(bytes, input_);
  output_ = std::exchange(session_->output(), {});
  has_ended_ = status == tls::Session::Status::kClosed;
  if (status == tls::Session::Status::kFailed) {
    port_.note_failed_tls(peer_, session_->error());
    state_ = State::kSending;  // the reason, as TLS has it
    keeps_connection_ = false;
  }
  // Some output is due before the next request, or there is none.
  write();
}

void Connection::take_request() {
  Request request;
  const auto length = parse_request(input_, request, port_.body_bytes_max());
  if (!length) {
    is_head_ = keeps_connection_ = false;
    const Refusal& refusal = length.error();
    const std::string_view hint = refusal.status == 405 ? port_.method_hint() : "";
    answer({.status = refusal.status, .body = std::string(refusal.why).append(hint)});
    return;
  }
  if (*length == 0) {
    if (has_ended_) return close();
    return read();
  }
  input_.erase(0, *length);
  is_head_ = request.is_head;
  keeps_connection_ = request.keeps_connection;
  state_ = State::kAsking;
  timer_.cancel();
  port_.ask(shared_from_this(), std::move(request));
}

void Connection::answer(const Answer& answer) {
  if (state_ == State::kClosed) return;
  if (answer.more) keeps_connection_ = false;
  if (!is_head_) more_ = answer.more;
  send(text_of(answer, is_head_, keeps_connection_));
}

void Connection::send_piece(const std::optional<std::string>& piece) {
  if (state_ == State::kClosed) return;
  if (!piece) more_ = nullptr;
  send(piece.value_or(""));
}

void Connection::send(std::string bytes) {
  state_ = State::kSending;
  output_ = std::move(bytes);
  if (session_) {
    session_->send(output_);
    if (!keeps_connection_ && !more_) session_->close();
    output_ = std::exchange(session_->output(), {});
  }
  close_unless_within(port_.timeouts().silence);
  write();
}

void Connection::write() {
  if (written_ == output_.size()) return written();
  socket_.async_write_some(
      asio::buffer(output_) + written_,
      [self = shared_from_this()](const asio::error_code& error, size_t bytes) {
        if (self->state_ == State::kClosed) return;
        if (error) return self->close();
        self->written_ += bytes;
        self->write();
      });
}

void Connection::written() {
  if (state_ == State::kSending && !keeps_connection_ && !more_) return end();
  output_.clear();
  written_ = taken_ = 0;
  if (state_ == State::kSending && more_) {
    state_ = State::kAsking;
    timer_.cancel();
    return port_.ask_more(shared_from_this(), more_);
  }
  if (state_ == State::kSending) {
    state_ = State::kReading;
    close_unless_within(port_.timeouts().next);
  }
  take_request();
}

void Connection::end() {
  state_ = State::kEnding;
  asio::error_code ignored;
  socket_.shutdown(asio::ip::tcp::socket::shutdown_send, ignored);
  close_unless_within(port_.timeouts().end);
  read();
}

void Connection::close_unless_within(std::chrono::milliseconds time) {
  timer_.expires_after(time);
  timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    // It may have been cancelled or set again while this was already on its way.
    if (error || self->state_ == State::kAsking) return;
    if (self->timer_.expiry() > std::chrono::steady_clock::now()) return;
    self->time_is_over();
  });
}

void Connection::time_is_over() {
  // Asks the kernel: a slow client may take minutes to make the socket writable again.
  int unsent = 0;
  if (ioctl(socket_.native_handle(), SIOCOUTQ, &unsent) == 0 &&
      (unsent > 0 || written_ < output_.size())) {
    const size_t taken = written_ - static_cast<size_t>(unsent);
    if (std::exchange(taken_, taken) != taken) {
      return close_unless_within(port_.timeouts().silence);
    }
    // The kernel would otherwise keep it for minutes.
    asio::error_code ignored;
    socket_.set_option(asio::socket_base::linger(true, 0), ignored);
  }
  close();
}

void Connection::close() {
  if (std::exchange(state_, State::kClosed) == State::kClosed) return;
  timer_.cancel();
  more_ = nullptr;
  asio::error_code ignored;
  socket_.close(ignored);
  port_.closed(*this);
}

}  // namespace topod::http
