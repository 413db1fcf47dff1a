#include "server/state/attribute_paths.h"

#include <gtest/gtest.h>

#include "tests/unit/state/state_driver.h"

namespace topod::state {
namespace {

class CounterPath : public testing::Test, protected StateDriver {
 protected:
  void SetUp() override {
    state.feature_level = kCounterLevel;
    ASSERT_EQ(write(create("/q")), ErrorCode::kOk);
  }

  ErrorCode raise_to(std::string_view path, NullableBytes value) {
    return write(set_data(counter_path(path), value));
  }
};

TEST_F(CounterPath, NamesTheNextChildWithoutAnEvent) {
  ASSERT_EQ(raise_to("/q", "4294967296"), ErrorCode::kOk);
  EXPECT_TRUE(events().empty());
  EXPECT_EQ(fields("/q").pzxid, state.applied);
  EXPECT_EQ(state.changed, state.applied);
  EXPECT_EQ(stat("/q").version, 0);
  ASSERT_EQ(write(create("/q/n-", "", {.flags = 2})), ErrorCode::kOk);
  EXPECT_EQ(created_path(), "/q/n-4294967296");
}

TEST_F(CounterPath, NeverLowersACounter) {
  ASSERT_EQ(raise_to("/", "9"), ErrorCode::kOk);
  const Stat before = stat("/");
  ASSERT_EQ(raise_to("/", "8"), ErrorCode::kOk);
  EXPECT_EQ(stat("/"), before);
  EXPECT_EQ(fields("/").children_created, 9);
}

TEST_F(CounterPath, IsAnInvalidPathBelowItsLevel) {
  state.feature_level = kCounterLevel - 1;
  EXPECT_EQ(raise_to("/q", "5"), ErrorCode::kBadArguments);
  EXPECT_EQ(raise_to("/missing", "5"), ErrorCode::kBadArguments);
}

TEST_F(CounterPath, NeedsThePermissionsToCreateAndDelete) {
  for (int32_t perms = kPermAdmin; perms <= kPermAll; ++perms) {
    ASSERT_EQ(write(set_acl("/q", {{perms, "world", "anyone"}})), ErrorCode::kOk);
    const bool has_both = (perms & kPermCreate) != 0 && (perms & kPermDelete) != 0;
    EXPECT_EQ(raise_to("/q", "5"), has_both ? ErrorCode::kOk : ErrorCode::kNoAuth) << perms;
  }
}

TEST_F(CounterPath, RefusesBadRequests) {
  for (const char* value : {"", "x", "-1", " 1", "1.5", "4611686018427387905", "1e99"}) {
    EXPECT_EQ(raise_to("/q", value), ErrorCode::kBadArguments) << value;
  }
  EXPECT_EQ(raise_to("/q", std::nullopt), ErrorCode::kBadArguments);
  EXPECT_EQ(raise_to("/q/..", "5"), ErrorCode::kBadArguments);
  EXPECT_EQ(raise_to("/missing", "5"), ErrorCode::kNoNode);
  EXPECT_EQ(write(set_data(counter_path("/q"), "5", 0)), ErrorCode::kBadArguments);
  ASSERT_EQ(write(multi({set_data(counter_path("/q"), "5")})), ErrorCode::kOk);
  EXPECT_EQ(fields("/q").children_created, 0);
}

TEST_F(CounterPath, KeepsTheNamesOfLockKeysAtTenDigits) {
  ASSERT_EQ(write(create("/q/locks")), ErrorCode::kOk);
  EXPECT_EQ(raise_to("/q/locks", "10000000000"), ErrorCode::kBadArguments);
  EXPECT_EQ(raise_to("/q/locks", "4294967296"), ErrorCode::kOk);
  EXPECT_EQ(raise_to("/", "10000000000"), ErrorCode::kOk);
}

TEST_F(CounterPath, RefusesCountersThatTheServersUse) {
  skip_acl = true;
  ASSERT_EQ(write(create("/e", "", {.flags = 1})), ErrorCode::kOk);
  EXPECT_EQ(raise_to("/e", "5"), ErrorCode::kNoChildrenForEphemerals);
  EXPECT_EQ(raise_to("/zookeeper", "5"), ErrorCode::kNoAuth);
  EXPECT_EQ(raise_to("/zookeeper/quota", "5"), ErrorCode::kNoAuth);
}

}  // namespace
}  // namespace topod::state
