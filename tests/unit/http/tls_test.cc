#include <gmock/gmock.h>

#include <array>
#include <asio/io_context.hpp>
#include <asio/read.hpp>
#include <asio/write.hpp>
#include <filesystem>
#include <fstream>

#include "server/http/server.h"
#include "server/net/listening_socket.h"
#include "server/tls/context.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/tls/certificates.h"

namespace topod::http {
namespace {

using asio::ip::tcp;
using testing::HasSubstr;
using testing::StartsWith;
using tls::KeyStore;
using tls::make_certificate;

constexpr const char* kToken = "Authorization: Bearer s3cret\r\n";

std::string get(const std::string& path, const std::string& headers = {}) {
  return "GET " + path + " HTTP/1.1\r\nConnection: close\r\n" + headers + "\r\n";
}

class HttpTlsTest : public testing::Test {
 protected:
  std::string write(const std::string& name, const std::string& text) {
    std::ofstream(directory_ / name, std::ios::binary) << text;
    std::filesystem::permissions(directory_ / name, std::filesystem::perms::owner_all);
    return directory_ / name;
  }

  // Whatever `service` says, by TLS.
  uint16_t serve(Service service, bool with_tokens = false) {
    config::TlsOptions options;
    options.keys.path =
        write("keys.pem", pem_of(make_certificate({.common_name = "server"}, &authority_)));
    options.trusted.path = write("ca.pem", tls::pem_of(*authority_.certificate));
    options.peer_certificate = config::PeerCertificate::kWanted;
    auto keys = tls::PortKeys::load(options, "ssl.");
    EXPECT_TRUE(keys) << keys.error().text();
    service.keys = std::move(*keys);
    service.handler = [](const Request&) { return Answer{.body = "served"}; };
    server_ = std::make_unique<Server>(with_tokens ? Tokens::load(write("tokens", "s3cret")).value()
                                                   : nullptr);
    tcp::acceptor acceptor(server_->io());
    EXPECT_TRUE(net::listen(acceptor, {"127.0.0.1", 0}));
    return server_->serve(std::move(acceptor), std::move(service));
  }

  static std::string ask_plainly(uint16_t port, const std::string& asked) {
    asio::io_context io;
    tcp::socket socket(io);
    asio::error_code error;
    socket.connect({asio::ip::address_v4::loopback(), port}, error);
    asio::write(socket, asio::buffer(asked), error);
    std::string answer;
    asio::read(socket, asio::dynamic_buffer(answer), error);
    return answer;
  }

  // All that is answered, or nothing if the handshake fails.
  std::string ask(uint16_t port, const std::string& asked, const KeyStore* certificate = nullptr) {
    const tls::TrustStore trusted = tls::trust(authority_);
    const auto context = tls::make_context({.keys = certificate, .trusted = &trusted});
    EXPECT_TRUE(context) << context.error();
    tls::Session session(**context, std::string());
    asio::io_context io;
    tcp::socket socket(io);
    asio::error_code error;
    socket.connect({asio::ip::address_v4::loopback(), port}, error);
    std::string answer;
    std::array<char, 4'096> piece;
    bool has_asked = false;
    tls::Session::Status status = session.receive({}, answer);
    while (status == tls::Session::Status::kOpen && !error) {
      if (session.is_established() && !std::exchange(has_asked, true)) session.send(asked);
      asio::write(socket, asio::buffer(std::exchange(session.output(), {})), error);
      const size_t bytes = socket.read_some(asio::buffer(piece), error);
      status = session.receive({piece.data(), bytes}, answer);
    }
    return answer;
  }

  storage::TemporaryFolder directory_;
  KeyStore authority_ = make_certificate({.common_name = "CA"});
  KeyStore client_ = make_certificate({.common_name = "client"}, &authority_);
  std::unique_ptr<Server> server_;
};

TEST_F(HttpTlsTest, TheFirstByteTellsWhetherAClientSpeaksTls) {
  const uint16_t port = serve({});
  EXPECT_THAT(ask(port, get("/")), StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(ask_plainly(port, get("/")), StartsWith("HTTP/1.1 200 "));
}

TEST_F(HttpTlsTest, WhereTlsIsNeededAPlainRequestIsToldSo) {
  const uint16_t port = serve({.needs_tls = true});
  EXPECT_THAT(ask(port, get("/")), StartsWith("HTTP/1.1 200 "));
  for (const char* path : {"/", "/healthz"}) {
    const std::string answer = ask_plainly(port, get(path, kToken));
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 400 "));
    EXPECT_THAT(answer, HasSubstr("only HTTPS is served here"));
  }
}

TEST_F(HttpTlsTest, WithoutACertificateOnlyProbesAreAnswered) {
  const uint16_t port = serve({.needs_certificate = true});
  EXPECT_THAT(ask(port, get("/"), &client_), StartsWith("HTTP/1.1 200 "));
  for (const char* probe : {"/healthz", "/readyz"}) {
    EXPECT_THAT(ask(port, get(probe)), StartsWith("HTTP/1.1 200 ")) << probe;
  }
  for (const char* path : {"/", "/commands", "/healthz/", "/metrics"}) {
    EXPECT_THAT(ask(port, get(path, kToken)), StartsWith("HTTP/1.1 401 ")) << path;
  }
  EXPECT_THAT(ask_plainly(port, get("/")), StartsWith("HTTP/1.1 401 "));
}

TEST_F(HttpTlsTest, ACertificateOfAStrangerEndsTheHandshake) {
  const uint16_t port = serve({});
  const KeyStore stranger = make_certificate({.common_name = "stranger"});
  EXPECT_EQ(ask(port, get("/healthz"), &stranger), "");
}

TEST_F(HttpTlsTest, WhereThereAreTokensOneOfThemOrACertificateIsNeeded) {
  const uint16_t port = serve({}, true);
  const std::string refused = ask(port, get("/"));
  EXPECT_THAT(refused, StartsWith("HTTP/1.1 401 "));
  EXPECT_THAT(refused, HasSubstr("\r\nWWW-Authenticate: Bearer, Basic realm=\"topod\"\r\n"));
  EXPECT_THAT(ask(port, get("/", "Authorization: Bearer other\r\n")), StartsWith("HTTP/1.1 401 "));
  EXPECT_THAT(ask(port, get("/", kToken)), StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(ask_plainly(port, get("/", kToken)), StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(ask(port, get("/"), &client_), StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(ask(port, get("/healthz")), StartsWith("HTTP/1.1 200 "));
}

}  // namespace
}  // namespace topod::http
