#include "server/net/peer_strangers.h"

#include <algorithm>
#include <utility>

#include "server/net/peer_options.h"

namespace topod::net {

namespace {
std::string without_port(const std::string& address) {
  return address.substr(0, address.rfind(':'));
}
}  // namespace

void PeerStrangers::add(std::shared_ptr<PeerLink> link, int64_t now_ms) {
  if (links_.size() >= kPeerStrangersMax) {
    links_.front()->close();
    note_end(*links_.front(), now_ms);
    links_.erase(links_.begin());
  }
  links_.push_back(std::move(link));
}

void PeerStrangers::remove(const PeerLink& link, int64_t now_ms) {
  const auto found = std::find_if(links_.begin(), links_.end(),
                                  [&](const auto& stranger) { return stranger.get() == &link; });
  if (found == links_.end()) return;
  note_end(link, now_ms);
  links_.erase(found);
}

void PeerStrangers::drop_slow(int64_t handshake_max_ms, int64_t now_ms) {
  std::erase_if(links_, [&](const std::shared_ptr<PeerLink>& stranger) {
    const int64_t patience_ms = stranger->has_knocked() ? kPeerKnockMs : handshake_max_ms;
    if (now_ms - stranger->began_ms() <= patience_ms) return false;
    stranger->close();
    note_end(*stranger, now_ms);
    return true;
  });
}

void PeerStrangers::close_all() {
  for (const auto& stranger : links_) stranger->close();
  links_.clear();
}

tl::expected<tls::ContextPtr, std::string> PeerStrangers::context_for(const PeerLink& link,
                                                                      int64_t now_ms) {
  if (!keys_.accepts_tls()) {
    return tl::unexpected(std::string(
        "it asks for TLS, and this server has none for others: set portUnification=true here, or "
        "sslQuorum=false there"));
  }
  if (!failed_.may_begin(without_port(link.address()), now_ms)) {
    return tl::unexpected(std::string("too many attempts from its address have failed"));
  }
  return keys_.context();
}

// Only sessions cost something. Members break off connections, too, when two have crossed: they are
// forgiven with the one that becomes the link.
void PeerStrangers::note_end(const PeerLink& link, int64_t now_ms) {
  if (link.session() == nullptr) return;
  if (link.is_verified()) {
    failed_.forget(without_port(link.address()));
  } else {
    failed_.failed(without_port(link.address()), now_ms);
  }
}

}  // namespace topod::net
