#include "server/tls/session.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstring>

#include "proto/base/check.h"
#include "proto/base/worker.h"
#include "server/tls/chain_cache.h"

namespace topod::tls {

namespace {
constexpr size_t kRecordBytes = size_t{16} * 1024;
constexpr size_t kRecordOverheadBytes = 32;
constexpr size_t kLengthBytes = 4;
// Clients change their keys after millions of requests; each change costs more than a request does.
constexpr int kKeyUpdatesMax = 16;
// The size of a Certificate message of TLS 1.3 without a certificate; that of TLS 1.2 is shorter.
constexpr size_t kEmptyCertificateBytes = 8;
constexpr std::string_view kBindingLabel = "EXPORTER-topod-channel-binding";
}  // namespace

Session::Session(SSL_CTX& context) : ssl_(SSL_new(&context)) {
  CHECK(ssl_ != nullptr);
  SSL_set_accept_state(ssl_.get());
  attach();
}

Session::Session(SSL_CTX& context, const std::string& host) : ssl_(SSL_new(&context)) {
  CHECK(ssl_ != nullptr);
  SSL_set_connect_state(ssl_.get());
  X509_VERIFY_PARAM* wanted = SSL_get0_param(ssl_.get());
  if (X509_VERIFY_PARAM_set1_ip_asc(wanted, host.c_str()) != 1) {
    // An address may not be sent as a server name.
    CHECK(X509_VERIFY_PARAM_set1_host(wanted, host.c_str(), host.size()) == 1);
    SSL_set_tlsext_host_name(ssl_.get(), host.c_str());
  }
  ERR_clear_error();
  attach();
}

// ---- the wire ----------------------------------------------------------------------------------

// A memory BIO would copy all bytes once more, and keep its largest buffer for each connection.
const BIO_METHOD* Session::wire() {
  static const BIO_METHOD* const kMethod = [] {
    BIO_METHOD* method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "wire");
    CHECK(method != nullptr);
    BIO_meth_set_write(method, write_wire);
    BIO_meth_set_read(method, read_wire);
    BIO_meth_set_ctrl(method, control_wire);
    return method;
  }();
  return kMethod;
}

void Session::attach() {
  BIO* bio = BIO_new(wire());
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_verify(ssl_.get(), SSL_get_verify_mode(ssl_.get()), on_verified);
  SSL_set_msg_callback(ssl_.get(), on_message);
  SSL_set_msg_callback_arg(ssl_.get(), this);
}

// OpenSSL calls this function before it processes a received message.
void Session::on_message(int is_sent, int, int type, const void* bytes, size_t length, SSL* ssl,
                         void* self) {
  if (type != SSL3_RT_HANDSHAKE || is_sent == 1 || length == 0) return;
  const uint8_t message = *static_cast<const uint8_t*>(bytes);
  auto& session = *static_cast<Session*>(self);
  if (message == SSL3_MT_CERTIFICATE && length > kEmptyCertificateBytes &&
      !session.is_established_) {
    defer_public_keys(*ssl);
  }
  // OpenSSL would change the keys as often as the other end likes, within one call.
  if (message != SSL3_MT_KEY_UPDATE) return;
  if (++session.key_updates_ <= kKeyUpdatesMax) return;
  session.error_ = "too many key updates without data";
  session.input_ = {};
}

// OpenSSL forgets a certificate that it refuses, but the log has to say whose it was. It asks this
// function in place of the store's own one, which may let pass what is wrong.
int Session::on_verified(int is_valid, X509_STORE_CTX* store) {
  const auto lets_pass = X509_STORE_get_verify_cb(X509_STORE_CTX_get0_store(store));
  if (lets_pass != nullptr) is_valid = lets_pass(is_valid, store);
  if (is_valid == 1) return 1;
  const int place = SSL_get_ex_data_X509_STORE_CTX_idx();
  const auto* ssl = static_cast<const SSL*>(X509_STORE_CTX_get_ex_data(store, place));
  X509* leaf = X509_STORE_CTX_get0_cert(store);
  if (leaf != nullptr && X509_up_ref(leaf) == 1) {
    static_cast<Session*>(BIO_get_data(SSL_get_rbio(ssl)))->refused_.reset(leaf);
  }
  return 0;
}

int Session::write_wire(BIO* bio, const char* bytes, int length) {
  static_cast<Session*>(BIO_get_data(bio))->output_.append(bytes, static_cast<size_t>(length));
  return length;
}

