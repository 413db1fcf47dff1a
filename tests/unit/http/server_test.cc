#include "server/http/server.h"

#include <gmock/gmock.h>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/read.hpp>
#include <asio/read_until.hpp>
#include <asio/steady_timer.hpp>
#include <asio/write.hpp>
#include <atomic>
#include <functional>
#include <future>

#include "server/net/listening_socket.h"

namespace topod::http {
namespace {

using asio::ip::tcp;
using std::chrono::milliseconds;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr std::string_view kAsk = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";

Answer echo(const Request& request) { return {.body = "path " + request.path + "\n"}; }

uint16_t serve(Server& server, Service service, const std::string& host = "127.0.0.1") {
  tcp::acceptor acceptor(server.io());
  const auto listening = net::listen(acceptor, {host, 0});
  EXPECT_TRUE(listening) << listening.error().what;
  return server.serve(std::move(acceptor), std::move(service));
}

class Client {
 public:
  explicit Client(uint16_t port, const asio::ip::address& host = asio::ip::address_v4::loopback()) {
    socket_.connect({host, port}, error_);
    EXPECT_FALSE(error_) << error_.message();
  }
  void send(std::string_view bytes) {
    asio::write(socket_, asio::buffer(bytes), error_);  // it may be cut off before it has all
  }
  // All that comes until the server ends the connection.
  std::string rest() {
    asio::read(socket_, asio::dynamic_buffer(came_), error_);
    return std::exchange(came_, {});
  }
  // Up to and with this text.
  std::string until(const std::string& end) {
    const size_t length = asio::read_until(socket_, asio::dynamic_buffer(came_), end, error_);
    EXPECT_FALSE(error_) << error_.message();
    const std::string text = came_.substr(0, length);
    came_.erase(0, length);
    return text;
  }
  tcp::socket& socket() { return socket_; }

 private:
  asio::io_context io_;
  tcp::socket socket_{io_};
  asio::error_code error_;
  std::string came_;
};

class HttpServerTest : public testing::Test {
 protected:
  std::string exchange(std::string_view bytes) {
    Client client(port_);
    client.send(bytes);
    asio::error_code ignored;
    client.socket().shutdown(tcp::socket::shutdown_send, ignored);
    return client.rest();
  }

