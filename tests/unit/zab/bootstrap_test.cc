// When a server whose file names no others founds an ensemble alone.
#include "server/zab/bootstrap.h"

#include <gtest/gtest.h>

namespace topod::zab {
namespace {

constexpr int64_t kStepMs = 100;

Config lone_config() {
  Config config;
  config.self = ServerId(1);
  config.fresh_ensemble = EnsembleId(7);
  config.feature_level = kConfigurationLevel;
  config.members.emplace_back().id = config.self;
  return config;
}

class LoneFounder : public testing::Test {
 protected:
  LoneFounder() {
    journal_.start({});
    bootstrap_.start();
  }

  void wait(int64_t ms) {
    for (const int64_t end = now_ms_ + ms; now_ms_ < end; now_ms_ += kStepMs) {
      bootstrap_.tick(now_ms_);
    }
  }

  [[nodiscard]] bool has_founded() const { return membership_.ensemble() != EnsembleId{}; }

  Config config_ = lone_config();
  Output output_;
  Journal journal_{output_};
  Membership membership_{config_, journal_};
  Bootstrap bootstrap_{config_, journal_, membership_};
  int64_t now_ms_ = 1'000'000;
};

TEST_F(LoneFounder, FoundsWhenNobodyHasCalledForAWhile) {
  wait(4'000);
  EXPECT_FALSE(has_founded());
  wait(2'000);
  EXPECT_TRUE(has_founded());
}

// Its disk may be new and the others about to call: a stopped process does not hear them.
TEST_F(LoneFounder, DoesNotCountTheTimeInWhichItStoodStill) {
  wait(1'000);
  now_ms_ += 3'600'000;
  wait(1'000);
  EXPECT_FALSE(has_founded());
}

}  // namespace
}  // namespace topod::zab
