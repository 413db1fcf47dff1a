#include "proto/base/codecs.h"

#include <array>
#include <cstdint>

#include <algorithm>

#include "proto/base/text.h"

namespace topod {

namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";
constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

unsigned byte_at(std::string_view bytes, size_t i) { return static_cast<unsigned char>(bytes[i]); }

}  // namespace

std::string to_hex(std::string_view bytes) {
  std::string text;
  for (size_t i = 0; i < bytes.size(); ++i) {
    text += kHexDigits[byte_at(bytes, i) >> 4];
    text += kHexDigits[byte_at(bytes, i) & 15];
  }
  return text;
}

std::optional<std::string> from_hex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes;
  for (size_t i = 0; i < text.size(); i += 2) {
    unsigned value = 0;
    if (!parse_integer(text.substr(i, 2), value, 16)) return std::nullopt;
    bytes += static_cast<char>(value);
  }
  return bytes;
}

std::string to_base64(std::string_view bytes) {
  std::string text;
  for (size_t i = 0; i < bytes.size(); i += 3) {
    const size_t length = std::min<size_t>(3, bytes.size() - i);
    unsigned group = 0;
    for (size_t k = 0; k < 3; ++k) group = group << 8 | (k < length ? byte_at(bytes, i + k) : 0);
    for (size_t k = 0; k < 4; ++k) {
      text += k <= length ? kBase64Digits[group >> (18 - 6 * k) & 63] : '=';
    }
  }
  return text;
}

std::optional<std::string> from_base64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  static constexpr uint8_t kNoDigit = 0xff;
  static constexpr auto kValues = [] {
    std::array<uint8_t, 256> values{};
    values.fill(kNoDigit);
    for (uint8_t i = 0; i < 64; ++i) values[static_cast<uint8_t>(kBase64Digits[i])] = i;
    return values;
  }();
  const size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  const size_t digits = text.size() - padding;
  std::string bytes(text.size() / 4 * 3, '\0');
  for (size_t i = 0; i < text.size(); i += 4) {
    unsigned group = 0;
    for (size_t k = i; k < i + 4; ++k) {
      const uint8_t digit = k < digits ? kValues[static_cast<uint8_t>(text[k])] : 0;
      if (digit == kNoDigit) return std::nullopt;
      group = group << 6 | digit;
    }
    for (size_t k = 0; k < 3; ++k) bytes[i / 4 * 3 + k] = static_cast<char>(group >> (16 - 8 * k));
  }
  bytes.resize(bytes.size() - padding);
  return bytes;
}

}  // namespace topod
