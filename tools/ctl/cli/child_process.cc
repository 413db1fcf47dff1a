#include "tools/ctl/cli/child_process.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <ctime>
#include <deque>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

using Clock = std::chrono::steady_clock;

// Those that would end us.
constexpr int kEnding[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
// Wishes: they end only those who have no use for them.
constexpr int kWishes[] = {SIGUSR1, SIGUSR2};
constexpr timespec kSignalWait = {0, 20'000'000};
constexpr auto kPatience = std::chrono::seconds(5);

std::vector<char*> pointers(std::vector<std::string>& texts) {
  std::vector<char*> all;
  all.reserve(texts.size() + 1);
  for (std::string& text : texts) all.push_back(text.data());
  all.push_back(nullptr);
  return all;
}

std::vector<std::string> environment_with(const std::map<std::string, std::string>& added) {
  std::vector<std::string> all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    if (!added.contains(text.substr(0, text.find('=')))) all.push_back(text);
  }
  for (const auto& [name, value] : added) all.push_back(name + "=" + value);
  return all;
}

// In the new process. Returns only if the command cannot be run.
void become(char* const* words, char* const* variables, const sigset_t& mask, pid_t parent) {
  // Nobody else would stop it if we are killed, and our session ends with us.
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  if (getppid() != parent) _exit(128 + SIGTERM);
  pthread_sigmask(SIG_SETMASK, &mask, nullptr);
  execvpe(words[0], words, variables);
}

Result<pid_t> start(const std::vector<std::string>& command,
                    const std::map<std::string, std::string>& environment, const sigset_t& mask) {
  std::vector<std::string> words = command;
  std::vector<std::string> variables = environment_with(environment);
  const std::vector<char*> word_pointers = pointers(words);
  const std::vector<char*> variable_pointers = pointers(variables);
  const pid_t self = getpid();
  int trouble[2];  // closed by success, else told why there is none
  if (pipe2(trouble, O_CLOEXEC) != 0) return failure(ExitCode::kFailed, std::strerror(errno));
  const pid_t child = fork();
  if (child == 0) {
    become(word_pointers.data(), variable_pointers.data(), mask, self);
    const int why = errno;
    _exit(write(trouble[1], &why, sizeof why) == sizeof why ? 127 : 126);
  }
  int error = child < 0 ? errno : 0;
  close(trouble[1]);
  if (child > 0 && read(trouble[0], &error, sizeof error) > 0) waitpid(child, nullptr, 0);
  close(trouble[0]);
  if (error == 0) return child;
  return failure(ExitCode::kUsage, command.front() + ": " + std::strerror(error));
}

// Of /proc/N/stat, "N (name) S PARENT ...", where the name may hold anything.
std::optional<pid_t> parent_in(const std::string& stat) {
  const size_t name_end = stat.rfind(')');
  if (name_end == std::string::npos) return std::nullopt;
  std::istringstream rest(stat.substr(name_end + 1));
  char state = 0;
  pid_t parent = 0;
  if (!(rest >> state >> parent)) return std::nullopt;
  return parent;
}

// To the command and all that it has started, parents first: a shell that is told after its child
// would go on with its next line.
void signal_descendants(int signal) {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/proc", error)) {
    const auto pid = parse_number(entry.path().filename().string());
    if (!pid) continue;
    std::ifstream file(entry.path() / "stat");
    const auto parent = parent_in({std::istreambuf_iterator<char>(file), {}});
    if (parent) children.emplace(*parent, static_cast<pid_t>(*pid));
  }
  std::deque<pid_t> parents = {getpid()};
  for (; !parents.empty(); parents.pop_front()) {
    const auto [first, last] = children.equal_range(parents.front());
    for (auto child = first; child != last; ++child) {
      kill(child->second, signal);
      parents.push_back(child->second);
    }
    children.erase(first, last);
  }
}

// ^C and ^\ are for all that the terminal has in front: the command has had them itself.
bool is_typed(const siginfo_t& signal) {
  return signal.si_code == SI_KERNEL && signal.si_signo != SIGHUP;
}

