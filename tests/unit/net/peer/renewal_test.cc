#include "server/net/peer/renewal.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/tls/context.h"
#include "tests/unit/tls/certificates.h"

namespace topod::net {
namespace {

constexpr int64_t kBeginMs = 1'000'000;

// Links of server 1 to 2, 3 and 4, whose certificates are all of one authority.
class PeerRenewalTest : public testing::Test {
 protected:
  PeerRenewalTest() {
    for (const uint32_t member : {2u, 3u, 4u}) {
      auto here = std::make_unique<tls::Session>(*context_);
      tls::Session there(*context_, std::string());
      std::string nothing;
      there.receive({}, nothing);
      while (!here->is_established() || !there.output().empty()) {
        here->receive(std::exchange(there.output(), {}), nothing);
        there.receive(std::exchange(here->output(), {}), nothing);
      }
      links_.push_back({ServerId(member), here.get()});
      sessions_.push_back(std::move(here));
    }
  }

  // The member whose link is to be closed; 0: none.
  uint32_t next(int64_t now_ms, SSL_CTX& context) {
    if (!renewal_.is_due(now_ms)) return 0;
    const auto found = renewal_.next(links_, context, ServerId(2), now_ms);
    return found ? found->member.value() : 0;
  }
  void remake(uint32_t member) {
    for (PeerRenewal::Link& link : links_) {
      if (link.member == ServerId(member)) link.session = nullptr;  // with nothing to distrust
    }
  }

  tls::KeyStore authority_ = tls::make_certificate({.common_name = "CA"});
  tls::TrustStore trusted_ = tls::trust(authority_);
  tls::TrustStore others_ = tls::trust(tls::make_certificate({.common_name = "next CA"}));
  tls::KeyStore keys_ = tls::make_certificate({.common_name = "member"}, &authority_);
  tls::ContextPtr context_ = *tls::make_context({.keys = &keys_, .trusted = &trusted_});
  tls::ContextPtr later_ = *tls::make_context({.keys = &keys_, .trusted = &others_});
  std::vector<std::unique_ptr<tls::Session>> sessions_;
  std::vector<PeerRenewal::Link> links_;
  PeerRenewal renewal_{0};
};

TEST_F(PeerRenewalTest, LinksThatAreStillBelievedStay) {
  renewal_.begin(kBeginMs);
  EXPECT_EQ(next(kBeginMs, *context_), 0u);
  EXPECT_FALSE(renewal_.is_due(kBeginMs + 1'000'000));
}

TEST_F(PeerRenewalTest, ALinkOfTheOldSecretIsMadeAnew) {
  links_[1].has_old_secret = true;
  renewal_.begin(0);
  EXPECT_EQ(next(0, *context_), 3u);
}

TEST_F(PeerRenewalTest, TheOthersFollowOneByOneAndTheLeaderIsLast) {
  int64_t now_ms = kBeginMs;
  renewal_.begin(now_ms);
  for (const uint32_t member : {3u, 4u, 2u, 0u}) {
    EXPECT_EQ(next(now_ms, *later_), member);
    EXPECT_EQ(next(now_ms, *later_), 0u) << "at the same time";
    remake(member);
    now_ms += 1'000;
  }
}

TEST_F(PeerRenewalTest, WhoDoesNotComeBackIsTheOnlyOneCutOff) {
  renewal_.begin(kBeginMs);
  EXPECT_EQ(next(kBeginMs, *later_), 3u);
  const PeerRenewal::Link closed = links_[1];
  links_.erase(links_.begin() + 1);
  EXPECT_EQ(next(kBeginMs + 3'600'000, *later_), 0u);
  renewal_.begin(kBeginMs + 3'600'000);  // another change, which is no better
  EXPECT_EQ(next(kBeginMs + 3'600'000, *later_), 0u);
  links_.push_back(closed);
  remake(3);
  EXPECT_EQ(next(kBeginMs + 3'600'000, *later_), 4u);
}

}  // namespace
}  // namespace topod::net
