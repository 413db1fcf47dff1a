#include "tools/ctl/top/view.h"

#include <gmock/gmock.h>

#include "tools/ctl/top/estimate.h"

namespace topod::ctl::top {
namespace {

Server with_clients(int64_t seconds, std::vector<doctor::ClientUse> clients) {
  Server server{"zone1", 1, "h:2181", doctor::Minute{}};
  server.time->to_ms = seconds * 1'000;
  server.time->clients = std::move(clients);
  return server;
}

TEST(Top, AClientIsAddedOverTheMembersEachByItsOwnTime) {
  View view{.servers = {with_clients(5, {{"a", "exists", "0x1", 50, 0, 0, 0, 0, 0, 1, 2},
                                         {"b", "ping", "0x2", 1, 0, 0, 0, 0, 0, 1, 900}}),
                        with_clients(10, {{"a", "getData", "0x3", 300, 0, 0, 0, 0, 0, 1, 2}})}};
  const Json first = to_json(view)["clients"][0];
  EXPECT_EQ(first["who"], "a");
  EXPECT_EQ(first["requestsPerSecond"], 40);
  EXPECT_EQ(first["watches"], 4);
  EXPECT_EQ(first["mostly"], "getData");
  EXPECT_FALSE(first.contains("session"));
  view.sorted_by = *measure_named("w");
  EXPECT_EQ(to_json(view)["clients"][0]["session"], "0x2");
  EXPECT_EQ(to_json(view)["clients"][0]["requestsPerSecond"], 0.2);
}

TEST(Top, AFullHourMeansTheMinuteThatBeginsThen) {
  doctor::Record record;
  record.is_told = true;
  for (const int64_t minute : {0, 1, 5}) {
    record.minutes.emplace_back().from_ms = minute * 60'000 + 80;
    record.minutes.back().to_ms = (minute + 1) * 60'000 + 80;
  }
  EXPECT_EQ(servers_at("", {record}, 60'000)[0].time->from_ms, 60'080);
  EXPECT_EQ(servers_at("", {record}, 180'000)[0].why, "no record");
  EXPECT_FALSE(servers_at("", {record}, 180'000)[0].time);
  EXPECT_TRUE(servers_at("", {record}, 363'000)[0].time) << "the next one has no look yet";
}

TEST(Top, WithoutARecordItIsWhatConnectionsHaveAskedMeanwhile) {
  const Sample before{0, {}, connections_in(" /[::1]:7[1](queued=0,recved=100,sent=9,sid=0x1)\n")};
  const Sample now{2'000,
                   {},
                   connections_in(" /[::1]:7[1](queued=0,recved=160,sent=9,sid=0x1,lop=GETD)\n"
                                  " /[::1]:8[1](queued=0,recved=2,sent=2,sid=0x2,lop=PING)\n"
                                  " /10.0.0.1:9[0](queued=0,recved=1,sent=0)\n"
                                  "](\n/[](\n/a[](recved=-1,=,sid\n")};
  const auto clients = estimate(before, now).clients;
  ASSERT_EQ(clients.size(), 1U);
  EXPECT_EQ(clients[0].who, "::1");
  EXPECT_EQ(clients[0].requests, 62);
  EXPECT_EQ(clients[0].begun, 1);
  EXPECT_EQ(clients[0].sessions, 2);
  EXPECT_EQ(clients[0].mostly, "GETD");
}

}  // namespace
}  // namespace topod::ctl::top
