#include "server/monitor/recorder.h"

#include <sstream>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

#include "server/monitor/slow_turns.h"
#include "tests/unit/replica/replica_driver.h"
#include "tests/unit/state/state_driver.h"

namespace topod::monitor {
namespace {

using record::Json;

constexpr int64_t kNoonMs = 1'797'940'800'000;

// A replica with clients, under a recorder whose clock the test sets.
class RecorderTest : public testing::Test, system::Clock {
 protected:
  [[nodiscard]] Moment now() const override { return now_; }

  void pass(int64_t ms, int64_t tick_ms = 100) {
    for (int64_t passed = 0; passed < ms; passed += tick_ms) {
      now_.monotonic_us += tick_ms * 1'000;
      now_.wall_ms += tick_ms;
      recorder_.tick(now_, has_leader_, cpu_us_, 100);
    }
  }
  ConnectionId connect(const std::string& address) {
    const ConnectionId id = driver_.open(address);
    driver_.send_connect(id, 0, {});
    driver_.flush();
    return id;
  }
  void drop(ConnectionId id) {
    meters_.client_closes(id);
    driver_.drop(id);
  }
  // Those of `past` that have this key.
  [[nodiscard]] std::vector<Json> with(const char* key, int64_t since_ms = 0) const {
    std::vector<Json> found;
    std::istringstream in(recorder_.past(since_ms, now_));
    for (std::string line; std::getline(in, line);) {
      if (const Json json = Json::parse(line); json.contains(key)) found.push_back(json);
    }
    return found;
  }
  [[nodiscard]] static Json client_in(const Json& line, const std::string& who) {
    for (const Json& client : line.value("clients", Json::array())) {
      if (client["who"] == who) return client;
    }
    return Json::object();
  }
  Reading read() {
    Reading reading = reading_;
    reading.stats.now = now_;
    reading.stats.requests = driver_.replica().clients().request_stats();
    return reading;
  }

