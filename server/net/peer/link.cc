#include "server/net/peer/link.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <utility>

#include <asio/buffer.hpp>
#include <asio/post.hpp>

#include "proto/base/check.h"
#include "proto/limits.h"
#include "server/join/messages.h"
#include "server/tls/subject.h"

namespace topod::net {

namespace {
// The kernel would otherwise take megabytes for a slow link, and heartbeats would wait behind them.
constexpr int kKernelUnsentBytes = 128 * 1024;
constexpr size_t kStrangerReadBytes = 1024;
// With all certificates of the other end: what is unread when it is refused would destroy the alert
// that tells it why.
constexpr size_t kTlsHandshakeReadBytes = size_t{16} * 1024;

// Who refuses whom, and the certificate that was refused here.
std::string failure_of(const tls::Session& session) {
  if (session.is_refused_by_peer()) return "TLS: it refuses this server: " + session.error();
  const tls::CertificatePtr certificate = session.peer_certificate();
  std::optional<std::string> subject;
  if (certificate != nullptr) subject = tls::subject_id(X509_get_subject_name(certificate.get()));
  return "TLS: " + session.error() + (subject ? ", in the certificate of " + *subject : "") +
         (session.has_refused_weakness() ? "; ssl.quorum.weakCertificates=true takes it for now"
                                         : "");
}
}  // namespace

void PeerLinkOwner::link_requested_join(PeerLink& link, std::string_view) {
  link.answer_join_request({});
}

PeerLink::PeerLink(PeerLinkOwner& owner, asio::ip::tcp::socket socket, std::string address,
                   PeerHandshake::Side side, PeerHandshake handshake)
    : owner_(owner),
      socket_(std::move(socket)),
      address_(std::move(address)),
      side_(side),
      handshake_(std::move(handshake)),
      began_ms_(owner.link_clock_ms()),
      heard_ms_(began_ms_),
      spoke_ms_(began_ms_) {}

void PeerLink::start(SSL_CTX* tls) {
  asio::error_code ignored;
  socket_.non_blocking(true, ignored);
  socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
  ::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kKernelUnsentBytes,
               sizeof kKernelUnsentBytes);
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0) {
    round_trip_us_ = info.tcpi_rtt;
  }
  if (tls != nullptr) wire_.encrypt(std::make_unique<tls::Session>(*tls, std::string()));
  write_output();
  read();
}

void PeerLink::read() {
  if (closed_) return;
  const size_t stranger_bytes = session() != nullptr ? kTlsHandshakeReadBytes : kStrangerReadBytes;
  const std::span<char> room = wire_.writable(open_ ? limits::kReadChunkBytes : stranger_bytes);
  auto on_read = [this, alive = shared_from_this()](const asio::error_code& error, size_t bytes) {
    if (closed_) return;
    if (error) return ended(error);
    bytes_received_ += bytes;
    received(wire_.received(bytes));
  };
  socket_.async_read_some(asio::buffer(room.data(), room.size()), std::move(on_read));
}

void PeerLink::ended(const asio::error_code& error) {
  const bool dialed_for_tls = side_ == PeerHandshake::Side::kDialer && session() != nullptr;
  if (dialed_for_tls && !session()->is_established()) {
    refused_by_tls_ = true;
    fail(
        "it ended the connection before TLS: see its log, and whether sslQuorum or "
        "portUnification is true there");
  } else {
    fail(error == asio::error::eof ? "closed by the other end" : error.message());
  }
}

void PeerLink::received(PeerWire::Status status) {
  if (side_ == PeerHandshake::Side::kAcceptor && wire_.is_asked_for_tls()) {
    auto context = owner_.link_asks_for_tls(*this);
    if (!context) {
      refused_by_tls_ = true;
      fail(context.error());
      return;
    }
    status = wire_.encrypt(std::make_unique<tls::Session>(**context));
  }
  if (session() != nullptr) {
    if (!bound_ && session()->is_established()) {
      bound_ = true;
      handshake_.bind_to(session()->channel_binding(), owner_.link_certifies(*this));
    }
    flush();  // what the session itself has to say
  }
  const bool has_frames = process_frames();
  if (closed_) return;
  if (open_ && (has_frames || owner_.link_partial_frame(*this))) {
    heard_ms_ = owner_.link_clock_ms();
    owner_.link_heard(*this);
  }
  switch (status) {
    case PeerWire::Status::kOpen: read(); break;
    case PeerWire::Status::kClosed: fail("closed by the other end"); break;
    case PeerWire::Status::kFailed:
      refused_by_tls_ = !verified_;
      fail(failure_of(*session()));
      break;
  }
}

