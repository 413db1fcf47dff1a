#include "server/join/token.h"

#include <algorithm>
#include <cctype>
#include <cstdint>

#include "server/tls/secrets.h"

namespace topod::join {

namespace {

constexpr std::string_view kPrefix = "topo";
// Base 32, of RFC 4648: a double click takes all of it, and no shell sees anything in it.
constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyz234567";
constexpr size_t kIdBytes = 5;
constexpr size_t kKeyBytes = 16;
constexpr size_t kChecksumBytes = 4;
constexpr size_t kTokenLength = kPrefix.size() + (kIdBytes + kKeyBytes + kChecksumBytes) * 8 / 5;

// The same bits in groups of another size.
std::string regrouped(std::string_view groups, int bits_from, int bits_to) {
  std::string result;
  uint32_t pending = 0;
  int count = 0;
  for (const char group : groups) {
    pending = pending << bits_from | static_cast<uint8_t>(group);
    for (count += bits_from; count >= bits_to; count -= bits_to) {
      result += static_cast<char>(pending >> (count - bits_to) & ((1U << bits_to) - 1));
    }
  }
  return result;
}

}  // namespace

Token new_token(const config::Secret& members_secret) {
  return token_of(tls::random_bytes(kIdBytes), members_secret);
}

Token token_of(std::string_view id, const config::Secret& members_secret) {
  const std::string sum = tls::hmac_sha256(members_secret.reveal(), "join" + std::string(id));
  return {std::string(id), config::Secret(sum.substr(0, kKeyBytes))};
}

std::string text_of(const Token& token) {
  const std::string body = token.id + token.key.reveal();
  const std::string checksum = tls::hmac_sha256({}, body).substr(0, kChecksumBytes);
  std::string text(kPrefix);
  for (const char digit : regrouped(body + checksum, 8, 5)) {
    text += kLetters[static_cast<size_t>(digit)];
  }
  return text;
}

tl::expected<Token, std::string> parse_token(std::string_view text) {
  if (text.size() != kTokenLength) {
    return tl::unexpected("the token has the wrong length: " + std::to_string(text.size()) +
                          " characters, not " + std::to_string(kTokenLength) +
                          ". Copy the command again");
  }
  std::string digits;
  for (const char letter : text.substr(kPrefix.size())) {
    digits += static_cast<char>(kLetters.find(letter) % kLetters.size());
  }
  const std::string bytes = regrouped(digits, 5, 8);
  Token token{bytes.substr(0, kIdBytes), config::Secret(bytes.substr(kIdBytes, kKeyBytes))};
  if (text_of(token) == text) return token;
  return tl::unexpected<std::string>("the token has a wrong character. Copy the command again");
}

bool looks_like_token(std::string_view text) {
  return text.starts_with(kPrefix) && text.size() > kTokenLength * 3 / 4 &&
         std::ranges::all_of(text, [](unsigned char letter) { return std::isalnum(letter) != 0; });
}

}  // namespace topod::join
