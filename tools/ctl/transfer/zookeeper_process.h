// Finds the ZooKeeper servers that run on this machine, and reads their configuration as they do.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/state/server_lines.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

using Settings = std::map<std::string, std::string, std::less<>>;

// Reads a file in Java's properties format. The last line with a key counts.
[[nodiscard]] Result<Settings> read_settings(const std::string& file);
// Returns the -D options in a text such as that of JAVA_TOOL_OPTIONS.
[[nodiscard]] Settings jvm_properties(std::string_view options);

struct ZookeeperConfig {
  Settings settings;     // These include the lines of the dynamic configuration.
  std::string data_dir;  // Both paths are absolute, and they are equal without a dataLogDir.
  std::string log_dir;
  std::vector<state::ConfiguredMember> members;  // A standalone server may have none.
};
// Relative paths in the file start at `directory`.
[[nodiscard]] Result<ZookeeperConfig> read_zookeeper_config(const std::string& file,
                                                            const std::string& directory);

struct ZookeeperProcess {
  pid_t pid = 0;
  std::string directory;    // This is the working directory, or empty if it is hidden.
  std::string config_file;  // The path is absolute.
  Settings properties;      // The JVM has got these with -D.

  // Returns the path of a file of /proc/PID.
  [[nodiscard]] std::string proc(const std::string& name) const;
  // Returns what the descriptors name: paths, or texts such as "socket:[1234]".
  [[nodiscard]] std::set<std::string> open_files() const;
  [[nodiscard]] std::set<uint16_t> listening_ports() const;
  // Returns false if the process sees another file at this path, as in a container.
  [[nodiscard]] bool shares(const std::string& path) const;
};
[[nodiscard]] std::vector<ZookeeperProcess> running_zookeepers();

// Fails if a server that this user can see runs on this dataDir.
[[nodiscard]] Result<void> refuse_running_zookeeper(const std::string& data_dir);

// Makes a path absolute, without "." and "..", and without a final slash.
[[nodiscard]] std::string path_from(const std::string& directory, const std::string& path);
[[nodiscard]] bool is_same_file(const std::string& one, const std::string& other);

}  // namespace topod::ctl