  Moment now_{.monotonic_us = 1'000'000, .wall_ms = kNoonMs + 50};
  bool has_leader_ = true;
  int64_t cpu_us_ = 0;
  Reading reading_;
  config::Config config_;
  replica::ReplicaDriver driver_;
  record::RecorderStore record_;
  record::LogCopy log_copy_{record_, *this, 3};
  Meters meters_{driver_.replica(), 3, limits::kMaxFrameBytes, 0};
  Recorder recorder_{{config_, record_, log_copy_, meters_, [this] { return read(); }}};
};

TEST_F(RecorderTest, ShortStallsAreSummed) {
  pass(1'100, 110);
  EXPECT_EQ(recorder_.stalled_ms(), 0);
  pass(4'000, 500);
  EXPECT_EQ(recorder_.stalled_ms(), 3'200);
  EXPECT_EQ(with("open").at(0)["stalls"], 8);
  EXPECT_EQ(with("open").at(0)["stalledMs"], 3'200);
  EXPECT_EQ(recorder_.pauses(), 0U);
  pass(3'000, 1'500);
  EXPECT_EQ(recorder_.pauses(), 2U);
}

TEST_F(RecorderTest, MinutesEndWithThoseOfTheClockAndTheUnfinishedOneIsTold) {
  pass(130'000);
  const auto lines = with("s");
  ASSERT_EQ(lines.size(), 4U);
  EXPECT_EQ(lines[1]["t"], kNoonMs + 60'050);
  EXPECT_EQ(lines[1]["s"], 60);
  EXPECT_FALSE(lines[1].contains("open") || lines[1].contains("requests"));
  EXPECT_EQ(lines[2]["open"], true);
  EXPECT_EQ(lines[2]["s"], 10);
  EXPECT_EQ(lines[3]["look"], true);
  EXPECT_EQ(with("s", -20'000).size(), 3U);
  EXPECT_EQ(with("now").at(0)["since"], kNoonMs + 50);
}

TEST_F(RecorderTest, EachRequestCountsOnceWhateverHappensToItsConnection) {
  const ConnectionId stays = connect("10.0.0.1");
  int requests = 1;
  for (int round = 0; round < 40; ++round) {
    const ConnectionId goes = connect("10.0.0.2");
    for (const ConnectionId id : {stays, goes}) driver_.exists(id, round, "/");
    if (round % 7 == 0) driver_.replica().clients().reset_connection_stats();
    if (round % 2 == 0) pass(1'300);
    drop(goes);
    requests += 3;
  }
  pass(40'000);
  const Json minute = with("s").at(0);
  EXPECT_EQ(minute["requests"], requests);
  EXPECT_EQ(minute["read"][0], 80);
  const Json one = client_in(minute, "10.0.0.1");
  EXPECT_EQ(one["requests"], 41);
  EXPECT_EQ(one["mostly"], "exists");
  EXPECT_EQ(one["session"], system::hex(driver_.session(stays).value()));
  const Json other = client_in(minute, "10.0.0.2");
  EXPECT_EQ(other["requests"], 80);
  EXPECT_EQ(other["new"], 40);
  EXPECT_EQ(other["left"], 40);
  EXPECT_FALSE(other.contains("sessions"));
}

TEST_F(RecorderTest, HeavyWritersAreRecordedWithTheirOwnPaths) {
  const ConnectionId writer = connect("10.0.0.1");
  const ConnectionId retrier = connect("10.0.0.2");
  const ConnectionId healthy = connect("10.0.0.3");
  driver_.create(writer, 1, "/state");
  for (int xid = 2; xid < 122; ++xid) {
    driver_.exists(writer, xid, "/other");
    driver_.exists(writer, xid, "/other");
    driver_.set_data(writer, xid, "/state", std::string(10'000, 'x'));
    driver_.create(retrier, xid, "/missing/child");
    driver_.create(healthy, xid, fmt::format("/job{}/child", xid));
    driver_.create(healthy, xid, fmt::format("/job{}", xid));
    driver_.flush();
  }
  EXPECT_THAT(recorder_.writers().bytes, testing::IsEmpty());
  pass(60'000);
  const Json writers = with("writers").at(0)["writers"];
  ASSERT_EQ(writers.size(), 2U);
  EXPECT_EQ(
      writers[0],
      (Json{{"who", "10.0.0.2"}, {"failed", 120}, {"op", "create"}, {"path", "/missing/child"}}));
  EXPECT_EQ(writers[1]["who"], "10.0.0.1");
  EXPECT_EQ(writers[1]["op"], "setData");
  EXPECT_EQ(writers[1]["path"], "/state");
  EXPECT_NEAR(recorder_.writers().bytes.at("10.0.0.1"), 20'000, 100);
  EXPECT_THAT(recorder_.writers().failed, testing::ElementsAre(testing::Pair("10.0.0.2", 2)));
  pass(60'000);
  EXPECT_THAT(recorder_.writers().failed, testing::IsEmpty());
}

TEST_F(RecorderTest, AClientsNameHasNoSecretAndShowsWhereItIsCut) {
  const ConnectionId bare = connect("10.0.0.1");
  const ConnectionId lengthy = connect("10.0.0.2");
  driver_.authenticate(bare, 1, "digest", "token");
  driver_.authenticate(lengthy, 1, "digest", std::string(200, 'a') + ":password");
  pass(5'000);
  const Json look = with("look").at(0);
  EXPECT_FALSE(client_in(look, "10.0.0.1 digest").empty()) << look;
  EXPECT_THAT(look.dump(), testing::HasSubstr("aaa...\""));
}

TEST_F(RecorderTest, WhoClosesHisSessionHasNotLeftIt) {
  const ConnectionId id = connect("10.0.0.1");
  driver_.request(id, 1, OpCode::kCloseSession);
  driver_.flush();
  meters_.client_closes(id);
  pass(5'000);
  EXPECT_FALSE(with("look").at(0).contains("left"));
}

TEST_F(RecorderTest, WhatIsHeldIsNotAddedUpAndAClientIsNamedWithoutItsSecret) {
  const ConnectionId id = connect("10.0.0.1");
  driver_.authenticate(id, -4, "digest", "report:secret");
  for (int node = 1; node <= 3; ++node) {
    driver_.create(id, node, "/lock-", CreateMode::kEphemeralSequential);
    driver_.exists(id, node + 10, "/absent" + std::to_string(node), true);
  }
  driver_.flush();
  meters_.state_replaced(driver_.replica().state(), 0);
  meters_.client_refused("10.0.0.9", "maxClientCnxns");
  pass(60'000);
  const Json minute = with("s").at(0);
  const Json client = client_in(minute, "10.0.0.1 digest:report");
  EXPECT_EQ(client["sessions"], 1);
  EXPECT_EQ(client["watches"], 3);
  EXPECT_EQ(client["znodes"], 3);
  EXPECT_EQ(client["locks"], 1);
  EXPECT_EQ(client_in(minute, "10.0.0.9")["refused"], 1);
}

TEST_F(RecorderTest, DeniedRequestsAreRecordedWithClientAndTruncatedPath) {
  const ConnectionId id = connect("10.0.0.1");
  const auto ask = [&](const state::Request& request) {
    driver_.request(id, 1, request.op, request.body);
    driver_.flush();
  };
  const auto failure = [&] {
    pass(5'000);
    return with("look").at(0).at("failures").at(0);
  };
  for (const char* path : {"/a", "/a/b", "/a/b/c"}) ask(state::create(path));
  ask(state::create("/a/b/c/d", "", {.acl = {{kPermAdmin, "world", "anyone"}}}));
  ask(state::set_data("/a/b/c/d", ""));
  driver_.get_data(id, 1, "/a/b/c/d");
  EXPECT_EQ(failure().dump(),
            R"({"what":"noAuth","who":"10.0.0.1","count":2,"op":"getData","path":"/a/b/c"})");
  ask(state::multi({state::set_data("/a/b/c/d", "")}));
  EXPECT_EQ(failure().at("path"), "/a/b/c");
  ask(state::multi({state::set_data("/a", ""), state::set_data("/a/b/c/d", "")}));
  ask(state::multi({state::set_data("/absent", "")}));
  EXPECT_EQ(failure().dump(),
            R"({"what":"noAuth","who":"10.0.0.1","count":1,"op":"setData","path":"/a/b/c"})");
  EXPECT_EQ(with("open").at(0).at("failures").at(0).at("count"), 4);
  EXPECT_EQ(meters_.failure_counts().denied, 4U);
}

TEST_F(RecorderTest, OnlyErrorsThatNoRecipeExpectsAreFailures) {
  const ConnectionId id = connect("10.0.0.1");
  for (const state::Request& request :
       {state::create("/a"), state::create("/a"), state::set_data("/absent", ""),
        state::create("/a/b", "", {.acl = {{kPermAll, "auth", ""}}})}) {
    driver_.request(id, 1, request.op, request.body);
    driver_.flush();
  }
  pass(5'000);
  EXPECT_EQ(with("look").at(0).at("failures").dump(),
            R"([{"what":"invalid_acl","who":"10.0.0.1","count":1,"op":"create","path":"/a/b"}])");
}

TEST_F(RecorderTest, TheMetricsHaveTheMainClientsOfTheLastTenMinutes) {
  for (const char* address : {"a", "a", "b", "c"}) meters_.client_refused(address, "maxCnxns");
  meters_.session_expired({.session = {}, .client = "a", .is_loss = true, .path = "/a/b/c/d"});
  meters_.session_expired({.session = {}, .client = "b", .is_loss = false});
  const auto recent = [&] {
    std::string text;
    for (const auto& one : recorder_.recent_failures().most_frequent(1)) {
      text += fmt::format("{} {} {} {}; ", one.reason, one.client, one.path, one.count);
    }
    return text;
  };
  pass(590'000);
  EXPECT_EQ(recent(), "maxCnxns a  2; maxCnxns other  2; session_lost a /a/b/c 1; ");
  pass(15'000);
  EXPECT_EQ(recent(), "");
}

TEST_F(RecorderTest, AFloodOfStrangersHidesNoClientThatKeepsFailing) {
  const auto refuse = [&](const std::string& address, std::string_view subject) {
    meters_.note_failure(
        {.address = address, .why = "revoked", .reason = "certificate", .subject = subject});
  };
  for (int i = 0; i < 1'000; ++i) {
    refuse("stranger" + std::to_string(i), "");
    if (i % 50 == 0) refuse("10.0.0.5", "CN=vtgate");
    if (i % 400 == 0) pass(5'000);
  }
  for (const char* address : {"[::1]:40000", "[::1]:40001"}) {
    meters_.note_failure(
        {.kind = loop::Failure::Kind::kClone, .address = address, .server = ServerId(0)});
  }
  pass(105'000);
  const auto lines = with("s");
  const Json& failures = lines.at(0).at("failures");
  ASSERT_EQ(failures.size(), 6U);
  EXPECT_EQ(
      failures[0].dump(),
      R"({"what":"tls.certificate","who":"10.0.0.5 x509:CN=vtgate","count":20,"why":"revoked",)"
      R"("firstMs":5000,"lastMs":20000})");
  EXPECT_EQ(failures[1].dump(),
            R"({"what":"clone","who":"::1","count":2,"server":0,"lastMs":20000})");
  EXPECT_FALSE(lines.at(1).contains("failures"));
}

TEST_F(RecorderTest, ALookAtManyConnectionsIsSpreadOverItsTicks) {
  constexpr size_t kConnections = 20'000;
  for (size_t i = 0; i < kConnections; ++i) {
    const ConnectionId id(1'000 + i);
    driver_.replica().open_connection(id, "10.0.0.1", 1, {}, now_);
    driver_.replica().clients().by_id().at(id)->usage.asked(1);
  }
  const auto unvisited = [&] {
    return std::ranges::count_if(driver_.replica().clients().by_id(),
                                 [](const auto& one) { return one.second->usage.requests > 0; });
  };
  for (int tick = 0; tick < 50; ++tick) {
    const auto before = unvisited();
    pass(100);
    EXPECT_LE(before - unvisited(), 2 * kConnections / 50) << tick;
  }
  EXPECT_EQ(with("look").at(0)["requests"], kConnections);
}

TEST_F(RecorderTest, StatsAreThoseOfTheirOwnMinute) {
  reading_.stats.flushes.duration_us.add(1'900'000);
  reading_.rejections["maxClientCnxns"] = 5;
  has_leader_ = false;
  pass(3'000);
  has_leader_ = true;
  recorder_.turn_took(30'000'000);
  pass(57'000);
  reading_.stats.flushes.duration_us.add(900);
  pass(60'000);
  const auto lines = with("s");
  EXPECT_EQ(lines[0]["flush"], Json({1, 1'900, 1'900}));
  EXPECT_EQ(lines[0]["refused"], Json({{"maxClientCnxns", 5}}));
  EXPECT_EQ(lines[0]["noLeaderMs"], 3'000);
  EXPECT_EQ(lines[0]["busy"], 50);
  EXPECT_EQ(lines[1]["flush"], Json({1, 2, 2}));
  for (const char* key : {"refused", "noLeaderMs", "busy"}) EXPECT_FALSE(lines[1].contains(key));
  EXPECT_EQ(recorder_.a_minute_ago().stats.flushes.duration_us.count(), 1U);
}

TEST_F(RecorderTest, AJumpOfTheClockEndsTheMinuteAndAPauseIsTold) {
  pass(20'000);
  now_.wall_ms += 3'600'000;
  pass(100);
  pass(3'000, 3'000);
  const auto events = with("event");
  ASSERT_EQ(events.size(), 2U);
  EXPECT_EQ(events[0]["event"], "clock.jumped");
  EXPECT_EQ(events[0]["ms"], 3'600'000);
  EXPECT_EQ(events[1]["event"], "paused");
  EXPECT_EQ(events[1]["ms"], 3'000);
  EXPECT_EQ(with("s", -10'000).at(0)["s"], 20.1);
}

TEST_F(RecorderTest, ALoopThatHasWorkedWasNotPaused) {
  pass(100);
  cpu_us_ += 2'900'000;
  pass(3'000, 3'000);
  EXPECT_THAT(with("event"), testing::IsEmpty());
}

TEST_F(RecorderTest, ASlowTurnIsRecordedWithItsRequestAndClient) {
  const ConnectionId id = connect("10.0.0.7");
  int reads = 0;
  SlowTurns turns(driver_.replica(), [&] {
    ++reads;
    return cpu_us_;
  });
  const auto turn = [&](int64_t ms, int64_t cpu_ms, const loop::SlowestRequest& request,
                        const replica::HeaviestEntry& entry) {
    const int64_t began_us = now_.monotonic_us;
    now_.monotonic_us += ms * 1'000;
    cpu_us_ += cpu_ms * 1'000;
    turns.turn_ended(began_us, now_.monotonic_us, request, entry);
  };
  for (int i = 0; i < 100; ++i) turn(1, 1, {}, {});
  EXPECT_LE(reads, 11) << "short turns share a system call";
  turn(50, 50, {}, {});
  turn(900, 3, {}, {});
  EXPECT_THAT(with("event"), testing::IsEmpty());

  const auto children = static_cast<int32_t>(OpCode::kGetChildren);
  entry::Entry entry;
  entry.mutable_write()->set_op(static_cast<int32_t>(OpCode::kMulti));
  entry.mutable_write()->set_session(0x1f);
  entry.mutable_write()->set_connection(id.value());
  entry.mutable_origin()->set_server(2);
  turn(200, 200, {190, id, children}, {});
  turn(400, 400, {4, id, children}, replica::HeaviestEntry::of(entry, 50'000, true));
  turn(800, 800, {}, replica::HeaviestEntry::of(entry, 50'000, false));
  turn(1'600, 1'600, {4, id, children}, {});
  std::vector<std::string> causes;
  for (const Json& event : with("request")) {
    EXPECT_EQ(event["event"], "loop.busy");
    causes.push_back(event["cpuMs"].dump() + " " + event["request"].get<std::string>() + " " +
                     event["client"].get<std::string>());
  }
  EXPECT_THAT(causes,
              testing::ElementsAre("200 getChildren 10.0.0.7", "400 multi 10.0.0.7",
                                   "800 multi session 0x1f of server 2", "1600 unknown unknown"));
}

}  // namespace
}  // namespace topod::monitor
