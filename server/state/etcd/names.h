// Any bytes are a key of etcd's. Most are paths, and lie there. The others are escaped, one to one:
//
//   stolon/cluster/x   /%%etcd/stolon/cluster/x    it does not begin with a slash
//   /a//b              /a/%%/b                     a part that cannot be a name
//   /zookeeper/x       /%%zookeeper/x              ZooKeeper keeps the name for itself
//   bytes ff 00        /%%etcd/%%%FF%00
//
// Pure functions. Below feature level 4 there are only paths, and nothing is escaped.
#pragma once

#include <string>
#include <string_view>

namespace topod::state {

// Names that stand for something else begin like this.
inline constexpr std::string_view kEscape = "%%";
// Where keys without a slash at their beginning lie.
inline constexpr std::string_view kKeysApart = "/%%etcd";

// Whether a key is its own path.
[[nodiscard]] bool is_own_path(std::string_view key);
[[nodiscard]] std::string path_of_key(std::string_view key);
// Empty: no key lies at this path.
[[nodiscard]] std::string key_at(std::string path);

}  // namespace topod::state
