#include "server/net/client/request_rates.h"

#include <algorithm>

namespace topod::net {

namespace {
constexpr int64_t kMsUs = 1'000;
constexpr int64_t kSecondUs = 1'000 * kMsUs;
}  // namespace

bool RequestRates::may_ask(const std::string& address, int64_t now_ms) const {
  const auto found = paid_until_us_.find(address);
  return found == paid_until_us_.end() || found->second < now_ms * kMsUs + kSecondUs;
}

void RequestRates::asked(const std::string& address, uint32_t per_second_max, int64_t now_ms) {
  int64_t& until_us = paid_until_us_[address];
  until_us = std::max(until_us, now_ms * kMsUs) + kSecondUs / per_second_max;
}

void RequestRates::tick(int64_t now_ms) {
  std::erase_if(paid_until_us_, [&](const auto& one) { return one.second <= now_ms * kMsUs; });
}

}  // namespace topod::net
