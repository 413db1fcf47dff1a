// The client ports with TLS, against clients that do it right and others that do not.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>

#include "server/net/client/handshake.h"
#include "server/net/client/listener.h"
#include "server/system/clock.h"
#include "server/tls/context.h"
#include "tests/unit/net/client/noting_handler.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/tls/certificates.h"

namespace topod::net {
namespace {

using asio::ip::tcp;
using loop::HandshakeFailure;
using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::Field;
using testing::HasSubstr;

constexpr std::string_view kFrame("\0\0\0\3abc", 7);
constexpr size_t kRecordHeaderBytes = 5;

// A client's end of TLS on a socket, which reads when it is told to.
class TlsClient {
 public:
  // `request` is sent together with the last part of the handshake.
  TlsClient(asio::io_context& io, uint16_t port, const tls::ContextOptions& options,
            std::string_view request)
      : socket_(io),
        context_(*tls::make_context(options)),
        session_(*context_, "127.0.0.1"),
        request_(request) {
    socket_.connect({asio::ip::address_v4::loopback(), port});
    socket_.non_blocking(true);
    receive({});
  }

  // Takes what is there.
  void read() {
    std::string bytes(size_t{1} << 20, '\0');
    asio::error_code error;
    const size_t count = socket_.read_some(asio::buffer(bytes), error);
    if (error == asio::error::would_block) return;
    if (error) {
      has_ended_ = true;
      return;
    }
    wire_.append(bytes, 0, count);
    receive({bytes.data(), count});
  }
  void send(std::string_view plaintext) {
    session_.send(plaintext);
    flush();
  }
  void send_raw(std::string_view bytes) { asio::write(socket_, asio::buffer(bytes)); }
  // The records that have come since the handshake.
  [[nodiscard]] size_t records() const {
    size_t count = 0;
    for (std::string_view rest = std::string_view(wire_).substr(handshake_bytes_);
         rest.size() > kRecordHeaderBytes; ++count) {
      const size_t length =
          static_cast<uint8_t>(rest[3]) * size_t{256} + static_cast<uint8_t>(rest[4]);
      rest.remove_prefix(std::min(rest.size(), kRecordHeaderBytes + length));
    }
    return count;
  }

  [[nodiscard]] bool is_established() const { return session_.is_established(); }
  [[nodiscard]] bool has_ended() const { return has_ended_; }
  [[nodiscard]] tls::Session::Status status() const { return status_; }
  [[nodiscard]] const std::string& error() const { return session_.error(); }
  [[nodiscard]] const std::string& received() const { return received_; }

 private:
  void receive(std::string_view bytes) {
    const bool was_established = session_.is_established();
    status_ = session_.receive(bytes, received_);
    if (!was_established && session_.is_established()) {
      handshake_bytes_ = wire_.size();
      session_.send(request_);
    }
    flush();
  }
  void flush() {
    asio::error_code ignored;
    asio::write(socket_, asio::buffer(session_.output()), ignored);
    session_.output().clear();
  }

  tcp::socket socket_;
  tls::ContextPtr context_;
  tls::Session session_;
  std::string_view request_;
  tls::Session::Status status_ = tls::Session::Status::kOpen;
  std::string wire_;
  size_t handshake_bytes_ = 0;
  std::string received_;
  bool has_ended_ = false;
};

class ClientTlsPort : public testing::Test {
 protected:
  ClientTlsPort()
      : authority_(tls::make_certificate({.common_name = "authority"})),
        trusted_(tls::trust(authority_)),
        client_keys_(tls::make_certificate(
            {.common_name = "tablet 1", .alternative_names = "URI:spiffe://shop/tablet"},
            &authority_)) {
    client_options_ = {.keys = &client_keys_, .trusted = &trusted_};
    options_.plain.reset();
    options_.secure = {"127.0.0.1", 0};
    tls_.keys.path =
        write("server.pem",
              tls::pem_of(tls::make_certificate(
                  {.common_name = "server", .alternative_names = "IP:127.0.0.1"}, &authority_)));
    tls_.trusted.path = write("ca.pem", tls::pem_of(*authority_.certificate));
  }
  ~ClientTlsPort() override {
    if (listener_) listener_->close_all();
  }

