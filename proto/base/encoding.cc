#include "proto/base/encoding.h"

#include <algorithm>
#include <cstdint>
#include <cwchar>
#include <locale>

namespace topod {

namespace {

using namespace std::string_view_literals;

constexpr std::string_view kLittleEndianMark = "\xFF\xFE";
constexpr std::string_view kBigEndianMark = "\xFE\xFF";
constexpr size_t kPairsExamined = 4;

bool has_mark_of_utf16(std::string_view bytes) {
  if (bytes.starts_with("\xFF\xFE\0\0"sv)) return false;  // of UTF-32
  return bytes.starts_with(kLittleEndianMark) || bytes.starts_with(kBigEndianMark);
}

tl::expected<std::string, std::string> from_utf16(std::string_view bytes) {
  const size_t low = bytes.starts_with(kLittleEndianMark) ? 0 : 1;
  std::u16string units;
  for (size_t i = kLittleEndianMark.size(); i + 1 < bytes.size(); i += 2) {
    units += static_cast<char16_t>(static_cast<uint8_t>(bytes[i + 1 - low]) << 8 |
                                   static_cast<uint8_t>(bytes[i + low]));
  }
  // Of each unit at most three bytes.
  std::u8string text(3 * units.size(), u8'\0');
  std::mbstate_t state{};
  const char16_t* read = units.data();
  char8_t* written = text.data();
  const auto done =
      std::use_facet<std::codecvt<char16_t, char8_t, std::mbstate_t>>(std::locale::classic())
          .out(state, units.data(), units.data() + units.size(), read, text.data(),
               text.data() + text.size(), written);
  const bool is_whole = bytes.size() % 2 == 0 && read == units.data() + units.size();
  if (done != std::codecvt_base::ok || !is_whole) {
    return tl::unexpected<std::string>("it is saved as UTF-16, and damaged: save it as UTF-8");
  }
  return std::string(text.data(), written);
}

}  // namespace

std::string_view other_encoding(std::string_view bytes) {
  if (bytes.starts_with("\xFF\xFE\0\0"sv) || bytes.starts_with("\0\0\xFE\xFF"sv)) return "UTF-32";
  if (has_mark_of_utf16(bytes)) return "UTF-16";
  // Without a mark: every other byte of ASCII characters is zero.
  const size_t pairs = std::min(bytes.size() / 2, kPairsExamined);
  for (const size_t zero : {size_t{0}, size_t{1}}) {
    size_t found = 0;
    while (found < pairs && bytes[2 * found + zero] == '\0' &&
           bytes[2 * found + 1 - zero] != '\0') {
      ++found;
    }
    if (pairs > 0 && found == pairs) return "UTF-16";
  }
  return "";
}

tl::expected<std::string, std::string> decoded_text(std::string bytes) {
  if (has_mark_of_utf16(bytes)) {
    auto text = from_utf16(bytes);
    if (!text) return text;
    bytes = std::move(*text);
  } else if (const std::string_view encoding = other_encoding(bytes); !encoding.empty()) {
    return tl::unexpected("it is saved as " + std::string(encoding) + ": save it as UTF-8");
  }
  if (bytes.starts_with(kByteOrderMark)) bytes.erase(0, kByteOrderMark.size());
  size_t end = 0;
  for (size_t i = 0; i < bytes.size(); ++i) {
    const bool begins_pair = bytes[i] == '\r' && i + 1 < bytes.size() && bytes[i + 1] == '\n';
    if (!begins_pair) bytes[end++] = bytes[i] == '\r' ? '\n' : bytes[i];
  }
  bytes.resize(end);
  return bytes;
}

tl::expected<std::string, std::string> decoded_if_marked(std::string bytes) {
  if (!has_mark_of_utf16(bytes) && !bytes.starts_with(kByteOrderMark)) return bytes;
  return decoded_text(std::move(bytes));
}

}  // namespace topod
