// Attribute paths give access to what a Stat does not show. No znode can have such a path. A server
// without this feature therefore answers with an ordinary error, whereas it would close the
// connection after an unknown opcode. Reading one needs the permission to read its znode, and sets
// no watch. The functions are pure.
//
// The counter path, such as /queue/./counter, has the number of the next sequential child, in
// decimal. setData raises that number, and needs the permissions to create and to delete children.
// It fires no watch, and cannot be part of a multi.
//
// The type path, such as /queue/./type, has the znode's type, and can only be read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/state/etcd/keys.h"
#include "server/state/tree.h"

namespace topod::state {

// Below this feature level, a counter can only be read.
inline constexpr uint32_t kCounterLevel = 7;
inline constexpr std::string_view kCounterSuffix = "/./counter";
inline constexpr std::string_view kTypeSuffix = "/./type";

[[nodiscard]] inline std::string counter_path(std::string_view znode) {
  return std::string(znode == "/" ? "" : znode).append(kCounterSuffix);
}

[[nodiscard]] inline std::string type_path(std::string_view znode) {
  return std::string(znode == "/" ? "" : znode).append(kTypeSuffix);
}

// Returns the path of the znode that an attribute path refers to, or nothing without this suffix.
[[nodiscard]] inline std::optional<std::string_view> attribute_owner(std::string_view path,
                                                                     std::string_view suffix) {
  if (!path.ends_with(suffix)) return std::nullopt;
  path.remove_suffix(suffix.size());
  return path.empty() ? "/" : path;
}

// Returns the highest value to which the counter of this znode can be raised. Creating children
// cannot overflow 2^62. The znode of an etcd lock key has a name of ten digits.
[[nodiscard]] inline int64_t counter_max(std::string_view znode) {
  return is_lock_path(std::string(znode) + "/0000000000") ? 9'000'000'000 : int64_t{1} << 62;
}

// Returns the content of a type path.
[[nodiscard]] inline std::string_view type_name(NodeKind kind) {
  switch (kind) {
    case NodeKind::kEphemeral: return "ephemeral";
    case NodeKind::kContainer: return "container";
    case NodeKind::kTtl: return "ttl";
    case NodeKind::kPersistent: break;
  }
  return "persistent";
}

}  // namespace topod::state
