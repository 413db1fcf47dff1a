// The name of an ensemble that belongs to a deployment: the global ensemble or that of a cell. It
// is part of the tree, so backups keep it. Pure.
//
//   deployment prod
//   name zone1
//   id 5f0c1a9e33d84b27
//
// The znode is a child of /zookeeper/config, because no ordinary client has ever been able to
// create one there. Its presence therefore proves that the superuser has opted in, and the server
// honours admin certificates only then.
#pragma once

#include <string>
#include <string_view>

namespace topod::state {

class State;

inline constexpr std::string_view kClusterPath = "/zookeeper/config/cluster";
// The global ensemble lists its cells here, see tools/ctl/cli/deployment.h.
inline constexpr std::string_view kRegistryPath = "/zookeeper/config/cells";
inline constexpr std::string_view kGlobalName = "global";
inline constexpr size_t kClusterNameLengthMax = 64;

// Letters, digits, dots, - and _, beginning with a letter or digit. Such a name is safe in a file
// name, a metric and a shell.
[[nodiscard]] bool is_cluster_name(std::string_view name);

struct ClusterIdentity {
  std::string deployment;
  std::string name;
  std::string id;  // random

  // Returns an empty identity unless all three fields are valid. Unknown lines are skipped.
  [[nodiscard]] static ClusterIdentity parse(std::string_view text);
  [[nodiscard]] static ClusterIdentity of(const State& state);
  [[nodiscard]] std::string text() const;

  [[nodiscard]] bool empty() const { return id.empty(); }
  [[nodiscard]] bool is_global() const { return name == kGlobalName; }
  [[nodiscard]] bool is_cell() const { return !empty() && !is_global(); }
  // "prod/zone1"
  [[nodiscard]] std::string full_name() const { return empty() ? "" : deployment + "/" + name; }
  bool operator==(const ClusterIdentity&) const = default;
};

}  // namespace topod::state
