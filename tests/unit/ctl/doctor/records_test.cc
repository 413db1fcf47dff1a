// Records as they are read, and times as they are typed.
#include "tools/ctl/doctor/records.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "tools/ctl/base/moments.h"

namespace topod::ctl::doctor {
namespace {

TEST(Records, AnAnswerHasMinutesEventsAndTheLook) {
  const auto records =
      read_records(line_of({"h2:2181", 2, 200'000, 200'004}) +
                   R"({"now":200002,"server":2,"cell":"zone1","since":60000,"file":"/d/record"}
{"t":61000,"event":"flush.slow","ms":3000,"text":"a flush took long"}
{"t":60000,"s":60,"flush":[9,2,3000],"refused":{"quota":4},"clients":[{"who":"a","new":7}]}
{"t":180000,"s":20.002,"open":true,"role":"leader"}
{"t":195000,"s":5,"look":true,"requests":12}
)" + line_of({"h3:2181", 3, 200'000, 200'000, "connect: refused"}));
  ASSERT_EQ(records.size(), 2U);
  const Record& record = records[0];
  EXPECT_EQ(record.cell, "zone1");
  ASSERT_EQ(record.minutes.size(), 2U);
  EXPECT_EQ(record.minutes[0].flushes.max_ms, 3'000);
  EXPECT_EQ(record.minutes[0].refused.at("quota"), 4);
  EXPECT_EQ(record.minutes[0].clients.at(0).begun, 7);
  EXPECT_TRUE(record.minutes[1].is_open);
  EXPECT_EQ(record.minutes[1].to_ms, 200'002);
  EXPECT_EQ(record.events.at(0).number("ms"), 3'000);
  EXPECT_EQ(record.look.value().requests, 12);
  EXPECT_FALSE(records[1].is_told);
  EXPECT_EQ(records[1].server, 3);
  EXPECT_EQ(records[1].silent, "connect: refused");
  EXPECT_EQ(end_of(records), 200'002);
}

TEST(Records, TimesAreMovedByTheClockAndByItsJumps) {
  // It was right until 70,000, and has been 95 s ahead since.
  const auto records = read_records(line_of({"h:1", 1, 200'000, 200'001}) +
                                    R"({"now":295000,"since":96000}
{"t":1000,"text":"before"}
{"t":60000,"s":10}
{"t":165000,"event":"clock.jumped","ms":95000,"text":"jumped"}
{"t":165000,"s":15})");
  const Record& record = records.at(0);
  EXPECT_EQ(record.clock_ahead_ms, 95'000);
  EXPECT_EQ(record.since_ms, 1'000);
  EXPECT_EQ(record.events.at(0).at_ms, 1'000);
  EXPECT_EQ(record.events.at(1).at_ms, 70'000);
  EXPECT_EQ(record.minutes.at(0).from_ms, 60'000);
  EXPECT_EQ(record.minutes.at(1).from_ms, 70'000);
  EXPECT_EQ(record.minutes.at(1).json["t"], 70'000);
}

TEST(Records, WhatMovesFromAKilledServerIsCountedOnce) {
  const auto records = read_records(line_of({"h:1", 1, 200'000, 200'000}) + R"({"now":200000}
{"t":60000,"s":25,"open":true,"watches":90,"clients":[{"who":"a","sessions":600,"watches":90}]}
{"t":88000,"s":32}
)" + line_of({"h:2", 2, 200'000, 200'000}) +
                                    R"({"now":200000}
{"t":60000,"s":60,"clients":[{"who":"a","sessions":600,"watches":20}]})");
  const Minute& killed = records.at(0).minutes.at(0);
  EXPECT_EQ(killed.clients.at(0).sessions, 0);
  EXPECT_EQ(killed.clients.at(0).watches, 70);
  EXPECT_EQ(killed.watches, 70);
  EXPECT_EQ(records.at(1).minutes.at(0).clients.at(0).sessions, 600);
}

TEST(Records, CutAndForeignLinesAreSkippedAndWrongValuesAreNone) {
  const std::string deep = std::string(50'000, '[') + std::string(50'000, ']');
  const auto records = read_records("hello\n[1]\n{\"t\":1,\"s\":1,\"x\":" + deep + "}\n" +
                                    R"({"t":5000,"s":60,"server":4,"requests":1e300,"role":7}
{"t":6000,"s":-1,"flush":"slow","clients":[3,{"who":"[[[[[[[[[[","left":-2}],"linked":{}}
{"t":9000,"s":6)" + std::string(100, ' '));
  ASSERT_EQ(records.size(), 1U);
  EXPECT_EQ(records[0].server, 4);
  EXPECT_EQ(records[0].since_ms, 5'000);
  EXPECT_EQ(records[0].until_ms, 65'000);
  ASSERT_EQ(records[0].minutes.size(), 2U);
  EXPECT_GT(records[0].minutes[0].requests, 0);
  EXPECT_EQ(records[0].minutes[0].role, "");
  EXPECT_EQ(records[0].minutes[1].clients.at(0).left, 0);
  EXPECT_TRUE(read_records("This is no record.\n{}\n").empty());
}

}  // namespace
}  // namespace topod::ctl::doctor
