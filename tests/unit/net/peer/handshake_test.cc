#include "server/net/peer/handshake.h"

#include <functional>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/hmac.h>

#include "server/net/peer/frame.h"

namespace topod::net {
namespace {

using Progress = PeerHandshake::Progress;
using Side = PeerHandshake::Side;
using testing::HasSubstr;
using testing::Not;

constexpr size_t kHelloBytes = 8 + 3 * 4 + 2 * 8 + 16 + 8 + 1 + 8 + 4 + 32;

Hello hello_of(uint32_t server, uint32_t target) {
  Hello hello;
  hello.server = ServerId(server);
  hello.target = ServerId(target);
  hello.run = 100 + server;
  hello.instance.fill(static_cast<uint8_t>(server));
  hello.ensemble = EnsembleId(0xe5);
  hello.founded = true;
  hello.voters_hash = 77;
  hello.feature_level = 3;
  hello.nonce.fill(static_cast<uint8_t>(50 + server));
  return hello;
}

std::vector<std::string> payloads(std::string_view bytes) {
  PeerFrameReader reader(kMaxHandshakeFrameBytes);
  const std::span<char> room = reader.writable(bytes.size() + 1);
  std::copy(bytes.begin(), bytes.end(), room.begin());
  reader.filled(bytes.size());
  std::vector<std::string> all;
  for (auto next = reader.next(); next.verdict == PeerFrameReader::Verdict::kFrame;
       next = reader.next()) {
    all.emplace_back(next.payload);
  }
  return all;
}

struct BothEnds {
  Hello dialer = hello_of(1, 2);
  Hello acceptor = hello_of(2, 0);
  std::vector<ServerId> dialer_knows = {ServerId(2), ServerId(3)};
  std::vector<ServerId> acceptor_knows = {ServerId(1), ServerId(3)};
  std::string dialer_secret = "shared";
  std::string acceptor_secret = "shared";
  std::string dialer_next = {};
  std::string acceptor_next = {};
  // What the session of TLS gives each end; empty: there is none.
  std::string dialer_session = {};
  std::string acceptor_session = {};
  bool acceptor_requires_tls = false;
  // For whom the other end's certificate is good.
  std::vector<ServerId> dialer_certified = {ServerId(1), ServerId(2)};
  std::vector<ServerId> acceptor_certified = dialer_certified;
};

// Two ends, and what each of them came to. Nothing is sent to an end that has finished.
struct Exchange {
  explicit Exchange(const BothEnds& ends)
      : dialer(Side::kDialer, ends.dialer, ends.dialer_knows, config::Secret(ends.dialer_secret)),
        acceptor(Side::kAcceptor, ends.acceptor, ends.acceptor_knows,
                 config::Secret(ends.acceptor_secret)) {
    dialer.accept_too(config::Secret(ends.dialer_next));
    acceptor.accept_too(config::Secret(ends.acceptor_next));
    dialer.bind_to(ends.dialer_session, ends.dialer_certified);
    acceptor.bind_to(ends.acceptor_session, ends.acceptor_certified);
    if (ends.acceptor_requires_tls) acceptor.require_tls();
  }

  static bool finished(Progress progress) {
    return progress == Progress::kOpen || progress == Progress::kRefused;
  }

  void deliver(PeerHandshake& from, PeerHandshake& to, Progress& progress) {
    for (const std::string& payload : payloads(from.take_output())) {
      said.push_back(payload);
      if (finished(progress)) continue;
      progress = to.receive(payload);
      if (progress == Progress::kVerified) progress = to.proceed();
    }
  }

  void run() {
    constexpr int kMessagesMax = 6;
    for (int i = 0; i < kMessagesMax; ++i) {
      deliver(dialer, acceptor, acceptor_progress);
      deliver(acceptor, dialer, dialer_progress);
    }
  }

