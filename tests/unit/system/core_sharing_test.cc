#include "server/system/core_sharing.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>

namespace topod::system {
namespace {

class SharedCore : public testing::Test, public Clock {
 protected:
  struct Load {
    bool has_more_work = true;
    size_t writes_in_flight = 1;
    uint64_t handshakes = 0;  // in each turn
  };

  [[nodiscard]] Moment now() const override { return {.monotonic_us = now_us_}; }

  // Runs turns of one millisecond, and returns how many of them have yielded.
  int yields_in(int turns, const Load& load) {
    yields_ = 0;
    for (int turn = 0; turn < turns; ++turn) {
      const int64_t began_us = now_us_;
      now_us_ += 1'000;
      handshakes_ += load.handshakes;
      sharing_.note_handshakes(handshakes_, now_us_);
      sharing_.turn_ended(began_us, now_us_, load.has_more_work, load.writes_in_flight);
    }
    return yields_;
  }

  int64_t now_us_ = 1'000'000;
  uint64_t handshakes_ = 0;
  int yields_ = 0;
  CoreSharing sharing_{*this, [this] { ++yields_; }};
};

TEST_F(SharedCore, IsYieldedOnlyByABusyLoopWithFewWrites) {
  EXPECT_EQ(yields_in(100, {}), 100);
  EXPECT_EQ(yields_in(100, {.has_more_work = false}), 0);
  EXPECT_EQ(yields_in(100, {.writes_in_flight = 1'000}), 0);
}

TEST_F(SharedCore, IsKeptDuringAStormOfHandshakesAndBrieflyAfterIt) {
  EXPECT_EQ(yields_in(3'000, {.handshakes = 1}), 0);
  EXPECT_EQ(yields_in(100, {}), 0);
  EXPECT_GT(yields_in(200, {}), 0);
}

TEST_F(SharedCore, IsYieldedSoonAfterASingleHandshake) {
  EXPECT_EQ(yields_in(1, {.handshakes = 1}), 0);
  EXPECT_GE(yields_in(100, {}), 90);
}

}  // namespace
}  // namespace topod::system
