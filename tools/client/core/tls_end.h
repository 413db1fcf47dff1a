// Our end of a TLS connection: what comes from the network becomes plaintext, what is to be sent
// becomes records, and a failure becomes a sentence about the server that says what to do. Pure.
// One thread.
#pragma once

#include <string>
#include <string_view>

#include "server/tls/session.h"

namespace topod::client {

class TlsEnd {
 public:
  struct Facts {
    std::string host;     // the name or address that the server's certificate must have
    std::string trusted;  // where the CAs are, for people
    bool has_certificate = false;
  };
  // Why a connection ended.
  struct Ending {
    std::string why;
    // One side does not accept the other's certificate: the next attempt would end so, too.
    bool is_refused = false;
  };

  // Begins the handshake; `output` has its first bytes.
  TlsEnd(SSL_CTX& context, Facts facts);

  // Appends the plaintext in what has come. False: nothing more can come; see `ending`, and send
  // what `output` has.
  [[nodiscard]] bool receive(std::string_view bytes, std::string& plaintext);
  // Keeps it until the handshake is done.
  void send(std::string_view plaintext);
  // What is to be sent over the network; the caller takes it.
  [[nodiscard]] std::string& output() { return session_.output(); }
  [[nodiscard]] const tls::Session& session() const { return session_; }
  [[nodiscard]] bool has_failed() const { return !session_.error().empty(); }
  // The server has answered something, or has taken leave: so it accepts our certificate.
  [[nodiscard]] bool has_answered() const { return has_answered_; }
  // Of a connection that has failed or was closed by the server.
  [[nodiscard]] Ending ending() const;

 private:
  [[nodiscard]] Ending failed() const;

  const Facts facts_;
  tls::Session session_;
  std::string unsent_;  // until the handshake is done
  bool has_answered_ = false;
};

// ---- without TLS -------------------------------------------------------------------------------
// Whether a server has answered with a record of TLS.
[[nodiscard]] bool is_tls(std::string_view answer);
// Why a server has closed a connection on which it had sent nothing that makes sense.
[[nodiscard]] std::string why_unanswered(std::string_view answer);

}  // namespace topod::client
