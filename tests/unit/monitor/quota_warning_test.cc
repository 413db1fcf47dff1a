#include "server/monitor/quota_warning.h"

#include <gmock/gmock.h>

#include <sstream>
#include <string>

#include "server/system/logging.h"
#include "tests/unit/state/state_driver.h"

namespace topod::monitor {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class QuotaWarningTest : public testing::Test, protected state::StateDriver {
 protected:
  QuotaWarningTest() {
    system::start_logging(system::LogLevel::kWarn, &out_);
    create("/q");
    create("/zookeeper/quota/q");
    create("/zookeeper/quota/q/zookeeper_limits", "count=2,bytes=-1");
  }
  ~QuotaWarningTest() override { system::start_logging(system::LogLevel::kInfo); }

  void create(const std::string& path, std::string_view data = "") {
    ASSERT_EQ(write(state::create(path, data)), ErrorCode::kOk);
  }
  std::string logged_at(int64_t now_ms) {
    out_.str("");
    warning_.tick(state, now_ms);
    return out_.str();
  }

  std::ostringstream out_;
  QuotaWarning warning_;
};

TEST_F(QuotaWarningTest, NamesTheQuotaItsUsageAndItsLimit) {
  create("/q/a", "123");
  EXPECT_THAT(logged_at(0), IsEmpty());
  create("/q/b", "4");
  EXPECT_THAT(logged_at(1),
              EndsWith("quota: soft quota exceeded, not enforced path=/q znodes=3 znodesLimit=2 "
                       "bytes=4 bytesLimit=none writes=1\n"));
}

TEST_F(QuotaWarningTest, ComesOnceAMinuteWithTheNumberOfWrites) {
  for (const char* path : {"/q/a", "/q/b"}) create(path);
  EXPECT_THAT(logged_at(5), HasSubstr("writes=1"));
  for (const char* path : {"/q/c", "/q/d", "/q/e"}) create(path);
  EXPECT_THAT(logged_at(4 + QuotaWarning::kPeriodMs), IsEmpty());
  EXPECT_THAT(logged_at(5 + QuotaWarning::kPeriodMs), HasSubstr("writes=3"));
  EXPECT_THAT(logged_at(6 + 2 * QuotaWarning::kPeriodMs), IsEmpty());
}

TEST_F(QuotaWarningTest, AQuotaThatIsGoneIsNotNamed) {
  for (const char* path : {"/q/a", "/q/b"}) create(path);
  ASSERT_EQ(write(state::remove("/zookeeper/quota/q/zookeeper_limits")), ErrorCode::kOk);
  EXPECT_THAT(logged_at(0), IsEmpty());
}

}  // namespace
}  // namespace topod::monitor