int Session::read_wire(BIO* bio, char* bytes, int length) {
  BIO_clear_retry_flags(bio);
  std::string_view& input = static_cast<Session*>(BIO_get_data(bio))->input_;
  if (input.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const size_t count = std::min(input.size(), static_cast<size_t>(length));
  std::memcpy(bytes, input.data(), count);
  input.remove_prefix(count);
  return static_cast<int>(count);
}

long Session::control_wire(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

// ---- plaintext ---------------------------------------------------------------------------------

Session::Status Session::receive(std::string_view bytes, std::string& plaintext) {
  if (!error_.empty()) return Status::kFailed;
  // SSL_get_error needs an empty queue. Looking at the queue is much cheaper than clearing it.
  if (ERR_peek_error() != 0) ERR_clear_error();
  input_ = bytes;
  if (!is_established_) {
    const int64_t began_us = thread_cpu_us();
    const int result = SSL_do_handshake(ssl_.get());
    resume_public_keys();  // A malformed Certificate message never reaches the verification.
    handshake_cpu_us_ += thread_cpu_us() - began_us;
    if (result != 1) return fail(result);
    is_established_ = true;
  }
  std::array<char, kRecordBytes>
      record;  // not initialised: that would take longer than a short one
  do {
    const int count = SSL_read(ssl_.get(), record.data(), static_cast<int>(record.size()));
    if (!error_.empty()) return Status::kFailed;
    if (count <= 0) return fail(count);
    key_updates_ = 0;
    plaintext.append(record.data(), static_cast<size_t>(count));
  } while (!input_.empty());
  return Status::kOpen;
}

// Not every result of OpenSSL that is no success is a failure.
Session::Status Session::fail(int result) {
  input_ = {};
  const int reason = SSL_get_error(ssl_.get(), result);
  if (reason == SSL_ERROR_WANT_READ || reason == SSL_ERROR_WANT_WRITE) return Status::kOpen;
  if (reason == SSL_ERROR_ZERO_RETURN) return Status::kClosed;
  const unsigned long code = ERR_peek_last_error();
  // The codes that all of OpenSSL's libraries share lie above those of the alerts.
  if (ERR_GET_LIB(code) == ERR_LIB_SSL && !ERR_COMMON_ERROR(code))
    ssl_reason_ = ERR_GET_REASON(code);
  error_ = take_error();
  if (verify_error() != X509_V_OK) error_ = X509_verify_cert_error_string(verify_error());
  return Status::kFailed;
}

void Session::send(std::string_view plaintext) {
  CHECK(is_established_);
  if (plaintext.size() > kRecordBytes) {
    output_.reserve(output_.size() + plaintext.size() +
                    (plaintext.size() / kRecordBytes + 1) * kRecordOverheadBytes);
  }
  while (!plaintext.empty()) {
    const size_t count = std::min<size_t>(plaintext.size(), INT_MAX);
    // The wire takes everything, so it is written as a whole, or the session has failed before.
    if (SSL_write(ssl_.get(), plaintext.data(), static_cast<int>(count)) <= 0) {
      if (error_.empty()) error_ = take_error();
      return;
    }
    plaintext.remove_prefix(count);
  }
}

void Session::send_frames(std::string_view frames) {
  while (!frames.empty()) {
    size_t count = 0;
    while (length_bytes_ < kLengthBytes && count < frames.size()) {
      frame_length_ = frame_length_ << 8 | static_cast<uint8_t>(frames[count++]);
      if (++length_bytes_ == kLengthBytes) frame_left_ = frame_length_;
    }
    const size_t rest = std::min(frame_left_, frames.size() - count);
    frame_left_ -= rest;
    if (length_bytes_ == kLengthBytes && frame_left_ == 0) length_bytes_ = frame_length_ = 0;
    send(frames.substr(0, count + rest));
    frames.remove_prefix(count + rest);
  }
}

void Session::close() {
  ERR_clear_error();
  if (is_established_ && error_.empty()) SSL_shutdown(ssl_.get());
}

bool Session::has_refused_weakness() const {
  const long verified = SSL_get_verify_result(ssl_.get());
  return !error_.empty() &&
         (verified == X509_V_ERR_EE_KEY_TOO_SMALL || verified == X509_V_ERR_CA_KEY_TOO_SMALL ||
          verified == X509_V_ERR_CA_MD_TOO_WEAK);
}

CertificatePtr Session::peer_certificate() const {
  if (refused_ != nullptr && X509_up_ref(refused_.get()) == 1)
    return CertificatePtr(refused_.get());
  return CertificatePtr(SSL_get1_peer_certificate(ssl_.get()));
}

const STACK_OF(X509) * Session::peer_chain() const { return SSL_get_peer_cert_chain(ssl_.get()); }

std::string Session::distrust(SSL_CTX& context) const {
  const CertificatePtr certificate = peer_certificate();
  if (certificate == nullptr) return {};
  const std::unique_ptr<X509_STORE_CTX, Free<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  CHECK(check != nullptr &&
        X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(&context), certificate.get(),
                            SSL_get_peer_cert_chain(ssl_.get())) == 1);
  X509_STORE_CTX_set_default(check.get(), SSL_is_server(ssl_.get()) ? "ssl_client" : "ssl_server");
  const bool is_trusted = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  if (is_trusted) return {};
  return X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
}

bool Session::has_agreed_protocol() const {
  const unsigned char* name = nullptr;
  unsigned length = 0;
  SSL_get0_alpn_selected(ssl_.get(), &name, &length);
  return length > 0;
}

std::string Session::channel_binding() const {
  std::string bytes(32, '\0');
  CHECK(SSL_export_keying_material(ssl_.get(), reinterpret_cast<unsigned char*>(bytes.data()),
                                   bytes.size(), kBindingLabel.data(), kBindingLabel.size(),
                                   nullptr, 0, 0) == 1);
  return bytes;
}

bool names_host(X509& certificate, const std::string& host) {
  const int is_address = X509_check_ip_asc(&certificate, host.c_str(), 0);
  const bool matches =
      is_address == 1 || X509_check_host(&certificate, host.data(), host.size(), 0, nullptr) == 1;
  ERR_clear_error();
  return matches;
}

}  // namespace topod::tls
