#include "server/net/peer/pending_handshakes.h"

#include <algorithm>
#include <chrono>
#include <unordered_map>
#include <utility>

#include <asio/steady_timer.hpp>

#include "server/net/peer/options.h"

namespace topod::net {

namespace {
std::string without_port(const std::string& address) {
  return address.substr(0, address.rfind(':'));
}
}  // namespace

void PendingHandshakes::add(const std::shared_ptr<PeerLink>& link, int64_t now_ms) {
  if (links_.size() >= kPendingPeerHandshakesMax) make_room(now_ms);
  links_.push_back(link);
  const int64_t delay_ms = failed_.delay_ms(without_port(link->address()), now_ms);
  if (delay_ms == 0) return link->start();
  const auto timer = std::make_shared<asio::steady_timer>(io_, std::chrono::milliseconds(delay_ms));
  timer->async_wait([timer, delayed = std::weak_ptr(link)](const asio::error_code& error) {
    const std::shared_ptr<PeerLink> waiting = delayed.lock();
    if (!error && waiting != nullptr && !waiting->is_closed()) waiting->start();
  });
}

void PendingHandshakes::make_room(int64_t now_ms) {
  std::unordered_map<std::string, size_t> counts;
  for (const auto& link : links_) ++counts[without_port(link->address())];
  const auto oldest = std::ranges::max_element(
      links_, {}, [&](const auto& link) { return counts[without_port(link->address())]; });
  (*oldest)->close();
  note_end(**oldest, now_ms);
  links_.erase(oldest);
}

void PendingHandshakes::remove(const PeerLink& link, int64_t now_ms) {
  const auto found = std::find_if(links_.begin(), links_.end(),
                                  [&](const auto& stranger) { return stranger.get() == &link; });
  if (found == links_.end()) return;
  note_end(link, now_ms);
  links_.erase(found);
}

void PendingHandshakes::drop_slow(int64_t handshake_max_ms, int64_t now_ms) {
  std::erase_if(links_, [&](const std::shared_ptr<PeerLink>& stranger) {
    const int64_t patience_ms = stranger->has_requested_join() ? kPeerJoinMs : handshake_max_ms;
    if (now_ms - stranger->began_ms() <= patience_ms) return false;
    stranger->close();
    note_end(*stranger, now_ms);
    return true;
  });
}

void PendingHandshakes::close_all() {
  for (const auto& stranger : links_) stranger->close();
  links_.clear();
}

tl::expected<tls::ContextPtr, std::string> PendingHandshakes::context() const {
  if (!keys_.accepts_tls()) {
    return tl::unexpected(std::string(
        "it asks for TLS, and this server has none for others: set portUnification=true here, or "
        "sslQuorum=false there"));
  }
  return keys_.context();
}

// Only a TLS session costs CPU time.
void PendingHandshakes::note_end(const PeerLink& link, int64_t now_ms) {
  if (link.session() == nullptr || link.is_verified()) return;
  failed_.failed(without_port(link.address()), link.session()->handshake_cpu_us(), now_ms);
}

}  // namespace topod::net
