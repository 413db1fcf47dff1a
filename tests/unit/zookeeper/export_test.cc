#include "tools/zookeeper/export.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/state/takeover.h"
#include "tests/unit/state/state_driver.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tools/zookeeper/conversion.h"
#include "tools/zookeeper/files.h"

namespace topod::zookeeper {
namespace {

using state::create;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int32_t kEphemeralFlag = 1;
constexpr int32_t kSequentialFlag = 2;
constexpr int32_t kContainerFlag = 4;
constexpr int32_t kTtlFlag = 5;

zab::Promises promises_of(uint32_t accepted, uint32_t current) {
  return {Epoch(accepted), Epoch(current), {}};
}

class ZookeeperExport : public ::testing::Test, protected state::StateDriver {
 protected:
  void write_all(const std::vector<state::Request>& requests) {
    for (const state::Request& request : requests) ASSERT_EQ(write(request), ErrorCode::kOk);
  }

  // Returns the state that a takeover makes of the export.
  state::State converted_again(const zab::Promises& promises) {
    EXPECT_TRUE(write_export(state, promises, folder_.path(), {}));
    const auto report = [](const std::string&) {};
    auto rebuilt = rebuild({folder_.path(), folder_.path()}, report);
    EXPECT_TRUE(rebuilt) << rebuilt.error().what;
    return convert(std::move(rebuilt).value(), report).value();
  }

  const storage::TemporaryFolder folder_;
};

TEST_F(ZookeeperExport, EveryKindOfZnodeKeepsItsDataStatAndAcl) {
  write_all({create("/null", std::nullopt), create("/queue"),
             create("/queue/n-", "first", {.flags = kSequentialFlag}),
             create("/queue/n-", "second", {.flags = kSequentialFlag}),
             state::remove("/queue/n-0000000000"), state::set_data("/queue", "changed"),
             create("/held", "", {.flags = kEphemeralFlag}),
             state::create_with(OpCode::kCreateContainer, "/container", kContainerFlag),
             state::create_with(OpCode::kCreateTtl, "/ttl", kTtlFlag, 600),
             state::set_acl("/queue", {{kPermRead, "ip", "10.0.0.0/8"}})});
  const state::State again = converted_again(promises_of(0, 0));
  for (const char* path :
       {"/null", "/queue", "/queue/n-0000000001", "/held", "/container", "/ttl"}) {
    SCOPED_TRACE(path);
    const state::NodeSlot slot = again.tree.find(path);
    ASSERT_NE(slot, state::kNoNode);
    const state::NodeFields found = again.tree.fields(slot);
    EXPECT_EQ(again.tree.data(slot), state.tree.data(state.tree.find(path)));
    EXPECT_EQ(again.tree.stat(slot), stat(path));
    EXPECT_EQ(found.kind, fields(path).kind);
    EXPECT_EQ(found.owner_or_ttl_ms, fields(path).owner_or_ttl_ms);
    EXPECT_EQ(found.children_created, fields(path).children_created);
    EXPECT_EQ(again.acls.get(found.acl), state.acls.get(fields(path).acl));
  }
  EXPECT_EQ(again.sessions.find(session)->timeout_ms, state.sessions.find(session)->timeout_ms);
  EXPECT_EQ(summarize_export(state, 1'000).first_ttl_node, "/ttl");
}

TEST_F(ZookeeperExport, OnlyTheZnodesOfTopodAreLeftOut) {
  write_all({create("/zookeeper/invitations"), create("/zookeeper/invitations/1"),
             create("/zookeeper/theirs"), create("/invitations")});
  const state::State again = converted_again(promises_of(0, 0));
  EXPECT_EQ(again.tree.find("/zookeeper/invitations"), state::kNoNode);
  EXPECT_NE(again.tree.find("/zookeeper/theirs"), state::kNoNode);
  EXPECT_NE(again.tree.find("/invitations"), state::kNoNode);
}

TEST_F(ZookeeperExport, ALaterEpochOutranksALongerLog) {
  const Zxid in_new_epoch = exported_zxid(state, promises_of(2, 2));
  write_all({create("/uncommitted")});
  EXPECT_LT(exported_zxid(state, promises_of(2, 0)), in_new_epoch);
}

TEST_F(ZookeeperExport, TheNextEpochOfZookeeperIsAboveEveryPromise) {
  converted_again(promises_of(7, 5));
  EXPECT_EQ(read_epoch(folder_.path(), kCurrentEpochName).value(), 5 << 8);
  const uint32_t accepted = read_epoch(folder_.path(), kAcceptedEpochName).value();
  EXPECT_GE(accepted, 8 << 8);
  EXPECT_EQ(exported_accepted_epoch(promises_of(5, 5)), accepted);
}

TEST_F(ZookeeperExport, TheSummaryNamesWhatZookeeperCannotKeep) {
  write_all({create("/large", "12345")});
  EXPECT_THAT(summarize_export(state, 4).losses,
              ElementsAre(HasSubstr("random password"), HasSubstr("such as /large")));
  close_session(session, connection);
  EXPECT_THAT(summarize_export(state, 5).losses, IsEmpty());
}

}  // namespace
}  // namespace topod::zookeeper
