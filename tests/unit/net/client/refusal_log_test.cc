#include "server/net/client/refusal_log.h"

#include <gtest/gtest.h>

#include <optional>

namespace topod::net {
namespace {

TEST(RefusalLog, NamesEachAddressAndReasonOnceAMinute) {
  RefusalLog log;
  EXPECT_EQ(log.times_to_log("10.0.0.1", "silent", 0), 1U);
  EXPECT_EQ(log.times_to_log("10.0.0.1", "silent", 59'999), std::nullopt);
  EXPECT_EQ(log.times_to_log("10.0.0.1", "certificate", 59'999), 1U);
  EXPECT_EQ(log.times_to_log("10.0.0.2", "silent", 59'999), 1U);
  EXPECT_EQ(log.times_to_log("10.0.0.1", "silent", 60'000), 2U) << "those left out count, too";
  EXPECT_EQ(log.times_to_log("10.0.0.1", "silent", 60'001), std::nullopt);
}

TEST(RefusalLog, RemembersALimitedNumber) {
  RefusalLog log;
  for (size_t i = 0; i <= RefusalLog::kEntriesMax; ++i) {
    EXPECT_EQ(log.times_to_log(std::to_string(i), "silent", 0), 1U);
  }
  EXPECT_EQ(log.times_to_log("0", "silent", 0), 1U);
}

}  // namespace
}  // namespace topod::net
