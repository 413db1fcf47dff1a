#include "server/http/request.h"

#include <gmock/gmock.h>

namespace topod::http {
namespace {

constexpr std::string_view kRequest =
    "GET /commands/stat%20x?a=%20b HTTP/1.1\r\nHost: zk1:8080\r\nAuthorization: Bearer s3cret\r\n"
    "accept-encoding: deflate, gzip;q=0.8\r\nConnection: Keep-Alive\r\n\r\n";

Request parsed(const std::string& bytes) {
  Request request;
  const auto length = parse_request(bytes, request);
  EXPECT_TRUE(length) << bytes << ": " << length.error().why;
  EXPECT_EQ(length.value_or(0), bytes.size()) << bytes;
  return request;
}

Request with_header(const std::string& header) {
  return parsed("GET / HTTP/1.1\r\n" + header + "\r\n\r\n");
}

// 0: it is no refusal.
int refusal_of(const std::string& bytes) {
  Request request;
  const auto length = parse_request(bytes, request);
  return length ? 0 : length.error().status;
}

TEST(HttpRequest, SaysWhatIsAsked) {
  const Request request = parsed(std::string(kRequest));
  EXPECT_FALSE(request.is_head);
  EXPECT_EQ(request.path, "/commands/stat x");
  EXPECT_EQ(request.query, "a=%20b");
  EXPECT_EQ(request.authorization, "Bearer s3cret");
  EXPECT_TRUE(request.accepts_gzip);
  EXPECT_TRUE(request.keeps_connection);
  EXPECT_TRUE(parsed("HEAD / HTTP/1.0\n\n").is_head);
}

TEST(HttpRequest, PostHasABodyWhereItIsServed) {
  const std::string head =
      "POST /a HTTP/1.1\r\nHost: h:1\r\nOrigin: http://h:1\r\nCookie: a=b\r\nContent-Length: "
      "4\r\n\r\n";
  Request request;
  EXPECT_EQ(refusal_of(head + "body"), 405);
  EXPECT_EQ(parse_request(head + "bod", request, 4).value_or(1), 0U);
  EXPECT_EQ(parse_request(head + "body and more", request, 4).value_or(0), head.size() + 4);
  EXPECT_TRUE(request.is_post);
  EXPECT_EQ(request.body, "body");
  EXPECT_EQ(request.host, "h:1");
  EXPECT_EQ(request.origin, "http://h:1");
  EXPECT_EQ(request.cookies, "a=b");
  const auto too_long = parse_request(head + "body", request, 3);
  EXPECT_EQ(too_long ? 0 : too_long.error().status, 413);
}

TEST(HttpRequest, CutAnywhereItHasNoEndYet) {
  Request request;
  for (size_t length = 0; length < kRequest.size(); ++length) {
    const auto result = parse_request(kRequest.substr(0, length), request);
    ASSERT_TRUE(result) << length;
    ASSERT_EQ(*result, 0U) << length;
  }
}

TEST(HttpRequest, WhatFollowsIsTheNextOne) {
  Request request;
  const std::string both = std::string(kRequest) + "\r\nHEAD /next HTTP/1.1\r\n\r\n";
  EXPECT_EQ(parse_request(both, request).value_or(0), kRequest.size());
  EXPECT_EQ(parsed(both.substr(kRequest.size())).path, "/next");
}

TEST(HttpRequest, WhatIsTooLongIsRefusedBeforeItsEnd) {
  const std::string filling(kRequestBytesMax, 'x');
  EXPECT_EQ(refusal_of("GET /" + filling), 414);
  EXPECT_EQ(refusal_of("GET / HTTP/1.1\r\nA: " + filling), 431);
  EXPECT_EQ(refusal_of("GET / HTTP/1.1\r\nA: " + filling + "\r\n\r\n"), 431);
  const std::string begin = "GET / HTTP/1.1\r\nA: ";
  const std::string end = "\r\n\r\n";
  parsed(begin + filling.substr(begin.size() + end.size()) + end);
  EXPECT_EQ(refusal_of(begin + filling.substr(begin.size() + end.size() - 1) + end), 431);
  EXPECT_EQ(refusal_of(std::string(kRequestBytesMax + 1, '\n')), 414);
}

TEST(HttpRequest, OnlyReadingIsServed) {
  for (const char* method : {"POST", "PUT", "DELETE", "OPTIONS", "PATCH", "TRACE", "BREW", "get"}) {
    EXPECT_EQ(refusal_of(std::string(method) + " / HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc"), 405);
  }
}

TEST(HttpRequest, WhatIsNoneIsRefused) {
  for (const std::string& bytes :
       {std::string("GET\r\n\r\n"), std::string("GET /\r\n\r\n"), std::string("/ HTTP/1.1\r\n\r\n"),
        std::string("GET / SIP/2.0\r\n\r\n"), std::string("G(T / HTTP/1.1\r\n\r\n"),
        std::string("GET healthz HTTP/1.1\r\n\r\n"), std::string("GET  / HTTP/1.1\r\n\r\n"),
        std::string("GET / HTTP/1.1\r\nno colon\r\n\r\n"),
        std::string("GET / HTTP/1.1\r\nA : b\r\n\r\n"),
        std::string("GET / HTTP/1.1\r\nA: b\r\n folded\r\n\r\n"),
        std::string("GET / HTTP/1.1\r\nA: \x01\r\n\r\n"),
        std::string("GET / HTTP/1.1\r\nContent-Length: -1\r\n\r\n"),
        std::string("GET /\0 HTTP/1.1\r\n\r\n", 19)}) {
    EXPECT_EQ(refusal_of(bytes), 400) << bytes;
  }
  EXPECT_EQ(refusal_of("GET / HTTP/9.9\r\n\r\n"), 505);
  EXPECT_EQ(refusal_of("PRI * HTTP/2.0\r\n\r\n"), 505);
}

TEST(HttpRequest, APathIsDecodedOnceAndAQueryNotAtAll) {
  EXPECT_EQ(parsed("GET /%68ealthz HTTP/1.1\r\n\r\n").path, "/healthz");
  EXPECT_EQ(parsed("GET /%2568?%68 HTTP/1.1\r\n\r\n").path, "/%68");
  EXPECT_EQ(parsed("GET /%c3%A9%2F HTTP/1.1\r\n\r\n").path, "/\xc3\xa9/");
  EXPECT_EQ(parsed("GET /a?%zz HTTP/1.1\r\n\r\n").query, "%zz");
  for (const char* path : {"/%", "/%6", "/%zz", "/%00", "/% 1"}) {
    EXPECT_EQ(refusal_of("GET " + std::string(path) + " HTTP/1.1\r\n\r\n"), 400) << path;
  }
}

TEST(HttpRequest, APathHasNoDetours) {
  for (const auto& [asked, path] :
       std::vector<std::pair<std::string, std::string>>{{"//healthz", "/healthz"},
                                                        {"/a/../healthz", "/healthz"},
                                                        {"/../.././", "/"},
                                                        {"/a//b/", "/a/b/"},
                                                        {"/a/%2e%2E/..b/.", "/..b"},
                                                        {"/a/b/..", "/a"}}) {
    EXPECT_EQ(parsed("GET " + asked + " HTTP/1.1\r\n\r\n").path, path) << asked;
  }
}

TEST(HttpRequest, AWholeAddressIsItsPath) {
  EXPECT_EQ(parsed("GET http://zk1:8080/healthz HTTP/1.1\r\n\r\n").path, "/healthz");
  EXPECT_EQ(parsed("GET HTTPS://zk1 HTTP/1.1\r\n\r\n").path, "/");
  EXPECT_EQ(refusal_of("GET ftp://zk1/healthz HTTP/1.1\r\n\r\n"), 400);
}

TEST(HttpRequest, OnlyHttp11WithAUserAgentIsPersistentByDefault) {
  EXPECT_TRUE(with_header("User-Agent: curl").keeps_connection);
  EXPECT_FALSE(with_header("Host: x").keeps_connection);
  EXPECT_FALSE(with_header("Connection: close").keeps_connection);
  EXPECT_FALSE(parsed("GET / HTTP/1.0\r\nUser-Agent: curl\r\n\r\n").keeps_connection);
  EXPECT_TRUE(parsed("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n").keeps_connection);
  EXPECT_TRUE(with_header("Connection: upgrade, keep-alive").keeps_connection);
  EXPECT_FALSE(with_header("Connection: keep-alive, close").keeps_connection);
  // Nobody knows where the next request begins.
  EXPECT_FALSE(with_header("Connection: keep-alive\r\nContent-Length: 3").keeps_connection);
  EXPECT_FALSE(with_header("Connection: keep-alive\r\nTransfer-Encoding: x").keeps_connection);
  EXPECT_TRUE(with_header("Connection: keep-alive\r\nContent-Length: 0").keeps_connection);
}

TEST(HttpRequest, GzipIsAcceptedUnlessItsWeightIsNothing) {
  EXPECT_TRUE(with_header("Accept-Encoding: gzip").accepts_gzip);
  EXPECT_TRUE(with_header("Accept-Encoding: br;q=1.0, GZIP ; q=0.05").accepts_gzip);
  EXPECT_FALSE(with_header("Accept-Encoding: gzip;q=0.000, br").accepts_gzip);
  EXPECT_FALSE(with_header("Accept-Encoding: identity, xgzip").accepts_gzip);
}

}  // namespace
}  // namespace topod::http
