#include "server/fairness/fair_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

namespace topod::fairness {
namespace {

using ::testing::ElementsAre;

// The hundreds of a connection's number are its client.
Requester numbered_requester(uint64_t connection) {
  return {ClientId(connection / 100), ConnectionId(connection)};
}

// Each item is its own cost.
class FairQueueTest : public ::testing::Test {
 protected:
  void push(uint64_t connection, size_t count, uint64_t cost = 1) {
    for (size_t i = 0; i < count; ++i) queue_.push_back(numbered_requester(connection), cost);
  }
  // Returns the connections of the next items.
  std::vector<uint64_t> serve(size_t count) {
    std::vector<uint64_t> served;
    while (served.size() < count) {
      const auto next = queue_.take();
      if (!next) break;
      queue_.charge(next->requester.connection, next->item);
      work_[next->requester.client.value()] += next->item;
      served.push_back(next->requester.connection.value());
    }
    return served;
  }

  FairQueue<uint64_t> queue_;
  std::map<uint64_t, uint64_t> work_;  // by client
};

TEST_F(FairQueueTest, MoreConnectionsBuyNothing) {
  for (uint64_t connection = 100; connection < 150; ++connection) push(connection, 100);
  push(200, 1'000);
  serve(1'000);
  EXPECT_EQ(work_[1], 500U);
  EXPECT_EQ(work_[2], 500U);
}

TEST_F(FairQueueTest, LargerRequestsBuyNothing) {
  push(100, 100, 1'000);
  push(200, 20'000);
  serve(10'010);
  EXPECT_NEAR(static_cast<double>(work_[1]), static_cast<double>(work_[2]), 1'000);
}

TEST_F(FairQueueTest, TheConnectionsOfOneClientTakeTurnsAndGetAnUnusedShare) {
  push(100, 2);
  push(101, 3);
  EXPECT_THAT(serve(10), ElementsAre(100, 101, 100, 101, 101));
  EXPECT_EQ(queue_.size(), 0U);
}

TEST_F(FairQueueTest, AQuietConnectionGoesBeforeTheBusyOnesOfItsOwnClient) {
  for (uint64_t connection = 100; connection < 150; ++connection) push(connection, 100, 10);
  serve(510);
  push(199, 1);
  EXPECT_THAT(serve(1), ElementsAre(199));
}

TEST_F(FairQueueTest, IdleTimeEarnsNoCredit) {
  push(200, 1);
  push(100, 2'000);
  serve(1'000);
  work_.clear();
  push(200, 1'000);
  serve(100);
  EXPECT_NEAR(static_cast<double>(work_[1]), 50, 1);
}

TEST_F(FairQueueTest, OneLargeRequestDelaysItsConnectionOnlyBriefly) {
  push(100, 1, 1'000'000);
  push(100, 1);
  push(101, 10'000);
  EXPECT_EQ(std::ranges::count(serve(FairOrder::kConnectionDebtMax + 3), 100), 2);
}

TEST_F(FairQueueTest, ItemsOfOneConnectionKeepTheirOrder) {
  for (const uint64_t cost : {1U, 2U, 3U}) push(100, 1, cost);
  queue_.erase_first(ConnectionId(100), [](uint64_t cost) { return cost == 2; });
  queue_.push_front(numbered_requester(100), 4);
  EXPECT_THAT(queue_.remove(ConnectionId(100)), ElementsAre(4, 1, 3));
  EXPECT_FALSE(queue_.has_ready());
  EXPECT_EQ(queue_.size(), 0U);
}

TEST_F(FairQueueTest, APausedConnectionIsPassedOver) {
  push(100, 1);
  queue_.set_paused(numbered_requester(100), true);
  push(100, 1);
  push(101, 1);
  EXPECT_THAT(serve(10), ElementsAre(101));
  queue_.set_paused(numbered_requester(100), false);
  EXPECT_THAT(serve(10), ElementsAre(100, 100));
}

TEST_F(FairQueueTest, ALoginMovesAnIdleConnectionToItsNewClient) {
  push(100, 1);
  serve(1);
  queue_.push_back({ClientId(7), ConnectionId(100)}, 1);
  serve(1);
  EXPECT_EQ(work_[7], 1U);
}

}  // namespace
}  // namespace topod::fairness
