#include "server/monitor/quota_warning.h"

#include <string>

#include "server/state/path.h"
#include "server/system/logging.h"

namespace topod::monitor {

namespace {
constexpr size_t kPathBytesShown = 200;
}  // namespace

void QuotaWarning::tick(const state::State& state, int64_t now_ms) {
  const uint64_t excesses = state.soft_quota_excesses;
  if (excesses == told_ || now_ms < next_at_ms_) return;
  // A state that came from another member counts from 0 again.
  const uint64_t writes = excesses > told_ ? excesses - told_ : excesses;
  told_ = excesses;
  const state::Quota* const quota = state.quotas.find(state.last_soft_quota_excess);
  if (quota == nullptr) return;  // removed since
  next_at_ms_ = now_ms + kPeriodMs;
  const auto limit = [](int64_t soft, int64_t hard) {
    const int64_t number = hard >= 0 ? hard : soft;
    return number >= 0 ? std::to_string(number) : std::string("none");
  };
  const state::QuotaLimits& limits = quota->limits;
  const state::NodeSlot directory = state.tree.by_id(state.last_soft_quota_excess);
  system::log_warn("quota", "soft quota exceeded, not enforced",
                   {system::LogField::znode("path", state.tree.path(directory).substr(
                                                        state::kQuotaPath.size(), kPathBytesShown)),
                    {"znodes", quota->usage.count},
                    {"znodesLimit", limit(limits.count, limits.count_hard)},
                    {"bytes", quota->usage.bytes},
                    {"bytesLimit", limit(limits.bytes, limits.bytes_hard)},
                    {"writes", writes}});
}

}  // namespace topod::monitor
