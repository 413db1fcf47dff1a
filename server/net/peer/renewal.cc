#include "server/net/peer/renewal.h"

#include <algorithm>
#include <utility>

namespace topod::net {

std::optional<PeerRenewal::Distrusted> PeerRenewal::next(const std::vector<Link>& links,
                                                         SSL_CTX& context,
                                                         std::optional<ServerId> leader,
                                                         int64_t now_ms) {
  const bool is_back = !closed_ || std::any_of(links.begin(), links.end(), [&](const Link& link) {
    return link.member == *closed_;
  });
  if (!is_back) return std::nullopt;
  std::optional<Distrusted> found;
  for (const Link& link : links) {
    if (found && link.member == leader) continue;
    const std::string why = link.session == nullptr ? "" : link.session->distrust(context);
    if (why.empty() && !link.has_old_secret) continue;
    found = {link.member, why.empty() ? kOldSecret : "its certificate no longer holds: " + why};
    if (link.member != leader) break;
  }
  if (found) {
    closed_ = found->member;
    due_ms_ = now_ms + pause_ms_;
  } else {
    closed_.reset();
    due_ms_.reset();
  }
  return found;
}

}  // namespace topod::net
