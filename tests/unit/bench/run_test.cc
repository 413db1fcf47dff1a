// Whole runs against the server that does nothing. Durations are short and nothing here depends on
// how fast the machine is.
#include "tools/bench/run.h"

#include <gtest/gtest.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <thread>

#include "tests/unit/awaiting.h"
#include "tools/bench/echo_server.h"
#include "tools/bench/interruption.h"

namespace topod::bench {
namespace {

class Run : public ::testing::Test {
 protected:
  void SetUp() override {
    const auto port = server_.start();
    ASSERT_TRUE(port) << port.error();
    options_.servers = "127.0.0.1:" + std::to_string(*port);
    const auto addresses = resolve(options_.servers);
    ASSERT_TRUE(addresses) << addresses.error();
    options_.addresses = *addresses;
    options_.connections = 4;
    options_.window = 8;
    options_.seconds = 0.2;
    options_.warmup_seconds = 0;
  }

  RunResult run() {
    auto result = run_prepared(options_);
    EXPECT_TRUE(result) << result.error();
    return result ? *result : RunResult();
  }

  EchoServer server_{100};
  Options options_;
};

TEST_F(Run, AClosedLoopAnswersWithoutErrors) {
  const RunResult result = run();
  EXPECT_GE(result.latencies.count(), 32u);  // each slot's first operation at least
  EXPECT_TRUE(result.errors.empty());
  EXPECT_NEAR(result.seconds, options_.seconds, 1e-6);
}

TEST_F(Run, ThreadsShareTheConnections) {
  options_.threads = 3;
  const RunResult result = run();
  EXPECT_GT(result.latencies.count(), 0u);
  EXPECT_TRUE(result.errors.empty());
}

TEST_F(Run, AnOpenLoopIssuesEveryOperationThatIsDue) {
  options_.rate = 2'000;
  for (const uint32_t threads : {1u, 2u}) {
    options_.threads = threads;
    const RunResult result = run();
    EXPECT_NEAR(static_cast<double>(result.latencies.count()), options_.rate * options_.seconds,
                threads);
    EXPECT_TRUE(result.errors.empty());
  }
}

TEST_F(Run, AnOpenLoopOfOneSlotQueuesInsteadOfSkipping) {
  options_.connections = 1;
  options_.window = 1;
  // More than one outstanding request at a time can do: what was due is issued late, not dropped.
  options_.rate = 100'000;
  options_.seconds = 0.01;
  const RunResult result = run();
  EXPECT_NEAR(static_cast<double>(result.latencies.count()), options_.rate * options_.seconds, 1);
  EXPECT_TRUE(result.errors.empty());
}

TEST_F(Run, SessionsAreOpenedAndClosedAgainAndAgain) {
  options_.command = Command::kSessions;
  const RunResult result = run();
  EXPECT_GT(result.latencies.count(), 0u);
  EXPECT_TRUE(result.errors.empty());
}

TEST_F(Run, WhatTheServerRefusesIsCountedAsAnError) {
  // The server that does nothing has no results of a multi to give.
  options_.command = Command::kMulti;
  const RunResult result = run();
  EXPECT_EQ(result.answers, 0u);
  EXPECT_EQ(result.errors.count("MarshallingError"), 1u);
}

// Each in a process of its own, for an interruption is for ever.
TEST_F(Run, AnInterruptionEndsTheWarmUpToo) {
  testing::FLAGS_gtest_death_test_style = "threadsafe";
  options_.warmup_seconds = 3'600;
  const auto interrupted_run = [this] {
    end_early_at_signals();
    std::thread interrupter([this] {
      // Each connection is answered once before the warm-up begins.
      if (!await_that([this] { return server_.turns() > options_.connections; })) std::_Exit(1);
      std::raise(SIGINT);
    });
    const auto result = run_prepared(options_);
    interrupter.join();
    std::fprintf(stderr, "%s\n", result ? "measured" : result.error().c_str());
    std::_Exit(3);
  };
  EXPECT_EXIT(interrupted_run(), testing::ExitedWithCode(3), "interrupted before anything");
}

TEST(Interruption, ASecondOneEndsTheProcess) {
  testing::FLAGS_gtest_death_test_style = "threadsafe";
  const auto interrupt_twice = [] {
    end_early_at_signals();
    std::raise(SIGINT);
    std::fprintf(stderr, "%s\n", is_interrupted() ? "noticed" : "missed");
    // One that comes at once may be the same: `timeout` signals a process and its group.
    while (true) std::raise(SIGINT);
  };
  EXPECT_EXIT(interrupt_twice(), testing::ExitedWithCode(128 + SIGINT), "noticed");
}

TEST(RunWithoutServer, IsAnErrorThatNamesTheServer) {
  Options options;
  options.servers = "127.0.0.1:1";  // a port that nothing may listen on without privileges
  options.addresses = *resolve(options.servers);
  const auto result = run_workload(options);
  ASSERT_FALSE(result);
  EXPECT_NE(result.error().find("127.0.0.1:1"), std::string::npos);
}

TEST(Addresses, AreHostAndPortInAList) {
  ASSERT_TRUE(resolve("127.0.0.1:2181,[::1]:2182"));
  EXPECT_EQ(resolve("127.0.0.1:2181,[::1]:2182")->size(), 2u);
  EXPECT_FALSE(resolve("127.0.0.1"));
  EXPECT_FALSE(resolve(":2181"));
  EXPECT_FALSE(resolve("127.0.0.1:2181,"));
}

}  // namespace
}  // namespace topod::bench
