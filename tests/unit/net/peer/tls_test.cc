// Links between members inside TLS, over real sockets.
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <asio/buffer.hpp>
#include <asio/write.hpp>

#include "server/tls/context.h"
#include "server/tls/session.h"
#include "tests/unit/net/peer/world.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/tls/certificates.h"

namespace topod::net {
namespace {

using asio::ip::tcp;
using testing::AnyOf;
using testing::HasSubstr;

// As the keys sslQuorum and portUnification say it.
PeerTls with_keys(bool ssl_quorum, bool port_unification) {
  return {.dials = ssl_quorum,
          .accepts = ssl_quorum || port_unification,
          .accepts_plain = !ssl_quorum || port_unification,
          .files = {}};
}

class PeerTlsTest : public testing::Test {
 protected:
  std::string write(const std::string& name, const std::string& bytes) {
    const std::filesystem::path path = std::filesystem::path(folder_.path()) / name;
    const std::string made = path.string() + ".new";
    std::ofstream(made, std::ios::binary) << bytes;
    std::filesystem::permissions(made, std::filesystem::perms::owner_read);
    std::filesystem::rename(made, path);
    return path.string();
  }

  // With a certificate of this authority.
  PeerOptions with_stores(uint32_t server, const tls::KeyStore& issuer,
                          const std::string& names = "IP:127.0.0.1", int64_t ends_in_s = 3'600) {
    const std::string name = "server" + std::to_string(server);
    PeerOptions options = world_.options(server);
    options.tls = with_keys(true, false);
    options.tls.files.keys.path = write(
        name,
        tls::pem_of(tls::make_certificate(
            {.common_name = name, .alternative_names = names, .ends_in_s = ends_in_s}, &issuer)));
    options.tls.files.trusted.path = write(name + ".trusted", tls::pem_of(*authority_.certificate));
    return options;
  }

  [[nodiscard]] bool run_until_linked(PeerNode& one, PeerNode& two) {
    return world_.run_until([&] { return one.told.linked(2) && two.told.linked(1); });
  }