  [[nodiscard]] std::string write(const std::string& name, const std::string& text) const {
    const std::string path = std::filesystem::path(folder_.path()) / name;
    std::ofstream(path) << text;
    std::filesystem::permissions(path, std::filesystem::perms::owner_read);
    return path;
  }
  void start() {
    auto keys = tls::PortKeys::load(tls_, "ssl.");
    ASSERT_TRUE(keys) << keys.error().what;
    options_.tls.keys = std::move(*keys);
    listener_.emplace(io_, options_);
    const auto bound = listener_->listen();
    ASSERT_TRUE(bound) << bound.error().what;
    listener_->start(handler_);
  }
  template <class Condition>
  [[nodiscard]] bool run_until(Condition condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!condition() && std::chrono::steady_clock::now() < deadline) {
      while (listener_->resume_sending()) io_.poll();
      io_.run_one_for(milliseconds(5));
      if (client_) client_->read();
    }
    return condition();
  }
  void connect(std::string_view request = {}) {
    const uint16_t port = options_.secure ? listener_->secure_port() : listener_->port();
    client_.emplace(io_, port, client_options_, request);
  }
  void connect_and_open() {
    start();
    connect();
    ASSERT_TRUE(run_until([&] { return client_->is_established() && !handler_.out.empty(); }))
        << client_->error();
  }
  [[nodiscard]] uint64_t failures(HandshakeFailure failure) const {
    return listener_->port_stats().failed_handshakes[static_cast<size_t>(failure)];
  }
  void reply(std::string_view bytes) {
    replica::ClientBytes& out = handler_.out.rbegin()->second;
    out.own = bytes;
    listener_->send(handler_.out.rbegin()->first, out);
  }

