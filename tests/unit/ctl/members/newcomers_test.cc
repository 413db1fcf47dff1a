#include "tools/ctl/members/newcomers.h"

#include <gtest/gtest.h>

#include "tests/unit/ctl/reports/reports.h"

namespace topod::ctl {
namespace {

std::vector<MemberReport> reports_with(const std::string& conf) {
  std::vector<MemberReport> reports(2);
  read_conf(conf + "serverId=1\n", reports[1]);
  return reports;
}

TEST(Newcomers, AGuestIsAddedAsAVoterWhereItsFileSaysThatItIs) {
  const auto reports = reports_with("guest.4=d:1:2:observer;d:2181\nguest.5=\n");
  EXPECT_EQ(with_line("4", reports), "4=d:1:2:participant;d:2181");
  EXPECT_EQ(with_line("server.4", reports), "4=d:1:2:participant;d:2181");
  EXPECT_EQ(with_line("5", reports), "5");
  EXPECT_EQ(with_line("6", reports), "6");
  EXPECT_EQ(with_line("4=e:1:2", reports), "4=e:1:2");
}

}  // namespace
}  // namespace topod::ctl
