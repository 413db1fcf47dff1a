// Four-letter words: a server's answers to operators ("ruok", "srvr", "mntr", ...).
// Blocking; any thread.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

#include "tools/client/address.h"
#include "tools/client/tls.h"

namespace topod::client {

struct ConnectionError {
  enum Kind {
    kOther,
    kConnect,      // the connection was refused, or not accepted in time
    kTimedOut,     // at any other step
    kNeedsTls,     // the server answered plain text with TLS
    kCertificate,  // one side does not accept the other's certificate
    kUnanswered,   // the server closed a TLS connection before it sent any data
  };
  Kind kind = kOther;
  std::string why;
  std::string step = {};  // such as "connect"; may be empty

  [[nodiscard]] std::string text() const { return step.empty() ? why : step + ": " + why; }
};

// Like `four_letter_word`, with an error that a program can examine.
[[nodiscard]] tl::expected<std::string, ConnectionError> four_letter_command(
    const Address& server, std::string_view word, std::chrono::milliseconds timeout,
    const Tls* tls = nullptr);

// The whole answer, or a sentence about what went wrong within that time. Without `tls` in plain
// text. `is_refused`, if given, tells whether it failed because one side does not accept the
// other's certificate.
[[nodiscard]] tl::expected<std::string, std::string> four_letter_word(
    const Address& server, std::string_view word, std::chrono::milliseconds timeout,
    const Tls* tls = nullptr, bool* is_refused = nullptr);

}  // namespace topod::client
