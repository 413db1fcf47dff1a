// Compares configurations: the running one with a reloaded one, in which only some settings can
// take effect without a restart, and those of different members. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "server/config/config.h"

namespace topod::config {

// Names of keys whose values are others than before, or are new or gone.
struct Changes {
  std::vector<std::string> taken;
  std::vector<std::string> need_restart;
};

// "a, b"; "nothing" if there is none.
[[nodiscard]] std::string listed(const std::vector<std::string>& keys);

// Copies the live settings and the system's memory cap into `running`, and fits the default limits
// to the new cap.
[[nodiscard]] Changes take_changes(Config& running, const Config& read);

// The settings that should be equal on all members, and do not have their default value. Secrets,
// the names of superusers and what depends on the machine are left out.
[[nodiscard]] std::map<std::string, std::string> shared_settings(const Config& config);

}  // namespace topod::config
