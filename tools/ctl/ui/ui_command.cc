// The command that serves the page: ui.
#include <spawn.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <thread>
#include <utility>

#include "tools/ctl/cli/child_process.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/ui/board.h"
#include "tools/ctl/ui/history_questions.h"
#include "tools/ctl/ui/questions.h"
#include "tools/ctl/ui/site.h"
#include "tools/ctl/ui/toposphere_monitor.h"

namespace topod::ctl::ui {

namespace {

struct UiOptions {
  uint16_t port = 0;
  bool opens_browser = false;
  bool can_write = false;
  std::string assets;
};

void declare_ui(CLI::App& app, UiOptions& options) {
  app.add_option("--port", options.port, "port on 127.0.0.1 (default: any free port)")
      ->type_name("PORT");
  app.add_flag("--open", options.opens_browser, "open the page in your browser");
  app.add_flag("--write", options.can_write,
               "allow editing records and undoing changes on the page");
  app.add_option("--assets", options.assets,
                 "serve the page's files from this directory, for development")
      ->type_name(kDirectoryType);
}

// ---- the browser --------------------------------------------------------------------------------

constexpr const char* kProgram = "xdg-open";

// With no signal blocked, whatever is held here. 0, or the number of the error.
int start_program(const std::string& path) {
  std::string program = kProgram;
  std::string argument = path;
  const std::array<char*, 3> arguments = {program.data(), argument.data(), nullptr};
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  // In a group of its own: ^C is meant for us.
  posix_spawnattr_setpgroup(&attributes, 0);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP);
  pid_t started = 0;
  const int error =
      posix_spawnp(&started, program.c_str(), nullptr, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  return error;
}

// Starts the user's browser with an address that holds a secret. Arguments of programs are public,
// so it is given a file that only its owner can read, and that leads there.
class BrowserFile {
 public:
  [[nodiscard]] static Result<BrowserFile> open(const std::string& address);
  // Removes the file, when the browser has read it.
  ~BrowserFile();
  BrowserFile(BrowserFile&& other) noexcept : path_(std::exchange(other.path_, {})) {}
  BrowserFile& operator=(BrowserFile&&) = delete;

 private:
  explicit BrowserFile(std::string path) : path_(std::move(path)) {}

  std::string path_;
};

Result<BrowserFile> BrowserFile::open(const std::string& address) {
  constexpr std::string_view kEnd = ".html";
  std::string path;
  int file = -1;
  // Browsers from a snap see of all folders only this one, and there no hidden files.
  const std::array<const char*, 4> folders = {std::getenv("HOME"), std::getenv("XDG_RUNTIME_DIR"),
                                              std::getenv("TMPDIR"), "/tmp"};
  for (const char* folder : folders) {
    if (folder == nullptr) continue;
    path = std::string(folder) + "/topoctl-XXXXXX" + std::string(kEnd);
    file = mkstemps(path.data(), static_cast<int>(kEnd.size()));  // for its owner alone
    if (file >= 0) break;
  }
  if (file < 0) {
    return failure(ExitCode::kFailed, path + " cannot be created: " + std::strerror(errno));
  }
  BrowserFile made(path);
  const std::string text =
      "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url=" + address + "\">\n";
  const bool is_written = ::write(file, text.data(), text.size()) == ssize_t(text.size());
  if (::close(file) != 0 || !is_written) {
    return failure(ExitCode::kFailed, path + " cannot be written");
  }
  if (const int error = start_program(path); error != 0) {
    return failure(ExitCode::kFailed,
                   std::string(kProgram) + " cannot be started: " + std::strerror(error));
  }
  return made;
}

BrowserFile::~BrowserFile() {
  if (!path_.empty()) ::unlink(path_.c_str());
}

// ---- the command --------------------------------------------------------------------------------

Result<int> run_ui(const Target& target, const UiOptions& options) {
  const HeldSignals signals;  // before any thread
  Board board;
  const Target for_history = target.of_cell("");
  const auto watch = TRY(ToposphereMonitor::start(target, board, options.can_write));
  const TreeQuestions questions(*watch, target.console(), options.can_write);
  HistoryQuestions history(for_history, *watch, options.can_write);
  const auto site = TRY(Site::open({options.port, options.assets, options.can_write}, board,
                                   [&](const http::Request& request) {
                                     auto answer = history.answer(request);
                                     return answer ? answer : questions.answer(request);
                                   }));
  const std::string address = site->address();
  if (target.console().is_json()) {
    target.console().print_json({{"address", address}});
  } else {
    target.console().print_line(address);
  }
  target.console().note("open it in a browser on this machine; press Ctrl-C to stop");
  target.console().flush();
  std::optional<BrowserFile> browser;
  if (options.opens_browser) {
    browser.emplace(TRY(BrowserFile::open(address)));
  }
  constexpr auto kLookForSignals = std::chrono::milliseconds(100);
  while (true) {
    if (const auto interrupted = signals.exit_code()) {
      // The site would wait for its threads, and nothing can cancel a download.
      if (history.stop()) std::_Exit(*interrupted);
      return *interrupted;
    }
    if (site->has_visitor()) browser.reset();
    std::this_thread::sleep_for(kLookForSignals);
  }
}

}  // namespace

}  // namespace topod::ctl::ui

namespace topod::ctl {

std::vector<Command> ui_commands() {
  return {
      {"ui", group::kHealth, "serve a web page that shows the whole deployment",
       "Shows current problems with their start times and remedies, primaries and tablets by "
       "cell,\n"
       "locks and their waiters, the servers, and all znodes with their history. The page is\n"
       "served on 127.0.0.1 until Ctrl-C. Anybody with the printed address can use it, with your\n"
       "credentials. It is read-only without --write. From another machine, use ssh -L\n"
       "PORT:127.0.0.1:PORT.",
       "topoctl ui --open\n"
       "topoctl --context production ui --port 8080",
       reading(ui::declare_ui, ui::run_ui), kWithoutCell},
  };
}

}  // namespace topod::ctl
