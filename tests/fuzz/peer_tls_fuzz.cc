// The handshake of two members inside TLS, with somebody on the way who cuts, changes, repeats and
// invents what travels. Whatever he does, an end that takes the other as verified has heard exactly
// what the other said; and if he only cuts, the link opens.
//
// Input: steps of two bytes: what happens in which direction, and to how many bytes.
#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/check.h"
#include "server/net/peer/handshake.h"
#include "server/net/peer/wire.h"
#include "server/tls/context.h"
#include "server/tls/self_signed.h"
#include "tests/fuzz/target.h"

namespace topod::net::peer_tls_fuzz {

using Progress = PeerHandshake::Progress;
using Side = PeerHandshake::Side;

SSL_CTX& context() {
  static const tls::KeyStore kKeys = tls::make_self_signed("member");
  static const tls::ContextPtr kContext = *tls::make_context(
      {.keys = &kKeys, .peer = tls::ContextOptions::PeerCertificate::kNone, .with_tls_1_2 = false});
  return *kContext;
}

Hello hello_of(uint32_t server, uint32_t target) {
  Hello hello;
  hello.server = ServerId(server);
  hello.target = ServerId(target);
  hello.run = 1000 + server;
  hello.instance.fill(static_cast<uint8_t>(server));
  hello.nonce.fill(static_cast<uint8_t>(100 + server));
  return hello;
}

// What a PeerLink does, without its socket.
struct TlsEnd {
  TlsEnd(Side side, uint32_t self, uint32_t other)
      : handshake(side, hello_of(self, side == Side::kDialer ? other : 0), {ServerId(other)},
                  config::Secret("unguessable")) {
    if (side == Side::kDialer) {
      wire.encrypt(std::make_unique<tls::Session>(context(), std::string()));
    }
    speak();
  }

  void speak() {
    const std::string frames = handshake.take_output();
    said += frames;
    wire.say(frames);
    for (std::string_view next = wire.output(); !next.empty(); next = wire.output()) {
      sent += next;
      wire.sent(next.size());
    }
  }

  [[nodiscard]] bool finished() const {
    return progress == Progress::kOpen || progress == Progress::kRefused || is_broken;
  }

  void receive(std::string_view bytes, const TlsEnd& other) {
    if (finished() || bytes.empty()) return;
    const std::span<char> room = wire.writable(bytes.size());
    std::copy(bytes.begin(), bytes.end(), room.begin());
    PeerWire::Status status = wire.received(bytes.size());
    if (wire.is_asked_for_tls()) status = wire.encrypt(std::make_unique<tls::Session>(context()));
    if (wire.session() == nullptr) {  // no member of this ensemble speaks without
      is_broken = true;
      return;
    }
    if (!is_bound && wire.session()->is_established()) {
      is_bound = true;
      handshake.bind_to(wire.session()->channel_binding(), {ServerId(1), ServerId(2)});
    }
    while (!finished()) {
      const PeerFrameReader::Next next = wire.next();
      if (next.verdict != PeerFrameReader::Verdict::kFrame) break;
      append_peer_frame(heard, next.payload);
      progress = handshake.receive(next.payload);
      if (progress == Progress::kVerified) {
        CHECK(other.said.starts_with(heard));
        progress = handshake.proceed();
      }
    }
    speak();
    is_broken = status != PeerWire::Status::kOpen;
  }

  PeerWire wire;
  PeerHandshake handshake;
  Progress progress = Progress::kContinues;
  bool is_bound = false;
  bool is_broken = false;
  std::string said;   // frames
  std::string heard;  // frames
  std::string sent;   // over the network
  size_t delivered = 0;
};

void deliver(TlsEnd& from, TlsEnd& to, size_t count) {
  const std::string bytes = from.sent.substr(from.delivered, count);
  from.delivered += bytes.size();
  to.receive(bytes, from);
}

void run(std::string_view input) {
  TlsEnd dialer(Side::kDialer, 1, 2);
  TlsEnd acceptor(Side::kAcceptor, 2, 1);
  std::array<TlsEnd*, 2> ends = {&dialer, &acceptor};
  bool only_cut = true;
  for (; input.size() >= 2; input.remove_prefix(2)) {
    const auto step = static_cast<uint8_t>(input[0]);
    const size_t count = size_t{1} + static_cast<uint8_t>(input[1]);
    TlsEnd& from = *ends[step & 1];
    TlsEnd& to = *ends[1 - (step & 1)];
    switch (step >> 1 & 7) {
      case 0: {  // changes a byte that is still under way
        if (from.delivered + count > from.sent.size()) break;
        from.sent[from.delivered + count - 1] ^= static_cast<char>(1 + (step >> 4));
        only_cut = false;
        break;
      }
      case 1:  // says the beginning again
        to.receive(from.sent.substr(0, count), from);
        only_cut = false;
        break;
      case 2:  // says what it likes
        to.receive(input.substr(0, count), from);
        only_cut = false;
        break;
      default: deliver(from, to, count); break;
    }
  }
  constexpr int kFlights = 8;
  for (int i = 0; i < kFlights; ++i) {
    deliver(dialer, acceptor, std::string::npos);
    deliver(acceptor, dialer, std::string::npos);
  }
  const bool is_open = dialer.progress == Progress::kOpen && acceptor.progress == Progress::kOpen;
  CHECK(is_open || !only_cut);
}

void test_input(const uint8_t* data, size_t size) {
  run({reinterpret_cast<const char*>(data), size});
}

const fuzz::Target kTarget("peer_tls_fuzz", test_input);

}  // namespace topod::net::peer_tls_fuzz
