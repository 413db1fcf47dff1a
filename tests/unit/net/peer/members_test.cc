// Members that join, leave and move while the mesh runs, and guests.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "server/net/peer/mesh.h"
#include "tests/unit/net/peer/world.h"

namespace topod::net {
namespace {

using loop::PeerState;
using testing::HasSubstr;

// Of servers 1 and 2.
bool are_linked(const PeerNode& one, const PeerNode& two) {
  return one.told.linked(2) && two.told.linked(1);
}

// What `options` says of the others.
std::vector<PeerMember> others(const PeerWorld& world, uint32_t self) {
  return world.options(self).members;
}

TEST(PeerMembers, AMemberThatJoinsIsDialedAndOneThatLeavesKeepsItsLink) {
  PeerWorld world(2);
  PeerOptions alone = world.options(1);
  alone.members.clear();
  alone.voters_hash = 6;  // as its file may say
  PeerOptions blind = world.options(2);
  blind.members = {{ServerId(1), {}}};
  PeerNode& one = world.start(std::move(alone));
  PeerNode& two = world.start(std::move(blind));
  EXPECT_TRUE(one.mesh.peers().empty());
  one.mesh.set_members(others(world, 1));
  ASSERT_TRUE(world.run_until([&] { return are_linked(one, two); }));
  one.mesh.set_members({});
  ASSERT_TRUE(world.settle(one, two));
  EXPECT_TRUE(are_linked(one, two));
  // Then it is a stranger.
  one.mesh.close(one.told.links.at(2), "test");
  ASSERT_TRUE(world.run_until([&] { return one.told.disconnected == 1; }));
  EXPECT_TRUE(one.mesh.peers().empty());
}

TEST(PeerMembers, AMemberThatMovesIsFoundAtItsNewAddress) {
  PeerWorld world(2);
  PeerOptions outdated = world.options(1);
  outdated.members.front().addresses = {{"127.0.0.1", 1}};
  PeerOptions blind = world.options(2);
  blind.members.front().addresses.clear();
  PeerNode& one = world.start(std::move(outdated));
  PeerNode& two = world.start(std::move(blind));
  ASSERT_TRUE(world.run_until(
      [&] { return stats_of(one.mesh.peers(), 2).last_error.starts_with("cannot connect"); }));
  one.mesh.set_members(others(world, 1));
  EXPECT_TRUE(world.run_until([&] { return are_linked(one, two); }));
}

TEST(PeerMembers, WhoDoesNotKnowTheLevelOfTheEnsembleIsToldToUpgrade) {
  PeerWorld world(2);
  PeerNode& one = world.start(world.options(1));
  one.mesh.require_level(13);
  PeerNode& two = world.start(world.options(2));
  const auto is_told = [](const PeerNode& node, uint32_t other) {
    const std::string why = stats_of(node.mesh.peers(), other).last_error;
    return why.find("server 2 knows feature level 12") != std::string::npos;
  };
  EXPECT_TRUE(world.run_until([&] { return is_told(one, 2) && is_told(two, 1); }));
  EXPECT_FALSE(are_linked(one, two));
}

TEST(PeerMembers, AGuestIsLetInOnlyWhereGuestsAreAndOnlyWithTheSecret) {
  struct Case {
    bool accepts_guests;
    std::string secret;
  };
  for (const Case& each : {Case{true, "shared"}, Case{false, "shared"}, Case{true, ""}}) {
    PeerWorld world(2);
    PeerOptions host = world.options(1);
    host.members.clear();
    host.accepts_guests = each.accepts_guests;
    host.secrets.own = config::Secret(each.secret);
    PeerOptions guest = world.options(2);
    guest.secrets.own = host.secrets.own;
    PeerNode& one = world.start(std::move(host));
    PeerNode& two = world.start(std::move(guest));
    if (each.accepts_guests && !each.secret.empty()) {
      ASSERT_TRUE(world.run_until([&] { return are_linked(one, two); }));
      EXPECT_EQ(stats_of(one.mesh.peers(), 2).state, PeerState::kLinked);
    } else {
      ASSERT_TRUE(world.run_until([&] { return one.mesh.refusals().count > 0; }));
      EXPECT_THAT(one.mesh.refusals().last, HasSubstr("is not in the member list"));
    }
  }
}

}  // namespace
}  // namespace topod::net
