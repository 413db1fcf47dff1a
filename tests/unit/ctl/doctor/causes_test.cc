// What doctor makes of records.
#include "tools/ctl/doctor/causes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/diagnosis.h"

namespace topod::ctl::doctor {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr int64_t kJudgedMs = 10 * kDayMs;

// Of a single server that has run for long; `line` has what each minute says, by how long ago.
template <class Line>
std::vector<Finding> judged(int64_t minutes, const Line& line, const std::string& events = "") {
  std::string text = Json({{"now", kJudgedMs}, {"server", 1}, {"since", 1}}).dump() + "\n" + events;
  for (int64_t ago = minutes; ago >= 0; --ago) {
    Json json = line(std::max<int64_t>(ago, 1));
    json.update({{"t", kJudgedMs - ago * kMinuteMs}, {"s", 60}, {"role", "standalone"}});
    if (ago == 0) json.update({{"t", kJudgedMs - 5'000}, {"s", 5}, {"look", true}});
    text += "\n" + json.dump();
  }
  return diagnose(read_records(text), {}, {kJudgedMs - kRecentMs, kJudgedMs}, false);
}

std::vector<std::string> troubles(const std::vector<Finding>& findings) {
  std::vector<std::string> ids;
  for (const Finding& finding : findings) {
    if (finding.severity < Finding::Severity::kNote) ids.emplace_back(finding.id());
  }
  return ids;
}

TEST(Causes, AClientThatHadAsManySessionsADayAgoIsNoLeak) {
  const auto with = [](int64_t yesterday) {
    return judged(25 * 60, [yesterday](int64_t ago) {
      const int64_t held = ago > 60 ? yesterday : 900;
      return Json{{"sessions", held + 100}, {"clients", {{{"who", "a"}, {"sessions", held}}}}};
    });
  };
  EXPECT_THAT(troubles(with(500)), IsEmpty());
  const auto found = with(400);
  ASSERT_THAT(troubles(as_of_now(found)), ElementsAre("client.sessions"));
  EXPECT_EQ(found[0].what, "the client held 900 of 1000 sessions, up from 400");
  EXPECT_EQ(found[0].from_ms, kJudgedMs - 60 * kMinuteMs);
}

TEST(Causes, WhoFillsAQueueThatOthersEmptyDoesNotMakeTheTreeGrow) {
  const auto with = [](int64_t growth) {
    return judged(10, [growth](int64_t ago) {
      return Json{{"znodes", 50'000 - ago * growth},
                  {"added", 1'000},
                  {"clients", {{{"who", "a"}, {"znodes", 1'000}}}}};
    });
  };
  EXPECT_THAT(troubles(with(0)), IsEmpty());
  EXPECT_THAT(troubles(with(1'000)), ElementsAre("client.znodes"));
}

TEST(Causes, AnApplicationThatStartsIsOnlyALeakIfItKeepsGrowing) {
  const auto with = [](int64_t growth) {
    return judged(20, [growth](int64_t ago) {
      if (ago > 10) return Json{{"znodes", 9}};
      const int64_t added = ago == 10 ? 6'000 : growth;
      const int64_t held = 6'000 + (10 - ago) * growth;
      return Json{{"znodes", held},
                  {"added", added},
                  {"watches", held},
                  {"clients", {{{"who", "a"}, {"znodes", added}, {"watches", held}}}}};
    });
  };
  EXPECT_THAT(troubles(with(0)), IsEmpty());
  EXPECT_EQ(with(0).front().client, "a");
  EXPECT_THAT(troubles(with(60)), IsEmpty());
  const auto found = as_of_now(with(600));
  ASSERT_THAT(troubles(found), ElementsAre("client.znodes"));
  EXPECT_THAT(troubles(found[0].with), ElementsAre("client.watches"));
}

TEST(Causes, WritesThatAreSlowOnAverageAreReportedAndShortStallsExplainThem) {
  Json minute = {{"write", {200, 263, 263}}, {"writeMs", 40'000}};
  const auto now = [&] { return as_of_now(judged(5, [&](int64_t) { return minute; })); };
  EXPECT_THAT(troubles(now()), ElementsAre("requests.slow"));
  minute.update(
      {{"stalls", 200}, {"stalledMs", 45'000}, {"flush", {200, 263, 263}}, {"flushMs", 9'000}});
  ASSERT_THAT(troubles(now()), ElementsAre("server.paused"));
  EXPECT_THAT(troubles(now()[0].with), ElementsAre("requests.slow"));
}

TEST(Causes, AClientThatRetriesRarelyIsReportedWhileItKeepsFailing) {
  const auto with = [](int64_t first_ago, int64_t last_ago) {
    return troubles(as_of_now(judged(9, [&](int64_t ago) {
      if (ago > first_ago || ago < last_ago) return Json::object();
      return Json::parse(R"({"refused": {"tls.certificate": 2}, "failures": [
          {"what": "tls.certificate", "who": "a", "count": 2, "lastMs": 40000}]})");
    })));
  };
  EXPECT_THAT(with(2, 1), ElementsAre("connections.refused"));
  EXPECT_THAT(with(1, 1), IsEmpty());
  EXPECT_THAT(with(5, 2), IsEmpty());
}

Json failing(const char* reason, const char* client, int64_t count, Json more = Json::object()) {
  more.update({{"what", reason}, {"who", client}, {"count", count}, {"lastMs", 55'000}});
  return {{"failures", {more}}};
}

TEST(Causes, RefusalsOfAnyReasonNameTheClientAndThePath) {
  const auto with = [](const char* reason, int64_t per_minute) {
    return as_of_now(judged(5, [&](int64_t) {
      return failing(reason, "a", per_minute, {{"op", "create"}, {"path", "/q"}});
    }));
  };
  EXPECT_THAT(troubles(with("quota", 1)), IsEmpty());
  for (const char* reason : {"quota", "of_a_later_version"}) {
    const auto found = with(reason, 2);
    ASSERT_THAT(troubles(found), ElementsAre("requests.limited"));
    EXPECT_EQ(found[0].client, "a");
    EXPECT_THAT(found[0].what,
                testing::HasSubstr("10 requests or sessions from a, such as create on /q"));
  }
}

TEST(Causes, OnlyLossesThatRecurAreThoseOfAClient) {
  const auto with = [](int64_t minutes, int64_t per_minute) {
    return as_of_now(judged(9, [&](int64_t ago) {
      if (ago > minutes) return Json::object();
      return failing("session_lost", "a", per_minute, {{"path", "/locks/job"}});
    }));
  };
  EXPECT_THAT(troubles(with(1, 8)), IsEmpty());
  EXPECT_THAT(troubles(with(2, 1)), IsEmpty());
  const auto found = with(3, 1);
  ASSERT_THAT(troubles(found), ElementsAre("sessions.lost"));
  EXPECT_EQ(found[0].where, "client a");
  EXPECT_THAT(found[0].what, testing::HasSubstr("/locks/job"));
}

TEST(Causes, ExpiriesAreAWarningWhileTheyGoOn) {
  const auto with = [](int64_t minutes) {
    return troubles(as_of_now(
        judged(9, [&](int64_t ago) { return Json{{"expired", ago <= minutes ? 20 : 0}}; })));
  };
  EXPECT_THAT(with(2), IsEmpty());
  EXPECT_THAT(with(3), ElementsAre("sessions.left"));
}

TEST(Causes, EachClientThatKeepsWritingMegabytesIsNamedWithItsOwnPath) {
  const auto with = [](int64_t bytes, int64_t minutes) {
    return as_of_now(judged(9, [&](int64_t ago) {
      if (ago > minutes) return Json::object();
      const auto writer = [&](const std::string& who) {
        return Json{{"who", who}, {"bytes", bytes}, {"op", "setData"}, {"path", "/" + who}};
      };
      return Json{{"writers", {writer("a"), writer("b")}}};
    }));
  };
  EXPECT_THAT(troubles(with(200'000'000, 1)), IsEmpty());
  EXPECT_THAT(troubles(with(2'000'000, 2)), IsEmpty());
  const auto found = with(200'000'000, 2);
  ASSERT_THAT(troubles(found), ElementsAre("client.requests", "client.requests"));
  EXPECT_THAT(found[0].what, testing::EndsWith("/a"));
  EXPECT_THAT(found[1].what, testing::EndsWith("/b"));
}

TEST(Causes, ARetryLoopIsNamedBesideBusierClients) {
  const auto with = [](int64_t failed) {
    return troubles(as_of_now(judged(3, [&](int64_t) {
      return Json{{"requests", 50'000},
                  {"writers", {{{"who", "a"}, {"op", "delete"}, {"failed", failed}}}}};
    })));
  };
  EXPECT_THAT(with(10'000), ElementsAre("client.requests"));
  EXPECT_THAT(with(400), IsEmpty());
}

TEST(Causes, AServerThatKeepsStallingIsAWarningUntilItStops) {
  const auto with = [](int64_t last_ago_ms) {
    std::string events;
    for (const int64_t ago_ms : {40'000, 20'000, 0}) {
      const int64_t at_ms = kJudgedMs - last_ago_ms - ago_ms;
      events +=
          Json({{"t", at_ms}, {"event", "paused"}, {"ms", 4'000}, {"text", "a"}}).dump() + "\n";
    }
    return troubles(as_of_now(judged(5, [](int64_t) { return Json::object(); }, events)));
  };
  EXPECT_THAT(with(19'000), ElementsAre("server.paused"));
  EXPECT_THAT(with(41'000), IsEmpty());
}

TEST(Causes, AnIsolatedServerKnowsNothingOfLocks) {
  const auto with = [](const std::string& role) {
    const Json minute = {{"t", 900'000},
                         {"s", 60},
                         {"server", 1},
                         {"role", role},
                         {"lockWait", {{"path", "/a/locks"}, {"ms", 50'000}}}};
    return troubles(diagnose(read_records(minute.dump()), {}, {900'000, 960'000}, false));
  };
  EXPECT_THAT(with("follower"), ElementsAre("lock.wait"));
  EXPECT_THAT(with("looking"), testing::Not(testing::Contains("lock.wait")));
}

TEST(Causes, ALargeReplyIsAWarningForTenMinutes) {
  const auto with = [](int64_t when) {
    return troubles(as_of_now(judged(14, [&](int64_t ago) {
      return ago == when ? failing("large_reply", "a", 1, {{"bytes", 900'000}}) : Json::object();
    })));
  };
  EXPECT_THAT(with(9), ElementsAre("replies.large"));
  EXPECT_THAT(with(12), IsEmpty());
}

TEST(Causes, SessionsThatMoveOrAreRefusedOnceAfterAnOutageAreNoFault) {
  EXPECT_THAT(troubles(judged(5,
                              [](int64_t ago) {
                                Json line =
                                    ago == 2 ? failing("session_unknown", "a", 80) : Json::object();
                                line["limited"] = {{"session_moved", 300},
                                                   {"session_unknown", ago == 2 ? 200 : 0}};
                                return line;
                              })),
              IsEmpty());
}

TEST(Causes, OneSlowFlushIsNoSlowDiskAndOneThatIsQuickAgainOnlyANote) {
  const auto with = [](int64_t flushing_ms) {
    return judged(10, [flushing_ms](int64_t ago) {
      if (ago != 5) return Json{{"flush", {9, 2, 2}}, {"flushMs", 18}};
      return Json{{"flush", {9, 400, 400}}, {"flushMs", flushing_ms}};
    });
  };
  EXPECT_THAT(troubles(with(416)), IsEmpty());
  EXPECT_THAT(troubles(with(3'600)), ElementsAre("disk.slow"));
  EXPECT_THAT(troubles(as_of_now(with(3'600))), IsEmpty());
}

TEST(Causes, AServerThatEndsAgainAndAgainIsOneCause) {
  std::string events;
  for (int64_t ago = 4'000; ago > 0; --ago) {
    const int64_t at_ms = kJudgedMs - ago * 5'000;
    events += Json({{"t", at_ms}, {"event", "start"}, {"text", "a"}}).dump() + "\n" +
              Json({{"t", at_ms + 9}, {"event", "fatal"}, {"why", "EIO"}, {"text", "b"}}).dump() +
              "\n";
  }
  const auto found = diagnose(read_records(events), {}, {kJudgedMs - kRecentMs, kJudgedMs}, false);
  ASSERT_THAT(troubles(found), ElementsAre("server.died"));
  EXPECT_EQ(found[0].what, "the server exited with a fatal error: EIO (4000 times)");
}

TEST(Causes, WhatTwoCausesCouldExplainGoesWithTheOneThatHadMoreOfItsTime) {
  const auto at = [](int64_t ago_s) {
    return "{\"t\":" + std::to_string(kJudgedMs - ago_s * 1'000);
  };
  const auto found = judged(
      10,
      [](int64_t ago) { return ago == 2 ? Json{{"write", {9, 9'800, 9'800}}} : Json::object(); },
      at(115) + R"(,"event":"paused","ms":1100,"text":"a"})" + "\n" + at(70) +
          R"(,"event":"flush.slow","ms":9000,"text":"b"})");
  ASSERT_THAT(troubles(found), ElementsAre("disk.slow", "server.paused"));
  EXPECT_THAT(troubles(found[0].with), ElementsAre("requests.slow"));
}

TEST(Causes, ALinkThatWasLostBeforeAServerWasStoppedIsNotPutDownToThat) {
  const auto found = diagnose(read_records(R"({"t":900000,"s":60,"server":1,"role":"follower"}
{"t":970000,"event":"link.lost","member":3,"text":"a"}
{"t":975000,"event":"stop","text":"b"}
{"t":976000,"event":"start","text":"c"})"),
                              {}, {900'000, 980'000}, false);
  EXPECT_THAT(troubles(found), ElementsAre("link.lost"));
}

TEST(Causes, ALinkIsNotReportedAsDownWhileOneOfItsEndsRestarts) {
  const auto found = diagnose(read_records(R"({"now":990000,"since":1,"server":1}
{"t":900000,"s":60,"role":"follower"}
{"t":970000,"event":"link.lost","member":2,"text":"a"}
{"t":973100,"event":"link.made","member":2,"text":"a"}
{"now":990000,"since":1,"server":2}
{"t":900000,"s":60,"role":"follower"}
{"t":970000,"event":"stop","text":"b"}
{"t":973000,"event":"start","text":"c"}
{"t":973100,"event":"link.made","member":1,"text":"a"})"),
                              {}, {900'000, 990'000}, false);
  const auto stop = std::ranges::find(found, "server.stopped", &Finding::id);
  ASSERT_NE(stop, found.end());
  EXPECT_FALSE(std::ranges::contains(stop->with, "link.lost", &Finding::id));
  EXPECT_FALSE(std::ranges::contains(found, "link.lost", &Finding::id));
}

TEST(Causes, WhoWaitsForTheNextLeaderDoesSoForWhatDroveOutTheLast) {
  const auto troubles_with_slow = [](int server) {
    std::string text;
    const auto add = [&](Json line) {
      line["text"] = "a";
      text += line.dump() + "\n";
    };
    for (int id = 1; id <= 3; ++id) {
      text += Json({{"now", 980'000}, {"since", 1}, {"server", id}}).dump() + "\n";
      Json role = {{"t", 900'000}, {"event", "following"}, {"serving", true}, {"leader", 3}};
      add(role);
      if (id == server) add({{"t", 959'000}, {"event", "flush.slow"}, {"ms", 3'000}});
      if (id == 1) add({{"t", 960'000}, {"event", "looking"}});
      role.update({{"t", 963'001}, {"leader", 2}, {"previous", 3}});
      add(role);
      add({{"t", 979'000}, {"s", 1}, {"role", "follower"}});
    }
    return troubles(diagnose(read_records(text), {}, {900'000, 980'000}, false));
  };
  EXPECT_THAT(troubles_with_slow(3), ElementsAre("disk.slow"));
  EXPECT_THAT(troubles_with_slow(2), testing::Contains("server.waits"));
}

TEST(Causes, AProcessThatStoodStillHasNoSlowDisk) {
  const std::string at = "{\"t\":" + std::to_string(kJudgedMs - 100'000);
  const auto found = judged(
      10, [](int64_t) { return Json::object(); },
      at + R"(,"event":"flush.slow","ms":9000,"text":"a"})" + "\n" + at +
          R"(,"event":"paused","ms":9050,"text":"b"})");
  EXPECT_THAT(troubles(found), ElementsAre("server.paused"));
}

TEST(Causes, APauseDoesNotExplainFlushesThatWereShorterThanIt) {
  const auto with = [](int64_t p99_ms) {
    const Json slow = {{"flush", {180, p99_ms, 1'700}}, {"flushMs", 6'800}};
    return judged(
        10, [&](int64_t ago) { return ago == 2 ? slow : Json::object(); },
        Json({{"t", kJudgedMs - 100'000}, {"event", "paused"}, {"ms", 1'700}, {"text", "a"}})
            .dump());
  };
  EXPECT_THAT(troubles(with(525)), ElementsAre("disk.slow", "server.paused"));
  // The p99 of 180 flushes is the second slowest, and one pause lengthens only one.
  EXPECT_THAT(troubles(with(1'700)), ElementsAre("disk.slow", "server.paused"));
}

TEST(Causes, APauseHidesOnlyItsOwnShareOfTheTimeSpentFlushing) {
  const auto with = [](int64_t flushing_ms) {
    const Json slow = {{"flush", {20, 9'000, 9'000}}, {"flushMs", flushing_ms}};
    return judged(
        10, [&](int64_t ago) { return ago == 2 ? slow : Json::object(); },
        Json({{"t", kJudgedMs - 100'000}, {"event", "paused"}, {"ms", 9'000}, {"text", "a"}})
            .dump());
  };
  EXPECT_THAT(troubles(with(9'100)), ElementsAre("server.paused"));
  EXPECT_THAT(troubles(with(19'000)), testing::UnorderedElementsAre("disk.slow", "server.paused"));
}

TEST(Causes, AFlushThatOutlastsAPauseIsASlowDisk) {
  const std::string at = "{\"t\":" + std::to_string(kJudgedMs - 100'000);
  const auto found = judged(
      10, [](int64_t) { return Json::object(); },
      at + R"(,"event":"flush.slow","ms":15000,"text":"a"})" + "\n" + at +
          R"(,"event":"paused","ms":9000,"text":"b"})");
  ASSERT_THAT(troubles(found), ElementsAre("disk.slow", "server.paused"));
  EXPECT_EQ(found[0].numbers["flushMs"], 6'000);
}

TEST(Causes, ABusyLoopIsNamedWithItsRequestAndClientAndExplainsSlowRequests) {
  const auto with = [](int64_t cpu_ms) {
    const Json slow = {{"write", {9, 2'100, 2'100}}};
    return judged(
        10, [&](int64_t ago) { return ago == 2 ? slow : Json::object(); },
        Json({{"t", kJudgedMs - 100'000},
              {"event", "loop.busy"},
              {"ms", cpu_ms},
              {"cpuMs", cpu_ms},
              {"request", "Txn"},
              {"client", "10.0.0.7"},
              {"text", "a"}})
            .dump());
  };
  const auto found = with(2'000);
  ASSERT_THAT(troubles(found), ElementsAre("server.busy"));
  EXPECT_EQ(found[0].what,
            "the event loop was busy for 2.0 s with a request of type Txn from 10.0.0.7");
  EXPECT_THAT(troubles(found[0].with), ElementsAre("requests.slow"));
  EXPECT_THAT(troubles(with(120)), ElementsAre("requests.slow"));
}

TEST(Causes, APauseDoesNotExplainThatAClientIsOverItsOwnLimit) {
  const auto with = [](const char* limit) {
    const Json refusals = {{"refused", {{limit, 34}}},
                           {"clients", {{{"who", "a"}, {"refused", 34}}}}};
    return judged(
        10, [&](int64_t ago) { return ago == 2 ? refusals : Json::object(); },
        Json({{"t", kJudgedMs - 100'000}, {"event", "paused"}, {"ms", 1'700}, {"text", "a"}})
            .dump());
  };
  EXPECT_THAT(troubles(with("maxClientCnxns")),
              ElementsAre("connections.refused", "server.paused"));
  EXPECT_THAT(troubles(with("maxCnxns")), ElementsAre("server.paused"));
}

TEST(Causes, EachReasonForRefusedHandshakesIsReportedWithItsSource) {
  const auto found = judged(3, [](int64_t) {
    return Json::parse(R"({"refused": {"tls.not_tls": 20, "tls.certificate": 30, "login": 2},
        "failures": [{"what": "tls.certificate", "who": "a", "count": 30, "why": "revoked"},
                     {"what": "tls.not_tls", "who": "b", "count": 20}]})");
  });
  ASSERT_THAT(troubles(as_of_now(found)),
              ElementsAre("connections.refused", "connections.refused"));
  const Finding& revoked = found[0].client == "a" ? found[0] : found[1];
  EXPECT_EQ(revoked.what, "90 TLS handshakes failed: revoked");
}

TEST(Causes, ALongWaitIsAWarningOnlyWhereItCannotBeAnElection) {
  const auto with = [](const char* path, int64_t ms) {
    return as_of_now(judged(3, [&](int64_t) {
      return Json{{"lockWait", {{"path", path}, {"ms", ms}, {"waiters", 1}, {"holder", "0x1"}}}};
    }));
  };
  EXPECT_THAT(troubles(with("/commerce/locks", 90'000)), ElementsAre("lock.wait"));
  EXPECT_THAT(troubles(with("/commerce/locks", 9'000)), IsEmpty());
  EXPECT_THAT(troubles(with("/leader", 90'000)), IsEmpty());
  EXPECT_EQ(with("/leader", 90'000).front().id(), "lock.wait");
}

TEST(Causes, EachStuckLockIsNamed) {
  const auto wait = [](const char* path) {
    return Json{{"path", path}, {"ms", 90'000}, {"holder", "0x1"}, {"isLock", true}};
  };
  const auto found = as_of_now(judged(3, [&](int64_t) {
    return Json{{"lockWait", wait("/a")}, {"moreLockWaits", {wait("/b"), wait("/c")}}};
  }));
  EXPECT_THAT(troubles(found), ElementsAre("lock.wait", "lock.wait", "lock.wait"));
}

TEST(Causes, ASecretDiffersOnlyIfItWasReplacedOutsideARotationAndNotEverywhere) {
  const auto with = [](const std::vector<std::vector<bool>>& accepts_next) {
    std::string text;
    int server = 0;
    for (const std::vector<bool>& steps : accepts_next) {
      text += Json({{"now", 980'000}, {"since", 1}, {"server", ++server}}).dump() + "\n";
      Json event = {{"t", 970'000}, {"event", "keys.renewed"}, {"text", "a"}};
      for (const bool step : steps) {
        event["acceptsNext"] = step;
        text += event.dump() + "\n";
      }
    }
    return troubles(diagnose(read_records(text), {}, {900'000, 980'000}, false));
  };
  EXPECT_THAT(with({{false}, {}, {}}), ElementsAre("secret.differs"));
  EXPECT_THAT(with({{false}, {false}, {false}}), IsEmpty());
  EXPECT_THAT(with({{false, false}, {}, {}}), IsEmpty());
  EXPECT_THAT(with({{true, true, false}, {}, {}}), IsEmpty());
}

TEST(Causes, AFailedStartLastsUntilTheServerRunsAgain) {
  const std::string failed = R"({"t":900000,"s":60,"server":1,"role":"standalone"}
{"t":960000,"event":"stop","text":"a"}
{"t":970000,"event":"start.failed","why":"first","text":"b"}
{"t":971000,"event":"start.failed","why":"latest","text":"b"}
)";
  const auto now = [](const std::string& text) {
    return as_of_now(diagnose(read_records(text), {}, {900'000, 980'000}, false));
  };
  const auto found = now(failed);
  ASSERT_THAT(troubles(found), ElementsAre("start.failed"));
  EXPECT_EQ(found[0].what, "the server failed to start: latest (2 times)");
  EXPECT_THAT(troubles(now(failed + R"({"t":975000,"event":"start","text":"c"})")), IsEmpty());
}

// Doctor has only the record if the server noticed the mount after it had reported its status.
TEST(Causes, TheRecordAloneDistinguishesAMountFromDeletedData) {
  const auto causes_with = [](const Json& fields) {
    Json event = {{"t", kJudgedMs - 1'000}, {"event", "damage"}, {"missing", "wal"}, {"text", "a"}};
    event.update(fields);
    std::vector<Cause> causes;
    for (const Finding& finding : judged(3, [](int64_t) { return Json::object(); }, event.dump())) {
      if (finding.severity < Finding::Severity::kNote) causes.push_back(finding.cause);
    }
    return causes;
  };
  EXPECT_THAT(causes_with({{"remounted", 1}}), ElementsAre(Cause::kDataRemovedMount));
  EXPECT_THAT(causes_with({{"remounted", 0}}), ElementsAre(Cause::kDataRemovedRecorded));
  // The records of earlier releases lack the field.
  EXPECT_THAT(causes_with(Json::object()), ElementsAre(Cause::kDataRemovedRecorded));
}

TEST(Causes, ALinkIsUnstableIfItFallsSilentAgainSoonAfterItsHandshake) {
  const auto with = [](int losses, const Json& reason) {
    std::string events;
    for (int64_t ago = losses; ago > 0; --ago) {
      Json event = {{"t", kJudgedMs - ago * 16'000}, {"member", 2}, {"text", "a"}};
      event["event"] = "link.lost";
      event.update(reason);
      events += event.dump() + "\n";
      event.update({{"event", "link.made"}, {"t", kJudgedMs - ago * 16'000 + 100}});
      events += event.dump() + "\n";
    }
    return troubles(as_of_now(judged(3, [](int64_t) { return Json::object(); }, events)));
  };
  EXPECT_THAT(with(1, {{"silentMs", 15'000}}), IsEmpty());
  EXPECT_THAT(with(2, {{"silentMs", 15'000}}), ElementsAre("link.unstable"));
  EXPECT_THAT(with(2, {{"why", "nothing was heard for 15000 ms"}}), ElementsAre("link.unstable"));
  EXPECT_THAT(with(2, {{"replaced", 1}}), ElementsAre("link.unstable"));
  EXPECT_THAT(with(2, {{"why", "closed"}}), IsEmpty());
}

}  // namespace
}  // namespace topod::ctl::doctor
