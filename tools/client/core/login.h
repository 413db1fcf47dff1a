// The client's side of a login by SASL: tokens that it exchanges with a server before anything is
// asked. What they are is up to the mechanism; see tools/ctl/login/logins.h. One for each
// connection.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

namespace topod::client {

class Login {
 public:
  virtual ~Login() = default;
  // The answer to the server's last token, the first of which is empty. Nothing: it is over, and
  // the server has believed us. An error is a sentence, and ends the session.
  using Token = tl::expected<std::optional<std::string>, std::string>;
  [[nodiscard]] virtual Token answer(std::string_view token) = 0;
};

}  // namespace topod::client
