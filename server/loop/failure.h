// A failure of one client or peer, which the network layer reports so that monitoring can name the
// source. The views are valid only during the call that reports it.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/ids.h"

namespace topod::loop {

struct Failure {
  enum class Kind : uint8_t {
    kHandshake,  // a client's TLS handshake failed
    kTooLarge,   // a request exceeded jute.maxbuffer
    kRefused,    // a connection was closed, or one of its requests was delayed
    kClone,      // a second process connected with a member's server id
  };

  Kind kind = Kind::kHandshake;

  // kHandshake and kClone
  std::string_view address = {};
  std::string_view why = {};
  std::string_view reason = {};   // kHandshake: one of `kHandshakeFailures`. kRefused: a literal
  std::string_view subject = {};  // kHandshake: of the certificate, which is not verified
  ServerId server = {};           // kClone

  // kTooLarge and kRefused
  ConnectionId connection = {};

  // kTooLarge
  int64_t bytes = 0;            // 0: unknown
  std::string_view frame = {};  // as much of a ZooKeeper request as has arrived
};

}  // namespace topod::loop
