// Stops and starts the ZooKeeper server of a takeover, through systemd or the operator's commands.
#pragma once

#include <optional>
#include <string>

#include "tools/ctl/takeover/machine.h"
#include "tools/ctl/takeover/programs.h"
#include "tools/ctl/transfer/zookeeper_process.h"

namespace topod::ctl::takeover {

// Returns the unit that runs only this process, or an empty text.
[[nodiscard]] std::string unit_of(const ZookeeperProcess& process);
// Returns a property of a unit, or an empty text.
[[nodiscard]] std::string unit_property(const std::string& unit, const std::string& name);

class ZookeeperService {
 public:
  explicit ZookeeperService(const Machine& machine) : machine_(machine), plan_(machine.plan()) {}

  [[nodiscard]] std::optional<ZookeeperProcess> process() const;

  // Fails if the start of ZooKeeper, or with `stops` also its stop, would evidently not work.
  [[nodiscard]] Result<void> check_commands(bool stops) const;

  // Adds a drop-in with which systemd skips the unit while the phase file exists. Units that
  // require ZooKeeper's, such as Kafka's, still start.
  [[nodiscard]] Result<void> add_condition() const;
  void remove_condition() const;

  // Returns when the process has ended. The command that stops it may still be running.
  [[nodiscard]] Result<void> stop();
  // Returns when the process runs, which it may already do.
  [[nodiscard]] Result<void> start();
  // Returns true if the process that `start` has found has ended since.
  [[nodiscard]] bool has_exited() const;
  // Says where ZooKeeper's errors are found.
  [[nodiscard]] std::string where_to_look() const;

 private:
  [[nodiscard]] Program run(const std::string& command, const char* systemd_verb) const;
  [[nodiscard]] std::string drop_in() const;

  const Machine& machine_;
  const Plan& plan_;
  Program stopping_;
  // A starting JVM leaves its directory for a moment, in which `process` may not recognize it.
  std::optional<ZookeeperProcess> started_;
};

}  // namespace topod::ctl::takeover
