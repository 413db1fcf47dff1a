// Turns the settings and JVM options of a running ZooKeeper into topod's settings. The functions
// read no files.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/transfer/zookeeper_process.h"

namespace topod::ctl::takeover {

// Each sentence tells the operator something that will differ after the takeover.
using Notes = std::vector<std::string>;

// Returns the settings that are in force, without the prefix "zookeeper.". Of the JVM's options,
// only those count that topod knows.
[[nodiscard]] Settings settings_in_force(const Settings& file, const Settings& jvm);

// Returns the settings with which topod behaves like that server, except for its directories, its
// id and its peer secret. The operator's `overrides` win, and an empty one removes a setting.
[[nodiscard]] Result<Settings> translate(Settings settings, const Settings& overrides,
                                         const std::set<uint16_t>& open_ports, Notes& notes);

// Returns a hash of the settings, which does not reveal their passwords.
[[nodiscard]] std::string fingerprint_of(const Settings& settings);

}  // namespace topod::ctl::takeover
