// The counter path of a znode, such as /queue/./counter, gives access to its sequence counter: the
// number of its next sequential child. getData returns that number in decimal. setData raises it,
// and needs the permissions to create and to delete children. It fires no watch, and cannot be part
// of a multi.
//
// No znode can have such a path. A server without this feature therefore answers with an ordinary
// error, whereas it would close the connection after an unknown opcode. The functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace topod::state {

// Below this feature level, a counter can only be read.
inline constexpr uint32_t kCounterLevel = 7;
// Creating children cannot overflow a counter that starts at this value.
inline constexpr int64_t kCounterMax = int64_t{1} << 62;
// The znode of an etcd lock key has a name of ten digits, so a lock's queue has a lower limit.
inline constexpr int64_t kLockCounterMax = 9'000'000'000;
inline constexpr std::string_view kCounterSuffix = "/./counter";

[[nodiscard]] inline std::string counter_path(std::string_view znode) {
  return std::string(znode == "/" ? "" : znode).append(kCounterSuffix);
}

// Returns the path of the znode that a counter path refers to, or nothing for any other path.
[[nodiscard]] inline std::optional<std::string_view> counter_owner(std::string_view path) {
  if (!path.ends_with(kCounterSuffix)) return std::nullopt;
  path.remove_suffix(kCounterSuffix.size());
  return path.empty() ? "/" : path;
}

}  // namespace topod::state
