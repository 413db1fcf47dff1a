// One end of a TLS connection, without socket, timer or thread: bytes from the network in,
// plaintext out, and back. One thread at a time.
#pragma once

#include <openssl/ssl.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/tls/openssl.h"

namespace topod::tls {

// The first byte of each record of a handshake.
constexpr char kHandshakeRecord = 0x16;

class Session {
 public:
  enum class Status {
    kOpen,    // or still in the handshake
    kClosed,  // by the other end
    kFailed,  // see `error`; what `output` holds tells the other end why
  };

  // The server's end.
  explicit Session(SSL_CTX& context);
  // The client's end. `host`: the name or address that the other end's certificate must have;
  // empty: the caller looks at its names, see `names_host`.
  Session(SSL_CTX& context, const std::string& host);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Takes what has come from the network, and appends the plaintext in it. The client's end begins
  // its handshake with the first call, which may have no bytes.
  Status receive(std::string_view bytes, std::string& plaintext);
  // Encrypts. Only once the session is established.
  void send(std::string_view plaintext);
  // The same for frames of ZooKeeper's protocol: no record holds parts of two frames, for there are
  // clients that wait on their socket while OpenSSL still holds the second one. A frame may come in
  // pieces.
  void send_frames(std::string_view frames);
  // Says that nothing more will be sent.
  void close();
  // Keeps OpenSSL's 33 KiB of buffers between records, for a connection that is always busy.
  void keep_buffers() { SSL_clear_mode(ssl_.get(), SSL_MODE_RELEASE_BUFFERS); }

  // What is to be sent over the network; the caller takes or clears it.
  [[nodiscard]] std::string& output() { return output_; }
  [[nodiscard]] bool is_established() const { return is_established_; }
  // The CPU time that this end has spent on the handshake so far.
  [[nodiscard]] int64_t handshake_cpu_us() const { return handshake_cpu_us_; }
  // Why it failed, for the log.
  [[nodiscard]] const std::string& error() const { return error_; }
  // It failed because the other end sent an alert.
  [[nodiscard]] bool is_refused_by_peer() const { return ssl_reason_ >= SSL_AD_REASON_OFFSET; }
  // The SSL_AD_ code of that alert; negative if there was none.
  [[nodiscard]] int alert() const { return ssl_reason_ - SSL_AD_REASON_OFFSET; }
  // The X509_V_ code of the other end's certificate; X509_V_OK if this end does not verify it.
  [[nodiscard]] long verify_error() const {
    return SSL_get_verify_mode(ssl_.get()) == SSL_VERIFY_NONE ? X509_V_OK
                                                              : SSL_get_verify_result(ssl_.get());
  }
  // It failed because the other end presented no certificate.
  [[nodiscard]] bool lacks_certificate() const {
    return ssl_reason_ == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE;
  }
  // It failed because a certificate of the other end has a short key or an old signature.
  [[nodiscard]] bool has_refused_weakness() const;
  // Also one that was refused. Null: the other end has shown none.
  [[nodiscard]] CertificatePtr peer_certificate() const;
  // The certificates that came with it; may be null.
  [[nodiscard]] const STACK_OF(X509) * peer_chain() const;
  // Why this context would refuse that certificate if it came today; empty: it would not. To be
  // asked after a change of whom to trust.
  [[nodiscard]] std::string distrust(SSL_CTX& context) const;
  // Whether ALPN has selected a protocol.
  [[nodiscard]] bool has_agreed_protocol() const;
  // 32 bytes that both ends and nobody else can compute, and that differ for every session.
  [[nodiscard]] std::string channel_binding() const;

 private:
  // OpenSSL reads and writes through this object.
  static const BIO_METHOD* wire();
  static int write_wire(BIO* bio, const char* bytes, int length);
  static int read_wire(BIO* bio, char* bytes, int length);
  static long control_wire(BIO* bio, int command, long number, void* pointer);
  static int on_verified(int is_valid, X509_STORE_CTX* store);
  static void on_message(int is_sent, int version, int type, const void* bytes, size_t length,
                         SSL* ssl, void* self);

  void attach();
  Status fail(int result);

  SslPtr ssl_;
  std::string_view input_;  // during `receive`
  std::string output_;
  std::string error_;
  int ssl_reason_ = 0;  // the SSL_R_ code of `error_`, if it has one
  CertificatePtr refused_;
  bool is_established_ = false;
  int64_t handshake_cpu_us_ = 0;
  int key_updates_ = 0;  // of the other end since its last data
  // Of the frame that `send_frames` is in: bytes of its length seen, and what is still to come.
  uint32_t frame_length_ = 0;
  size_t length_bytes_ = 0;
  size_t frame_left_ = 0;
};

// Whether a certificate is for this host: a name, or an IP address.
[[nodiscard]] bool names_host(X509& certificate, const std::string& host);

}  // namespace topod::tls
