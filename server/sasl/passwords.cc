#include "server/sasl/passwords.h"

#include <openssl/evp.h>

#include <optional>

#include "proto/base/check.h"
#include "proto/base/text.h"
#include "server/sasl/user_lines.h"

namespace topod::sasl {

namespace {

constexpr std::string_view kHashed = "{md5}";

std::optional<Md5> from_hex(std::string_view digits) {
  Md5 bytes{};
  if (digits.size() != 2 * bytes.size()) return std::nullopt;
  for (size_t i = 0; i < bytes.size(); ++i) {
    if (!parse_integer(digits.substr(2 * i, 2), bytes[i], 16)) return std::nullopt;
  }
  return bytes;
}

// RFC 2831 wants a text that fits into ISO 8859-1 hashed as that, whatever charset the client uses.
std::string as_hashed(std::string_view text) {
  std::string latin;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto first = static_cast<uint8_t>(text[i]);
    if (first < 0x80) {
      latin += text[i];
    } else if ((first == 0xC2 || first == 0xC3) && i + 1 < text.size()) {
      latin += static_cast<char>((first & 0x03) << 6 | (static_cast<uint8_t>(text[++i]) & 0x3F));
    } else {
      return std::string(text);
    }
  }
  return latin;
}

}  // namespace

Md5 md5(std::string_view bytes) {
  Md5 digest{};
  CHECK(EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, EVP_md5(), nullptr) == 1);
  return digest;
}

Md5 digest_of(std::string_view user, std::string_view password, std::string_view realm) {
  return md5(as_hashed(user) + ":" + as_hashed(realm) + ":" + as_hashed(password));
}

tl::expected<Passwords, std::string> parse_passwords(std::string_view text) {
  Passwords passwords;
  const auto take = [&](std::string_view line) -> const char* {
    const size_t colon = line.find(':');
    if (colon == std::string_view::npos || colon == 0) return "expected user:password";
    const std::string_view user = line.substr(0, colon);
    const std::string_view password = line.substr(colon + 1);
    if (password.empty()) return "the password is empty";
    std::optional<Md5> digest;
    if (password.starts_with(kHashed)) {
      digest = from_hex(trimmed(password.substr(kHashed.size())));
      if (!digest) return "{md5} is not followed by 32 hexadecimal digits";
    }
    const bool is_new =
        passwords.emplace(user, digest ? *digest : digest_of(user, password)).second;
    return is_new ? nullptr : "this user is listed twice";
  };
  if (auto taken = take_user_lines(text, take); !taken) return tl::unexpected(taken.error());
  return passwords;
}

}  // namespace topod::sasl
