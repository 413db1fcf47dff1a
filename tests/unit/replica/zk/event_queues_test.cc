// Watch events that wait for their delivery. Each turn here serves only one connection.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/replica/ensemble_driver.h"
#include "tests/unit/state/state_driver.h"

namespace topod::replica {
namespace {

class QueuedEvents : public testing::Test {
 protected:
  using Client = EnsembleDriver::Client;
  static constexpr size_t kWatchers = 20;

  void start() {
    ensemble_.config(1).delivery_budget = 1;
    ensemble_.start_all();
    ASSERT_TRUE(ensemble_.await_agreement());
    writer_ = &ensemble_.connect(1);
    std::string watch;
    JuteWriter(watch).write_buffer(std::string_view("/"));
    JuteWriter(watch).write_int(static_cast<int32_t>(AddWatchMode::kPersistentRecursive));
    ensemble_.advance(1'000);
    while (watchers_.size() < kWatchers) {
      Client& watcher = *watchers_.emplace_back(&ensemble_.connect(1));
      ensemble_.run();
      ensemble_.request(watcher, 1, OpCode::kAddWatch, watch);
      watcher.answers.clear();
    }
  }
  // All these writes are committed in one turn.
  void burst(int writes) {
    for (int xid = 1; xid <= writes; ++xid)
      ensemble_.create(*writer_, xid, "/n" + std::to_string(xid));
    ensemble_.flush(1);
  }
  const EventQueues& queues() { return ensemble_.replica(1).clients().events(); }
  void expect_all_get(size_t events) {
    ASSERT_TRUE(ensemble_.await([&] { return queues().undelivered_bytes() == 0; }));
    for (const Client* watcher : watchers_) {
      EXPECT_EQ(watcher->answers.size(), events);
      EXPECT_TRUE(std::ranges::is_sorted(watcher->answers, {}, &Reply::zxid));
    }
    EXPECT_EQ(queues().memory_bytes(), 0U);
  }

  EnsembleDriver ensemble_{{.voters = 1, .tick_ms = 2'000}};
  Client* writer_ = nullptr;
  std::vector<Client*> watchers_;
};

TEST_F(QueuedEvents, WritesAreAnsweredBeforeTheirEventsAreDelivered) {
  start();
  burst(100);
  EXPECT_EQ(writer_->answers.size(), 100U);
  EXPECT_TRUE(watchers_.back()->answers.empty());
  EXPECT_LT(queues().memory_bytes(), queues().undelivered_bytes() / 10)
      << "the watchers share them";
  expect_all_get(100);
}

TEST_F(QueuedEvents, AReplyFollowsTheQueuedEventsOfItsConnection) {
  start();
  burst(3);
  Client& last = *watchers_.back();
  ASSERT_TRUE(last.answers.empty());
  ensemble_.sync(last, 7);
  std::vector<int32_t> xids;
  for (const Reply& reply : last.answers) xids.push_back(reply.xid);
  EXPECT_THAT(xids, testing::ElementsAre(kXidNotification, kXidNotification, kXidNotification, 7));
}

TEST_F(QueuedEvents, AnUnreadableZnodeDoesNotJoinTheBatchOfAReadableOne) {
  start();
  ensemble_.create(*writer_, 1, "/open");
  ensemble_.request(*writer_, 2, OpCode::kCreate,
                    state::create("/secret", "1", {.acl = {{kPermAll, "ip", "10.0.0.1"}}}).body);
  burst(1);
  expect_all_get(2);
}

TEST_F(QueuedEvents, AClosedConnectionFreesItsEvents) {
  start();
  burst(3);
  ensemble_.drop(*watchers_.back());
  watchers_.pop_back();
  expect_all_get(3);
}

TEST_F(QueuedEvents, ApplyingWaitsWhileTooMuchIsUndelivered) {
  ensemble_.config(1).max_unsent_bytes_total = 40'000;
  start();
  burst(60);
  EXPECT_LT(writer_->answers.size(), 60U);
  EXPECT_LT(queues().undelivered_bytes(), 21'000U);
  expect_all_get(60);
  EXPECT_EQ(writer_->answers.size(), 60U);
}

}  // namespace
}  // namespace topod::replica
