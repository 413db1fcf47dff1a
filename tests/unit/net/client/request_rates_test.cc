#include "server/net/client/request_rates.h"

#include <gtest/gtest.h>

namespace topod::net {
namespace {

constexpr uint32_t kPerSecond = 100;

// Asks as often as it may in this time.
int asked_within(RequestRates& rates, const std::string& address, int64_t from_ms, int64_t to_ms) {
  int asked = 0;
  for (int64_t now_ms = from_ms; now_ms < to_ms; ++now_ms) {
    while (rates.may_ask(address, now_ms)) {
      rates.asked(address, kPerSecond, now_ms);
      ++asked;
    }
  }
  return asked;
}

TEST(RequestRates, ASecondsWorthMayComeAtOnceAndThenAsManyASecond) {
  RequestRates rates;
  EXPECT_EQ(asked_within(rates, "a", 5'000, 5'001), 100);
  EXPECT_NEAR(asked_within(rates, "a", 5'001, 15'001), 1'000, 1);
}

TEST(RequestRates, AnAddressDoesNotPayForAnother) {
  RequestRates rates;
  EXPECT_EQ(asked_within(rates, "a", 0, 1), 100);
  EXPECT_FALSE(rates.may_ask("a", 0));
  EXPECT_TRUE(rates.may_ask("b", 0));
}

TEST(RequestRates, WhoWasSilentIsForgottenAndWhoWasNotIsNot) {
  RequestRates rates;
  asked_within(rates, "a", 0, 1);
  rates.tick(999);
  EXPECT_EQ(rates.size(), 1U);
  rates.tick(1'000);
  EXPECT_EQ(rates.size(), 0U);
}

}  // namespace
}  // namespace topod::net
