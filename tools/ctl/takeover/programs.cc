#include "tools/ctl/takeover/programs.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>

#include "tools/ctl/base/files.h"
#include "tools/ctl/base/listeners.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl::takeover {

namespace {

constexpr int kNotStarted = 127;

bool become(const storage::FileOwner& user) {
  if (geteuid() != 0) return true;
  const passwd* entry = getpwuid(user.user);
  const int grouped =
      entry == nullptr ? setgroups(0, nullptr) : initgroups(entry->pw_name, user.group);
  return grouped == 0 && setgid(user.group) == 0 && setuid(user.user) == 0;
}

[[noreturn]] void execute(Invocation invocation) {
  setsid();
  for (const int number : {SIGHUP, SIGINT, SIGPIPE})
    static_cast<void>(std::signal(number, SIG_DFL));
  const int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
  dup2(nothing, STDIN_FILENO);
  dup2(invocation.output < 0 ? nothing : invocation.output, STDOUT_FILENO);
  dup2(STDOUT_FILENO, STDERR_FILENO);
  closefrom(STDERR_FILENO + 1);
  for (const auto& [name, value] : invocation.environment) setenv(name.c_str(), value.c_str(), 1);
  std::vector<char*> arguments;
  arguments.reserve(invocation.words.size() + 1);
  for (std::string& word : invocation.words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  // The directory of an earlier command may be gone, and most commands do not need it.
  const bool has_directory = chdir(invocation.directory.c_str()) == 0 || chdir("/") == 0;
  if (has_directory && (!invocation.user || become(*invocation.user))) {
    execvp(arguments.front(), arguments.data());
  }
  dprintf(STDERR_FILENO, "%s cannot be run: %s\n", arguments.front(), std::strerror(errno));
  _exit(kNotStarted);
}

}  // namespace

Program::Program(const Invocation& invocation) : pid_(fork()) {
  if (pid_ == 0) execute(invocation);
  status_ = pid_ < 0 ? std::optional(kNotStarted) : std::nullopt;
}

void Program::reap(int flags) {
  int status = 0;
  const pid_t ended = status_ ? 0 : waitpid(pid_, &status, flags);
  if (ended > 0) status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  if (ended < 0 && errno != EINTR) status_ = kNotStarted;
}

std::optional<int> Program::status() {
  reap(WNOHANG);
  return status_;
}

bool Program::succeeds() {
  while (!status_) reap(0);
  return status_ == 0;
}

std::optional<std::string> output_of(Invocation invocation) {
  invocation.output = memfd_create("output", MFD_CLOEXEC);
  const bool has_succeeded = invocation.output >= 0 && Program(invocation).succeeds();
  const auto text = read_file("/proc/self/fd/" + std::to_string(invocation.output));
  close(invocation.output);
  return has_succeeded && text ? std::optional(*text) : std::nullopt;
}

std::optional<std::string> find_command_fault(const std::string& command,
                                              const std::string& directory) {
  const auto holds = [&](const char* script, const std::string& word) {
    return Program({{"/bin/sh", "-c", script, word}, -1, directory}).succeeds();
  };
  // Older versions of dash execute a command that is given with -n -c.
  if (!holds(R"(printf '%s\n' "$0" | /bin/sh -n)", command)) return "its syntax is wrong";
  bool is_program = true;
  for (const std::string& word : split<std::string>(command, ' ')) {
    if (word.empty()) continue;
    // Only the shell knows what a word with quotes, variables or operators stands for.
    const std::string path = word.substr(word.starts_with('\'') || word.starts_with('"') ? 1 : 0);
    const bool is_plain = path.find_first_of("'\"\\$`=;&|<>(){}*?[~!#\t\n") == std::string::npos;
    if (std::exchange(is_program, false) && is_plain && path == word) {
      const bool has_directory = word.find('/') != std::string::npos;
      if (!holds(has_directory ? R"(test -f "$0" && test -x "$0")" : R"(command -v "$0")", word))
        return word + " is missing or not executable";
    } else if (is_plain && path.starts_with('/') && path.ends_with(".sh") &&
               access(path.c_str(), F_OK) != 0 && errno == ENOENT) {
      return path + " is missing";
    }
  }
  return std::nullopt;
}

void signal_lock_holder(const std::string& lock_file, const std::string& name, int signal) {
  std::error_code ignored;
  const std::string path = std::filesystem::canonical(lock_file, ignored);
  for (const pid_t process : all_processes()) {
    const bool has_name = read_file("/proc/" + std::to_string(process) + "/comm") == name + "\n";
    if (has_name && open_files_of(process).contains(path)) kill(process, signal);
  }
}

}  // namespace topod::ctl::takeover
