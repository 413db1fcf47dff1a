#include "server/http/request.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <vector>

#include "proto/base/text.h"

namespace topod::http {
namespace {

using Parsed = tl::expected<void, Refusal>;

tl::unexpected<Refusal> refuse(int status, std::string_view why) {
  return tl::unexpected(Refusal{status, why});
}

// Methods and names of headers.
bool is_token(std::string_view text) {
  constexpr std::string_view kMarks = "!#$%&'*+-.^_`|~";
  return !text.empty() && std::all_of(text.begin(), text.end(), [&](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           kMarks.find(c) != std::string_view::npos;
  });
}

int digit_of(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

// Addresses that were put together from parts have two slashes in a row, or dots between them.
std::string without_detours(std::string_view path) {
  std::vector<std::string_view> parts;
  for (const std::string_view part : split(path, '/')) {
    if (part == ".." && !parts.empty()) parts.pop_back();
    if (!part.empty() && part != "." && part != "..") parts.push_back(part);
  }
  std::string direct;
  for (const std::string_view part : parts) direct += '/' + std::string(part);
  if (path.ends_with('/') || direct.empty()) direct += '/';
  return direct;
}

// Proxies are asked for whole addresses, and every server must understand them.
std::string_view without_host(std::string_view target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (lower_case(target.substr(0, scheme.size())) != scheme) continue;
    target.remove_prefix(scheme.size());
    target.remove_prefix(std::min(target.find_first_of("/?"), target.size()));
    return target.empty() ? "/" : target;
  }
  return target;
}

// "GET /metrics HTTP/1.1"
Parsed take_first_line(std::string_view line, Request& request, bool serves_post) {
  const size_t target = line.find(' ');
  const size_t version = line.rfind(' ');
  if (target == version || !is_token(line.substr(0, target))) {
    return refuse(400, "expected a request of HTTP\n");
  }
  const std::string_view protocol = line.substr(version + 1);
  if (protocol != "HTTP/1.1" && protocol != "HTTP/1.0") {
    if (protocol.starts_with("HTTP/")) return refuse(505, "only HTTP/1.1 and 1.0 are served\n");
    return refuse(400, "expected a request of HTTP\n");
  }
  request.is_version_1_1 = protocol == "HTTP/1.1";
  request.keeps_connection = request.is_version_1_1;
  const std::string_view method = line.substr(0, target);
  request.is_head = method == "HEAD";
  request.is_post = serves_post && method == "POST";
  if (method != "GET" && !request.is_head && !request.is_post)
    return refuse(405, "only GET and HEAD are served\n");
  return parse_target(line.substr(target + 1, version - target - 1), request);
}

bool names(std::string_view list, std::string_view wanted) {
  const auto parts = split(list, ',');
  return std::any_of(parts.begin(), parts.end(),
                     [&](std::string_view part) { return lower_case(trimmed(part)) == wanted; });
}

struct Headers {
  bool is_ended = false;
  bool has_body = false;
  bool has_other_coding = false;  // than "chunked"
};

Parsed take_header(std::string_view line, Request& request, Headers& headers) {
  const size_t colon = line.find(':');
  if (colon == std::string_view::npos || !is_token(line.substr(0, colon))) {
    return refuse(400, "a header is malformed\n");
  }
  const std::string name = lower_case(line.substr(0, colon));
  const std::string_view value = trimmed(line.substr(colon + 1));
  if (name == "authorization") {
    request.authorization = value;
  } else if (name == "host") {
    request.host = value;
  } else if (name == "origin") {
    request.origin = value;
  } else if (name == "cookie") {
    request.cookies = value;
  } else if (name == "accept-encoding") {
    request.has_accept_encoding = true;
    request.accepts_gzip = request.accepts_gzip || accepts_gzip(value);
  } else if (name == "grpc-metadata-hasleader") {
    request.needs_leader = value == "true";
  } else if (name == "user-agent") {
    request.is_hand_written = false;
  } else if (name == "connection") {
    if (names(value, "keep-alive")) {
      request.keeps_connection = true;
      request.is_hand_written = false;
    }
    headers.is_ended = headers.is_ended || names(value, "close");
  } else if (name == "transfer-encoding") {
    headers.has_other_coding |= request.is_chunked || lower_case(value) != "chunked";
    headers.has_body = request.is_chunked = true;
  } else if (name == "expect") {
    request.expects_continue = names(value, "100-continue");
  } else if (name == "content-length") {
    if (value.empty() || value.find_first_not_of("0123456789") != std::string_view::npos) {
      return refuse(400, "Content-Length is malformed\n");
    }
    headers.has_body = headers.has_body || value.find_first_not_of('0') != std::string_view::npos;
    // What is too great for a number is so for a body.
    const auto read = std::from_chars(value.begin(), value.end(), request.body_bytes);
    if (read.ec != std::errc()) request.body_bytes = std::string_view::npos;
  }
  return {};
}

bool has_control_characters(std::string_view line) {
  return std::any_of(line.begin(), line.end(), [](char c) {
    return (static_cast<unsigned char>(c) < ' ' && c != '\t') || c == 0x7f;
  });
}

}  // namespace

std::optional<std::string> percent_decoded(std::string_view text) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      decoded += text[i];
      continue;
    }
    if (text.size() - i < 3) return std::nullopt;
    const int high = digit_of(text[i + 1]);
    const int low = digit_of(text[i + 2]);
    if (high < 0 || low < 0 || high + low == 0) return std::nullopt;
    decoded += static_cast<char>(high * 16 + low);
    i += 2;
  }
  return decoded;
}