// Returns true if there was a whole frame, and the link is still usable.
bool PeerLink::process_frames() {
  for (bool has_frames = false; !closed_; has_frames = true) {
    const PeerFrameReader::Next next = wire_.next();
    switch (next.verdict) {
      case PeerFrameReader::Verdict::kFrame:
        if (join_requested_) {
          fail("it has knocked already");
        } else if (!open_ && bound_ && side_ == PeerHandshake::Side::kAcceptor &&
                   next.payload.starts_with(join::kJoinRequestType)) {
          join_requested_ = true;
          owner_.link_requested_join(*this, next.payload);
        } else if (!open_) {
          follow(handshake_.receive(next.payload));
        } else if (!next.payload.empty() && !owner_.link_frame(*this, next.payload)) {
          fail("a message was refused");
        }
        break;
      case PeerFrameReader::Verdict::kNeedMore: return has_frames;
      case PeerFrameReader::Verdict::kTooLong: bad_frame("a frame was too long"); return false;
      case PeerFrameReader::Verdict::kCorrupted: bad_frame("a frame was corrupted"); return false;
    }
  }
  return false;
}

void PeerLink::bad_frame(std::string_view reason) {
  if (open_) {
    fail(reason);
  } else {
    follow(handshake_.receive({}));  // garbage
  }
}

void PeerLink::follow(PeerHandshake::Progress progress) {
  using Progress = PeerHandshake::Progress;
  if (progress == Progress::kVerified) {
    verified_ = true;
    owner_.link_verified(*this);
    return;
  }
  write_output();
  if (closed_) return;
  if (progress == Progress::kRefused) {
    fail(handshake_.explanation());
  } else if (progress == Progress::kOpen) {
    open_ = true;
    began_ms_ = owner_.link_clock_ms();
    wire_.set_payload_bytes_max(limits::kMaxPeerFrameBytes);
    owner_.link_open(*this);
  }
}

void PeerLink::proceed() { follow(handshake_.proceed()); }

LinkFault PeerLink::fault() const {
  switch (handshake_.refusal()) {
    case Refusal::kNone:
    case Refusal::kAlreadyLinked: break;
    case Refusal::kOtherEnsemble: return LinkFault::kOtherEnsemble;
    default: return LinkFault::kRefused;
  }
  // A connection that merely ends during TLS may be that of a process that was killed.
  const bool has_tls_error = refused_by_tls_ && session() != nullptr && !session()->error().empty();
  return has_tls_error ? LinkFault::kTls : LinkFault::kUnknown;
}

void PeerLink::refuse(Refusal refusal) {
  handshake_.refuse(refusal);
  follow(PeerHandshake::Progress::kRefused);
}

void PeerLink::answer_join_request(std::string_view payload) {
  if (payload.empty()) {
    refused_by_tls_ = true;
    return fail("it wants to join, and has no token of this ensemble");
  }
  if (closed_) return;
  verified_ = true;
  append_peer_frame(wire_.said(), payload);
  flush();
}

// The handshake's few bytes always fit into the kernel's buffer of a new connection.
void PeerLink::write_output() {
  wire_.say(handshake_.take_output());
  flush();
}

void PeerLink::send(std::string_view payload) {
  if (closed_) return;
  CHECK(open_);
  append_peer_frame(wire_.said(), payload);
}

void PeerLink::flush() {
  if (closed_ || writing_) return;
  for (std::string_view next = wire_.output(); !next.empty(); next = wire_.output()) {
    asio::error_code error;
    const size_t bytes = socket_.write_some(asio::buffer(next.data(), next.size()), error);
    if (error == asio::error::would_block || error == asio::error::try_again) {
      wait_writable();
      return;
    }
    if (error) {
      // Posted, because the owner may be in the middle of sending. The other end may have sent a
      // reason that is still unread, so the reading side reports the failure if it can.
      wire_.drop_output();
      asio::post(socket_.get_executor(), [self = shared_from_this(), why = error.message()] {
        if (!self->closed_) self->fail(why);
      });
      return;
    }
    wire_.sent(bytes);
    bytes_sent_ += bytes;
    spoke_ms_ = owner_.link_clock_ms();
  }
}

void PeerLink::wait_writable() {
  writing_ = true;
  socket_.async_wait(asio::ip::tcp::socket::wait_write,
                     [self = shared_from_this()](const asio::error_code& error) {
                       self->writing_ = false;
                       if (self->closed_) return;
                       if (error) {
                         self->fail(error.message());
                       } else {
                         self->flush();
                       }
                     });
}

void PeerLink::close() {
  if (closed_) return;
  closed_ = true;
  wire_.drop_output();
  asio::error_code ignored;
  socket_.close(ignored);
}

void PeerLink::fail(std::string_view reason) {
  if (closed_) return;
  const std::shared_ptr<PeerLink> alive = shared_from_this();
  close();
  owner_.link_failed(*this, reason);
}

}  // namespace topod::net
