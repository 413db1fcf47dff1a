#include "server/http/answer.h"

#include <fmt/format.h>

#include <iterator>

namespace topod::http {

namespace {

const char* phrase_of(int status) {
  switch (status) {
    case 200: return "OK";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 409: return "Conflict";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 503: return "Service Unavailable";
    case 505: return "HTTP Version Not Supported";
    default: return "Error";
  }
}

}  // namespace

std::string text_of(const Answer& answer, bool is_head, bool keeps_connection) {
  constexpr size_t kHeadBytes = 512;
  // One that goes on ends with the connection.
  const std::string length =
      answer.more ? "" : fmt::format("Content-Length: {}\r\n", answer.body.size());
  std::string text;
  text.reserve(kHeadBytes + (is_head ? 0 : answer.body.size()));
  fmt::format_to(std::back_inserter(text),
                 "HTTP/1.1 {} {}\r\n"
                 "Content-Type: {}\r\n"
                 "{}"
                 "Cache-Control: no-store\r\n"
                 "X-Content-Type-Options: nosniff\r\n"
                 "{}{}"
                 "Connection: {}\r\n\r\n",
                 answer.status, phrase_of(answer.status), answer.type, length,
                 answer.status == 405 ? "Allow: GET, HEAD\r\n" : "", answer.headers,
                 keeps_connection ? "keep-alive" : "close");
  if (!is_head) text += answer.body;
  return text;
}

}  // namespace topod::http
