// Follows the HTTP/2 frames that a member sends to a gRPC client, so that the proxy can put a
// GOAWAY frame between two of them. The client then makes its new calls on another connection, and
// those in progress can finish. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace topod::ctl::proxy {

class Http2Relay {
 public:
  // Asks for a GOAWAY frame. The next call of `pass`, even without bytes, inserts it if it can.
  void go_away() { owes_goaway_ = true; }
  // Returns what the client gets for these bytes of the member. The result lasts as long as the
  // bytes, and until the next call.
  [[nodiscard]] std::string_view pass(std::string_view bytes);

 private:
  std::string header_;  // the part of a frame's header that has passed
  size_t payload_left_ = 0;
  // The server's SETTINGS frame must be the first, and nothing may interrupt a block of headers.
  bool may_insert_ = false;
  bool owes_goaway_ = false;
  std::string spliced_;
};

}  // namespace topod::ctl::proxy
