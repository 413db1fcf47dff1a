// Incoming peer connections that have not finished their handshake. Limits their number and their
// duration, and decides which may start TLS. Loop thread only. Times are in milliseconds.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/net/failed_handshakes.h"
#include "server/net/peer/keys.h"
#include "server/net/peer/link.h"

namespace topod::net {

class PendingHandshakes {
 public:
  PendingHandshakes(asio::io_context& io, const PeerKeys& keys) : io_(io), keys_(keys) {}

  // Starts the link, after a delay if many handshakes from its address fail. Beyond
  // kPendingPeerHandshakesMax, the oldest connection of the address that has the most is closed.
  void add(const std::shared_ptr<PeerLink>& link, int64_t now_ms);
  // Call when a connection has closed or has become a member's link. Unknown links are ignored.
  void remove(const PeerLink& link, int64_t now_ms);
  // Closes those that are older than this.
  void drop_slow(int64_t handshake_max_ms, int64_t now_ms);
  void close_all();
  // The TLS context for a connection that asks for TLS, or the reason why there is none.
  [[nodiscard]] tl::expected<tls::ContextPtr, std::string> context() const;

 private:
  void make_room(int64_t now_ms);
  void note_end(const PeerLink& link, int64_t now_ms);

  asio::io_context& io_;
  const PeerKeys& keys_;
  std::vector<std::shared_ptr<PeerLink>> links_;  // oldest first
  FailedHandshakes failed_;
};

}  // namespace topod::net
