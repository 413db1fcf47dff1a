#include "tools/ctl/ui/changes.h"

#include <gmock/gmock.h>

namespace topod::ctl::ui {
namespace {

using testing::ElementsAre;

std::vector<std::string> told(const Changes& changes) {
  std::vector<std::string> list;
  const Json message = changes.message();
  for (const Json& event : message["list"]) {
    list.push_back(event["at"].dump() + " " + event["where"].get<std::string>() + " " +
                   event["what"].get<std::string>());
  }
  list.pop_back();  // that the watch began
  return list;
}

TEST(Changes, ThePastIsToldByTheTimesOfRecords) {
  Changes changes(50);
  changes.take("records", {{"a", {Fact::Kind::kPrimary, "customer/-80", "zone1-100", 70}}}, 100);
  EXPECT_THAT(told(changes), ElementsAre("70 customer/-80 has the primary zone1-100"));
}

TEST(Changes, AreDifferencesBetweenTwoMoments) {
  Changes changes(0);
  const Fact primary{Fact::Kind::kPrimary, "customer/-80", "zone1-100", 0};
  const Fact lock{Fact::Kind::kLock, "orders", "for Reshard by me@here", 0};
  const Fact server{Fact::Kind::kServer, "server 1 of zone1", "serves", 0};
  changes.take("all", {{"primary", primary}, {"server", server}}, 1);
  EXPECT_THAT(told(changes), ElementsAre());
  Fact moved = primary;
  moved.value = "zone2-200";
  changes.take("all", {{"primary", moved}, {"server", server}, {"lock", lock}}, 2);
  Fact silent = server;
  silent.value = "silent";
  changes.take("all", {{"primary", moved}, {"server", silent}}, 3);
  EXPECT_THAT(
      told(changes),
      ElementsAre("3 server 1 of zone1 became unavailable",
                  "3 orders is no longer locked for Reshard by me@here",
                  "2 customer/-80 has the primary zone2-200; the previous one was zone1-100",
                  "2 orders was locked for Reshard by me@here"));
}

}  // namespace
}  // namespace topod::ctl::ui
