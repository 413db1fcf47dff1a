// Connections between members that came to nothing because one end did not believe the other:
// counted for administrators, and told in the log, each reason once a minute. Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/loop/peer_stats.h"
#include "server/system/logging.h"

namespace topod::net {

class PeerRefusals {
 public:
  PeerRefusals();

  // `what` has happened, for the log; `address` is that of the other end, `member` who was dialed.
  void note(std::string_view what, const std::string& explanation, const std::string& address,
            int64_t now_ms, std::optional<ServerId> member);
  // To be called now and then: tells how many lines were left out.
  void tick(int64_t now_ms) { log_.tick(now_ms); }
  [[nodiscard]] const loop::RefusalStats& stats() const { return stats_; }

 private:
  loop::RefusalStats stats_;
  std::map<std::string, int64_t> told_;  // when each was logged
  system::RateLimitedLog log_;
};

}  // namespace topod::net
