// Small files that people write: configurations, a server's number, credentials, JSON. They are
// read as editors save them, on Windows too. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

#include "proto/base/encoding.h"

namespace topod::config {

using topod::decoded_if_marked;
using topod::decoded_text;
using topod::kByteOrderMark;
using topod::other_encoding;

// Longest such file that is read.
inline constexpr size_t kTextFileBytesMax = size_t{1} * 1024 * 1024;

// The bytes of a file as they are, or why there are none.
[[nodiscard]] tl::expected<std::string, std::string> read_small_file(const std::string& path);

// Others than the owner and his group may read or write it: no place for a secret.
[[nodiscard]] bool is_open_to_others(const std::string& path);
// What whoever is told so does about it.
inline constexpr const char* kHowToClose =
    "chmod o= it, or, if it is a secret in Kubernetes, give its volume defaultMode: 0440";

// Tells that a path has another content than before, also where it leads through symbolic links, by
// which Kubernetes replaces secrets.
struct FileMark {
  uint64_t device = 0;
  uint64_t inode = 0;
  int64_t size = 0;
  uint32_t mode = 0;  // two changes within one tick of the clock have the same time
  int64_t changed_ns = 0;
  bool operator==(const FileMark&) const = default;
};
// All zero: there is no such file.
[[nodiscard]] FileMark mark_of(const std::string& path);
using FileMarks = std::map<std::string, FileMark>;  // by path
[[nodiscard]] FileMarks marks_of(std::initializer_list<std::string> paths);

}  // namespace topod::config
