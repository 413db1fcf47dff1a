#include "server/net/peer/refusals.h"

namespace topod::net {

namespace {
// The same refusal is logged again after this time.
constexpr int64_t kRepeatMs = 60'000;
constexpr size_t kToldMax = 64;
}  // namespace

PeerRefusals::PeerRefusals() : log_("peer") {}

void PeerRefusals::note(std::string_view what, const std::string& explanation,
                        const std::string& address, int64_t now_ms,
                        std::optional<ServerId> member) {
  ++stats_.count;
  stats_.last = explanation + " (" + address + ")";
  if (told_.size() >= kToldMax) told_.clear();
  const auto [told, is_new] = told_.try_emplace(explanation, now_ms);
  const bool again = !is_new && now_ms - told->second < kRepeatMs;
  if (again) {
    return log_.log(now_ms, system::LogLevel::kDebug, what,
                    {{"address", address}, {"why", explanation}});
  }
  told->second = now_ms;
  log_.log(now_ms, system::Event::kMemberRefused, system::LogLevel::kWarn, what,
           {{"address", address}, {"why", explanation}},
           {member ? system::LogField("member", member->value()) : system::LogField("member", "")});
}

}  // namespace topod::net
