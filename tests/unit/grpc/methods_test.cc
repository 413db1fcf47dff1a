#include "server/grpc/methods.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace topod::grpc {
namespace {

TEST(EtcdMethods, AreFoundByThePathOfTheCall) {
  EXPECT_EQ(method_of("/etcdserverpb.KV/Range"), replica::EtcdMethod::kRange);
  EXPECT_EQ(method_of("/etcdserverpb.Maintenance/Alarm"), replica::EtcdMethod::kAlarm);
}

TEST(EtcdMethods, OneThatIsNotServedIsRefusedWithWhatThereIsInstead) {
  const auto add = method_of("/etcdserverpb.Cluster/MemberAdd");
  ASSERT_FALSE(add.has_value());
  EXPECT_EQ(add.error().code, etcd::kUnimplemented);
  EXPECT_THAT(add.error().text, testing::HasSubstr("topoctl member"));
  const auto unknown = method_of("/" + std::string(10'000, 'x'));
  ASSERT_FALSE(unknown.has_value());
  EXPECT_EQ(unknown.error().code, etcd::kUnimplemented);
  EXPECT_LT(unknown.error().text.size(), 200U);
}

TEST(EtcdMethods, ThoseOfClientsThatTidyUpAndOfProbesAreServed) {
  EXPECT_EQ(method_of("/etcdserverpb.KV/Compact"), replica::EtcdMethod::kCompact);
  EXPECT_EQ(method_of("/grpc.health.v1.Health/Check"), replica::EtcdMethod::kHealth);
}

TEST(EtcdMethods, WhoAsksForATokenIsToldToGoOnWithoutOne) {
  const auto refused = method_of("/etcdserverpb.Auth/Authenticate");
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, etcd::kFailedPrecondition);
  EXPECT_EQ(refused.error().text, "etcdserver: authentication is not enabled");
}

}  // namespace
}  // namespace topod::grpc
