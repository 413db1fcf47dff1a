// topoctl parses the status text that the server really prints.
#include <gtest/gtest.h>

#include "server/admin/text.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {
namespace {

loop::PeerStats peer_in(uint32_t id, loop::PeerState state) {
  loop::PeerStats peer;
  peer.server = ServerId(id);
  peer.state = state;
  return peer;
}

MemberReport parsed_status(const admin::Stats& stats) {
  MemberReport report;
  EXPECT_TRUE(
      read_srvr(admin::srvr_text("3.9.4-topod", stats) + admin::status_text(stats), report));
  return report;
}

TEST(StatusText, LinksAreParsed) {
  admin::Stats stats;
  stats.role = admin::Role::kFollower;
  stats.now.monotonic_us = 9'000'000;
  stats.peers = {peer_in(1, loop::PeerState::kLinked), peer_in(3, loop::PeerState::kConnecting),
                 peer_in(33, loop::PeerState::kWaiting)};
  stats.peers[0].address = "h1:2888";
  stats.peers[1].last_error = "h3:2888: Connection refused";
  stats.peers[1].links = 1;
  stats.peers[1].since_ms = 7'500;
  stats.peers[2].last_error = "h33:2888: server 33 has another secret: copy the file";
  stats.refused_peers.last = "h9: no certificate";

  const MemberReport report = parsed_status(stats);
  EXPECT_EQ(report.mode, "follower");
  ASSERT_EQ(report.peers.size(), 3U);
  EXPECT_TRUE(report.peers[0].is_linked);
  EXPECT_EQ(report.peers[1].id, 3);
  EXPECT_FALSE(report.peers[1].is_linked || report.peers[1].refusal);
  EXPECT_EQ(report.peers[1].lost_ms_ago, 1'500);
  EXPECT_FALSE(report.peers[2].lost_ms_ago);
  ASSERT_TRUE(report.peers[2].refusal);
  EXPECT_EQ(report.peers[2].refusal->why, "server 33 has another secret");
  EXPECT_EQ(report.peers[2].refusal->advice, "copy the file");
  EXPECT_EQ(report.last_refused, "Last refused: h9: no certificate");
  EXPECT_FALSE(report.is_given_up || report.own_znodes);
}

TEST(StatusText, ReasonsForNotServingAreParsed) {
  admin::Stats stats;
  stats.role = admin::Role::kLooking;
  stats.znodes = 42;
  stats.awaits_answers = true;
  EXPECT_EQ(parsed_status(stats).own_znodes, 42);
  stats.is_given_up = true;
  EXPECT_TRUE(parsed_status(stats).is_given_up);
}

}  // namespace
}  // namespace topod::ctl
