#include "server/app/certificate_expiry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>

#include "server/system/logging.h"

namespace topod::server {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr int64_t kDay = 24 * 3'600;

class CertificateExpiryTest : public testing::Test {
 protected:
  CertificateExpiryTest() { system::start_logging(system::LogLevel::kInfo, &log_); }
  ~CertificateExpiryTest() override { system::start_logging(system::LogLevel::kError); }

  // What is logged when so much time is left.
  std::string logged(int64_t left_s) {
    log_.str("");
    ends_.note("client", {.certificate_s = kEndS}, kEndS - left_s);
    return log_.str();
  }
  // The same of a revocation list that lasts for ten days.
  std::string logged_of_list(int64_t left_s) {
    log_.str("");
    const tls::Expiry expiry{
        .certificate_s = 2 * kEndS, .list_s = kEndS, .list_lifetime_s = 10 * kDay};
    ends_.note("client", expiry, kEndS - left_s);
    return log_.str();
  }

  static constexpr int64_t kEndS = 2'000'000'000;
  std::ostringstream log_;
  CertificateExpiry ends_;
};

TEST_F(CertificateExpiryTest, AreWarnedOfOnceAtEachMark) {
  EXPECT_THAT(logged(31 * kDay), IsEmpty());
  EXPECT_THAT(logged(30 * kDay),
              AllOf(HasSubstr("warn"), HasSubstr("port=client ends=2033-05-18T03:33:20Z")));
  EXPECT_THAT(logged(8 * kDay), IsEmpty());
  EXPECT_THAT(logged(7 * kDay), HasSubstr("warn"));
  EXPECT_THAT(logged(kDay), HasSubstr("warn"));
  EXPECT_THAT(logged(1), IsEmpty());
  EXPECT_THAT(logged(0), HasSubstr("error"));
  EXPECT_THAT(logged(-kDay), IsEmpty());
}

TEST_F(CertificateExpiryTest, OfANewOneAreWarnedOfAnew) {
  EXPECT_THAT(logged(kDay), HasSubstr("warn"));
  ends_.note("client", {.certificate_s = kEndS + 90 * kDay}, kEndS);
  EXPECT_THAT(logged(kDay), HasSubstr("warn"));
  ASSERT_EQ(ends_.stats().size(), 1U);
  EXPECT_EQ(ends_.stats()[0].expiry.certificate_s, kEndS);
}

TEST_F(CertificateExpiryTest, OfRevocationListsAreWarnedOfWhenLittleOfTheirTimeIsLeft) {
  EXPECT_THAT(logged_of_list(2 * kDay), IsEmpty());
  EXPECT_THAT(logged_of_list(kDay),
              AllOf(HasSubstr("warn"), HasSubstr("a revocation list expires soon")));
  EXPECT_THAT(logged_of_list(kDay / 2), IsEmpty());
  EXPECT_THAT(logged_of_list(0),
              AllOf(HasSubstr("error"), HasSubstr("revocation list has expired")));
  EXPECT_THAT(logged_of_list(-1), IsEmpty());
  // It has been replaced, and the next one grows old, too.
  EXPECT_THAT(logged_of_list(9 * kDay), IsEmpty());
  EXPECT_THAT(logged_of_list(kDay), HasSubstr("a revocation list expires soon"));
}

}  // namespace
}  // namespace topod::server
