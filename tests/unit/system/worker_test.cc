#include "proto/base/worker.h"

#include <pthread.h>

#include <array>
#include <atomic>
#include <latch>
#include <string>

#include <gtest/gtest.h>

#include "tests/unit/awaiting.h"

namespace topod {
namespace {

TEST(Worker, RunsJobsOnANamedThread) {
  Worker worker("example");
  auto name = worker.submit([] {
    std::array<char, 16> text{};
    pthread_getname_np(pthread_self(), text.data(), text.size());
    return std::string(text.data());
  });
  EXPECT_EQ(name.get(), "example");
}

TEST(Worker, DrainingRunsPostedJobsInOrderAndSkipsPeriodicJobs) {
  std::string order;
  Worker worker("example");
  worker.every(std::chrono::hours(1), [&] { order += '!'; });
  for (char letter = 'a'; letter <= 'h'; ++letter) worker.post([&, letter] { order += letter; });
  worker.drain_and_stop();
  EXPECT_EQ(order, "abcdefgh");
}

TEST(Worker, RepeatsAPeriodicJob) {
  std::atomic<int> runs = 0;
  Worker worker("example");
  worker.every(std::chrono::milliseconds(1), [&] { ++runs; });
  EXPECT_TRUE(await_that([&] { return runs >= 3; }));
}

TEST(Worker, AJobPostedAfterStopNeverRunsAndIsDestroyedWithTheWorker) {
  const auto runs = std::make_shared<int>(0);
  {
    Worker worker("example");
    worker.stop();
    worker.post([runs] { ++*runs; });
    worker.drain_and_stop();
    EXPECT_EQ(runs.use_count(), 2);
  }
  EXPECT_EQ(runs.use_count(), 1);
  EXPECT_EQ(*runs, 0);
}

TEST(Worker, SeveralThreadsRunJobsConcurrently) {
  std::latch all_running(3);
  Worker worker("example", 3);
  for (int job = 0; job < 3; ++job) worker.post([&] { all_running.arrive_and_wait(); });
  EXPECT_TRUE(await_that([&] { return all_running.try_wait(); }));
}

}  // namespace
}  // namespace topod