tl::expected<void, Refusal> parse_target(std::string_view target, Request& request) {
  target = without_host(target);
  const size_t end = std::min(target.find('?'), target.size());
  auto path = percent_decoded(target.substr(0, end));
  if (!path || !path->starts_with('/')) return refuse(400, "the path is malformed\n");
  request.path = without_detours(*path);
  request.query = target.substr(std::min(end + 1, target.size()));
  return {};
}

// "gzip;q=0" means that it is not accepted.
bool accepts_gzip(std::string_view encodings) {
  for (const std::string_view encoding : split(encodings, ',')) {
    const auto parts = split(encoding, ';');
    if (lower_case(trimmed(parts.front())) != "gzip") continue;
    if (parts.size() == 1) return true;
    const std::string weight = lower_case(trimmed(parts[1]));
    return !weight.starts_with("q=0") || weight.find_first_of("123456789") != std::string::npos;
  }
  return false;
}

tl::expected<size_t, Refusal> parse_head(std::string_view bytes, Request& request,
                                         bool serves_post) {
  request = {};
  Headers headers;
  bool has_begun = false;
  Parsed parsed;  // of all lines; told when the end has come
  size_t at = 0;
  while (true) {
    const size_t end = bytes.find('\n', at);
    if (std::min(end, bytes.size()) >= kRequestBytesMax) {
      if (has_begun) return refuse(431, "the headers are too long\n");
      return refuse(414, "the request is too long\n");
    }
    if (end == std::string_view::npos) return 0;
    std::string_view line = bytes.substr(at, end - at);
    if (line.ends_with('\r')) line.remove_suffix(1);
    at = end + 1;
    if (line.empty()) {
      if (!has_begun) continue;  // left over from the request before
      break;
    }
    if (!parsed) continue;
    if (has_control_characters(line)) {
      parsed = refuse(400, "expected a request of HTTP\n");
    } else if (has_begun) {
      parsed = take_header(line, request, headers);
    } else {
      parsed = take_first_line(line, request, serves_post);
    }
    has_begun = true;
  }
  if (!parsed) return tl::unexpected(parsed.error());
  if (request.is_post && headers.has_other_coding) {
    return refuse(501, "the only transfer coding that is served is chunked\n");
  }
  if (request.is_post && request.is_chunked && request.body_bytes > 0) {
    return refuse(400, "a chunked body cannot have a Content-Length\n");
  }
  // Only the body of a POST is read, so no request can follow another body.
  request.keeps_connection &= !headers.is_ended && (request.is_post || !headers.has_body);
  return at;
}

tl::expected<size_t, Refusal> parse_request(std::string_view bytes, Request& request,
                                            size_t body_bytes_max) {
  const auto head_bytes = parse_head(bytes, request, body_bytes_max > 0);
  request.keeps_connection &= !request.is_hand_written;
  if (!head_bytes || *head_bytes == 0 || !request.is_post) return head_bytes;
  if (request.is_chunked) return refuse(400, "a body needs a Content-Length\n");
  if (request.body_bytes > body_bytes_max) return refuse(413, "the body is too long\n");
  if (bytes.size() - *head_bytes < request.body_bytes) return 0;
  request.body = bytes.substr(*head_bytes, request.body_bytes);
  return *head_bytes + request.body_bytes;
}

}  // namespace topod::http
