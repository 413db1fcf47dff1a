// Pure operations on ASCII text, which no locale affects. A returned view points into the argument.
#pragma once

#include <charconv>
#include <string>
#include <string_view>
#include <vector>

namespace topod {

// Returns the text without the white space around it.
[[nodiscard]] std::string_view trimmed(std::string_view text);
[[nodiscard]] std::string lower_case(std::string_view text);

// Returns at least one part, and parts may be empty. `split<std::string>` returns copies.
template <class Part = std::string_view>
[[nodiscard]] std::vector<Part> split(std::string_view text, char separator) {
  std::vector<Part> parts;
  while (true) {
    const size_t end = text.find(separator);
    parts.emplace_back(text.substr(0, end));
    if (end == std::string_view::npos) return parts;
    text.remove_prefix(end + 1);
  }
}

// Returns false unless the whole text is a number that fits the type. Only a signed type takes "-".
template <class Integer>
[[nodiscard]] bool parse_integer(std::string_view text, Integer& number, int base = 10) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace topod
