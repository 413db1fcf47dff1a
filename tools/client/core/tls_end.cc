#include "tools/client/core/tls_end.h"

#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include <array>
#include <utility>

namespace topod::client {

namespace {

// What a server says of our certificate before it closes.
struct Refusal {
  int alert;
  const char* why;
};
constexpr std::array kRefusals = {
    Refusal{SSL_AD_CERTIFICATE_EXPIRED, ": it has expired, renew it"},
    Refusal{SSL_AD_CERTIFICATE_REVOKED, ": it has been revoked"},
    Refusal{SSL_AD_UNKNOWN_CA, ": it does not trust the CA that signed it"},
    Refusal{SSL_AD_UNSUPPORTED_CERTIFICATE, ": it is not for clients"},
    Refusal{SSL_AD_BAD_CERTIFICATE, "; its log says why"},
    Refusal{SSL_AD_CERTIFICATE_UNKNOWN, "; its log says why"},
    Refusal{SSL_AD_CERTIFICATE_REQUIRED, "; its log says why"},
    Refusal{SSL_AD_ACCESS_DENIED, "; its log says why"},
};

bool is_of_unknown_ca(long error) {
  return error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
         error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT ||
         error == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE ||
         error == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
         error == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN ||
         error == X509_V_ERR_CERT_SIGNATURE_FAILURE;
}

// Why we do not accept the server's certificate; empty: that is not it.
std::string objection(long error, const TlsEnd::Facts& facts) {
  const std::string subject = "the server's certificate ";
  if (is_of_unknown_ca(error)) {
    return subject + "is not signed by any CA in " + facts.trusted + ": give the CA that signed it";
  }
  if (error == X509_V_ERR_HOSTNAME_MISMATCH || error == X509_V_ERR_IP_ADDRESS_MISMATCH) {
    return subject + "is not valid for " + facts.host +
           ": connect to a name or address that it lists";
  }
  if (error == X509_V_ERR_CERT_HAS_EXPIRED) return subject + "has expired: renew it on the server";
  if (error == X509_V_ERR_CERT_NOT_YET_VALID) {
    return subject + "is not valid yet: compare the clocks";
  }
  if (error == X509_V_ERR_INVALID_PURPOSE)
    return subject + "is not for servers: it needs another one";
  return {};
}

constexpr const char* kWantsCertificate =
    "the server requires a client certificate, and none was given";

}  // namespace

TlsEnd::TlsEnd(SSL_CTX& context, Facts facts)
    : facts_(std::move(facts)), session_(context, facts_.host) {
  std::string none;
  session_.receive({}, none);
}

bool TlsEnd::receive(std::string_view bytes, std::string& plaintext) {
  const size_t before = plaintext.size();
  const tls::Session::Status status = session_.receive(bytes, plaintext);
  has_answered_ |= plaintext.size() > before || status == tls::Session::Status::kClosed;
  if (session_.is_established() && !unsent_.empty()) {
    session_.send(std::exchange(unsent_, {}));
  }
  return status == tls::Session::Status::kOpen;
}

void TlsEnd::send(std::string_view plaintext) {
  if (session_.is_established()) {
    session_.send(plaintext);
  } else {
    unsent_ += plaintext;
  }
}

TlsEnd::Ending TlsEnd::ending() const {
  if (has_failed()) return failed();
  if (!session_.is_established()) {
    return {
        "TLS handshake failed: the server closed the connection, so it is at its connection limit, "
        "or this is a plain-text port"};
  }
  if (!has_answered_) {
    // Under TLS 1.3 it looks at our certificate when we are through, and what it says of that may
    // be lost with the connection.
    return {
        "the server closed the connection after the handshake: its log shows whether it rejected "
        "the client certificate"};
  }
  return {"closed by the server"};
}

TlsEnd::Ending TlsEnd::failed() const {
  const std::string& error = session_.error();
  if (std::string why = objection(session_.verify_error(), facts_); !why.empty())
    return {std::move(why), true};
  for (const Refusal& refusal : kRefusals) {
    if (session_.alert() != refusal.alert) continue;
    if (!facts_.has_certificate) return {kWantsCertificate, true};
    return {std::string("the server rejected the client certificate") + refusal.why, true};
  }
  // So TLS 1.2 says it.
  if (session_.alert() == SSL_AD_HANDSHAKE_FAILURE && !facts_.has_certificate) {
    return {kWantsCertificate, true};
  }
  if (session_.is_established()) return {"TLS: " + error};
  return {"TLS handshake failed: " + error};
}

// An alert, or a step of the handshake.
bool is_tls(std::string_view answer) {
  return answer.starts_with("\x15\x03") || answer.starts_with("\x16\x03");
}

std::string why_unanswered(std::string_view answer) {
  if (is_tls(answer)) return "the server uses TLS on this port: give the CA of its certificate";
  return "closed without an answer; if this is a TLS port, give the CA of the server's certificate";
}

}  // namespace topod::client
