#include "tools/ctl/setup/service.h"

#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <thread>
#include <vector>

#include "proto/base/local_socket.h"
#include "storage/file.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

namespace {

constexpr int kStopMs = 60'000;

void execute(std::vector<std::string> words) {
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  execvp(arguments.front(), arguments.data());
}

pid_t start_program(std::vector<std::string> words) {
  const pid_t child = fork();
  if (child == 0) {
    execute(std::move(words));
    _exit(1);
  }
  return child;
}

// Whether it has worked; it says why not.
bool run_to_end(std::vector<std::string> words) {
  const pid_t child = start_program(std::move(words));
  int status = 1;
  return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

bool systemctl(std::vector<std::string> words) {
  words.insert(words.begin(), {"systemctl", "--quiet"});
  return run_to_end(std::move(words));
}

// Only the tarball has this script.
std::string tarball_installer() { return own_folder() + "/topod-install"; }
bool is_from_tarball() { return access(tarball_installer().c_str(), F_OK) == 0; }

// The one that was built or installed with this program.
std::string server_program(const Installation& place) {
  // The user topod may be unable to read the directory where the tarball was unpacked.
  if (!place.unit.empty() && is_from_tarball()) return "/usr/local/bin/topod";
  for (const char* way : {"/topod", "/../../server/topod"}) {
    if (std::string path = own_folder() + way; access(path.c_str(), X_OK) == 0) return path;
  }
  return "topod";
}

// 0: there is none, or it is of another container.
pid_t process_at(const std::string& socket) {
  const auto connection = connect_locally(socket);
  if (!connection) return 0;
  ucred other{};
  socklen_t size = sizeof other;
  getsockopt(*connection, SOL_SOCKET, SO_PEERCRED, &other, &size);
  close(*connection);
  return other.pid;
}

// As under systemd, a suspended server is resumed so that it can stop, and a hung one is killed.
Result<void> end_process(pid_t server) {
  if (server == 0) return {};
  pollfd end{static_cast<int>(syscall(SYS_pidfd_open, server, 0)), POLLIN, 0};
  const auto ends_by = [&](int signal) {
    if (kill(server, signal) != 0) return errno == ESRCH;
    kill(server, SIGCONT);
    return end.fd < 0 || poll(&end, 1, kStopMs) == 1;
  };
  const bool has_ended = ends_by(SIGTERM) || ends_by(SIGKILL);
  if (end.fd >= 0) close(end.fd);
  if (has_ended) return {};
  return failure(ExitCode::kFailed, "the server did not stop, even after SIGKILL: process " +
                                        std::to_string(server) +
                                        ". Check its owner, and whether its disk hangs");
}

}  // namespace

Result<Installation> prepare_installation(const Where& where) {
  if (where.dir.empty() && geteuid() == 0 && is_from_tarball() &&
      !run_to_end({tarball_installer(), "--if-absent"})) {
    return failure(ExitCode::kFailed,
                   "no server was created, because " + tarball_installer() + " failed");
  }
  return Installation::at(where);
}

Service::Service(const Installation& place)
    : place_(place),
      has_systemd_(!place.unit.empty() && access("/run/systemd/system", F_OK) == 0) {}

Result<void> Service::start() {
  if (has_systemd_) {
    if (systemctl({"enable", "--now", place_.unit})) return {};
    return failure(ExitCode::kFailed,
                   "the files were written, but the server failed to start: journalctl -u " +
                       shell_word(place_.unit) + " shows why");
  }
  if (is_running()) return {};
  TRY(storage::make_dirs(storage::posix_file_system(), storage::parent_of(place_.log_file)));
  const int log =
      open(place_.log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0640);
  if (log < 0) return failure(ExitCode::kFailed, place_.log_file + ": " + std::strerror(errno));
  // The server inherits this lock. One that a killed topoctl has started may have no socket yet.
  if (flock(log, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    close(log);
    return {};
  }
  started_ = fork();
  if (started_ == 0) {
    setsid();
    dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    closefrom(STDERR_FILENO + 1);
    std::fprintf(stderr, "%s\n", become().what.c_str());
    _exit(1);
  }
  close(log);
  return started_ > 0 ? Result<void>() : failure(ExitCode::kFailed, "cannot start a process");
}

Result<void> Service::launch() {
  if (!has_systemd_) return start();
  if (systemctl({"start", "--no-block", place_.unit}) && systemctl({"enable", place_.unit}))
    return {};
  return failure(ExitCode::kFailed, "systemctl cannot start and enable " + place_.unit);
}

// The instance is the data directory below /var/lib, escaped as by systemd-escape.
std::string Service::backup_timer() const {
  std::string instance;
  for (const char one : place_.data_dir.substr(std::strlen("/var/lib/"))) {
    instance += one == '-' ? "\\x2d" : std::string(1, one == '/' ? '-' : one);
  }
  return "topod-backup@" + instance + ".timer";
}

// The instance is the name of the configuration file.
std::string Service::sync_timer() const {
  return "topod-sync@" + std::filesystem::path(place_.config_file).stem().string() + ".timer";
}

bool Service::set_timer(const std::string& timer, bool is_enabled) {
  return systemctl({is_enabled ? "enable" : "disable", "--now", timer});
}

pid_t Service::process() const { return process_at(place_.data_dir + "/" + kOperatorSocketName); }

bool Service::is_running() const { return process() != 0; }

Result<void> Service::must_run() {
  if (started_ <= 0 || waitpid(started_, nullptr, WNOHANG) == 0) return {};
  const std::string log = read_file(place_.log_file).value_or("");
  const std::string_view lines = trimmed(log);
  return failure(ExitCode::kFailed, "the files were written, but the server failed to start: " +
                                        std::string(lines.substr(lines.rfind('\n') + 1)));
}

Failure Service::become() const {
  const std::string program = server_program(place_);
  const FileOwner& user = place_.of_data;
  const bool is_ready = place_.unit.empty() || (setgroups(0, nullptr) == 0 &&
                                                setgid(user.group) == 0 && setuid(user.user) == 0);
  if (is_ready && chdir("/") == 0) execute({program, "--config", place_.config_file});
  return {ExitCode::kFailed, program + " cannot be started: " + std::strerror(errno)};
}

bool Service::is_active() const { return has_systemd_ && systemctl({"is-active", place_.unit}); }

bool Service::is_managed() const {
  if (has_systemd_) return !is_running() || systemctl({"is-enabled", place_.unit}) || is_active();
  // A server that `start` has started holds the lock of its log.
  const int log = open(place_.log_file.c_str(), O_RDONLY | O_CLOEXEC);
  if (log < 0) return false;
  const bool is_locked = flock(log, LOCK_SH | LOCK_NB) != 0;
  close(log);
  return is_locked == is_running();
}

bool Service::runs_installed_binary() const {
  // The link to a replaced file ends in " (deleted)", and so names no file.
  std::error_code ignored;
  const std::string link = "/proc/" + std::to_string(process()) + "/exe";
  return std::filesystem::exists(std::filesystem::read_symlink(link, ignored), ignored);
}

Result<void> Service::check_configuration() const {
  if (run_to_end({"/bin/sh", "-c", R"(exec "$0" --config "$1" --check >/dev/null)",
                  server_program(place_), place_.config_file})) {
    return {};
  }
  return failure(ExitCode::kUsage, "nothing was restarted: first correct " + place_.config_file);
}

Result<void> Service::restart(double wait_s) {
  if (!has_systemd_) return end_process(process()).and_then([&] { return start(); });
  // systemctl waits for as long as the server extends its start.
  const auto began = std::chrono::steady_clock::now();
  const pid_t child = start_program({"systemctl", "--quiet", "restart", place_.unit});
  int status = 1;
  while (child > 0 && waitpid(child, &status, WNOHANG) == 0) {
    if (std::chrono::steady_clock::now() - began > std::chrono::duration<double>(wait_s)) {
      kill(child, SIGKILL);
      waitpid(child, nullptr, 0);
      return failure(ExitCode::kFindings,
                     "the server has not caught up within --wait, and its restart continues. Run "
                     "topoctl status --wait before you restart another member");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  if (status == 0) return {};
  return failure(ExitCode::kFailed, "the server failed to start: journalctl -u " +
                                        shell_word(place_.unit) + " shows why");
}

Result<void> Service::stop(const std::string& socket) const {
  if (has_systemd_) systemctl({"disable", "--now", backup_timer(), sync_timer()});
  // A unit that is starting or has failed is not active, but would start with the machine.
  const bool is_used = is_active() || (has_systemd_ && systemctl({"is-enabled", place_.unit}));
  if (is_used && !systemctl({"disable", "--now", place_.unit})) {
    return failure(ExitCode::kFailed, "systemctl cannot stop " + place_.unit);
  }
  return end_process(process_at(socket));
}

void ask_to_read_files(const std::string& socket) {
  if (const pid_t server = process_at(socket); server != 0) kill(server, SIGHUP);
}

}  // namespace topod::ctl
