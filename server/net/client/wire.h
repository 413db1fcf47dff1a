// What a client's bytes travel through: a socket, and the TLS session on it if there is one. Never
// waits. Loop thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <asio/ip/tcp.hpp>

#include "proto/frame.h"
#include "server/loop/interfaces.h"
#include "server/tls/port_keys.h"
#include "server/tls/session.h"

namespace topod::net {

class ClientWire {
 public:
  // `session`: established; null: the connection is plain.
  ClientWire(asio::ip::tcp::socket socket, std::unique_ptr<tls::Session> session = nullptr)
      : socket_(std::move(socket)), session_(std::move(session)) {}

  [[nodiscard]] asio::ip::tcp::socket& socket() { return socket_; }
  [[nodiscard]] bool is_secure() const { return session_ != nullptr; }
  // Null: the connection is plain.
  [[nodiscard]] const tls::Session* session() const { return session_.get(); }
  // It has come by the operator's socket, and not by TCP.
  [[nodiscard]] bool is_local_socket();
  // The client's; null: it has shown none.
  [[nodiscard]] tls::CertificatePtr certificate() const {
    return session_ == nullptr ? nullptr : session_->peer_certificate();
  }
  // Why these keys would refuse the client's certificate if it came today; empty: they would not.
  [[nodiscard]] std::string distrust(const tls::PortKeys& keys) const;

  // Returns the number of bytes read, which is 0 without an error if nothing has arrived.
  [[nodiscard]] size_t read(std::span<char> room, asio::error_code& error);
  // These bytes were read from the socket, into the room that the reader gave last: gives the
  // reader what they mean. The error says why the session cannot go on; empty: all is well.
  [[nodiscard]] std::string received(std::string_view bytes, FrameReader& reader);
  // The same for who reads no frames: appends the plaintext. Only of a secure connection.
  [[nodiscard]] std::string decrypt(std::string_view bytes, std::string& plaintext);
  // The client has said that it will send nothing more.
  [[nodiscard]] bool has_ended() const { return has_ended_; }

  // From now on records of TLS are filled, and do not end with each of ZooKeeper's frames.
  void share_records() { shares_records_ = true; }
  // Offers the kernel at most so many bytes once, and returns how many it has taken. What is
  // encrypted has left `out`, but may still wait here.
  size_t write(replica::ClientBytes& out, size_t bytes_max, asio::error_code& error);
  // Encrypted and not with the kernel yet.
  [[nodiscard]] size_t unsent_bytes() const {
    return session_ == nullptr ? 0 : session_->output().size() - output_sent_;
  }
  // Says, once, that nothing more will be sent: a plain connection has no words for that.
  void say_end();

  // Bytes that the kernel holds because the client's machine has not acknowledged them.
  [[nodiscard]] size_t unacknowledged_bytes();
  // Whether the client's kernel answers TCP segments and window probes, even if nothing reads them.
  [[nodiscard]] bool is_peer_host_alive();
  // Closing the socket now would reset the connection.
  [[nodiscard]] bool has_unread_bytes();

 private:
  size_t write_pieces(const replica::ClientBytes& out, size_t bytes_max, asio::error_code& error);
  void encrypt(replica::ClientBytes& out, size_t bytes_max);

  asio::ip::tcp::socket socket_;
  std::unique_ptr<tls::Session> session_;
  size_t output_sent_ = 0;  // of the session's output
  bool shares_records_ = false;
  bool has_ended_ = false;
  bool has_said_end_ = false;
};

}  // namespace topod::net
