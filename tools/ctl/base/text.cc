#include "tools/ctl/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <ctime>
#include <iterator>

#include "server/state/etcd/names.h"
#include "server/state/path.h"
#include "tools/client/lock.h"

namespace topod::ctl {

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [&](char x, char y) { return lower(x) == lower(y); });
}

// ---- encodings ---------------------------------------------------------------------------------

std::string hex_dump(std::string_view bytes) {
  constexpr size_t kPerLine = 16;
  std::string text;
  for (size_t line = 0; line < bytes.size(); line += kPerLine) {
    const std::string_view part = bytes.substr(line, kPerLine);
    fmt::format_to(std::back_inserter(text), "{:08x} ", line);
    for (size_t i = 0; i < kPerLine; ++i) {
      if (i == kPerLine / 2) text += ' ';
      text += i < part.size() ? " " + to_hex(part.substr(i, 1)) : "   ";
    }
    text += "  |";
    for (const char c : part) text += c >= ' ' && c <= '~' ? c : '.';
    text += "|\n";
  }
  return text;
}

size_t display_width(std::string_view text) {
  return static_cast<size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xc0U) != 0x80;
  }));
}

// ---- times and sizes ---------------------------------------------------------------------------

std::string time_text(int64_t seconds, int32_t nanoseconds) {
  std::string text = client::time_text(seconds);
  if (nanoseconds == 0 || !text.ends_with('Z')) return text;
  text.back() = '.';
  text += fmt::format("{:09}", nanoseconds);
  text.erase(text.find_last_not_of('0') + 1);
  return text + "Z";
}

std::string time_text_ms(int64_t milliseconds) {
  const int64_t seconds = milliseconds / 1000;
  return time_text(seconds, static_cast<int32_t>(milliseconds % 1000) * 1'000'000);
}

int64_t wall_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

std::string age_text(int64_t milliseconds) {
  const int64_t seconds = std::max<int64_t>(milliseconds, 0) / 1000;
  if (seconds < 120) return fmt::format("{}s", seconds);
  if (seconds < 120 * 60) return fmt::format("{}m", seconds / 60);
  if (seconds < 48 * 3600) return fmt::format("{}h", seconds / 3600);
  return fmt::format("{}d", seconds / 86'400);
}

std::string size_text(uint64_t bytes) {
  constexpr std::array kUnits = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto amount = static_cast<double>(bytes);
  size_t unit = 0;
  while (amount >= 1024 && unit + 1 < kUnits.size()) {
    amount /= 1024;
    ++unit;
  }
  return unit == 0 ? fmt::format("{} B", bytes) : fmt::format("{:.1f} {}", amount, kUnits[unit]);
}

std::optional<int64_t> parse_amount(std::string_view text, bool is_bytes) {
  constexpr std::string_view kPrefixes = "kmgt";
  constexpr double kAmountMax = 1e15;
  const size_t digits = std::min(text.find_first_not_of("0123456789.,_"), text.size());
  std::string number(text.substr(0, digits));
  // A separator must precede three digits, so that "1,5" is not read as 15.
  for (size_t at = 0; (at = number.find_first_of(",_", at)) != std::string::npos;) {
    if (std::min(number.find_first_of(".,_", at + 1), number.size()) != at + 4) return std::nullopt;
    number.erase(at, 1);
  }
  double amount = 0;
  const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), amount);
  if (error != std::errc() || end != number.data() + number.size()) return std::nullopt;
  std::string unit(trimmed(text.substr(digits)));
  for (char& one : unit) one = static_cast<char>(std::tolower(static_cast<unsigned char>(one)));
  if (is_bytes && unit.ends_with('b')) unit.pop_back();
  const bool is_binary = unit.size() == 2 && unit[1] == 'i';
  if (unit.empty()) {
    if (amount != std::floor(amount)) return std::nullopt;
  } else {
    const size_t power = kPrefixes.find(unit[0]);
    if (power == std::string_view::npos || (unit.size() > 1 && !is_binary)) return std::nullopt;
    amount *= std::pow(is_binary ? 1024 : 1000, static_cast<double>(power + 1));
  }
  return amount <= kAmountMax ? std::optional<int64_t>(std::llround(amount)) : std::nullopt;
}

std::string zxid_suffix(const std::string& ensemble) {
  return ensemble.empty() || ensemble == "global" ? "" : "@" + ensemble;
}

std::string hex_number(int64_t value) {
  return fmt::format("0x{:x}", static_cast<uint64_t>(value));
}

std::optional<int64_t> parse_number(std::string_view text) {
  const bool is_hex = text.starts_with("0x") || text.starts_with("0X");
  if (is_hex) text.remove_prefix(2);
  if (text.empty()) return std::nullopt;
  if (is_hex) {
    uint64_t value = 0;
    if (!parse_integer(text, value, 16)) return std::nullopt;
    return static_cast<int64_t>(value);
  }
  int64_t value = 0;
  if (!parse_integer(text, value)) return std::nullopt;
  return value;
}

// ---- patterns and paths ------------------------------------------------------------------------

bool matches_pattern(std::string_view pattern, std::string_view text) {
  while (!pattern.empty()) {
    if (pattern.front() == '*') {
      const bool crosses = pattern.starts_with("**");
      const std::string_view rest = pattern.substr(crosses ? 2 : 1);
      for (size_t taken = 0;; ++taken) {
        if (matches_pattern(rest, text.substr(taken))) return true;
        if (taken == text.size() || (!crosses && text[taken] == '/')) return false;
      }
    }
    if (text.empty() || (pattern.front() != '?' && pattern.front() != text.front()) ||
        (pattern.front() == '?' && text.front() == '/')) {
      return false;
    }
    pattern.remove_prefix(1);
    text.remove_prefix(1);
  }
  return text.empty();
}

std::string join_path(std::string_view parent, std::string_view name) {
  std::string path(parent == "/" ? std::string_view() : parent);
  path += '/';
  path += name;
  return path;
}

std::string without_slash(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

std::string_view name_in(std::string_view path) {
  return path == "/" ? path : path.substr(path.rfind('/') + 1);
}

std::string path_of_operand(const std::string& text) {
  std::string path = without_slash(text);
  return path.empty() || state::is_valid_path(path) ? path : state::path_of_key(path);
}

std::string path_trouble(std::string_view path) {
  const std::string text(path);
  if (!path.starts_with('/')) return "a path must start with /: " + text;
  if (path == "/") return "";
  for (const std::string& name : split<std::string>(path.substr(1), '/')) {
    if (name.empty() || name == "." || name == "..") {
      return "invalid path, a component is empty, . or ..: " + text;
    }
  }
  return "";
}

bool is_below(std::string_view path, std::string_view root) {
  if (root == "/") return path.size() > 1;
  return path.size() > root.size() && path.starts_with(root) && path[root.size()] == '/';
}

}  // namespace topod::ctl
