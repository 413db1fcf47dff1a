// What a person copies from a member to a newcomer: `topo` and 40 characters, which are an id, a
// key and a checksum. The key follows from the id and the secret of the members, so each of them
// can check it and none stores it. Any thread.
#pragma once

#include <string>
#include <string_view>

#include <tl/expected.hpp>

#include "server/config/secret.h"

namespace topod::join {

struct Token {
  std::string id;  // no secret
  config::Secret key;
};

[[nodiscard]] Token new_token(const config::Secret& members_secret);
[[nodiscard]] Token token_of(std::string_view id, const config::Secret& members_secret);

[[nodiscard]] std::string text_of(const Token& token);
// The error is a sentence, and never holds the text.
[[nodiscard]] tl::expected<Token, std::string> parse_token(std::string_view text);
// It may be one, or most of one.
[[nodiscard]] bool looks_like_token(std::string_view text);

}  // namespace topod::join
