#include "server/net/client/handshake.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include <asio/write.hpp>

#include "server/net/client/identities.h"
#include "server/system/clock.h"

namespace topod::net {

using asio::ip::tcp;
using loop::HandshakeFailure;

namespace {

// From accept until the client may send its first request. Java gives up after 10 s.
constexpr int64_t kHandshakeMaxMs = 8'000;
// A handshake begins only if it has time to finish. Under overload every client at the head of the
// queue is close to the timeout, and the thread would work on one doomed handshake after another.
constexpr int64_t kQueuedMaxMs = kHandshakeMaxMs - 1'000;
// For a refused client to read why.
constexpr int64_t kRefusedLingerMs = 2'000;
// Who was answered later than this had a reason to leave.
constexpr int64_t kPromptMs = 500;
// Read before anything is computed; first requests may follow the handshake.
constexpr size_t kReadMax = size_t{64} * 1024;
constexpr size_t kReadBytes = size_t{4} * 1024;
constexpr char kHandshakeRecord = 0x16;

}  // namespace

tcp::socket move_to(asio::io_context& io, tcp::socket socket) {
  asio::error_code error;
  const tcp protocol = socket.local_endpoint(error).protocol();
  const auto handle = socket.release(error);
  tcp::socket moved(io);
  moved.assign(protocol, handle, error);
  moved.non_blocking(true, error);
  return moved;
}

ClientHandshake::ClientHandshake(tcp::socket socket, NewClient client, const ClientTls& tls,
                                 ClientHandshakeQueue& queue, asio::io_context& loop, Ended ended)
    : socket_(std::move(socket)),
      timer_(socket_.get_executor()),
      tls_(tls),
      queue_(queue),
      loop_(loop),
      ended_(std::move(ended)),
      accepted_ms_(client.accepted_ms),
      first_bytes_(std::move(client.first_bytes)) {
  result_.address = std::move(client.address);
  result_.port = client.port;
  result_.accepted_ms = client.accepted_ms;
}

void ClientHandshake::start(int64_t delay_ms) {
  if (delay_ms == 0) return await_first_bytes();
  accepted_ms_ += delay_ms;
  timer_.expires_after(std::chrono::milliseconds(delay_ms));
  timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    if (!error) self->await_first_bytes();
  });
}

void ClientHandshake::await_first_bytes() {
  if (!first_bytes_.empty()) return await_turn();
  expire_at(accepted_ms_ + std::min<int64_t>(tls_.first_bytes_max_ms, kHandshakeMaxMs));
  wait();
}

void ClientHandshake::await_turn() {
  is_queued_ = true;
  expire_at(accepted_ms_ + kHandshakeMaxMs);
  queue_.add(result_.address, weak_from_this());
}

void ClientHandshake::take_turn() {
  is_queued_ = false;
  has_turn_ = true;
  read();
}

void ClientHandshake::evict() {
  result_.failure = HandshakeFailure::kTooMany;
  result_.why = "the handshake stalled while too many others were in progress";
  end();
}

void ClientHandshake::drop_session() {
  if (session_ != nullptr) result_.cpu_us = session_->handshake_cpu_us();
  session_.reset();
  if (std::exchange(has_turn_, false)) queue_.release(*this);
}

// Without a buffer: thousands may wait for their turn.
void ClientHandshake::wait() {
  socket_.async_wait(tcp::socket::wait_read,
                     [self = shared_from_this()](const asio::error_code& error) {
                       if (self->has_ended_) return;
                       if (error) {
                         self->client_left();
                       } else if (self->has_turn_ || self->is_refused_) {
                         self->read();
                       } else {
                         self->await_turn();
                       }
                     });
}

// Everything that is there: so a client that has gone meanwhile costs no cryptography.
void ClientHandshake::read() {
  std::string bytes = std::exchange(first_bytes_, {});
  std::array<char, kReadBytes> part;
  for (size_t total = 0; total < kReadMax;) {
    asio::error_code error;
    const size_t count = socket_.read_some(asio::buffer(part), error);
    if (error == asio::error::would_block || error == asio::error::try_again) break;
    // Its last message may still be there: whoever is through and then leaves has not failed.
    if (error && answered_ms_ >= 0 && !bytes.empty()) break;
    if (error) {
      client_left();
      return;
    }
    total += count;
    if (!is_refused_) bytes.append(part.data(), count);
  }
  if (bytes.empty()) {
    wait();
  } else {
    take(bytes);
  }
}