// As nohup arranges it for a hangup, and a script for ^C of what it starts in the background.
bool is_ignored(int signal) {
  struct sigaction action{};
  return sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

// Of /proc/N/status, whose line "SigCgt:" has a bit for each signal that the process handles.
bool handles(pid_t process, int signal) {
  std::ifstream status("/proc/" + std::to_string(process) + "/status");
  for (std::string line; std::getline(status, line);) {
    constexpr std::string_view kHandled = "SigCgt:\t";
    if (!line.starts_with(kHandled)) continue;
    const auto bits = parse_number("0x" + line.substr(kHandled.size()));
    return bits && (*bits >> (signal - 1) & 1) != 0;
  }
  return false;
}

bool is_for_command(const siginfo_t& signal, pid_t command) {
  if (signal.si_signo == SIGCHLD || is_typed(signal)) return false;
  const bool is_wish = std::ranges::find(kWishes, signal.si_signo) != std::end(kWishes);
  return !is_wish || handles(command, signal.si_signo);
}

// The next one that waits.
std::optional<int> take(const sigset_t& wanted) {
  constexpr timespec kNoWait = {};
  const int signal = sigtimedwait(&wanted, nullptr, &kNoWait);
  return signal > 0 ? std::optional(signal) : std::nullopt;
}

}  // namespace

void outlive_wishes() {
  for (const int signal : kWishes) {
    // Not ignored: that would hold for the programs that we start, too.
    if (!is_ignored(signal)) std::signal(signal, [](int) {});
  }
}

HeldSignals::HeldSignals() {
  sigemptyset(&held_);
  sigemptyset(&wishes_);
  for (const int signal : kEnding) {
    if (!is_ignored(signal)) sigaddset(&held_, signal);
  }
  for (const int signal : kWishes) {
    sigaddset(&held_, signal);
    sigaddset(&wishes_, signal);
  }
  sigaddset(&held_, SIGCHLD);
  pthread_sigmask(SIG_BLOCK, &held_, &before_);
}

HeldSignals::~HeldSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

bool HeldSignals::pending() const {
  sigset_t waiting;
  sigpending(&waiting);
  for (const int signal : kEnding) {
    if (sigismember(&waiting, signal) == 1) return true;
  }
  return false;
}

std::optional<int> HeldSignals::exit_code() const {
  sigset_t ending = held_;
  sigdelset(&ending, SIGCHLD);
  for (const int signal : kWishes) sigdelset(&ending, signal);
  const auto signal = take(ending);
  return signal ? std::optional(128 + *signal) : std::nullopt;
}

std::optional<int> HeldSignals::wish() const { return take(wishes_); }

Result<int> HeldSignals::run(const std::vector<std::string>& command,
                             const std::map<std::string, std::string>& environment,
                             const std::function<bool()>& must_stop) const {
  // What loses its parent becomes our child.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  const auto child = TRY(start(command, environment, before_));
  std::optional<int> ended;
  bool was_killed = false;                   // then it has left nothing running on purpose
  std::optional<Clock::time_point> kill_at;  // once it had to stop
  while (true) {
    int status = 0;
    pid_t gone = 0;
    while ((gone = waitpid(-1, &status, WNOHANG)) > 0) {
      if (gone != child) continue;
      was_killed = WIFSIGNALED(status);
      ended = was_killed ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    }
    // What it has left running may go on, unless it had to stop: then nobody may be left.
    if (gone < 0 || (ended && !was_killed && !kill_at)) return ended.value_or(0);
    siginfo_t info{};
    const int signal = sigtimedwait(&held_, &info, &kSignalWait);
    if (signal > 0 && !ended && is_for_command(info, child)) kill(child, signal);
    if (kill_at) {
      if (Clock::now() >= *kill_at) signal_descendants(SIGKILL);
    } else if (was_killed || must_stop()) {
      signal_descendants(SIGTERM);
      kill_at = Clock::now() + kPatience;
    }
  }
}

}  // namespace topod::ctl
