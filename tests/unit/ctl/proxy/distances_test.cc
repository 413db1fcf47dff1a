#include "tools/ctl/proxy/core/distances.h"

#include <gtest/gtest.h>

namespace topod::ctl::proxy {
namespace {

TEST(ProxyDistances, OnlyMembersThatMayBeClearlyNearerAreProbed) {
  using namespace std::chrono_literals;
  Distances<int> distances;
  const Distances<int>::Time now;
  EXPECT_FALSE(distances.may_be_nearer(1, 300us, now));
  EXPECT_TRUE(distances.may_be_nearer(1, 2ms, now));
  distances.note(1, 30ms, now);
  EXPECT_FALSE(distances.may_be_nearer(1, 33ms, now));
  EXPECT_TRUE(distances.may_be_nearer(1, 60ms, now));
  distances.avoid(1, now);
  distances.note(1, 30ms, now);
  EXPECT_FALSE(distances.may_be_nearer(1, 60ms, now));
  EXPECT_TRUE(distances.may_be_nearer(1, 60ms, now + Distances<int>::kMemory));
}

}  // namespace
}  // namespace topod::ctl::proxy
