#include "server/net/client/wire.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include <asio/buffer.hpp>

#include "proto/limits.h"

namespace topod::net {

namespace {
// Given to the kernel, or encrypted, at a time.
constexpr size_t kPiecesMax = 16;
// A buffer of ciphertext that has grown beyond this is not kept: idle connections are many.
constexpr size_t kKeptOutputBytes = 2 * 1024;
}  // namespace

std::string ClientWire::distrust(const tls::PortKeys& keys) const {
  const tls::CertificatePtr shown = certificate();
  if (shown == nullptr) return {};
  const int objection = keys.objection(*shown, session_->peer_chain());
  return objection == X509_V_OK ? session_->distrust(*keys.context())
                                : X509_verify_cert_error_string(objection);
}

size_t ClientWire::read(std::span<char> room, asio::error_code& error) {
  const size_t bytes = socket_.read_some(asio::buffer(room.data(), room.size()), error);
  if (error == asio::error::would_block) error.clear();
  return bytes;
}

std::string ClientWire::received(std::string_view bytes, FrameReader& reader) {
  if (session_ == nullptr) {
    reader.filled(bytes.size());
    return {};
  }
  std::string plaintext;
  std::string broken = decrypt(bytes, plaintext);
  // Only now, for the bytes lie in the reader's own room.
  const std::span<char> room = reader.writable(plaintext.size());
  std::copy(plaintext.begin(), plaintext.end(), room.begin());
  reader.filled(plaintext.size());
  return broken;
}

std::string ClientWire::decrypt(std::string_view bytes, std::string& plaintext) {
  const tls::Session::Status status = session_->receive(bytes, plaintext);
  has_ended_ = status == tls::Session::Status::kClosed;
  return status == tls::Session::Status::kFailed ? session_->error() : std::string{};
}

size_t ClientWire::write(replica::ClientBytes& out, size_t bytes_max, asio::error_code& error) {
  if (session_ == nullptr) {
    const size_t bytes = out.is_in_one_piece()
                             ? socket_.write_some(asio::buffer(out.only_piece(), bytes_max), error)
                             : write_pieces(out, bytes_max, error);
    if (!error) out.sent(bytes);
    return bytes;
  }
  if (unsent_bytes() == 0) encrypt(out, std::min(bytes_max, limits::kReadChunkBytes));
  std::string& output = session_->output();
  const size_t bytes =
      socket_.write_some(asio::buffer(output.data() + output_sent_, unsent_bytes()), error);
  if (error) return 0;
  output_sent_ += bytes;
  if (output_sent_ == output.size()) {
    output.clear();
    output_sent_ = 0;
    if (output.capacity() > kKeptOutputBytes) output.shrink_to_fit();
  }
  return bytes;
}

size_t ClientWire::write_pieces(const replica::ClientBytes& out, size_t bytes_max,
                                asio::error_code& error) {
  std::array<std::string_view, kPiecesMax> pieces;
  std::array<asio::const_buffer, kPiecesMax> buffers;
  const size_t count = out.next(pieces, bytes_max);
  for (size_t i = 0; i < count; ++i) buffers[i] = asio::buffer(pieces[i]);
  return socket_.write_some(std::span(buffers).first(count), error);
}

// The answer to a four-letter word has no frames, but begins with letters. Taken for a length, they
// announce more than ever comes: so it is not cut.
void ClientWire::encrypt(replica::ClientBytes& out, size_t bytes_max) {
  std::array<std::string_view, kPiecesMax> pieces;
  const size_t count = out.next(pieces, bytes_max);
  size_t bytes = 0;
  for (size_t i = 0; i < count; ++i) {
    if (shares_records_) {
      session_->send(pieces[i]);
    } else {
      session_->send_frames(pieces[i]);
    }
    bytes += pieces[i].size();
  }
  out.sent(bytes);
}

void ClientWire::say_end() {
  if (session_ == nullptr || std::exchange(has_said_end_, true)) return;
  session_->close();
}

size_t ClientWire::unacknowledged_bytes() {
  int queued = 0;
  if (ioctl(socket_.native_handle(), SIOCOUTQ, &queued) != 0) return 0;
  return static_cast<size_t>(queued);
}

bool ClientWire::is_peer_host_alive() {
  constexpr int kUnansweredMax = 3;
  tcp_info info{};
  socklen_t size = sizeof info;
  return getsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_retransmits <= kUnansweredMax && info.tcpi_probes <= kUnansweredMax;
}

bool ClientWire::is_local_socket() {
  int domain = 0;
  socklen_t size = sizeof domain;
  return getsockopt(socket_.native_handle(), SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 &&
         domain == AF_UNIX;
}

bool ClientWire::has_unread_bytes() {
  asio::error_code error;
  char unread;
  socket_.receive(asio::buffer(&unread, 1), asio::ip::tcp::socket::message_peek, error);
  return error != asio::error::would_block && error != asio::error::eof;
}

}  // namespace topod::net