  storage::TemporaryFolder folder_;
  tls::KeyStore authority_ = tls::make_certificate({.common_name = "CA"});
  PeerWorld world_{2};
};

TEST_F(PeerTlsTest, TheSecretAloneIsEnoughAndLongMessagesArrive) {
  std::vector<PeerNode*> nodes;
  for (const uint32_t server : {1u, 2u}) {
    PeerOptions options = world_.options(server);
    options.tls = with_keys(true, false);
    nodes.push_back(&world_.start(std::move(options)));
  }
  ASSERT_TRUE(run_until_linked(*nodes[0], *nodes[1]));
  const std::vector<std::string> sent = {"short", std::string(size_t{5} * 1024 * 1024, 'L'),
                                         "last"};
  for (const std::string& message : sent) {
    nodes[0]->mesh.send(nodes[0]->told.links.at(2), message);
    nodes[1]->mesh.send(nodes[1]->told.links.at(1), message);
  }
  ASSERT_TRUE(world_.run_until([&] {
    return nodes[0]->told.frames[2].size() == 3 && nodes[1]->told.frames[1].size() == 3;
  }));
  EXPECT_TRUE(nodes[0]->told.frames[2] == sent);
  EXPECT_TRUE(nodes[1]->told.frames[1] == sent);
  EXPECT_EQ(nodes[0]->mesh.refusals().count + nodes[1]->mesh.refusals().count, 0u);
}

// Each round of restarts beside the one before it, whichever end is ahead.
TEST_F(PeerTlsTest, MembersOfNeighbouringRoundsLink) {
  const PeerTls rounds[] = {with_keys(false, false), with_keys(false, true), with_keys(true, true),
                            with_keys(true, false)};
  for (size_t round = 0; round + 1 < std::size(rounds); ++round) {
    for (const size_t ahead : {size_t{0}, size_t{1}}) {
      PeerWorld world(2);
      PeerOptions first = world.options(1);
      PeerOptions second = world.options(2);
      first.tls = rounds[round + ahead];
      second.tls = rounds[round + 1 - ahead];
      PeerNode& one = world.start(std::move(first));
      PeerNode& two = world.start(std::move(second));
      EXPECT_TRUE(world.run_until([&] { return one.told.linked(2) && two.told.linked(1); }))
          << round << ' ' << ahead;
    }
  }
}

TEST_F(PeerTlsTest, PlainAndTlsAloneDoNotMeetAndBothSayWhy) {
  PeerOptions encrypted = world_.options(1);
  encrypted.tls = with_keys(true, false);
  PeerNode& one = world_.start(std::move(encrypted));
  PeerNode& two = world_.start(2);
  ASSERT_TRUE(world_.run_until(
      [&] { return one.mesh.refusals().count > 2 && two.mesh.refusals().count > 2; }));
  EXPECT_EQ(one.told.connected + two.told.connected, 0);
  EXPECT_THAT(one.mesh.refusals().last,
              AnyOf(HasSubstr("set sslQuorum=true on server 2"),
                    HasSubstr("server 2: it ended the connection before TLS")));
  EXPECT_THAT(two.mesh.refusals().last, AnyOf(HasSubstr("set sslQuorum=true on server 2"),
                                              HasSubstr("set portUnification=true here")));
}

TEST_F(PeerTlsTest, CertificatesTellMembersWithoutASecret) {
  PeerOptions first = with_stores(1, authority_, "DNS:localhost,IP:127.0.0.1");
  PeerOptions second = with_stores(2, authority_);
  first.secrets = second.secrets = {};
  PeerNode& one = world_.start(std::move(first));
  PeerNode& two = world_.start(std::move(second));
  ASSERT_TRUE(run_until_linked(one, two));
  EXPECT_GT(one.mesh.keys().stores()->expiry().certificate_s, 0);
}

TEST_F(PeerTlsTest, ACertificateOfAnotherAuthorityIsRefusedAtBothEnds) {
  const tls::KeyStore other = tls::make_certificate({.common_name = "other CA"});
  PeerNode& one = world_.start(with_stores(1, authority_));
  PeerNode& two = world_.start(with_stores(2, other));
  ASSERT_TRUE(world_.run_until(
      [&] { return one.mesh.refusals().count > 2 && two.mesh.refusals().count > 2; }));
  EXPECT_EQ(one.told.connected + two.told.connected, 0);
  EXPECT_THAT(one.mesh.refusals().last, HasSubstr("in the certificate of CN=server2"));
  EXPECT_THAT(two.mesh.refusals().last,
              HasSubstr("it refuses this server: tlsv1 alert unknown ca"));
}

TEST_F(PeerTlsTest, ACertificateForAnotherHostIsRefusedAtBothEnds) {
  PeerNode& one = world_.start(with_stores(1, authority_));
  PeerNode& two = world_.start(with_stores(2, authority_, "DNS:zk2.example.com"));
  ASSERT_TRUE(world_.run_until(
      [&] { return one.mesh.refusals().count > 2 && two.mesh.refusals().count > 2; }));
  EXPECT_EQ(one.told.connected + two.told.connected, 0);
  for (const PeerNode* node : {&one, &two}) {
    EXPECT_THAT(node->mesh.refusals().last,
                HasSubstr("the certificate of server 2 names none of the hosts"));
  }
}

// Stands between two members, with a session to each of them and a certificate that both accept.
class Middle {
 public:
  Middle(PeerWorld& world, const tls::KeyStore& keys, const tls::TrustStore& trusted, uint16_t port)
      : context_(*tls::make_context({.keys = &keys, .trusted = &trusted})),
        acceptor_(world.io, {asio::ip::address_v4::loopback(), 0}),
        dialer_{tcp::socket(world.io), tls::Session(*context_)},
        member_{tcp::socket(world.io), tls::Session(*context_, std::string())} {
    acceptor_.async_accept(dialer_.socket, [this, port](const asio::error_code& error) {
      if (error) return;
      member_.socket.connect({asio::ip::address_v4::loopback(), port});
      std::string nothing;
      member_.session.receive({}, nothing);
      pass(dialer_, member_);
      pass(member_, dialer_);
    });
  }
  [[nodiscard]] uint16_t port() const { return acceptor_.local_endpoint().port(); }
  [[nodiscard]] size_t passed_bytes() const { return passed_bytes_; }

