// The verdicts on a quorum, for every graph of links. Real replicas show what the right one is.
#include "tools/ctl/members/quorum_check.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "tests/unit/ctl/reports/reports.h"
#include "tests/unit/replica/ensemble_driver.h"
#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/members/maintenance.h"

namespace topod::ctl {
namespace {

using BrokenLinks = std::vector<std::pair<uint32_t, uint32_t>>;

// Each bit of `graph` breaks one link.
BrokenLinks broken_links(uint32_t voters, uint32_t graph) {
  BrokenLinks broken;
  for (uint32_t one = 1; one <= voters; ++one) {
    for (uint32_t other = one + 1; other <= voters; ++other, graph >>= 1) {
      if ((graph & 1) != 0) broken.emplace_back(one, other);
    }
  }
  return broken;
}

status::Peer& add_peer(MemberReport& report, uint32_t id, bool has_link) {
  status::Peer& peer = *report.status.add_peers();
  peer.set_id(id);
  if (has_link) peer.set_state(status::Peer::LINKED);
  return peer;
}

// Only one end of each broken link has noticed, either by its silence or by its loss.
std::vector<MemberReport> reports_with(uint32_t voters, const BrokenLinks& broken) {
  MemberEntries members;
  for (uint32_t id = 1; id <= voters; ++id) members.Add()->set_id(id);
  std::vector<MemberReport> reports = healthy();
  reports.resize(voters, MemberReport(reports.back()));
  for (uint32_t id = 1; id <= voters; ++id) {
    reports[id - 1].id = id;
    *reports[id - 1].status.mutable_config()->mutable_members() = members;
  }
  for (const auto& [one, other] : broken) {
    const bool is_silent = (one + other) % 2 == 0;
    add_peer(reports[one - 1], other, is_silent);
    add_peer(reports[other - 1], one, true).set_is_silent(is_silent);
  }
  return reports;
}

bool replicas_elect_leader(uint32_t voters, const BrokenLinks& broken, const ServerIds& lost) {
  replica::EnsembleDriver ensemble({.voters = static_cast<int>(voters)});
  ensemble.start_all();
  EXPECT_TRUE(ensemble.await_agreement());
  for (const auto& [one, other] : broken)
    ensemble.cut(static_cast<int>(one), static_cast<int>(other));
  for (const uint32_t id : lost) ensemble.crash(static_cast<int>(id));
  ensemble.advance(1'000);
  return ensemble.await_leader();
}

TEST(QuorumCheck, AgreesWithRealReplicasOnEveryGraphOfThreeAndFiveVoters) {
  for (const uint32_t voters : {3U, 5U}) {
    // The links of a stopped member make no difference to the replicas.
    std::map<std::pair<BrokenLinks, ServerIds>, bool> elects;
    for (uint32_t graph = 0; graph < 1U << (voters * (voters - 1) / 2); ++graph) {
      const BrokenLinks broken = broken_links(voters, graph);
      const auto reports = reports_with(voters, broken);
      bool may_any_stop = true;
      for (uint32_t one = 1; one <= voters; ++one) {
        for (uint32_t other = one; other <= voters; ++other) {
          const ServerIds lost = {one, other};
          BrokenLinks rest = broken;
          std::erase_if(rest, [&](auto link) {
            return lost.contains(link.first) || lost.contains(link.second);
          });
          const auto [known, is_new] = elects.try_emplace({rest, lost});
          if (is_new) known->second = replicas_elect_leader(voters, rest, lost);
          ASSERT_EQ(why_not_stop(reports, lost).empty(), known->second)
              << voters << " voters without " << testing::PrintToString(lost) << " and the links "
              << testing::PrintToString(broken);
          if (one == other) may_any_stop &= known->second;
        }
      }
      const auto is_good = [](const Finding& finding) { return finding.id() == "good.quorum"; };
      ASSERT_EQ(std::ranges::any_of(diagnose(reports, false), is_good), may_any_stop)
          << testing::PrintToString(broken);
    }
  }
}

TEST(QuorumCheck, AnUnknownVoterIsNotTrustedIfTheStoppingMemberFindsItSilent) {
  std::vector<MemberReport> reports = {reports_with(3, {}).front()};
  add_peer(reports[0], 2, true);
  add_peer(reports[0], 3, true);
  EXPECT_EQ(why_not_stop(reports, {1}, QuorumCheck::Unknown::kHealthy), "");
  reports[0].status.mutable_peers(1)->set_is_silent(true);
  EXPECT_EQ(why_not_stop(reports, {1}, QuorumCheck::Unknown::kHealthy),
            "the remaining voters (server 2) are not a quorum: server 3 does not answer server 1");
  EXPECT_EQ(why_not_stop(reports, {3}, QuorumCheck::Unknown::kHealthy), "");
}

state::Configuration members(const ServerIds& ids) {
  std::string lines;
  for (const uint32_t id : ids) lines += fmt::format("server.{0}=h{0}:1:2\n", id);
  return state::parse_configuration(lines).value();
}

TEST(QuorumCheck, ANewVoterThatIsUnlinkedOrSilentCostsFaultTolerance) {
  const auto cost = [](const std::vector<MemberReport>& reports) {
    return actual_cost_of(reports, members({1, 2, 3}), members({2, 3, 4}));
  };
  const std::string drop = "fault tolerance drops from one to none: ";
  EXPECT_EQ(cost(reports_with(4, {})), "");
  EXPECT_EQ(cost(reports_with(4, {{1, 4}})), "");
  EXPECT_EQ(cost(reports_with(4, {{2, 3}})), "") << "no failure is tolerated before either";
  EXPECT_EQ(cost(reports_with(4, {{3, 4}})), drop + "servers 3 and 4 cannot reach each other");
  auto reports = reports_with(4, {});
  reports.pop_back();
  EXPECT_EQ(cost(reports), "") << "only this machine cannot ask server 4";
  reports[0].status.clear_peers();
  add_peer(reports[0], 4, true).set_is_silent(true);
  EXPECT_EQ(cost(reports), drop + "server 4 does not answer server 1");
}

TEST(QuorumCheck, ARemovalNeedsALinkedQuorumOfTheNewVoters) {
  const auto reports = reports_with(3, {{2, 3}});
  const state::Configuration all = members({1, 2, 3});
  EXPECT_EQ(why_not_change(reports, all, members({2, 3})),
            "the remaining voters (server 2, 3) are not a quorum: servers 2 and 3 cannot reach "
            "each other");
  EXPECT_EQ(why_not_change(reports, all, members({1, 2})), "");
  state::Configuration demoting = members({2, 3});
  demoting.members.back().role = state::MemberRole::kObserver;
  EXPECT_EQ(why_not_change(reports, all, demoting),
            "server 3 would have no leader: servers 2 and 3 cannot reach each other");
  EXPECT_EQ(why_not_change({}, all, members({2, 3})), "") << "no member can be asked";
}

}  // namespace
}  // namespace topod::ctl
