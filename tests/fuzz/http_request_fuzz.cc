// What HTTP clients send: what a request says does not depend on how it is cut into pieces, nor on
// what follows it.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "server/http/request.h"
#include "tests/fuzz/target.h"

namespace topod::http_request_fuzz {

using topod::http::kRequestBytesMax;
using topod::http::parse_request;
using topod::http::Request;

void check_request(std::string_view bytes, const Request& request) {
  CHECK(bytes.size() <= kRequestBytesMax);
  CHECK(request.path.starts_with('/'));
  CHECK(request.path.find('\0') == std::string::npos);
  CHECK(request.path.find("//") == std::string::npos);
  CHECK((request.path + '/').find("/../") == std::string::npos);
  Request again;
  CHECK(parse_request(bytes, again) == bytes.size());
  CHECK(again.path == request.path && again.query == request.query);
  CHECK(again.authorization == request.authorization);
  CHECK(parse_request(bytes.substr(0, bytes.size() - 1), again) == size_t{0});
  CHECK(parse_request(bytes.substr(0, bytes.size() / 2), again) == size_t{0});
}

void test_input(const uint8_t* bytes, size_t size) {
  std::string_view input(reinterpret_cast<const char*>(bytes), size);
  while (true) {
    Request request;
    const auto length = parse_request(input, request);
    if (!length) {
      CHECK(length.error().status >= 400 && !length.error().why.empty());
      return;
    }
    if (*length == 0) {
      CHECK(input.size() < kRequestBytesMax);
      return;
    }
    check_request(input.substr(0, *length), request);
    input.remove_prefix(*length);
  }
}

const fuzz::Target kTarget("http_request_fuzz", test_input);

}  // namespace topod::http_request_fuzz
