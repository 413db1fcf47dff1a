// The state of a takeover on this machine, in files beside topod's configuration:
//
//   takeover.plan       what `prepare` has found out about ZooKeeper
//   takeover.settings   the configuration that `start` installs for topod
//   takeover.phase      exists from before ZooKeeper stops until it may start again
//   takeover.lock       held by the command that is running
//
// Only one product can start at any moment. ZooKeeper is fenced before topod gets data and a
// configuration, and topod loses both before the fence is lifted.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "server/config/config.h"
#include "storage/file.h"
#include "tools/client/tls.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/setup/installation.h"
#include "tools/zookeeper/directories.h"

namespace topod::ctl::takeover {

using Clock = std::chrono::steady_clock;
inline constexpr auto kPollInterval = std::chrono::milliseconds(20);

struct Plan {
  std::string config_file;  // These four paths are ZooKeeper's.
  std::string directory;
  std::string data_dir;
  std::string log_dir;
  std::string fingerprint;  // It changes with ZooKeeper's settings and JVM options.
  std::string jar;          // ZooKeeper runs from this file, unless it is empty.
  std::string unit;         // This is empty if systemd does not run ZooKeeper.
  std::string stop_command;
  std::string start_command;
  std::string command_directory;
  std::string auth_file;  // topoctl logs in to ZooKeeper with these files, if they are named.
  client::TlsFiles tls;
  bool has_ttl_option = false;  // The JVM has zookeeper.extendedTypesEnabled=true.
  int64_t max_buffer = 0;
  int64_t conversion_ms = 0;  // The rehearsal took this long.
};

enum class Phase : uint8_t {
  kZookeeper,  // No takeover is under way.
  kSwitching,  // ZooKeeper is being stopped and converted.
  kTopod,      // topod may have been started.
  kAborting,   // ZooKeeper gets its own files back, and topod's data are deleted.
  kReturning,  // ZooKeeper gets an export if one is staged, and topod's data are kept aside.
};

class Machine {
 public:
  Machine(const Target& target, Installation place) : target_(target), place_(std::move(place)) {}

  [[nodiscard]] const Target& target() const { return target_; }
  [[nodiscard]] const Installation& place() const { return place_; }
  [[nodiscard]] const Plan& plan() const { return plan_; }
  // The installation with the configuration that `prepare` has written.
  [[nodiscard]] Installation prepared_place() const;
  // topod's configuration gets this name when the machine returns to ZooKeeper.
  [[nodiscard]] std::string returned_config() const { return place_.config_file + ".returned"; }
  [[nodiscard]] zookeeper::Directories directories() const;
  // A rehearsal or a check may write here. Its content is deleted by `lock`.
  [[nodiscard]] std::string scratch_dir() const { return place_.data_dir + "/takeover.scratch"; }
  void remove_scratch() const;

  // Waits for any other takeover command on this machine. With `interrupts`, that command is first
  // asked to abort.
  [[nodiscard]] Result<void> lock(bool interrupts = false);
  [[nodiscard]] std::string plan_file() const { return place_.prefix + "takeover.plan"; }
  [[nodiscard]] Result<void> load_plan();
  void set_plan(Plan plan) { plan_ = std::move(plan); }
  [[nodiscard]] Result<void> save_plan() const;
  [[nodiscard]] Result<void> remove_plan() const;

  [[nodiscard]] std::string phase_file() const { return place_.prefix + kTakeoverPhaseName; }
  [[nodiscard]] Result<Phase> phase() const;
  [[nodiscard]] Result<void> set_phase(Phase phase) const;

  // Appends a line to the log, which outlives the terminal.
  void log(const std::string& line) const;
  // Prints a line of progress, and logs it.
  void tell(const std::string& line) const;
  // The operator's commands write to this file too.
  [[nodiscard]] std::string log_file() const;
  // Returns a descriptor that appends to the log, or -1.
  [[nodiscard]] int open_log() const;
  // Returns `topoctl takeover VERB` with the options that select this installation.
  [[nodiscard]] std::string command(const std::string& verb) const;

 private:
  const Target& target_;
  Installation place_;
  Plan plan_;
  std::unique_ptr<storage::FileLock> lock_;
};

// From now on, the command continues when its terminal or its pipe is closed.
void outlive_terminal();
// From now on, SIGINT and SIGTERM no longer end the command.
void ignore_interrupts();
// Returns true once `takeover abort` has asked this command to give up.
[[nodiscard]] bool is_abort_requested();

// Makes all changes on the file system of this directory durable.
void sync_file_system(const std::string& directory);

// Returns a duration such as "1.4 s".
[[nodiscard]] std::string seconds_text(Clock::duration duration);

}  // namespace topod::ctl::takeover
