#include "tools/ctl/ui/gate.h"

#include <openssl/crypto.h>

#include <string_view>
#include <utility>

#include "tools/ctl/base/text.h"

namespace topod::ctl::ui {

namespace {

using http::Answer;
using http::Request;

constexpr std::string_view kEntrance = "/enter/";

// Takes as long wherever they differ.
bool is_same_secret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

http::Answer refusal(std::string why) { return {.status = 403, .body = std::move(why) + "\n"}; }

}  // namespace

Gate::Gate(uint16_t port, std::string secret, std::string pass)
    : port_(std::to_string(port)), secret_(std::move(secret)), pass_(std::move(pass)) {}

std::string Gate::address() const {
  return "http://127.0.0.1:" + port_ + std::string(kEntrance) + secret_;
}

// A page elsewhere whose name leads to this machine has that name.
bool Gate::is_our_name(std::string_view host) const {
  return host == "127.0.0.1:" + port_ || host == "localhost:" + port_;
}

// Browsers send cookies of one host to all its ports, so ours is named after the port.
bool Gate::has_pass(std::string_view cookies) const {
  const std::string name = "topoctl-" + port_ + "=";
  for (const std::string& cookie : split<std::string>(cookies, ';')) {
    const std::string_view one = trimmed(cookie);
    if (one.starts_with(name) && is_same_secret(one.substr(name.size()), pass_)) return true;
  }
  return false;
}

std::optional<http::Answer> Gate::answer(const http::Request& request) const {
  if (!is_our_name(request.host)) {
    return refusal("this page is served as 127.0.0.1:" + port_ + " and localhost:" + port_ +
                   " only");
  }
  const bool is_foreign = !request.origin.empty() && request.origin != "http://" + request.host;
  if (is_foreign || (request.is_post && request.origin.empty())) {
    return refusal("cross-origin requests are not allowed");
  }
  if (request.path.starts_with(kEntrance)) {
    if (!is_same_secret(std::string_view(request.path).substr(kEntrance.size()), secret_)) {
      return refusal("wrong secret: open the address that topoctl ui printed");
    }
    // The browser goes on from our own page: sent on from another one, it would leave the cookie
    // out.
    return http::Answer{.body = "topoctl ui\n",
                        .headers = "Set-Cookie: topoctl-" + port_ + "=" + pass_ +
                                   "; Path=/; HttpOnly; SameSite=Strict\r\nRefresh: 0; url=/\r\n"};
  }
  if (!has_pass(request.cookies)) {
    return refusal("this browser is not authorized: open the address that topoctl ui printed");
  }
  return std::nullopt;
}

}  // namespace topod::ctl::ui
