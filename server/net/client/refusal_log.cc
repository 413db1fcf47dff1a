#include "server/net/client/refusal_log.h"

namespace topod::net {

std::optional<uint64_t> RefusalLog::times_to_log(const std::string& address,
                                                 std::string_view reason, int64_t now_ms) {
  if (entries_.size() >= kEntriesMax) entries_.clear();
  const auto [place, is_new] = entries_.try_emplace({address, std::string(reason)});
  Entry& entry = place->second;
  ++entry.times;
  if (!is_new && now_ms - entry.logged_ms < kPeriodMs) return std::nullopt;
  entry.logged_ms = now_ms;
  return std::exchange(entry.times, 0);
}

}  // namespace topod::net