void ClientHandshake::take(std::string_view bytes) {
  const int64_t age_max_ms = session_ == nullptr ? kQueuedMaxMs : kHandshakeMaxMs;
  if (system::coarse_ms() - accepted_ms_ >= age_max_ms) {
    refuse(HandshakeFailure::kServerBusy, "the handshake timed out while queued on this server");
    return;
  }
  if (session_ == nullptr) {
    if (bytes.front() != kHandshakeRecord) {
      refuse(HandshakeFailure::kNotTls, "the client sent plain text to a TLS port");
      return;
    }
    session_ = std::make_unique<tls::Session>(*tls_.keys->context());
  }
  if (session_->receive(bytes, result_.plaintext) == tls::Session::Status::kFailed) {
    refuse_session();
  } else if (session_->is_established()) {
    succeed();
  } else {
    answer();
  }
}

void ClientHandshake::answer() {
  sent_ = std::exchange(session_->output(), {});
  if (sent_.empty()) {
    wait();
    return;
  }
  if (answered_ms_ < 0) answered_ms_ = system::coarse_ms();
  asio::async_write(socket_, asio::buffer(sent_),
                    [self = shared_from_this()](const asio::error_code& error, size_t) {
                      if (self->has_ended_) return;
                      if (error) {
                        self->client_left();
                      } else {
                        self->wait();
                      }
                    });
}

void ClientHandshake::succeed() {
  const tls::CertificatePtr certificate = session_->peer_certificate();
  if (certificate != nullptr) {
    if (tls_.checks_client_address &&
        X509_check_ip_asc(certificate.get(), result_.address.c_str(), 0) != 1) {
      session_->close();
      refuse(HandshakeFailure::kWrongAddress,
             "the client's certificate does not list its source address");
      return;
    }
    result_.ids = identities_of(*certificate, tls_);
  }
  result_.session = std::move(session_);
  result_.socket = move_to(loop_, std::move(socket_));
  end();
}

void ClientHandshake::refuse_session() {
  const tls::CertificatePtr certificate = session_->peer_certificate();
  const std::string error = session_->error();
  if (session_->has_refused_weakness()) {
    refuse(HandshakeFailure::kCertificate,
           error + "; set ssl.weakCertificates=true to accept it temporarily");
  } else if (certificate != nullptr) {
    refuse(HandshakeFailure::kCertificate, error);
  } else if (session_->is_refused_by_peer()) {
    refuse(HandshakeFailure::kRefusedByClient, error);
  } else if (session_->lacks_certificate()) {
    refuse(HandshakeFailure::kNoCertificate, "the client presented no certificate");
  } else {
    refuse(HandshakeFailure::kProtocol, error);
  }
}

void ClientHandshake::refuse(HandshakeFailure failure, std::string why) {
  is_refused_ = true;
  result_.failure = failure;
  result_.why = std::move(why);
  if (session_ == nullptr) {
    end();
    return;
  }
  if (const tls::CertificatePtr certificate = session_->peer_certificate()) {
    result_.subject = name_for_log(X509_get_subject_name(certificate.get()));
    result_.issuer = name_for_log(X509_get_issuer_name(certificate.get()));
  }
  expire_at(system::coarse_ms() + kRefusedLingerMs);
  say_last_words();
}

void ClientHandshake::say_last_words() {
  sent_ = std::exchange(session_->output(), {});
  drop_session();
  asio::async_write(socket_, asio::buffer(sent_),
                    [self = shared_from_this()](const asio::error_code& error, size_t) {
                      if (self->has_ended_) return;
                      if (error) {
                        self->end();
                        return;
                      }
                      asio::error_code ignored;
                      self->socket_.shutdown(tcp::socket::shutdown_send, ignored);
                      self->wait();
                    });
}

void ClientHandshake::client_left() {
  if (!is_refused_ && answered_ms_ >= 0 && answered_ms_ - accepted_ms_ <= kPromptMs) {
    result_.failure = HandshakeFailure::kBrokenOff;
    result_.why = "the client aborted the handshake";
  }
  end();
}

void ClientHandshake::expire_at(int64_t at_ms) {
  timer_.expires_after(std::chrono::milliseconds(at_ms - system::coarse_ms()));
  timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    if (error || self->has_ended_) return;
    // It may have been set again while this was already on its way.
    if (self->timer_.expiry() <= std::chrono::steady_clock::now()) self->expired();
  });
}

void ClientHandshake::expired() {
  asio::error_code ignored;
  if (!is_refused_) {
    const bool is_waiting_for_us = is_queued_ || socket_.available(ignored) > 0;
    result_.failure = is_waiting_for_us     ? HandshakeFailure::kServerBusy
                      : session_ == nullptr ? HandshakeFailure::kSilent
                                            : HandshakeFailure::kTooSlow;
    result_.why = is_waiting_for_us     ? "the handshake timed out while queued on this server"
                  : session_ == nullptr ? "the client sent nothing before the timeout"
                                        : "the client did not finish the handshake in time";
  }
  end();
}

void ClientHandshake::end() {
  if (std::exchange(has_ended_, true)) return;
  drop_session();
  timer_.cancel();
  asio::error_code ignored;
  socket_.close(ignored);
  ended_(std::move(result_));
}

}  // namespace topod::net
