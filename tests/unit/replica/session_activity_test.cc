#include "server/replica/session_activity.h"

#include <gtest/gtest.h>

namespace topod::replica {
namespace {

// The fixture is a follower on a narrow link, whose confirmed contact is always a second old.
class DelayedContact : public testing::Test {
 protected:
  static constexpr int32_t kTimeoutMs = 4'000;

  DelayedContact() {
    connection_.phase = Connection::Phase::kLive;
    connection_.timeout_ms = kTimeoutMs;
    connection_.asked_us = now_.monotonic_us;
  }

  void pass(int64_t ms) {
    now_.monotonic_us += ms * 1'000;
    activity_.set_contact(now_.monotonic_us - 1'000'000);
  }

  // Returns whether the connection must be closed even if the contact is current again.
  bool must_close() {
    activity_.set_contact(now_.monotonic_us);
    return activity_.may_have_expired(connection_, now_);
  }

  ReplicaConfig config_;
  SessionTracker tracker_{config_};
  SessionActivity activity_{tracker_};
  Connection connection_;
  Moment now_{.monotonic_us = 10'000'000};
};

TEST_F(DelayedContact, ClosesAClientThatWasSilentForLongerThanItsTimeout) {
  activity_.touch(connection_, now_);
  pass(kTimeoutMs);
  activity_.touch(connection_, now_);
  EXPECT_FALSE(must_close());
  pass(kTimeoutMs + 1);
  activity_.touch(connection_, now_);
  EXPECT_TRUE(must_close());
}

TEST_F(DelayedContact, KeepsANewSessionThatIsAppliedWithinItsTimeout) {
  pass(kTimeoutMs);
  activity_.began(connection_, now_);
  EXPECT_FALSE(must_close());
}

TEST_F(DelayedContact, ClosesANewSessionThatIsAppliedAfterItsTimeout) {
  pass(kTimeoutMs + 1);
  activity_.began(connection_, now_);
  EXPECT_TRUE(must_close());
}

}  // namespace
}  // namespace topod::replica