 private:
  struct End {
    tcp::socket socket;
    tls::Session session;
    std::string unsent = {};  // plaintext, until the session is established
    std::array<char, 16'384> buffer{};
  };

  void write(End& end) {
    if (end.session.is_established()) end.session.send(std::exchange(end.unsent, {}));
    asio::error_code ignored;
    asio::write(end.socket, asio::buffer(end.session.output()), ignored);
    end.session.output().clear();
  }

  void pass(End& from, End& to) {
    write(from);
    from.socket.async_read_some(asio::buffer(from.buffer),
                                [&](const asio::error_code& error, size_t bytes) {
                                  if (error) {
                                    asio::error_code ignored;
                                    to.socket.close(ignored);
                                    return;
                                  }
                                  const size_t before = to.unsent.size();
                                  from.session.receive({from.buffer.data(), bytes}, to.unsent);
                                  passed_bytes_ += to.unsent.size() - before;
                                  write(to);
                                  pass(from, to);
                                });
  }

  tls::ContextPtr context_;
  tcp::acceptor acceptor_;
  End dialer_;
  End member_;
  size_t passed_bytes_ = 0;
};

TEST_F(PeerTlsTest, SomebodyInTheMiddleWithAValidCertificateAndNoSecretIsRefused) {
  const tls::KeyStore stolen = tls::make_certificate(
      {.common_name = "stolen", .alternative_names = "IP:127.0.0.1"}, &authority_);
  const tls::TrustStore trusted = tls::trust(authority_);
  Middle middle(world_, stolen, trusted, world_.port(1));
  PeerOptions accepts = with_stores(1, authority_);
  accepts.members.front().addresses = {{"127.0.0.1", 1}};
  PeerOptions dials = with_stores(2, authority_);
  dials.members.front().addresses = {{"127.0.0.1", middle.port()}};
  PeerNode& one = world_.start(std::move(accepts));
  PeerNode& two = world_.start(std::move(dials));
  ASSERT_TRUE(world_.run_until(
      [&] { return one.mesh.refusals().count > 0 && two.mesh.refusals().count > 0; }));
  EXPECT_GT(middle.passed_bytes(), 0u);
  EXPECT_THAT(one.mesh.refusals().last, HasSubstr("somebody between them decrypts"));
  EXPECT_EQ(one.told.connected + two.told.connected, 0);
}

TEST_F(PeerTlsTest, NewSecretsApplyToNewLinks) {
  PeerOptions first = world_.options(1);
  const PeerSecrets renewed{config::Secret("another secret"), first.secrets.own};
  first.secrets.own = config::Secret("an old one");
  PeerOptions second = world_.options(2);
  second.secrets.next = config::Secret("another secret");
  PeerNode& one = world_.start(std::move(first));
  PeerNode& two = world_.start(std::move(second));
  ASSERT_TRUE(world_.run_until([&] { return two.mesh.refusals().count > 0; }));
  EXPECT_EQ(two.told.connected, 0);
  EXPECT_FALSE(one.mesh.keys().set_secrets(renewed, false));
  EXPECT_TRUE(run_until_linked(one, two));
}

TEST_F(PeerTlsTest, ALinkWhoseAuthorityIsNoLongerTrustedIsMadeAnewWithTheNewCertificate) {
  const tls::KeyStore next = tls::make_certificate({.common_name = "next CA", .ends_in_s = 14'400});
  const std::string both = tls::pem_of(*authority_.certificate) + tls::pem_of(*next.certificate);
  PeerOptions first = with_stores(1, authority_);
  PeerOptions second = with_stores(2, authority_);
  write("server1.trusted", both);
  write("server2.trusted", both);
  PeerNode& one = world_.start(std::move(first));
  PeerNode& two = world_.start(std::move(second));
  ASSERT_TRUE(run_until_linked(one, two));

  // New certificates alone disturb nobody.
  const int64_t old_end_s = one.mesh.keys().stores()->expiry().certificate_s;
  for (const uint32_t server : {1u, 2u}) {
    static_cast<void>(with_stores(server, next, "IP:127.0.0.1", 7'200));
    write("server" + std::to_string(server) + ".trusted", both);
  }
  for (PeerNode* node : {&one, &two}) {
    ASSERT_TRUE(node->mesh.keys().stores()->read());
    node->mesh.renew_distrusted_links();
    EXPECT_GT(node->mesh.keys().stores()->expiry().certificate_s, old_end_s);
  }
  ASSERT_TRUE(world_.settle(one, two));
  EXPECT_EQ(one.told.disconnected, 0);

  write("server1.trusted", tls::pem_of(*next.certificate));
  ASSERT_TRUE(one.mesh.keys().stores()->read());
  one.mesh.renew_distrusted_links();
  ASSERT_TRUE(world_.run_until([&] { return one.told.disconnected == 1; }));
  EXPECT_THAT(stats_of(one.mesh.peers(), 2).last_error, HasSubstr("no longer holds"));
  ASSERT_TRUE(run_until_linked(one, two));
  EXPECT_EQ(one.mesh.refusals().count + two.mesh.refusals().count, 0u);
}

TEST_F(PeerTlsTest, AMemberIsNotRefusedBecauseOthersAtItsAddressFail) {
  PeerOptions options = world_.options(1);
  options.tls = with_keys(true, false);
  options.members.front().addresses = {{"127.0.0.1", 1}};
  PeerNode& one = world_.start(std::move(options));
  constexpr uint64_t kFailures = 150;
  for (uint64_t i = 1; i <= kFailures; ++i) {
    tcp::socket stranger(world_.io);
    stranger.connect({asio::ip::address_v4::loopback(), world_.port(1)});
    asio::write(stranger, asio::buffer(std::string("\x16\x03\x01\0\5hello", 10)));
    ASSERT_TRUE(world_.run_until([&] { return one.mesh.refusals().count == i; }));
  }
  options = world_.options(2);
  options.tls = with_keys(true, false);
  ASSERT_TRUE(run_until_linked(one, world_.start(std::move(options))));
  EXPECT_EQ(one.mesh.refusals().count, kFailures);
}

TEST_F(PeerTlsTest, AFloodFromOneAddressClosesOnlyItsOwnConnections) {
  PeerOptions options = world_.options(1);
  options.members.front().addresses = {{"127.0.0.1", 1}};
  options.handshake_max_ms = 3'600'000;
  world_.start(std::move(options));
  std::vector<tcp::socket> sockets;
  for (size_t i = 0; i <= kPendingPeerHandshakesMax; ++i) {
    tcp::socket& socket = sockets.emplace_back(world_.io, tcp::v4());
    socket.bind({asio::ip::make_address(i == 0 ? "127.0.0.2" : "127.0.0.1"), 0});
    socket.connect({asio::ip::address_v4::loopback(), world_.port(1)});
    socket.non_blocking(true);
  }
  const auto is_closed = [&](size_t i) {
    char byte = 0;
    asio::error_code error;
    sockets[i].read_some(asio::buffer(&byte, 1), error);
    return error == asio::error::eof;
  };
  ASSERT_TRUE(world_.run_until([&] { return is_closed(1); }));
  EXPECT_FALSE(is_closed(0));
}

}  // namespace
}  // namespace topod::net
