// Small pure functions on text: encodings, times, sizes, patterns. `escaped` and `shell_word` come
// with proto/base/escape.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/codecs.h"
#include "proto/base/escape.h"
#include "proto/base/text.h"
#include "tools/client/core/queue.h"

namespace topod::ctl {

[[nodiscard]] bool equal_ignoring_case(std::string_view a, std::string_view b);

// Offsets, hex and characters, sixteen bytes a line.
[[nodiscard]] std::string hex_dump(std::string_view bytes);
// Columns that it takes on a terminal: characters, not bytes.
[[nodiscard]] size_t display_width(std::string_view text);

// "2026-11-23T20:16:53Z", with nanoseconds if there are any.
[[nodiscard]] std::string time_text(int64_t seconds, int32_t nanoseconds = 0);
[[nodiscard]] std::string time_text_ms(int64_t milliseconds);
// Now, since 1970.
[[nodiscard]] int64_t wall_ms();
// "3d", "4h", "12m", "5s": how long ago, roughly.
[[nodiscard]] std::string age_text(int64_t milliseconds);
// "512 B", "1.5 KiB", "3.2 MiB".
[[nodiscard]] std::string size_text(uint64_t bytes);
// Reads an amount such as 5000, 5,000, 5k, 1.5 GB or 10MiB. An "i" makes the unit a power of 1024.
// Only an amount of bytes may end in B.
[[nodiscard]] std::optional<int64_t> parse_amount(std::string_view text, bool is_bytes);
// "1 record", "41 records".
[[nodiscard]] inline std::string count_text(size_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}
// Returns "server 2" or "servers 2, 3". The ids are numbers or of the type ServerId.
template <class Ids>
[[nodiscard]] std::string servers_text(const Ids& ids) {
  std::string list;
  for (const auto id : ids) {
    list += list.empty() ? " " : ", ";
    if constexpr (requires { id.value(); }) {
      list += std::to_string(id.value());
    } else {
      list += std::to_string(id);
    }
  }
  return (ids.size() == 1 ? "server" : "servers") + list;
}
// "0x1f".
[[nodiscard]] std::string hex_number(int64_t value);
// Returns "@zone1", which follows a zxid of that ensemble, because ensembles use the same numbers.
// A zxid of the global ensemble, or of a single one, has no suffix.
[[nodiscard]] std::string zxid_suffix(const std::string& ensemble);
// "0x1f" or "31".
[[nodiscard]] std::optional<int64_t> parse_number(std::string_view text);

// Shell patterns: * and ? within a component, ** across components.
[[nodiscard]] bool matches_pattern(std::string_view pattern, std::string_view text);

// "/a/b" + "c" -> "/a/b/c"; "/" + "c" -> "/c".
[[nodiscard]] std::string join_path(std::string_view parent, std::string_view name);
// "/a/b/" -> "/a/b".
[[nodiscard]] std::string without_slash(std::string path);
using client::parent_of;  // "/a/b" -> "/a", "/a" -> "/"
// "/a/b" -> "b", "/" -> "/".
[[nodiscard]] std::string_view name_in(std::string_view path);
// Why a znode cannot have this path; empty: it can.
[[nodiscard]] std::string path_trouble(std::string_view path);
// The path that a user means. Text that is no valid path is taken as an etcd key.
[[nodiscard]] std::string path_of_operand(const std::string& text);
[[nodiscard]] bool is_below(std::string_view path, std::string_view root);
[[nodiscard]] inline bool is_within(std::string_view path, std::string_view root) {
  return path == root || is_below(path, root);
}

}  // namespace topod::ctl