  storage::TemporaryFolder folder_;
  tls::KeyStore authority_;
  tls::TrustStore trusted_;
  tls::KeyStore client_keys_;
  tls::ContextOptions client_options_;
  config::TlsOptions tls_;
  asio::io_context io_;
  ClientOptions options_;
  NotingHandler handler_;
  std::optional<ClientListener> listener_;
  std::optional<TlsClient> client_;
};

TEST_F(ClientTlsPort, AnswersWithOneRecordForEachFrame) {
  connect_and_open();
  client_->send(kFrame);
  ASSERT_TRUE(run_until([&] { return handler_.frames == 1; }));
  EXPECT_EQ(handler_.last_frame, "abc");
  const std::string two = std::string(kFrame) + std::string(kFrame);
  reply(two);
  ASSERT_TRUE(run_until([&] { return client_->received() == two; }));
  EXPECT_EQ(client_->records(), 2U);
}

TEST_F(ClientTlsPort, AnswersAWordWithOneRecord) {
  handler_.word = std::string(10'000, 'w');
  connect_and_open();
  client_->send("stat");
  ASSERT_TRUE(run_until([&] { return client_->received() == handler_.word; }));
  ASSERT_TRUE(run_until([&] { return client_->has_ended(); }));
  EXPECT_EQ(client_->records(), 2U) << "the answer, and that there is no more";
  EXPECT_EQ(client_->status(), tls::Session::Status::kClosed);
}

TEST_F(ClientTlsPort, SendsALongAnswerInOrder) {
  connect_and_open();
  std::string answer("\0\x7f\0\0", 4);
  while (answer.size() < 0x7f'00'04) answer += std::to_string(answer.size());
  answer.resize(0x7f'00'04);
  reply(answer);
  ASSERT_TRUE(run_until([&] { return client_->received().size() == answer.size(); }));
  EXPECT_EQ(client_->received(), answer);
  EXPECT_EQ(listener_->port_stats().unsent_bytes, 0U);
}

TEST_F(ClientTlsPort, ForgetsWhatAClientThatGoesHasNotTaken) {
  connect_and_open();
  reply(std::string("\0\x7f\0\0", 4) + std::string(0x7f'00'00, 'x'));
  for (int turn = 0; turn < 1'000; ++turn) {  // until all buffers on the way are full
    listener_->resume_sending();
    io_.poll();
  }
  ASSERT_GT(listener_->port_stats().unsent_bytes, 0U);
  client_.reset();
  EXPECT_TRUE(run_until([&] { return listener_->port_stats().unsent_bytes == 0; }));
}

// Go's connect request arrives with the last part of its handshake.
TEST_F(ClientTlsPort, ReadsARequestThatCameWithTheHandshake) {
  options_.tls.super_subjects = {"CN=tablet 1"};
  options_.tls.with_san_ids = true;
  start();
  connect(kFrame);
  ASSERT_TRUE(run_until([&] { return handler_.frames == 1; }));
  EXPECT_THAT(handler_.proved,
              ElementsAre(state::AuthId{"x509", "CN=tablet 1"}, state::AuthId{"super", ""},
                          state::AuthId{"x509", "URI:spiffe://shop/tablet"}));
}

TEST_F(ClientTlsPort, TellsAClientWhyItsCertificateIsRefused) {
  client_keys_ = tls::make_certificate({.common_name = "old", .ends_in_s = -60}, &authority_);
  start();
  connect();
  ASSERT_TRUE(run_until([&] { return client_->has_ended(); }));
  EXPECT_THAT(client_->error(), HasSubstr("certificate expired"));
  ASSERT_TRUE(run_until([&] { return failures(HandshakeFailure::kCertificate) == 1; }));
  EXPECT_TRUE(handler_.out.empty());
}

TEST_F(ClientTlsPort, NeedsACertificateUnlessToldOtherwise) {
  client_options_.keys = nullptr;
  start();
  connect();
  ASSERT_TRUE(run_until([&] { return failures(HandshakeFailure::kNoCertificate) == 1; }));
  tls_.peer_certificate = config::PeerCertificate::kWanted;
  connect_and_open();
  EXPECT_TRUE(handler_.proved.empty());
}

TEST_F(ClientTlsPort, MayAskThatTheCertificateNamesTheClientsAddress) {
  options_.tls.checks_client_address = true;
  start();
  connect();
  ASSERT_TRUE(run_until([&] { return failures(HandshakeFailure::kWrongAddress) == 1; }));
  client_keys_ = tls::make_certificate(
      {.common_name = "tablet 1", .alternative_names = "IP:127.0.0.1"}, &authority_);
  connect();
  ASSERT_TRUE(run_until([&] { return !handler_.out.empty(); }));
}

TEST_F(ClientTlsPort, ClosesWhoSaysNothing) {
  options_.tls.first_bytes_max_ms = 1;
  start();
  tcp::socket silent(io_);
  silent.connect({asio::ip::address_v4::loopback(), listener_->secure_port()});
  EXPECT_TRUE(run_until([&] { return failures(HandshakeFailure::kSilent) == 1; }));
}

TEST_F(ClientTlsPort, ClosesWhoSpeaksNoTls) {
  start();
  tcp::socket plain(io_);
  plain.connect({asio::ip::address_v4::loopback(), listener_->secure_port()});
  asio::write(plain, asio::buffer("ruok", 4));
  EXPECT_TRUE(run_until([&] { return failures(HandshakeFailure::kNotTls) == 1; }));
}

TEST_F(ClientTlsPort, ServesAGoodClientAtAnAddressThatFailsAgainAndAgain) {
  constexpr uint64_t kFailures = 150;
  client_options_.keys = nullptr;
  start();
  for (uint64_t i = 1; i <= kFailures; ++i) {
    connect();
    ASSERT_TRUE(run_until([&] { return client_->has_ended(); }));
  }
  client_options_.keys = &client_keys_;
  connect(kFrame);
  ASSERT_TRUE(run_until([&] { return handler_.frames == 1; }));
  EXPECT_TRUE(run_until([&] { return failures(HandshakeFailure::kNoCertificate) == kFailures; }));
}

TEST_F(ClientTlsPort, StalledHandshakesMakeRoomForAGoodClient) {
  constexpr uint64_t kStalled = 12;
  constexpr uint64_t kThreadsMax = 4;
  options_.tls.handshakes_max = 1;
  options_.tls.stall_max_ms = 0;
  start();
  std::vector<tcp::socket> stalled;
  for (uint64_t i = 0; i < kStalled; ++i) {
    stalled.emplace_back(io_).connect({asio::ip::address_v4::loopback(), listener_->secure_port()});
    asio::write(stalled.back(), asio::buffer("\x16\x03", 2));
  }
  ASSERT_TRUE(
      run_until([&] { return failures(HandshakeFailure::kTooMany) >= kStalled - kThreadsMax; }));
  connect(kFrame);
  EXPECT_TRUE(run_until([&] { return handler_.frames == 1; }));
}

TEST_F(ClientTlsPort, HandshakesBeyondTheLimitWaitAndAddressesTakeTurns) {
  auto keys = tls::PortKeys::load(tls_, "ssl.");
  ASSERT_TRUE(keys) << keys.error().what;
  options_.tls.keys = std::move(*keys);
  options_.tls.handshakes_max = 1;
  options_.tls.stall_max_ms = 3'600'000;
  ClientHandshakeQueue queue(io_, options_.tls);
  tcp::acceptor acceptor(io_, {asio::ip::address_v4::loopback(), 0});
  std::vector<tcp::socket> clients;
  std::vector<std::string> ended;
  const auto begin = [&](const char* address, const char* first_bytes) {
    clients.emplace_back(io_).connect(acceptor.local_endpoint());
    tcp::socket accepted = acceptor.accept();
    accepted.non_blocking(true);
    std::make_shared<ClientHandshake>(
        std::move(accepted), NewClient{address, 1, system::coarse_ms(), first_bytes}, options_.tls,
        queue, io_, [&](const HandshakeResult& result) { ended.push_back(result.address); })
        ->start(0);
  };
  begin("stalled", "\x16\x03");
  for (const char* address : {"flood", "flood", "flood", "other"}) begin(address, "no TLS");
  io_.poll();
  EXPECT_TRUE(ended.empty());
  clients.front().close();
  io_.run();
  EXPECT_THAT(ended, ElementsAre("stalled", "flood", "other", "flood", "flood"));
}

// One handshake whose turn comes after it has waited in the queue.
class QueuedHandshake : public ClientTlsPort {
 protected:
  HandshakeResult run(int64_t waited_ms, bool client_leaves) {
    start();
    tcp::acceptor acceptor(io_, {asio::ip::address_v4::loopback(), 0});
    client_.emplace(io_, acceptor.local_endpoint().port(), client_options_, "");
    tcp::socket socket = acceptor.accept();
    std::string hello(size_t{16} * 1024, '\0');
    hello.resize(socket.read_some(asio::buffer(hello)));
    if (client_leaves) {
      client_.reset();
      socket.wait(tcp::socket::wait_read);
    }
    socket.non_blocking(true);
    std::optional<HandshakeResult> result;
    const auto handshake = std::make_shared<ClientHandshake>(
        std::move(socket), NewClient{"127.0.0.1", 0, system::coarse_ms() - waited_ms, hello},
        options_.tls, queue_, io_, [&](HandshakeResult ended) { result = std::move(ended); });
    handshake->start(0);
    EXPECT_TRUE(run_until([&] { return result.has_value(); }));
    return std::move(result).value();
  }

  ClientHandshakeQueue queue_{io_, options_.tls};
};

TEST_F(QueuedHandshake, IsCompletedForAClientThatWaits) {
  EXPECT_NE(run(0, false).session, nullptr);
}

TEST_F(QueuedHandshake, CostsNoCryptographyIfTheClientHasLeft) {
  const HandshakeResult result = run(0, true);
  EXPECT_EQ(result.failure, std::nullopt);
  EXPECT_EQ(result.cpu_us, std::nullopt);
}

TEST_F(QueuedHandshake, CostsNoCryptographyInTheLastSecondBeforeItsTimeout) {
  const HandshakeResult result = run(7'000, false);
  EXPECT_EQ(result.failure, HandshakeFailure::kServerBusy);
  EXPECT_EQ(result.cpu_us, std::nullopt);
}

TEST_F(ClientTlsPort, ClosesWhoSendsGarbageAfterTheHandshake) {
  connect_and_open();
  client_->send_raw("this is no record");
  ASSERT_TRUE(run_until([&] { return !handler_.closed.empty(); }));
  EXPECT_THAT(handler_.closed, ElementsAre(HasSubstr("TLS: ")));
}

TEST_F(ClientTlsPort, CountsHandshakesAmongTheConnectionsOfAnAddress) {
  options_.max_connections_per_address = 1;
  start();
  tcp::socket silent(io_);
  silent.connect({asio::ip::address_v4::loopback(), listener_->secure_port()});
  connect();
  ASSERT_TRUE(run_until([&] { return !handler_.rejected.empty(); }));
  silent.close();
  ASSERT_TRUE(run_until([&] {
    if (client_->has_ended()) connect();
    return client_->is_established() && !handler_.out.empty();
  }));
}

class SharedClientPort : public ClientTlsPort {
 protected:
  SharedClientPort() {
    options_.secure.reset();
    options_.plain = {"127.0.0.1", 0};
    options_.takes_tls_on_plain_port = true;
  }
};

TEST_F(SharedClientPort, ServesWhoSpeaksTlsAndWhoDoesNot) {
  start();
  tcp::socket plain(io_);
  plain.connect({asio::ip::address_v4::loopback(), listener_->port()});
  asio::write(plain, asio::buffer(kFrame));
  ASSERT_TRUE(run_until([&] { return handler_.frames == 1; }));
  EXPECT_EQ(listener_->port_stats().plain_on_shared_port, 1U);
  connect();
  ASSERT_TRUE(run_until([&] { return client_->is_established(); })) << client_->error();
  client_->send(kFrame);
  ASSERT_TRUE(run_until([&] { return handler_.frames == 2; }));
  EXPECT_EQ(listener_->port_stats().plain_on_shared_port, 1U);
}

}  // namespace
}  // namespace topod::net
