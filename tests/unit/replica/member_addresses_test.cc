// Members tell each other where they serve clients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/replica/etcd/cluster.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

using ::testing::ElementsAre;

class MemberAddressesTest : public ::testing::Test {
 protected:
  void serve_at(int member, const std::string& plain, const std::string& secure = "") {
    peer::ClientAddresses& own = ensemble_.config(member).own_addresses;
    own.set_plain(plain);
    own.set_secure(secure);
    own.set_overrides_line(true);
  }
  void start_all() {
    for (int member = 1; member <= 3; ++member) {
      if (!ensemble_.is_up(member)) ensemble_.start(member);
    }
    ASSERT_TRUE(ensemble_.await_agreement());
    ensemble_.advance(1'000);
  }
  // The client URL of each member in the list of this one.
  std::vector<std::string> urls_at(int member, const ClientEndpoint& endpoint = {"http://own:1"}) {
    ReplicaConfig config = ensemble_.config(member);
    config.published = ensemble_.replica(member).published();
    const etcd::MemberListResponse list = members_of(config, endpoint);
    std::vector<std::string> urls;
    for (const etcd::Member& one : list.members()) {
      urls.push_back(one.client_urls().empty() ? "" : one.client_urls(0));
    }
    return urls;
  }

  MemberAddressesTest() {
    serve_at(1, "0.0.0.0:1001", "0.0.0.0:2001");
    serve_at(2, "front:1002", "front:2002");
    serve_at(3, "[fd00::3]:1003");
  }

  EnsembleDriver ensemble_;
};

TEST_F(MemberAddressesTest, EveryMemberListsTheRealAddressesOfAll) {
  start_all();
  for (int member = 1; member <= 3; ++member) {
    EXPECT_THAT(urls_at(member),
                ElementsAre("http://10.0.0.1:1001", "http://front:1002", "http://[fd00::3]:1003"));
  }
  EXPECT_THAT(urls_at(1, {"https://own:1"}),
              ElementsAre("https://10.0.0.1:2001", "https://front:2002", "http://[fd00::3]:1003"));
}

TEST_F(MemberAddressesTest, ZooKeeperClientsGetNoAddressesUnlessTheLinesHaveSome) {
  start_all();
  EXPECT_EQ(ensemble_.replica(1).published().ordinary.plain.find(';'), std::string::npos);
}

TEST_F(MemberAddressesTest, ARestartedMemberLearnsOfOneThatIsDownAndOfOneThatHasMoved) {
  start_all();
  ensemble_.crash(3);
  ensemble_.crash(1);
  ensemble_.start(1);
  ASSERT_TRUE(ensemble_.await_agreement());
  EXPECT_EQ(urls_at(1).at(2), "http://[fd00::3]:1003");
  serve_at(3, "moved:1003");
  start_all();
  EXPECT_EQ(urls_at(1).at(2), "http://moved:1003");
}

TEST_F(MemberAddressesTest, AMemberThatIsMovedWhileItIsDownHasTheAddressOfItsNewLine) {
  start_all();
  ensemble_.crash(3);
  const auto moved = state::parse_member(ServerId(3), "elsewhere:2888:3888;elsewhere:7").value();
  EXPECT_EQ(ensemble_.replica(1).member_addresses().resolve(moved).client, moved.client);
}

TEST_F(MemberAddressesTest, AWildcardInAMembersOwnLineIsReplacedByTheHostInThisServersFile) {
  for (int member = 1; member <= 3; ++member) {
    serve_at(member, "0.0.0.0:100" + std::to_string(member));
    ensemble_.config(member).members.at(static_cast<size_t>(member - 1)).lines =
        "server." + std::to_string(member) + "=0.0.0.0:2888:3888\n";
  }
  start_all();
  const auto stored = state::configuration_of(ensemble_.replica(1).state()).members;
  ASSERT_EQ(stored.size(), 3U);
  for (int member = 1; member <= 3; ++member) {
    const auto index = static_cast<size_t>(member - 1);
    const std::string url =
        "http://10.0.0." + std::to_string(member) + ":100" + std::to_string(member);
    EXPECT_EQ(urls_at(member % 3 + 1).at(index), url);
    EXPECT_EQ(urls_at(member).at(index),
              is_any_address(stored[index].addresses.front().host) ? "http://own:1" : url);
  }
  // Only the leader knows no other host for itself.
  EXPECT_EQ(std::ranges::count_if(
                stored, [](const auto& one) { return is_any_address(one.addresses.front().host); }),
            1);
}

TEST_F(MemberAddressesTest, NoAddressIsInventedForAnOlderMember) {
  ensemble_.set_filter([](int from, int /*to*/, peer::Message& message) {
    if (from == 3 && message.has_founded()) message.mutable_founded()->clear_client_addresses();
    return true;
  });
  start_all();
  EXPECT_EQ(urls_at(1).at(2), "");
  EXPECT_TRUE(ensemble_.replica(1).member_addresses().has_older_member());
  EXPECT_FALSE(ensemble_.replica(3).member_addresses().has_older_member());
}

TEST_F(MemberAddressesTest, TheLoopbackAddressOfAnotherMachineAndAMalformedOneAreNotListed) {
  serve_at(2, "127.0.0.1:1002");
  serve_at(3, "a\nserver.9=b:1");
  start_all();
  EXPECT_THAT(urls_at(1), ElementsAre("http://10.0.0.1:1001", "", ""));
}

TEST_F(MemberAddressesTest, AClientOfTheProxyGetsOnlyItsAddress) {
  start_all();
  EXPECT_THAT(urls_at(2, {"http://127.0.0.1:2180", true}),
              ElementsAre("", "http://127.0.0.1:2180", ""));
}

}  // namespace
}  // namespace topod::replica
