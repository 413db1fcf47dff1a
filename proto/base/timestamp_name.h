// Tells names that end in a timestamp from those of sequential znodes. Pure.
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>

namespace topod {

// Whether the name of a znode ends in a time, in milliseconds since 1970, that is close to its
// creation. HBase names its servers "HOST,PORT,START_TIME", for example.
[[nodiscard]] inline bool ends_in_timestamp(std::string_view name, int64_t created_ms) {
  constexpr size_t kDigits = 13;
  constexpr int64_t kCloseMs = 86'400'000;
  if (name.size() < kDigits) return false;
  const std::string_view digits = name.substr(name.size() - kDigits);
  const char* const end = digits.data() + digits.size();
  int64_t named_ms = 0;
  return digits.front() > '0' && std::from_chars(digits.data(), end, named_ms).ptr == end &&
         created_ms > named_ms - kCloseMs && created_ms < named_ms + kCloseMs;
}

}  // namespace topod
