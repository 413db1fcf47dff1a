// `takeover prepare`: finds everything that could fail later, and writes topod's configuration and
// the plan, while ZooKeeper serves.
#pragma once

#include <cstdint>
#include <string>

#include "tools/ctl/takeover/machine.h"
#include "tools/ctl/takeover/translation.h"
#include "tools/ctl/transfer/from_zookeeper.h"

namespace topod::ctl::takeover {

// Each of these may be empty.
struct PrepareOptions {
  std::string config_file;
  std::string secret_file;
  std::string settings_file;
  std::string unit;
  std::string stop_command;
  std::string start_command;
};

struct Preparation {
  config::Config settings;
  ZookeeperData data;
  int64_t pause_ms = 0;           // Writes are expected to pause this long.
  uint64_t sessions_at_risk = 0;  // The timeouts of this many sessions are shorter than the pause.
  bool has_new_secret = false;
  Notes notes;
};

[[nodiscard]] Result<Preparation> prepare(Machine& machine, const PrepareOptions& options);

// Fails if ZooKeeper's settings or JVM options are no longer those of the plan.
[[nodiscard]] Result<void> must_be_unchanged(const Machine& machine,
                                             const ZookeeperProcess& process);
// Fails unless the file system of `directory` has room for this much, and a reserve for the logs.
[[nodiscard]] Result<void> must_have_space(const std::string& directory, uint64_t bytes);

}  // namespace topod::ctl::takeover
