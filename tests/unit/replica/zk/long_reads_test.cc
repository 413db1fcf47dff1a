// Long replies to ZooKeeper clients that take several turns, or share the blocks of an index.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/proto/encode.h"
#include "tests/unit/replica/replica_driver.h"

namespace topod::replica {
namespace {

class ReadsInPieces : public testing::Test {
 protected:
  static constexpr int32_t kZnodes = 20'000;

  ReadsInPieces() {
    const std::vector<AclEntry> acl = {{kPermAll, "world", "anyone"}};
    std::string multi;
    for (int32_t i = 1; i <= kZnodes; ++i) {
      const std::string path = "/" + name_of(i);
      multi += encode(MultiHeader{static_cast<int32_t>(OpCode::kCreate), false, -1});
      multi += encode(CreateRequest{.path = path, .data = "", .acl = acl, .flags = 1}, false);
      if (i % 2'000 != 0) continue;
      driver_.request(owner_, i, OpCode::kMulti,
                      std::exchange(multi, {}) + encode(MultiHeader::end()));
      driver_.flush();
    }
    driver_.xids(owner_);
  }
  static std::string name_of(int32_t number) {
    return std::string(60, 'e') + std::to_string(100'000 + number);
  }
  Reply await_reply(ConnectionId client) {
    for (int turn = 0; turn < 100; ++turn) {
      if (auto reply = driver_.next_reply(client)) return std::move(*reply);
      driver_.drain(client);
      driver_.advance(10);
      driver_.flush();
    }
    ADD_FAILURE() << "no reply";
    return {};
  }

  ReplicaDriver driver_;
  ConnectionId owner_ = driver_.connect();
};

TEST_F(ReadsInPieces, KeepTheOrderOfTheirConnectionsAndShowNoLaterWrite) {
  const ConnectionId other = driver_.connect();
  driver_.request(owner_, 1, OpCode::kGetEphemerals, encode(PathRequest{"/"}));
  driver_.create(owner_, 2, "/later", CreateMode::kEphemeral);
  const std::string list =
      encode(MultiHeader{static_cast<int32_t>(OpCode::kGetChildren), false, -1}) +
      encode(PathWatchRequest{"/", false});
  driver_.request(other, 1, OpCode::kMultiRead, list + list + encode(MultiHeader::end()));
  driver_.exists(other, 2, "/");
  const Reply ephemerals = await_reply(owner_);
  EXPECT_EQ(ephemerals.xid, 1);
  EXPECT_EQ(JuteReader(ephemerals.body).read_int(), kZnodes);
  EXPECT_EQ(await_reply(owner_).xid, 2);
  const Reply lists = await_reply(other);
  EXPECT_EQ(lists.xid, 1);
  EXPECT_GT(lists.body.size(), size_t{2} * kZnodes * name_of(1).size());
  EXPECT_EQ(await_reply(other).xid, 2);
}

TEST_F(ReadsInPieces, AListingOfSharedBlocksArrivesWhole) {
  driver_.request(owner_, 1, OpCode::kGetChildren, encode(PathWatchRequest{"/", false}));
  std::string expected;
  JuteWriter out(expected);
  out.write_int(kZnodes + 1);
  for (int32_t i = 1; i <= kZnodes; ++i) out.write_string(name_of(i));
  out.write_string("zookeeper");
  EXPECT_TRUE(await_reply(owner_).body == expected);
}

}  // namespace
}  // namespace topod::replica