  PeerHandshake dialer;
  PeerHandshake acceptor;
  Progress dialer_progress = Progress::kContinues;
  Progress acceptor_progress = Progress::kContinues;
  std::vector<std::string> said;
};

TEST(PeerHandshake, MembersWithTheSameSecretOpenTheLinkWhicheverDials) {
  for (const bool lower_dials : {true, false}) {
    BothEnds ends;
    if (!lower_dials) {
      ends.dialer = hello_of(2, 1);
      ends.acceptor = hello_of(1, 0);
      std::swap(ends.dialer_knows, ends.acceptor_knows);
    }
    Exchange exchange(ends);
    exchange.run();
    EXPECT_EQ(exchange.dialer_progress, Progress::kOpen);
    EXPECT_EQ(exchange.acceptor_progress, Progress::kOpen);
    EXPECT_EQ(exchange.dialer.link_name(), exchange.acceptor.link_name());
    EXPECT_EQ(exchange.dialer.peer().instance, ends.acceptor.instance);
    EXPECT_EQ(exchange.acceptor.peer(), ends.dialer);
    EXPECT_EQ(exchange.said.size(), 5u);
  }
}

TEST(PeerHandshake, WithoutSecretsTheExchangeIsTheSame) {
  BothEnds ends;
  ends.dialer_secret.clear();
  ends.acceptor_secret.clear();
  Exchange exchange(ends);
  exchange.run();
  EXPECT_EQ(exchange.dialer_progress, Progress::kOpen);
  EXPECT_EQ(exchange.acceptor_progress, Progress::kOpen);
  EXPECT_EQ(exchange.said.size(), 5u);
}

// Some editors put one before a text, and members of earlier versions take it for a part of it.
TEST(PeerHandshake, AByteOrderMarkMakesNoOtherSecret) {
  const std::string marked = "\xEF\xBB\xBFshared";
  for (const bool dialer_has_it : {true, false}) {
    BothEnds ends;
    (dialer_has_it ? ends.dialer_secret : ends.acceptor_secret) = marked;
    Exchange exchange(ends);
    exchange.run();
    EXPECT_EQ(exchange.dialer_progress, Progress::kOpen) << dialer_has_it;
    EXPECT_EQ(exchange.acceptor_progress, Progress::kOpen) << dialer_has_it;
  }
}

// Each step of a change, at one end before the other: the new one is put beside the old one on all,
// then the two are swapped on all, then the old one is dropped.
TEST(PeerHandshake, ASecretIsChangedStepByStepWhileMembersGoOnLinking) {
  const std::pair<std::string, std::string> steps[] = {
      {"old", ""}, {"old", "new"}, {"new", "old"}, {"new", ""}};
  for (size_t i = 0; i + 1 < std::size(steps); ++i) {
    for (const bool dialer_is_ahead : {true, false}) {
      BothEnds ends;
      std::tie(ends.dialer_secret, ends.dialer_next) = steps[i + (dialer_is_ahead ? 1 : 0)];
      std::tie(ends.acceptor_secret, ends.acceptor_next) = steps[i + (dialer_is_ahead ? 0 : 1)];
      Exchange exchange(ends);
      exchange.run();
      EXPECT_EQ(exchange.dialer_progress, Progress::kOpen) << i << dialer_is_ahead;
      EXPECT_EQ(exchange.acceptor_progress, Progress::kOpen) << i << dialer_is_ahead;
    }
  }
}

TEST(PeerHandshake, TheNextSecretProvesNothing) {
  BothEnds ends;
  ends.dialer_secret = "a guess";
  ends.dialer_next = "shared";
  Exchange exchange(ends);
  exchange.run();
  EXPECT_EQ(exchange.acceptor.refusal(), Refusal::kWrongSecret);
  EXPECT_EQ(exchange.dialer_progress, Progress::kRefused);
}

TEST(PeerHandshake, InsideTlsBothEndsMustHaveTheSameSession) {
  BothEnds ends;
  ends.dialer_session = ends.acceptor_session = "one session";
  ends.acceptor_requires_tls = true;
  Exchange direct(ends);
  direct.run();
  EXPECT_EQ(direct.dialer_progress, Progress::kOpen);
  EXPECT_EQ(direct.acceptor_progress, Progress::kOpen);

  ends.acceptor_session = "another session";
  Exchange through_a_middle(ends);
  through_a_middle.run();
  EXPECT_EQ(through_a_middle.acceptor.refusal(), Refusal::kWrongSecret);
  EXPECT_THAT(through_a_middle.dialer.explanation(), HasSubstr("somebody between them decrypts"));
}

// What members of released versions compare.
TEST(PeerHandshake, APlainLinkHasTheProofsThatItAlwaysHad) {
  Exchange exchange(BothEnds{});
  exchange.run();
  const std::string transcript = exchange.said[0].substr(1) + exchange.said[1].substr(1);
  const auto proof_of = [&](const std::string& label) {
    const std::string text = label + transcript;
    std::string proof(32, '\0');
    HMAC(EVP_sha256(), "shared", 6, reinterpret_cast<const unsigned char*>(text.data()),
         text.size(), reinterpret_cast<unsigned char*>(proof.data()), nullptr);
    return "\x02" + proof;
  };
  EXPECT_EQ(exchange.said[2], proof_of("topod dialer"));
  EXPECT_EQ(exchange.said[3], proof_of("topod acceptor"));
}

TEST(PeerHandshake, ServerZeroIsAMemberLikeAnyOther) {
  for (const bool zero_dials : {true, false}) {
    BothEnds ends;
    ends.dialer = zero_dials ? hello_of(0, 1) : hello_of(1, 0);
    ends.acceptor = hello_of(zero_dials ? 1U : 0U, 0);
    ends.dialer_knows = {ends.acceptor.server, ServerId(2)};
    ends.acceptor_knows = {ends.dialer.server, ServerId(2)};
    Exchange exchange(ends);
    exchange.run();
    EXPECT_EQ(exchange.dialer_progress, Progress::kOpen) << zero_dials;
    EXPECT_EQ(exchange.acceptor_progress, Progress::kOpen) << zero_dials;
  }
}

TEST(PeerHandshake, AMemberThatKnowsNoEnsembleYetIsTakenByOneThatDoes) {
  BothEnds ends;
  ends.dialer.ensemble = {};
  ends.dialer.founded = false;
  Exchange exchange(ends);
  exchange.run();
  EXPECT_EQ(exchange.acceptor_progress, Progress::kOpen);
}

TEST(PeerHandshake, ALinkIsNamedAnewByEachExchange) {
  BothEnds ends;
  Exchange first(ends);
  first.run();
  ends.dialer.nonce.fill(1);
  Exchange second(ends);
  second.run();
  EXPECT_NE(first.dialer.link_name(), second.dialer.link_name());
}

struct RefusalCase {
  const char* name;
  std::function<void(BothEnds&)> change;
  Refusal refusal;
  // What the explanation says, beside both servers.
  const char* advice;
};

class PeerRefusal : public testing::TestWithParam<RefusalCase> {};

TEST_P(PeerRefusal, EndsTheExchangeAndNamesBothSidesAtBothEnds) {
  BothEnds ends;
  GetParam().change(ends);
  Exchange exchange(ends);
  exchange.run();
  EXPECT_EQ(exchange.dialer_progress, Progress::kRefused);
  EXPECT_EQ(exchange.acceptor_progress, Progress::kRefused);
  for (const PeerHandshake* end : {&exchange.dialer, &exchange.acceptor}) {
    EXPECT_EQ(end->refusal(), GetParam().refusal);
    const std::string text = end->explanation();
    EXPECT_THAT(text, HasSubstr("server " + std::to_string(ends.dialer.server.value())));
    EXPECT_THAT(text, HasSubstr("server " + std::to_string(ends.acceptor.server.value())));
    EXPECT_THAT(text, HasSubstr(GetParam().advice));
    EXPECT_THAT(text, Not(HasSubstr("shared")));
  }
}

INSTANTIATE_TEST_SUITE_P(
    Table, PeerRefusal,
    testing::Values(
        RefusalCase{"UnknownDialer", [](BothEnds& ends) { ends.acceptor_knows = {ServerId(3)}; },
                    Refusal::kUnknownMember, "topoctl member add"},
        RefusalCase{"AddressOfSomebodyElse",
                    [](BothEnds& ends) { ends.dialer.target = ServerId(3); }, Refusal::kWrongTarget,
                    "correct the address of server.3"},
        RefusalCase{"SameMyid",
                    [](BothEnds& ends) {
                      ends.dialer.server = ServerId(2);
                      ends.dialer_knows = {ServerId(2), ServerId(3)};
                    },
                    Refusal::kSameId, "a myid of its own"},
        RefusalCase{"WrongSecret", [](BothEnds& ends) { ends.dialer_secret = "shared?"; },
                    Refusal::kWrongSecret, "peerSecretFile"},
        RefusalCase{"DialerWithoutSecret", [](BothEnds& ends) { ends.dialer_secret.clear(); },
                    Refusal::kWrongSecret, "peerSecretFile"},
        RefusalCase{"AcceptorWithoutSecret", [](BothEnds& ends) { ends.acceptor_secret.clear(); },
                    Refusal::kWrongSecret, "peerSecretFile"},
        RefusalCase{"WithoutTlsWhereItIsRequired",
                    [](BothEnds& ends) { ends.acceptor_requires_tls = true; }, Refusal::kWithoutTls,
                    "set sslQuorum=true on server 1"},
        RefusalCase{"CertificateOfAnotherHostAtTheDialer",
                    [](BothEnds& ends) {
                      ends.dialer_session = ends.acceptor_session = "one session";
                      ends.acceptor_certified = {ServerId(3)};
                    },
                    Refusal::kWrongCertificate, "the certificate of server 1 names none"},
        RefusalCase{"CertificateOfAnotherHostAtTheAcceptor",
                    [](BothEnds& ends) {
                      ends.dialer_session = ends.acceptor_session = "one session";
                      ends.dialer_certified = {ServerId(3)};
                    },
                    Refusal::kWrongCertificate, "the certificate of server 2 names none"},
        RefusalCase{"OtherEnsemble",
                    [](BothEnds& ends) { ends.dialer.ensemble = EnsembleId(0xe6); },
                    Refusal::kOtherEnsemble, "0x00000000000000e6"},
        RefusalCase{"CopiedDataDirectory",
                    [](BothEnds& ends) { ends.dialer.instance = ends.acceptor.instance; },
                    Refusal::kCopiedDirectory, "empty the copy"},
        RefusalCase{"OtherVoters", [](BothEnds& ends) { ends.acceptor.voters_hash = 78; },
                    Refusal::kVotersDiffer, "group lines"}),
    [](const auto& test) { return std::string(test.param.name); });

// The constructor sets the version, so a hello of another one is made by hand.
std::string hello_payload(const Hello& hello) { return "\x01" + encode(hello); }

TEST(PeerHandshake, AnotherProtocolVersionIsRefusedWithBothVersionsWhateverFollowsIt) {
  for (const uint32_t version : {0u, 2u, 0xffffffffu}) {
    for (const size_t cut : {size_t{0}, kHelloBytes - 20}) {
      Hello other = hello_of(1, 2);
      other.version = version;
      std::string payload = hello_payload(other);
      payload.resize(payload.size() - cut);
      PeerHandshake acceptor(Side::kAcceptor, hello_of(2, 0), {ServerId(1)}, config::Secret("s"));
      EXPECT_EQ(acceptor.receive(payload), Progress::kRefused);
      EXPECT_EQ(acceptor.refusal(), Refusal::kOtherVersion);
      EXPECT_THAT(acceptor.explanation(), HasSubstr("server 1 version " + std::to_string(version)));
      EXPECT_THAT(acceptor.explanation(), HasSubstr("server 2 speaks version 1"));
      EXPECT_EQ(payloads(acceptor.take_output()).size(), 2u);  // who we are, and why not
    }
  }
}

TEST(PeerHandshake, AHelloThatLacksAnyOfItsBytesGetsNoAnswer) {
  const std::string whole = hello_payload(hello_of(1, 2));
  ASSERT_EQ(whole.size(), 1 + kHelloBytes);
  for (size_t size = 0; size < whole.size(); ++size) {
    PeerHandshake acceptor(Side::kAcceptor, hello_of(2, 0), {ServerId(1)}, config::Secret("s"));
    EXPECT_EQ(acceptor.receive(whole.substr(0, size)), Progress::kRefused) << size;
    EXPECT_EQ(acceptor.refusal(), Refusal::kGarbage);
    EXPECT_EQ(acceptor.take_output(), "");
  }
}

TEST(PeerHandshake, GarbageGetsNoAnswer) {
  const std::string whole = hello_payload(hello_of(1, 2));
  std::string wrong_magic = whole;
  wrong_magic[1] ^= 1;
  std::string wrong_boolean = whole;
  wrong_boolean[1 + 8 + 12 + 16 + 16 + 8] = 2;
  for (const std::string& bytes :
       {whole + "x", wrong_magic, wrong_boolean, std::string("\x02") + std::string(32, 'x'),
        std::string("\x03"), std::string("\x04\x09"), std::string("\x05"), std::string("GET / ")}) {
    PeerHandshake acceptor(Side::kAcceptor, hello_of(2, 0), {ServerId(1)}, config::Secret("s"));
    EXPECT_EQ(acceptor.receive(bytes), Progress::kRefused);
    EXPECT_EQ(acceptor.refusal(), Refusal::kGarbage);
    EXPECT_EQ(acceptor.take_output(), "");
  }
}

TEST(PeerHandshake, AHelloEncodesAndDecodesToTheSame) {
  Hello hello = hello_of(1, 2);
  hello.last_link = 0xfedcba9876543210;
  Hello again;
  ASSERT_EQ(decode(encode(hello), again), HelloVerdict::kWhole);
  EXPECT_EQ(again, hello);
}

TEST(PeerHandshake, AnyChangedByteOfAHelloIsNoticedByTheProof) {
  const BothEnds ends;
  PeerHandshake dialer(Side::kDialer, ends.dialer, ends.dialer_knows, config::Secret("s"));
  const std::string hello = payloads(dialer.take_output()).front();
  // A run that somebody in the middle has changed is in nobody's interest but theirs.
  std::string changed = hello;
  changed[1 + 8 + 12] ^= 1;
  PeerHandshake acceptor(Side::kAcceptor, ends.acceptor, ends.acceptor_knows, config::Secret("s"));
  ASSERT_EQ(acceptor.receive(changed), Progress::kContinues);
  ASSERT_EQ(dialer.receive(payloads(acceptor.take_output()).front()), Progress::kContinues);
  EXPECT_EQ(acceptor.receive(payloads(dialer.take_output()).front()), Progress::kRefused);
  EXPECT_EQ(acceptor.refusal(), Refusal::kWrongSecret);
}

TEST(PeerHandshake, AProofIsWorthNothingOnAnotherConnection) {
  const BothEnds ends;
  Exchange heard(ends);
  heard.run();
  ASSERT_EQ(heard.acceptor_progress, Progress::kOpen);
  // Somebody who has heard all of it says the dialer's part again.
  Hello fresh = ends.acceptor;
  fresh.nonce.fill(9);
  PeerHandshake acceptor(Side::kAcceptor, fresh, ends.acceptor_knows, config::Secret("shared"));
  ASSERT_EQ(acceptor.receive(heard.said[0]), Progress::kContinues);
  EXPECT_EQ(acceptor.receive(heard.said[2]), Progress::kRefused);
  EXPECT_EQ(acceptor.refusal(), Refusal::kWrongSecret);
}

TEST(PeerHandshake, AReflectedHelloOrProofIsRefused) {
  const BothEnds ends;
  PeerHandshake dialer(Side::kDialer, ends.dialer, ends.dialer_knows, config::Secret("s"));
  EXPECT_EQ(dialer.receive(payloads(dialer.take_output()).front()), Progress::kRefused);
  EXPECT_EQ(dialer.refusal(), Refusal::kGarbage);

  // The proofs of both ends are over the same texts but for the label.
  Hello impostor = hello_of(2, 1);
  PeerHandshake victim(Side::kDialer, ends.dialer, ends.dialer_knows, config::Secret("s"));
  static_cast<void>(victim.take_output());
  ASSERT_EQ(victim.receive(hello_payload(impostor)), Progress::kContinues);
  const std::string proof = payloads(victim.take_output()).front();
  EXPECT_EQ(victim.receive(proof), Progress::kRefused);
  EXPECT_EQ(victim.refusal(), Refusal::kWrongSecret);
}

TEST(PeerHandshake, NobodyIsAcceptedWithoutAProof) {
  const BothEnds ends;
  for (const std::string& instead :
       {std::string("\x03"), std::string("\x02"), "\x02" + std::string(31, 'x'),
        "\x02" + std::string(32, 'x'), "\x02" + std::string(33, 'x')}) {
    PeerHandshake acceptor(Side::kAcceptor, ends.acceptor, ends.acceptor_knows,
                           config::Secret("s"));
    ASSERT_EQ(acceptor.receive(hello_payload(ends.dialer)), Progress::kContinues);
    EXPECT_EQ(acceptor.receive(instead), Progress::kRefused);
  }
}

TEST(PeerHandshake, TheHigherIdHasTheLastWord) {
  const BothEnds ends;
  PeerHandshake dialer(Side::kDialer, ends.dialer, ends.dialer_knows, config::Secret("s"));
  PeerHandshake acceptor(Side::kAcceptor, ends.acceptor, ends.acceptor_knows, config::Secret("s"));
  ASSERT_EQ(acceptor.receive(payloads(dialer.take_output()).front()), Progress::kContinues);
  ASSERT_EQ(dialer.receive(payloads(acceptor.take_output()).front()), Progress::kContinues);
  ASSERT_EQ(acceptor.receive(payloads(dialer.take_output()).front()), Progress::kVerified);
  ASSERT_TRUE(acceptor.has_last_word());
  EXPECT_FALSE(dialer.has_last_word());
  ASSERT_EQ(acceptor.proceed(), Progress::kOpen);
  const std::vector<std::string> last = payloads(acceptor.take_output());
  ASSERT_EQ(last.size(), 2u);
  ASSERT_EQ(dialer.receive(last[0]), Progress::kVerified);
  ASSERT_EQ(dialer.proceed(), Progress::kContinues);
  EXPECT_EQ(dialer.receive(last[1]), Progress::kOpen);
}

TEST(PeerHandshake, ADecisionAgainstAVerifiedMemberReachesIt) {
  const BothEnds ends;
  PeerHandshake dialer(Side::kDialer, ends.dialer, ends.dialer_knows, config::Secret("s"));
  PeerHandshake acceptor(Side::kAcceptor, ends.acceptor, ends.acceptor_knows, config::Secret("s"));
  ASSERT_EQ(acceptor.receive(payloads(dialer.take_output()).front()), Progress::kContinues);
  ASSERT_EQ(dialer.receive(payloads(acceptor.take_output()).front()), Progress::kContinues);
  ASSERT_EQ(acceptor.receive(payloads(dialer.take_output()).front()), Progress::kVerified);
  acceptor.refuse(Refusal::kSecondProcess);
  ASSERT_EQ(dialer.receive(payloads(acceptor.take_output()).front()), Progress::kRefused);
  EXPECT_TRUE(dialer.refused_by_peer());
  EXPECT_EQ(dialer.explanation(), acceptor.explanation());
  EXPECT_THAT(dialer.explanation(), HasSubstr("stop one of the two"));
}

TEST(PeerHandshake, AReasonThatOnlyANewerVersionKnowsIsNamedByItsNumber) {
  const BothEnds ends;
  PeerHandshake dialer(Side::kDialer, ends.dialer, ends.dialer_knows, config::Secret("s"));
  ASSERT_EQ(dialer.receive(hello_payload(hello_of(2, 1))), Progress::kContinues);
  ASSERT_EQ(dialer.receive("\x04\xc8"), Progress::kRefused);
  EXPECT_THAT(dialer.explanation(), HasSubstr("server 2 refuses server 1 for reason 200"));
}

}  // namespace
}  // namespace topod::net
