// The typed status of a server says what the frozen adapter reads from that server's text.
#include "proto/status.h"

#include <gmock/gmock.h>
#include <google/protobuf/util/message_differencer.h>
#include <gtest/gtest.h>

#include "server/admin/member_status.h"
#include "tests/unit/admin/sample_source.h"
#include "tools/ctl/reports/member.h"
#include "tools/ctl/reports/text_status.h"

namespace topod::ctl {
namespace {

using admin::Reader;
using admin::Word;

loop::PeerStats peer_with(uint32_t id, LinkFault fault, const std::string& refusal,
                          const std::string& error) {
  loop::PeerStats peer;
  peer.server = ServerId(id);
  peer.fault = fault;
  peer.refusal = refusal;
  peer.last_error = error;
  return peer;
}

class LeaderSource : public admin::SampleSource {
 public:
  LeaderSource() {
    now.now = {.monotonic_us = 9'000'000, .wall_ms = 1'800'000'000'000};
    now.role = admin::Role::kLeader;
    now.ensemble = EnsembleId(0xf000000000000001);
    now.cluster = {"prod", "zone1", "5f0c1a9e33d84b27"};
    now.votes = true;
    now.state_digest = 0x123456789;
    now.refused_peers.last = "h9: no certificate";
    now.leading.emplace().learners = {{ServerId(2), 7, 30}};
    now.peers = {peer_with(2, LinkFault::kUnknown, "", ""),
                 peer_with(3, LinkFault::kRefused, "server 3 has another secret: copy the file",
                           "h3:2888: server 3 has another secret: copy the file"),
                 peer_with(33, LinkFault::kUnresolved, "", "cannot resolve h33: not found")};
    now.peers[0].state = loop::PeerState::kLinked;
    now.peers[0].address = "h2:2888";
    now.peers[0].round_trip_us = 250;
    now.peers[1].links = 1;
    now.peers[1].since_ms = 7'500;
    now.certificates = {{.port = "client",
                         .expiry = {1'800'000'500, 1'800'000'100, 86'400},
                         .rotation = tls::Rotation{"ca-1", 1, 2},
                         .presented = std::make_shared<std::vector<tls::Presented>>(
                             1, tls::Presented{"an app", "10.0.0.7", 1'800'000'900, 3, true})}};
    config.server_id = ServerId(1);
    config.members = {admin::sample_member(1, "h1"), admin::sample_member(2, "h2"),
                      admin::sample_member(3, "::1")};
    config.members[1].cell = "zone2";
    config.members[2].role = state::MemberRole::kObserver;
  }

  [[nodiscard]] admin::Settings settings() const override {
    admin::Settings settings = SampleSource::settings();
    settings.published = {config.members[0], admin::sample_member(4, "h4")};
    if (!is_stored) return settings;
    settings.agreed.members = {config.members[0], config.members[1]};
    settings.agreed.version = Zxid(0x1f);
    settings.guests = {{ServerId(4), "h4:2888:3888:observer;h4:2181", "zone3"}};
    return settings;
  }
  [[nodiscard]] std::vector<admin::NamespaceQuota> quotas() const override {
    return {{"app", 100, -1, 93, 5, 93, true}};
  }
  [[nodiscard]] admin::DirectorySizes directory_sizes() const override {
    return {1, 2, "30,20,10", "the disk is full"};
  }

  bool is_stored = true;
};

// Returns the differences between the two forms of the status, as this reader gets them.
std::string differences(const admin::AdminSource& source, const Reader& reader,
                        const std::vector<std::string>& words = {"*"}) {
  const admin::Whitelist whitelist(words);
  const auto ask = [&](Word word, std::string_view argument = {}) {
    return admin::answer(word, argument, whitelist, source, reader).text;
  };
  auto typed = status::decode(ask(Word::kSrvr, status::kRequest.substr(4))).value();
  status::MemberStatus parsed;
  read_srvr(ask(Word::kSrvr), parsed);
  read_mntr(ask(Word::kMntr), parsed);
  read_conf(ask(Word::kConf), parsed);
  // The text shows only some of the capabilities.
  EXPECT_THAT(parsed.capabilities(), testing::IsSubsetOf(typed.capabilities()));
  typed.clear_capabilities();
  parsed.clear_capabilities();
  std::string report;
  {
    google::protobuf::util::MessageDifferencer differencer;
    differencer.set_message_field_comparison(differencer.EQUIVALENT);
    differencer.ReportDifferencesToString(&report);
    differencer.Compare(parsed, typed);
  }
  EXPECT_EQ(parsed.has_metrics(), typed.has_metrics());
  EXPECT_EQ(parsed.has_config(), typed.has_config());
  return report;
}

TEST(MemberStatus, EqualsTheTextForEveryReader) {
  LeaderSource source;
  for (const bool is_stored : {true, false}) {
    source.is_stored = is_stored;
    EXPECT_EQ(differences(source, {}), "");
    EXPECT_EQ(differences(source, {.is_operator = true}), "");
    EXPECT_EQ(differences(source, {.scope = Reader::Scope::kWithoutLogin}), "");
    EXPECT_EQ(differences(source, {.scope = Reader::Scope::kConfined}), "");
    EXPECT_EQ(differences(source, {}, {"srvr"}), "");
    EXPECT_EQ(differences(source, {}, {"srvr", "mntr"}), "");
    EXPECT_EQ(differences(source, {}, {"srvr", "conf"}), "");
  }
  EXPECT_EQ(differences(admin::SampleSource(), {}), "");
}

TEST(MemberStatus, EqualsTheTextOfAServerThatDoesNotServe) {
  LeaderSource source;
  source.now.is_serving = false;
  source.now.role = admin::Role::kLooking;
  source.now.awaits_answers = source.now.awaits_data = true;
  source.now.pending_flush_ms = 5'000;
  source.now.rejected_snapshot_bytes = 4'096;
  EXPECT_EQ(differences(source, {}), "");
  source.now.is_given_up = true;
  source.now.disk_space = zab::DiskSpace::kNone;
  EXPECT_EQ(differences(source, {}), "");
}

TEST(MemberStatus, KeepsTheConfigurationAndThePathsFromAReaderWithoutALogin) {
  const LeaderSource source;
  const admin::Whitelist whitelist(std::vector<std::string>{"*"});
  const auto all = admin::member_status(source, whitelist, {});
  EXPECT_EQ(all.config().guests(0).cell(), "zone3");
  EXPECT_EQ(all.metrics().prefixes(0).path(), "/app");
  EXPECT_EQ(all.peers(1).advice(), "copy the file");
  EXPECT_EQ(text_of(all.peers(2)), "Peer 33: waiting (cannot resolve h33: not found)");
  const auto open = admin::member_status(source, whitelist, {Reader::Scope::kWithoutLogin});
  EXPECT_EQ(open.config_access(), status::NEEDS_LOGIN);
  EXPECT_THAT(open.DebugString(), testing::Not(testing::ContainsRegex("/app|/var/lib|prod|ca-1")));
  EXPECT_FALSE(admin::member_status(source, whitelist, {Reader::Scope::kConfined}).has_metrics());
}

TEST(MemberStatus, IsRefusedIfItIsTruncated) {
  const std::string answer = status::encode(
      admin::member_status(LeaderSource(), admin::Whitelist(std::vector<std::string>{"*"}), {}));
  for (size_t size = 0; size < answer.size(); ++size) {
    ASSERT_FALSE(status::decode(answer.substr(0, size))) << size;
  }
}

}  // namespace
}  // namespace topod::ctl
