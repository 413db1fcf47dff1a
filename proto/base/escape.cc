#include "proto/base/escape.h"

#include <algorithm>
#include <optional>

namespace topod {

namespace {

// A character of UTF-8, or a single byte that is not part of one.
struct Utf8Character {
  std::string_view bytes;
  std::optional<char32_t> code = {};
};

Utf8Character take_character(std::string_view& text) {
  const auto take = [&](size_t length, std::optional<char32_t> code) {
    const Utf8Character taken{text.substr(0, length), code};
    text.remove_prefix(length);
    return taken;
  };
  const char32_t first = static_cast<unsigned char>(text.front());
  if (first < 0x80) return take(1, first);
  const size_t length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || length > text.size()) return take(1, std::nullopt);
  char32_t code = first & (0x7fU >> length);
  for (const char c : text.substr(1, length - 1)) {
    const char32_t next = static_cast<unsigned char>(c);
    if ((next & 0xc0U) != 0x80) return take(1, std::nullopt);
    code = code << 6 | (next & 0x3fU);
  }
  const bool is_overlong = (length == 3 && code < 0x800) || (length == 4 && code < 0x10000);
  const bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
  if (is_overlong || is_surrogate || code > 0x10ffff) return take(1, std::nullopt);
  return take(length, code);
}

bool is_control_or_invalid(const Utf8Character& character) {
  if (!character.code) return true;
  return *character.code < 0x20 || (*character.code >= 0x7f && *character.code <= 0x9f);
}

bool is_printable(const Utf8Character& character) {
  const char32_t code = character.code.value_or(0);
  const bool is_separator = code == 0x2028 || code == 0x2029;
  // Unicode's property Bidi_Control.
  const bool is_bidi = code == 0x061c || code == 0x200e || code == 0x200f ||
                       (code >= 0x202a && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
  return !is_control_or_invalid(character) && !is_separator && !is_bidi;
}

bool is_printable_or_layout(const Utf8Character& character) {
  return is_printable(character) || character.code == U'\n' || character.code == U'\t';
}

void append_digits(std::string& text, char32_t value, int digits, int bits_per_digit) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  for (int i = digits - 1; i >= 0; --i) {
    text += kDigits[value >> (i * bits_per_digit) & ((1U << bits_per_digit) - 1)];
  }
}

template <class Predicate>
std::string with_escapes(std::string_view bytes, Predicate is_kept) {
  std::string text;
  text.reserve(bytes.size());
  while (!bytes.empty()) {
    const Utf8Character character = take_character(bytes);
    if (is_kept(character)) {
      text += character.bytes;
    } else if (character.code == U'\n') {
      text += "\\n";
    } else if (character.code == U'\t') {
      text += "\\t";
    } else {
      for (const char c : character.bytes) {
        text += "\\x";
        append_digits(text, static_cast<unsigned char>(c), 2, 4);
      }
    }
  }
  return text;
}

bool is_plain_in_shell(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view("_@%+=:,./-").find(c) != std::string_view::npos;
}

std::string in_single_quotes(std::string_view word) {
  std::string text = "'";
  for (const char c : word) {
    // A backslash goes outside the quotes too, because fish interprets it inside them.
    if (c == '\'' || c == '\\') {
      text += {'\'', '\\', c, '\''};
    } else {
      text += c;
    }
  }
  return text + "'";
}

// Escapes are octal, because some shells read more than two digits after \x. No quote is left
// inside, so a shell that does not know $'...' still reads one word and runs nothing.
std::string in_dollar_quotes(std::string_view word) {
  std::string text = "$'";
  while (!word.empty()) {
    const Utf8Character character = take_character(word);
    if (is_printable(character) && character.bytes != "'" && character.bytes != "\\") {
      text += character.bytes;
      continue;
    }
    for (const char c : character.bytes) {
      // No argument can hold NUL. A shell would cut the word there, and the rest could name
      // something else, so NUL arrives as the four characters \000.
      text += c == '\0' ? "\\134" : "\\";
      append_digits(text, static_cast<unsigned char>(c), 3, 3);
    }
  }
  return text + "'";
}

}  // namespace

bool is_readable_text(std::string_view bytes) {
  while (!bytes.empty()) {
    const Utf8Character character = take_character(bytes);
    const bool is_layout = std::u32string_view(U"\n\r\t").find(character.code.value_or(0)) !=
                           std::u32string_view::npos;
    if (is_control_or_invalid(character) && !is_layout) return false;
  }
  return true;
}

std::string escaped(std::string_view bytes) { return with_escapes(bytes, is_printable); }

std::string escaped_lines(std::string_view bytes) {
  return with_escapes(bytes, is_printable_or_layout);
}

std::string escaped_field(std::string_view bytes) {
  return with_escapes(bytes, [](const Utf8Character& one) { return !is_control_or_invalid(one); });
}

std::string escaped_json(std::string_view json) {
  constexpr char32_t kReplacement = 0xfffd;
  std::string text;
  text.reserve(json.size());
  while (!json.empty()) {
    const Utf8Character character = take_character(json);
    // Line feeds and tabs can only be white space between the tokens.
    if (is_printable_or_layout(character)) {
      text += character.bytes;
    } else {
      text += "\\u";
      append_digits(text, character.code.value_or(kReplacement), 4, 4);
    }
  }
  return text;
}

std::string shell_word(std::string_view word) {
  // zsh replaces =NAME with the path of a program.
  if (!word.empty() && word.front() != '=' && std::ranges::all_of(word, is_plain_in_shell)) {
    return std::string(word);
  }
  return escaped(word) == word ? in_single_quotes(word) : in_dollar_quotes(word);
}

std::string shell_operand(std::string_view word) {
  return std::string(word.starts_with('-') ? "-- " : "").append(shell_word(word));
}

}  // namespace topod
