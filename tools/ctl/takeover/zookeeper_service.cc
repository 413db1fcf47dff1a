#include "tools/ctl/takeover/zookeeper_service.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <thread>

#include "tools/ctl/base/text.h"

namespace topod::ctl::takeover {

namespace {

constexpr auto kStopPatience = std::chrono::seconds(60);
constexpr auto kStartPatience = std::chrono::seconds(30);

bool reload_systemd() { return Program({{"systemctl", "daemon-reload"}}).succeeds(); }

// The command line vanishes before the last threads end, and those may still write.
bool has_ended(const ZookeeperProcess& process) {
  const std::string status = read_file(process.proc("status")).value_or("");
  return status.empty() || (status.find("\nState:\tZ") != std::string::npos &&
                            status.find("\nThreads:\t1\n") != std::string::npos);
}

}  // namespace

std::string unit_property(const std::string& unit, const std::string& name) {
  const auto value = output_of({{"systemctl", "show", "--value", "--property", name, "--", unit}});
  return std::string(trimmed(value.value_or("")));
}

std::string unit_of(const ZookeeperProcess& process) {
  if (access("/run/systemd/system", F_OK) != 0) return "";
  const std::string groups = read_file(process.proc("cgroup")).value_or("");
  for (const std::string& line : split<std::string>(groups, '\n')) {
    std::string unit(name_in(line));
    if (!unit.ends_with(".service") || line.find("/user@") != std::string::npos) continue;
    // A server that was started by hand can be in the unit of sshd, cron or a supervisor.
    const std::string name = lower_case(unit);
    if (name.find("zookeeper") != std::string::npos || name.starts_with("zk") ||
        unit_property(unit, "MainPID") == std::to_string(process.pid)) {
      return unit;
    }
  }
  return "";
}

std::optional<ZookeeperProcess> ZookeeperService::process() const {
  for (ZookeeperProcess& process : running_zookeepers()) {
    const bool has_file = process.config_file == plan_.config_file ||
                          is_same_file(process.config_file, plan_.config_file);
    if (has_file && process.shares(plan_.data_dir)) return std::move(process);
  }
  return std::nullopt;
}

Result<void> ZookeeperService::check_commands(bool stops) const {
  if (plan_.start_command.empty()) {
    if (unit_property(plan_.unit, "LoadState") == "loaded") return {};
    return failure(ExitCode::kConflict, "nothing was changed: systemd cannot start " + plan_.unit +
                                            ". Install or unmask that unit first");
  }
  const auto check = [&](const std::string& command, const std::string& remedy) -> Result<void> {
    const auto fault = find_command_fault(command, plan_.command_directory);
    if (!fault) return {};
    return failure(ExitCode::kUsage,
                   fmt::format("nothing was changed: the command `{}` cannot run, because {}. {}",
                               command, *fault, remedy));
  };
  if (!stops) return check(plan_.start_command, "Correct startCommand in " + machine_.plan_file());
  TRY(check(plan_.stop_command, "Prepare with another --stop-command"));
  return check(plan_.start_command, "Prepare with another --start-command");
}

std::string ZookeeperService::drop_in() const {
  return "/etc/systemd/system/" + plan_.unit + ".d/topod-takeover.conf";
}

Result<void> ZookeeperService::add_condition() const {
  if (plan_.unit.empty()) return {};
  const std::string directory = storage::parent_of(drop_in());
  TRY(storage::make_dirs(storage::posix_file_system(), directory));
  chmod(directory.c_str(), 0755);
  std::string path;
  for (const char one : machine_.phase_file()) path += one == '%' ? "%%" : std::string(1, one);
  TRY(write_owned(
      drop_in(),
      "# Written by topoctl takeover: ZooKeeper stays stopped while topod replaces it.\n"
      "[Unit]\nConditionPathExists=!" +
          path + "\n",
      {.mode = 0644}));
  if (reload_systemd()) return {};
  return failure(ExitCode::kFailed, "nothing was stopped, because systemctl daemon-reload failed");
}

void ZookeeperService::remove_condition() const {
  std::error_code ignored;
  if (plan_.unit.empty() || !std::filesystem::remove(drop_in(), ignored)) return;
  std::filesystem::remove(storage::parent_of(drop_in()), ignored);
  static_cast<void>(reload_systemd());
}

Program ZookeeperService::run(const std::string& command, const char* systemd_verb) const {
  // Without this job mode, systemd would also stop each unit that requires ZooKeeper's.
  Invocation invocation{
      {"systemctl", "--job-mode=ignore-dependencies", systemd_verb, "--", plan_.unit},
      machine_.open_log(),
      plan_.command_directory};
  if (!command.empty()) invocation.words = {"/bin/sh", "-c", command};
  const Program program(invocation);
  close(invocation.output);
  return program;
}

std::string ZookeeperService::where_to_look() const {
  return "see " + machine_.log_file() + " and ZooKeeper's log";
}

Result<void> ZookeeperService::stop() {
  const auto running = process();
  if (!running) return {};
  stopping_ = run(plan_.stop_command, "stop");
  const auto deadline = Clock::now() + kStopPatience;
  // A command that fails may have signalled the process all the same.
  auto failure_deadline = deadline;
  while (!has_ended(*running)) {
    const int status = stopping_.status().value_or(0);
    if (status != 0)
      failure_deadline = std::min(failure_deadline, Clock::now() + std::chrono::seconds(2));
    if (Clock::now() > failure_deadline) {
      return failure(
          ExitCode::kFailed,
          fmt::format(
              "ZooKeeper (process {}) did not stop{}: {}", running->pid,
              status == 0 ? "" : fmt::format(", and its stop command exited with {}", status),
              where_to_look()));
    }
    std::this_thread::sleep_for(kPollInterval / 4);
  }
  return {};
}

bool ZookeeperService::has_exited() const { return !started_ || has_ended(*started_); }

Result<void> ZookeeperService::start() {
  auto deadline = Clock::now() + kStartPatience;
  while (!stopping_.status() && Clock::now() < deadline) std::this_thread::sleep_for(kPollInterval);
  started_ = process();
  if (started_) return {};
  // The unit of an init script stays active after its process has ended, so `start` would do
  // nothing.
  Program starting = run(plan_.start_command, "restart");
  deadline = Clock::now() + kStartPatience;
  for (started_ = process(); !started_; started_ = process()) {
    const int status = starting.status().value_or(0);
    if (status != 0 || Clock::now() > deadline) {
      return failure(
          ExitCode::kFailed,
          fmt::format(
              "ZooKeeper's files are in place, but `{}` did not start it{}: {}. You may "
              "now start it in any other way",
              plan_.start_command.empty() ? "systemctl restart " + plan_.unit : plan_.start_command,
              status == 0 ? "" : fmt::format(" (exit status {})", status), where_to_look()));
    }
    std::this_thread::sleep_for(kPollInterval);
  }
  return {};
}

}  // namespace topod::ctl::takeover
