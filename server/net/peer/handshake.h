// How two members authenticate each other, before anything else is sent on a connection:
//
//   dialer -> acceptor   Hello
//   acceptor -> dialer   Hello
//   dialer -> acceptor   Proof    HMAC-SHA256(secret, "dialer" and both hellos)
//   acceptor -> dialer   Proof    the same with "acceptor"
//   higher id -> lower   Accept   the link is open at both ends
//
// Each hello carries a fresh random nonce, so no proof can be used twice, and because of the two
// labels a proof cannot be sent back to its maker. The dialer proves itself first, so the port
// gives a stranger nothing to test guesses of the secret against. The higher id decides last, so
// that of two connections made at the same time both ends keep the same one. Either end may send a
// Refusal instead of any of its messages and close. Without a secret the exchange is the same with
// an empty key.
//
// The refusal kCopy makes the other end give up its vote for good, so it is followed by a Proof
// with a label of its own, and is not believed without one.
//
// Inside TLS the exchange is the same, too, and both proofs also cover what only the two ends of
// that session can compute. Somebody in the middle has two sessions, whose values differ.
//
// A state machine over payloads of peer frames: no sockets, clock or randomness; output is taken as
// framed bytes. Used by one thread. The secret is never part of any text.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "server/config/secret.h"
#include "server/net/peer/hello.h"

namespace topod::net {

// Longest payload accepted before authentication.
inline constexpr size_t kMaxHandshakeFrameBytes = 4 * 1024;

class PeerHandshake {
 public:
  enum class Side { kDialer, kAcceptor };
  enum class Progress {
    kContinues,
    kVerified,  // the other end is authenticated; the owner calls `proceed` or `refuse`
    kOpen,      // the link is open at this end
    kRefused,   // by either end; what is to be sent goes out before the connection is closed
  };

  // `own` is this end's hello; if it accepts, the handshake fills in the target. `members` are the
  // ids of the other members; `secret` may be empty.
  PeerHandshake(Side side, Hello own, std::vector<ServerId> members, config::Secret secret);

  // Before anything is received.
  // A proof with this secret is accepted, too; this end never proves itself with it.
  void accept_too(config::Secret next_secret) { next_secret_ = std::move(next_secret); }
  // Whoever proves that it knows the secret is believed, though it is none of the members.
  void accept_guests() { accepts_guests_ = true; }
  // Whoever comes without TLS is refused.
  void require_tls() { requires_tls_ = true; }
  // The dialer only wants to see the other end's hello, and then ends with kAlreadyLinked.
  void only_probe() { only_probes_ = true; }
  // The link is inside the session of TLS that has this `channel_binding`, and the other end's
  // certificate is good for these members.
  void bind_to(std::string session, std::vector<ServerId> certified) {
    session_ = std::move(session);
    certified_ = std::move(certified);
  }

  // One payload from the other end. Must not be called once open or refused.
  [[nodiscard]] Progress receive(std::string_view payload);
  // After kVerified: this end agrees. kOpen if it has the last word, otherwise kContinues.
  [[nodiscard]] Progress proceed();
  // After kVerified: this end does not agree.
  void refuse(Refusal refusal);

  // Returns the bytes to send and forgets them.
  [[nodiscard]] std::string take_output();

  [[nodiscard]] const Hello& own() const { return own_; }
  // The other end's hello; empty until it has arrived.
  [[nodiscard]] const Hello& peer() const { return peer_; }
  // The one that the other end has proved to know.
  [[nodiscard]] const config::Secret& shown_secret() const { return shown_secret_; }
  // This end is the one that opens the link. Known once `peer` is.
  [[nodiscard]] bool has_last_word() const { return own_.server > peer_.server; }
  // Identifies this connection at both ends, once both hellos are known.
  [[nodiscard]] uint64_t link_name() const;
  [[nodiscard]] Refusal refusal() const { return refusal_; }
  [[nodiscard]] bool refused_by_peer() const { return refused_by_peer_; }
  // The other end has proved that it knows the secret, and says that this process is a copy.
  [[nodiscard]] bool is_called_a_copy() const {
    return refused_by_peer_ && refusal_ == Refusal::kCopy;
  }
  // The reason of the refusal, in a sentence that names both ends.
  [[nodiscard]] std::string explanation() const;

 private:
  enum class Awaits { kHello, kProof, kDecision, kAccept, kProofOfCopy, kNothing };

  void send(uint8_t type, std::string_view body);
  [[nodiscard]] Progress fail(Refusal refusal);
  [[nodiscard]] Progress receive_hello(std::string_view body);
  [[nodiscard]] Progress receive_proof(std::string_view body);
  [[nodiscard]] Progress receive_refusal(Refusal refusal);
  [[nodiscard]] bool is_proof_of_copy(std::string_view proof) const;
  [[nodiscard]] std::string proof_of_copy(const config::Secret& secret) const;
  [[nodiscard]] Refusal judge_hello() const;
  [[nodiscard]] std::string transcript() const;
  [[nodiscard]] std::string proof_of(Side side, const config::Secret& secret) const;
  [[nodiscard]] bool is_proof_of(Side side, std::string_view proof,
                                 const config::Secret& secret) const;
  [[nodiscard]] bool is_next_proof_of(Side side, std::string_view proof) const;

  Side side_;
  Hello own_;
  Hello peer_;
  std::vector<ServerId> members_;
  config::Secret secret_;
  config::Secret next_secret_;  // empty: none
  config::Secret shown_secret_;
  bool accepts_guests_ = false;
  bool requires_tls_ = false;
  bool only_probes_ = false;
  std::string session_;  // empty: without TLS
  std::vector<ServerId> certified_;
  Awaits awaits_ = Awaits::kHello;
  std::string output_;
  Refusal refusal_ = Refusal::kNone;
  bool refused_by_peer_ = false;
};

}  // namespace topod::net