  std::atomic<int> asked_ = 0;
  Server server_;
  const uint16_t port_ = serve(server_, {.handler = [this](const Request& request) {
                                 ++asked_;
                                 return echo(request);
                               }});
};

TEST_F(HttpServerTest, AnswersGetWithABodyAndHeadWithout) {
  const std::string got = exchange("GET /a/b HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_THAT(got, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(got, HasSubstr("\r\n\r\npath /a/b\n"));
  const std::string head = exchange("HEAD / HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_THAT(head, HasSubstr("Content-Length: 7"));
  EXPECT_THAT(head, Not(HasSubstr("path /")));
}

// What net::address_of says of 0.0.0.0.
TEST_F(HttpServerTest, AllOfIpv6AreThoseOfIpv4Too) {
  asio::io_context io;
  tcp::acceptor probe(io);
  asio::error_code error;
  probe.open(tcp::v6(), error);
  if (!error) probe.bind({asio::ip::address_v6::loopback(), 0}, error);
  if (error) GTEST_SKIP() << "this machine has no IPv6";
  const uint16_t port = serve(server_, {.handler = echo}, "::");
  for (const asio::ip::address& host : {asio::ip::address(asio::ip::address_v4::loopback()),
                                        asio::ip::address(asio::ip::address_v6::loopback())}) {
    Client client(port, host);
    client.send(kAsk);
    EXPECT_THAT(client.rest(), StartsWith("HTTP/1.1 200 OK\r\n")) << host;
  }
}

TEST_F(HttpServerTest, OtherMethodsAreRefused) {
  for (const char* method : {"POST", "PUT", "DELETE", "OPTIONS", "PATCH"}) {
    const std::string answer =
        exchange(std::string(method) + " / HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n");
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 405 ")) << method;
    EXPECT_THAT(answer, HasSubstr("\r\nAllow: GET, HEAD\r\n"));
  }
  EXPECT_EQ(asked_, 0);
}

TEST_F(HttpServerTest, GarbageIsTurnedAwayAndTheServerLives) {
  const std::string garbage[] = {
      std::string("\x00\x01\x02\xff\xfe", 5) + "\r\n\r\n",
      "\x16\x03\x01\r\n\r\n",  // TLS, which this port does not speak
      "GET\r\n\r\n",
      "GET / HTTP/9.9\r\n\r\n",
      "GET / HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
      "GET /" + std::string(100'000, 'x') + " HTTP/1.1\r\n\r\n",
      "GET / HTTP/1.1\r\nBig: " + std::string(100'000, 'y') + "\r\n\r\n",
  };
  for (const std::string& bytes : garbage) {
    EXPECT_THAT(exchange(bytes), StartsWith("HTTP/1.1 ")) << bytes.substr(0, 40);
  }
  EXPECT_EQ(exchange("srvr"), "");
  EXPECT_EQ(exchange(""), "");
  EXPECT_EQ(asked_, 0);
  EXPECT_THAT(exchange("GET / HTTP/1.0\r\n\r\n"), StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpServerTest, ARequestMayComeByteForByte) {
  Client client(port_);
  asio::error_code ignored;
  client.socket().set_option(tcp::no_delay(true), ignored);
  for (const char& byte : kAsk) client.send({&byte, 1});
  EXPECT_THAT(client.rest(), HasSubstr("path /\n"));
}

TEST_F(HttpServerTest, AConnectionThatIsKeptAnswersInTheOrderOfItsRequests) {
  Client client(port_);
  std::string many;
  for (int i = 0; i < 50; ++i) {
    many += "GET /" + std::to_string(i) + " HTTP/1.1\r\nConnection: keep-alive\r\n\r\n";
  }
  client.send(many);
  for (int i = 0; i < 50; ++i) {
    EXPECT_THAT(client.until("\r\n\r\n"), HasSubstr("\r\nConnection: keep-alive\r\n"));
    EXPECT_EQ(client.until("\n"), "path /" + std::to_string(i) + "\n");
  }
  client.send(kAsk);
  EXPECT_THAT(client.rest(), HasSubstr("\r\nConnection: close\r\n"));
}

// As browsers open in advance, and port scanners leave behind.
TEST_F(HttpServerTest, SilentConnectionsKeepNobodyOut) {
  std::vector<std::unique_ptr<Client>> silent;
  for (int i = 0; i < 200; ++i) silent.push_back(std::make_unique<Client>(port_));
  EXPECT_THAT(exchange(kAsk), StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpServerTest, AnAnswerMayGoOnUntilThereIsNothingMore) {
  std::atomic<int> left = 3;
  const auto more = [&]() -> std::optional<std::string> {
    if (left-- == 0) return std::nullopt;
    return "more\n";
  };
  const uint16_t port =
      serve(server_, {.handler = [&](const Request&) { return Answer{.more = more}; }});
  Client client(port);
  client.send("GET / HTTP/1.1\r\nConnection: keep-alive\r\n\r\n");
  const std::string got = client.rest();
  EXPECT_THAT(got, HasSubstr("\r\nConnection: close\r\n"));
  EXPECT_THAT(got, Not(HasSubstr("Content-Length")));
  EXPECT_THAT(got, EndsWith("\r\n\r\nmore\nmore\nmore\n"));
}

TEST_F(HttpServerTest, AnAnswerThatTakesItsTimeHoldsUpNoOtherPort) {
  std::promise<void> asked;
  std::promise<void> may_answer;
  const uint16_t slow = serve(server_, {.handler = [&](const Request& request) {
                                asked.set_value();
                                may_answer.get_future().wait();
                                return echo(request);
                              }});
  Client client(slow);
  client.send(kAsk);
  asked.get_future().wait();
  EXPECT_THAT(exchange(kAsk), StartsWith("HTTP/1.1 200"));
  may_answer.set_value();
  EXPECT_THAT(client.rest(), StartsWith("HTTP/1.1 200"));
}

// More than all buffers on the way hold.
// NOLINTNEXTLINE(bugprone-string-constructor)
Answer long_answer(const Request&) { return {.body = std::string(50'000'000, 'x')}; }

TEST_F(HttpServerTest, WhoTakesNothingOfHisAnswerIsCutOff) {
  const uint16_t port =
      serve(server_, {.handler = long_answer, .timeouts = {.silence = milliseconds(20)}});
  Client client(port);
  client.send(kAsk);
  asio::error_code error;
  client.socket().wait(tcp::socket::wait_error, error);
  EXPECT_LT(client.rest().size(), 50'000'000U);
}

// He takes it on the server's thread, by a timer that is due before the server's: whatever holds up
// the one holds up the other.
TEST_F(HttpServerTest, WhoTakesHisAnswerSlowlyGetsAllOfIt) {
  constexpr milliseconds kSilence(200);
  const uint16_t port = serve(server_, {.handler = long_answer, .timeouts = {.silence = kSilence}});
  Client client(port);
  std::string piece(200'000, '\0');
  // The kernel doubles it. Each piece empties it, which the server notices.
  client.socket().set_option(tcp::socket::receive_buffer_size(100'000));
  client.socket().non_blocking(true);
  asio::steady_timer pace(server_.io());
  size_t taken = 0;
  std::promise<void> ended;
  const std::function<void(asio::error_code)> take = [&](asio::error_code error) {
    taken += client.socket().read_some(asio::buffer(piece), error);
    if (taken > 50'000'000 || (error && error != asio::error::would_block)) {
      return ended.set_value();
    }
    pace.expires_after(kSilence / 40);
    pace.async_wait(take);
  };
  const std::future<void> end = ended.get_future();
  asio::post(server_.io(), [&] {
    client.send(kAsk);
    take({});
  });
  end.wait();
  EXPECT_GT(taken, 50'000'000U);
}

TEST_F(HttpServerTest, WhoNeverFinishesHisRequestIsCutOff) {
  const uint16_t port = serve(server_, {.handler = echo, .timeouts = {.first = milliseconds(20)}});
  Client client(port);
  client.send("GET / HT");
  EXPECT_EQ(client.rest(), "");
}

TEST(HttpServerEnd, WaitsForNobodyWhoHasNotAsked) {
  auto server = std::make_unique<Server>();
  const uint16_t port = serve(*server, {.handler = echo});
  Client silent(port);
  Client half(port);
  half.send("GET / HT");
  Client kept(port);
  kept.send("GET / HTTP/1.1\r\nConnection: keep-alive\r\n\r\n");
  kept.until("path /\n");
  server.reset();
  EXPECT_EQ(half.rest(), "");
}

}  // namespace
}  // namespace topod::http
