#include "server/net/peer/handshake.h"

#include <algorithm>

#include <xxhash.h>

#include "proto/base/check.h"
#include "server/config/text_file.h"
#include "server/net/peer/frame.h"
#include "server/tls/secrets.h"

namespace topod::net {

namespace {

// The next number begins what newcomers say (server/join/messages.h).
enum MessageType : uint8_t { kHello = 1, kProof = 2, kAccept = 3, kRefuse = 4 };

// Whether an editor has put a byte-order mark before the secret makes no difference of meaning.
config::Secret with_other_mark(const config::Secret& secret) {
  const std::string& text = secret.reveal();
  if (text.starts_with(config::kByteOrderMark)) {
    return config::Secret(text.substr(config::kByteOrderMark.size()));
  }
  return config::Secret(std::string(config::kByteOrderMark) + text);
}

}  // namespace

PeerHandshake::PeerHandshake(Side side, Hello own, std::vector<ServerId> members,
                             config::Secret secret)
    : side_(side), own_(own), members_(std::move(members)), secret_(std::move(secret)) {
  own_.version = kPeerProtocolVersion;
  if (side_ == Side::kDialer) send(kHello, encode(own_));
}

PeerHandshake::Progress PeerHandshake::receive(std::string_view payload) {
  CHECK(awaits_ != Awaits::kNothing && awaits_ != Awaits::kDecision);
  if (payload.empty()) return fail(Refusal::kGarbage);
  const auto type = static_cast<uint8_t>(payload.front());
  const std::string_view body = payload.substr(1);
  const bool knows_peer = awaits_ != Awaits::kHello;
  if (type == kRefuse && knows_peer && body.size() == 1 && body.front() != 0) {
    const auto refusal = static_cast<Refusal>(static_cast<uint8_t>(body.front()));
    if (refusal != Refusal::kCopy) return receive_refusal(refusal);
    awaits_ = Awaits::kProofOfCopy;
    return Progress::kContinues;
  }
  if (type == kProof && awaits_ == Awaits::kProofOfCopy) {
    return is_proof_of_copy(body) ? receive_refusal(Refusal::kCopy) : fail(Refusal::kWrongSecret);
  }
  if (type == kHello && awaits_ == Awaits::kHello) return receive_hello(body);
  if (type == kProof && awaits_ == Awaits::kProof) return receive_proof(body);
  if (type == kAccept && awaits_ == Awaits::kAccept && body.empty()) {
    awaits_ = Awaits::kNothing;
    return Progress::kOpen;
  }
  return fail(Refusal::kGarbage);
}

PeerHandshake::Progress PeerHandshake::receive_refusal(Refusal refusal) {
  refusal_ = refusal;
  refused_by_peer_ = true;
  awaits_ = Awaits::kNothing;
  return Progress::kRefused;
}

PeerHandshake::Progress PeerHandshake::receive_hello(std::string_view body) {
  Hello hello;
  const HelloVerdict verdict = decode(body, hello);
  if (verdict == HelloVerdict::kGarbage) return fail(Refusal::kGarbage);
  peer_ = hello;
  if (side_ == Side::kAcceptor) {
    // A refused end is told too: its operator wants to know who refused.
    own_.target = peer_.server;
    send(kHello, encode(own_));
  }
  const Refusal refusal =
      verdict == HelloVerdict::kOtherVersion ? Refusal::kOtherVersion : judge_hello();
  if (refusal != Refusal::kNone) return fail(refusal);
  if (only_probes_) return fail(Refusal::kAlreadyLinked);
  if (side_ == Side::kDialer) send(kProof, proof_of(Side::kDialer, secret_));
  awaits_ = Awaits::kProof;
  return Progress::kContinues;
}

// The most helpful reason comes first.
Refusal PeerHandshake::judge_hello() const {
  // Our own hello, sent back.
  if (peer_.nonce == own_.nonce) return Refusal::kGarbage;
  if (requires_tls_ && session_.empty()) return Refusal::kWithoutTls;
  if (peer_.server == own_.server) return Refusal::kSameId;
  const bool met = side_ == Side::kDialer
                       ? peer_.server == own_.target && peer_.target == own_.server
                       : peer_.target == own_.server;
  if (!met) return Refusal::kWrongTarget;
  const auto has_peer = [this](const std::vector<ServerId>& members) {
    return std::find(members.begin(), members.end(), peer_.server) != members.end();
  };
  const bool is_member = has_peer(members_);
  if (!is_member && !accepts_guests_) return Refusal::kUnknownMember;
  // Nobody can say for which host the certificate of a guest must be.
  if (!session_.empty() && is_member && !has_peer(certified_)) return Refusal::kWrongCertificate;
  if (peer_.instance == own_.instance) return Refusal::kCopiedDirectory;
  if (peer_.founded && own_.founded && peer_.ensemble != own_.ensemble) {
    return Refusal::kOtherEnsemble;
  }
  const bool both_told = peer_.voters_hash != 0 && own_.voters_hash != 0;
  if (both_told && peer_.voters_hash != own_.voters_hash) return Refusal::kVotersDiffer;
  return Refusal::kNone;
}

PeerHandshake::Progress PeerHandshake::receive_proof(std::string_view body) {
  const Side other = side_ == Side::kDialer ? Side::kAcceptor : Side::kDialer;
  const bool is_by_next = is_next_proof_of(other, body);
  shown_secret_ = is_by_next ? next_secret_ : secret_;
  if (!is_by_next && !is_proof_of(other, body, secret_)) {
    // Only an acceptor adapts, so that a dialer can be of a version that never does.
    if (side_ == Side::kDialer || secret_.empty()) return fail(Refusal::kWrongSecret);
    secret_ = with_other_mark(secret_);
    if (!is_proof_of(other, body, secret_)) return fail(Refusal::kWrongSecret);
  }
  awaits_ = Awaits::kDecision;
  return Progress::kVerified;
}

PeerHandshake::Progress PeerHandshake::proceed() {
  CHECK(awaits_ == Awaits::kDecision);
  if (side_ == Side::kAcceptor) send(kProof, proof_of(Side::kAcceptor, secret_));
  if (!has_last_word()) {
    awaits_ = Awaits::kAccept;
    return Progress::kContinues;
  }
  send(kAccept, {});
  awaits_ = Awaits::kNothing;
  return Progress::kOpen;
}

void PeerHandshake::refuse(Refusal refusal) {
  CHECK(awaits_ == Awaits::kDecision);
  static_cast<void>(fail(refusal));
  // With the secret that the other end is known to have.
  if (refusal == Refusal::kCopy) send(kProof, proof_of_copy(shown_secret_));
}

PeerHandshake::Progress PeerHandshake::fail(Refusal refusal) {
  refusal_ = refusal;
  awaits_ = Awaits::kNothing;
  // A stranger gets no answer.
  if (refusal != Refusal::kGarbage) {
    const char code = static_cast<char>(refusal);
    send(kRefuse, {&code, 1});
  }
  return Progress::kRefused;
}

void PeerHandshake::send(uint8_t type, std::string_view body) {
  std::string payload(1, static_cast<char>(type));
  payload += body;
  append_peer_frame(output_, payload);
}

std::string PeerHandshake::take_output() {
  std::string bytes;
  bytes.swap(output_);
  return bytes;
}

std::string PeerHandshake::transcript() const {
  const bool dialed = side_ == Side::kDialer;
  return encode(dialed ? own_ : peer_) + encode(dialed ? peer_ : own_);
}

bool PeerHandshake::is_proof_of(Side side, std::string_view proof,
                                const config::Secret& secret) const {
  return tls::are_equal(proof, proof_of(side, secret));
}

bool PeerHandshake::is_next_proof_of(Side side, std::string_view proof) const {
  return !next_secret_.empty() && (is_proof_of(side, proof, next_secret_) ||
                                   is_proof_of(side, proof, with_other_mark(next_secret_)));
}

std::string PeerHandshake::proof_of(Side side, const config::Secret& secret) const {
  const std::string label = side == Side::kDialer ? "topod dialer" : "topod acceptor";
  return tls::hmac_sha256(secret.reveal(), label + transcript() + session_);
}

bool PeerHandshake::is_proof_of_copy(std::string_view proof) const {
  return tls::are_equal(proof, proof_of_copy(secret_)) ||
         tls::are_equal(proof, proof_of_copy(with_other_mark(secret_)));
}

std::string PeerHandshake::proof_of_copy(const config::Secret& secret) const {
  return tls::hmac_sha256(secret.reveal(), "topod copy" + transcript() + session_);
}

uint64_t PeerHandshake::link_name() const {
  const std::string both = transcript();
  const uint64_t name = XXH3_64bits(both.data(), both.size());
  return name != 0 ? name : 1;  // 0 means none
}

std::string PeerHandshake::explanation() const {
  const bool dialed = side_ == Side::kDialer;
  const Ends ends = dialed ? Ends{own_, peer_} : Ends{peer_, own_};
  const std::string reason = explain(refusal_, ends, dialed != refused_by_peer_);
  if (refusal_ != Refusal::kWrongSecret || session_.empty()) return reason;
  return reason + ". If they have: somebody between them decrypts what they send";
}

}  // namespace topod::net
