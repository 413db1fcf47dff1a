#include "tools/ctl/proxy/core/session_deadline.h"

#include <gtest/gtest.h>

namespace topod::ctl::proxy {

namespace {

constexpr int64_t kDeadlineTimeoutMs = 6'000;

// The client sends a request every 200 ms. The leader hears of those up to `contact`.
SessionDeadline busy_session(int64_t until, int64_t contact) {
  SessionDeadline deadline;
  deadline.attached(0);
  for (int64_t now = 200; now <= until; now += 200) {
    deadline.sent(now - 1);
    deadline.answered(now);
    deadline.confirm(std::min(now, contact));
  }
  return deadline;
}

TEST(ProxySessionDeadline, AMoveMayTakeTwoThirdsOfTheTimeout) {
  SessionDeadline deadline = busy_session(60'000, 60'000);
  deadline.disconnected(60'000);
  EXPECT_FALSE(deadline.is_over(63'999, kDeadlineTimeoutMs));
  EXPECT_TRUE(deadline.is_over(64'000, kDeadlineTimeoutMs));
  deadline.attached(63'000);
  EXPECT_FALSE(deadline.is_over(64'000, kDeadlineTimeoutMs));
}

TEST(ProxySessionDeadline, AnswersOfAMemberWithoutALeaderDoNotPostponeIt) {
  SessionDeadline deadline = busy_session(63'000, 60'000);
  deadline.disconnected(63'000);
  EXPECT_FALSE(deadline.is_over(65'000, kDeadlineTimeoutMs));
  EXPECT_TRUE(deadline.is_over(65'500, kDeadlineTimeoutMs));
}

TEST(ProxySessionDeadline, ASilentMemberCountsWhileItIsStillConnected) {
  SessionDeadline deadline = busy_session(60'000, 60'000);
  deadline.sent(62'000);
  deadline.sent(63'000);
  EXPECT_FALSE(deadline.is_over(65'000, kDeadlineTimeoutMs));
  EXPECT_TRUE(deadline.is_over(65'500, kDeadlineTimeoutMs));
}

// The probe can be down while the member serves, as when it refuses a new certificate.
TEST(ProxySessionDeadline, AMemberThatAnswersDecidesItself) {
  SessionDeadline deadline = busy_session(60'000, 0);
  EXPECT_FALSE(deadline.is_over(70'000, kDeadlineTimeoutMs));
  deadline.sent(70'000);
  EXPECT_FALSE(deadline.is_over(70'100, kDeadlineTimeoutMs));
}

}  // namespace

}  // namespace topod::ctl::proxy
