// Reads HTTP requests: HTTP/1.0 and 1.1, GET and HEAD, which have no body, and POST where it is
// served. Pure functions.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

struct x509_st;

namespace topod::http {

// The longest request that is read, with all its headers and without its body.
inline constexpr size_t kRequestBytesMax = 8'192;

struct Request {
  bool is_head = false;
  bool is_post = false;
  std::string path = {};           // decoded, without detours such as /../; begins with '/'
  std::string query = {};          // as it came
  std::string authorization = {};  // the value of that header: a secret
  std::string host = {};           // as the client knows us, with the port
  std::string origin = {};         // of the page that asks, where a browser tells it
  std::string cookies = {};        // "name=value; name=value": secrets
  std::string body = {};           // of POST
  bool accepts_gzip = false;
  bool has_accept_encoding = false;
  bool needs_leader = false;  // "Grpc-Metadata-Hasleader: true", for etcd's JSON gateway
  bool is_version_1_1 = false;
  // The Connection header decides. The default is true for HTTP/1.1.
  bool keeps_connection = false;
  // The request has neither a User-Agent nor "Connection: keep-alive".
  bool is_hand_written = true;
  // How the body of a POST is sent.
  size_t body_bytes = 0;
  bool is_chunked = false;
  bool expects_continue = false;  // the client waits for status 100 before it sends the body
  // The port sets these two from what the client has proved, before it calls the handler.
  std::shared_ptr<const x509_st> certificate = nullptr;
  bool has_token = false;
};

// %2F and the like; nothing if a percent sign is followed by anything else, or stands for a NUL.
[[nodiscard]] std::optional<std::string> percent_decoded(std::string_view text);

struct Refusal {
  int status = 400;
  std::string_view why;
};

// Sets the path and the query.
[[nodiscard]] tl::expected<void, Refusal> parse_target(std::string_view target, Request& request);
// `encodings` is the value of an Accept-Encoding header.
[[nodiscard]] bool accepts_gzip(std::string_view encodings);

// Like `parse_request`, but stops before the body, which a `BodyReader` can read.
[[nodiscard]] tl::expected<size_t, Refusal> parse_head(std::string_view bytes, Request& request,
                                                       bool serves_post);

// Takes the request that these bytes begin with, and returns its length; 0: its end has not come
// yet. After a refusal nobody knows where the next request begins. POST is refused unless it may
// have a body. A hand-written request does not keep its connection, because monitoring scripts
// read until the connection closes.
[[nodiscard]] tl::expected<size_t, Refusal> parse_request(std::string_view bytes, Request& request,
                                                          size_t body_bytes_max = 0);

}  // namespace topod::http
