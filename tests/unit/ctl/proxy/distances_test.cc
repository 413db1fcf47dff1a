#include "tools/ctl/proxy/core/distances.h"

#include <gtest/gtest.h>

namespace topod::ctl::proxy {
namespace {

TEST(ProxyDistances, OnlyMembersThatMayBeClearlyNearerAreProbed) {
  Distances<int> distances;
  const int64_t now = 0;
  EXPECT_FALSE(distances.may_be_nearer(1, 300, now));
  EXPECT_TRUE(distances.may_be_nearer(1, 2'000, now));
  distances.note(1, 30'000, now);
  EXPECT_FALSE(distances.may_be_nearer(1, 33'000, now));
  EXPECT_TRUE(distances.may_be_nearer(1, 60'000, now));
  distances.avoid(1, now);
  distances.note(1, 30'000, now);
  EXPECT_FALSE(distances.may_be_nearer(1, 60'000, now));
  EXPECT_TRUE(distances.may_be_nearer(1, 60'000, now + Distances<int>::kMemoryMs));
}

}  // namespace
}  // namespace topod::ctl::proxy
