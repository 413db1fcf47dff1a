#include "tools/client/blocking_connection.h"

#include <algorithm>
#include <utility>

#include <asio/connect.hpp>
#include <asio/write.hpp>

#include "proto/base/error.h"
#include "tools/client/local_link.h"

namespace topod::client {

namespace {

tl::unexpected<ConnectionError> connection_error(ConnectionError::Kind kind, std::string why,
                                                 const char* step = "") {
  return tl::unexpected(ConnectionError{kind, std::move(why), step});
}

}  // namespace

// Runs the operation that was just started. After a timeout its handler is never called.
tl::expected<void, ConnectionError> BlockingConnection::await(const char* step) {
  outcome_.reset();
  io_.restart();
  io_.run_until(std::min(deadline_, Time::clock::now() + idle_timeout_));
  if (!outcome_) return connection_error(ConnectionError::kTimedOut, "timed out");
  if (!*outcome_ || *outcome_ == asio::error::eof) return {};
  return connection_error(ConnectionError::kOther, outcome_->message(), step);
}

tl::expected<void, ConnectionError> BlockingConnection::connect(const Address& server,
                                                                const Tls* tls) {
  if (server.is_local()) {
    const asio::error_code error = open_local_link(socket_, server.host);
    if (error) return connection_error(ConnectionError::kConnect, error.message(), "connect");
    return {};
  }
  asio::ip::tcp::resolver resolver(io_);
  asio::ip::tcp::resolver::results_type endpoints;
  resolver.async_resolve(server.host, server.port, [&](asio::error_code error, auto found) {
    outcome_ = error;
    endpoints = std::move(found);
  });
  TRY(await("resolve"));
  asio::async_connect(socket_, endpoints, [this](auto error, const auto&) { outcome_ = error; });
  if (const auto made = await("connect"); !made) {
    return connection_error(ConnectionError::kConnect, made.error().why, "connect");
  }
  if (tls != nullptr) tls_ = tls->begin(server.host);
  return {};
}

const tls::Session& BlockingConnection::start_tls(SSL_CTX& context, bool has_certificate) {
  tls_ = std::make_unique<TlsEnd>(context, TlsEnd::Facts{"", "", has_certificate});
  return tls_->session();
}

void BlockingConnection::send(std::string_view bytes) {
  if (tls_) return tls_->send(bytes);
  unsent_ += bytes;
}

tl::expected<bool, ConnectionError> BlockingConnection::receive(std::string& bytes) {
  size_t count = 0;
  const auto on_done = [&](asio::error_code error, size_t transferred) {
    outcome_ = error;
    count = transferred;
  };
  if (std::string& output = tls_ ? tls_->output() : unsent_; !output.empty()) {
    asio::async_write(socket_, asio::buffer(output), on_done);
    const auto sent = await("send");
    // A TLS server that has closed the connection may have sent the reason first.
    if (!tls_ || !outcome_) TRY(sent);
    output.clear();
  }
  socket_.async_read_some(asio::buffer(piece_), on_done);
  const auto received = await("receive");
  if (!outcome_) return tl::unexpected(received.error());
  const std::string_view piece(piece_.data(), count);
  if (!tls_) {
    first_bytes_ += piece.substr(0, 2 - first_bytes_.size());
    if (is_tls(first_bytes_))
      return connection_error(ConnectionError::kNeedsTls, why_unanswered(first_bytes_));
    bytes += piece;
  }
  const bool is_open = (!tls_ || tls_->receive(piece, bytes)) && count > 0;
  if (tls_ && !is_open && (tls_->has_failed() || !tls_->has_answered())) {
    asio::error_code ignored;
    socket_.write_some(asio::buffer(tls_->output()), ignored);  // the alert for the server's log
    const auto [why, is_refused] = tls_->ending();
    if (is_refused) return connection_error(ConnectionError::kCertificate, why);
    const bool is_closed = received && !tls_->has_failed();
    return connection_error(is_closed ? ConnectionError::kUnanswered : ConnectionError::kOther,
                            why);
  }
  TRY(received);
  return is_open;
}

std::string BlockingConnection::own_address() const {
  asio::error_code ignored;
  return socket_.local_endpoint(ignored).address().to_string();
}

}  // namespace topod::client
