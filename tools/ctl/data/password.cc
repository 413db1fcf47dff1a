#include "tools/ctl/data/password.h"

#include <termios.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <iterator>
#include <memory>

#include "tools/ctl/base/text.h"
#include "tools/ctl/base/written_text.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

namespace {

constexpr size_t kPasswordBytesMax = 4'096;

struct CloseFile {
  void operator()(std::FILE* file) const { std::fclose(file); }
};
using File = std::unique_ptr<std::FILE, CloseFile>;

// Of the terminal that does not show what is typed, for the handler of signals.
int unseen_terminal = -1;
termios usual_terminal{};

void show_again_and_end(int signal) {
  tcsetattr(unseen_terminal, TCSAFLUSH, &usual_terminal);
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

// While it lives, the terminal does not show what is typed. ^C shows it again.
class Unseen {
 public:
  explicit Unseen(int terminal) {
    unseen_terminal = terminal;
    tcgetattr(terminal, &usual_terminal);
    for (size_t i = 0; i < std::size(kEndingSignals); ++i) {
      before_[i] = std::signal(kEndingSignals[i], show_again_and_end);
    }
    termios silent = usual_terminal;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    tcsetattr(terminal, TCSAFLUSH, &silent);
  }
  ~Unseen() {
    tcsetattr(unseen_terminal, TCSAFLUSH, &usual_terminal);
    for (size_t i = 0; i < std::size(kEndingSignals); ++i) {
      std::signal(kEndingSignals[i], before_[i]);
    }
  }
  Unseen(const Unseen&) = delete;
  Unseen& operator=(const Unseen&) = delete;

 private:
  static constexpr int kEndingSignals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
  void (*before_[std::size(kEndingSignals)])(int) = {};
};

std::string ask_unseen(std::FILE* terminal, const std::string& question) {
  std::fprintf(terminal, "%s: ", escaped(question).c_str());
  std::fflush(terminal);
  std::string typed(kPasswordBytesMax, '\0');
  const bool is_read =
      std::fgets(typed.data(), static_cast<int>(typed.size()), terminal) != nullptr;
  std::fputc('\n', terminal);
  typed.resize(is_read ? typed.find_first_of(std::string_view("\n\0", 2)) : 0);
  return typed;
}

Result<std::vector<std::string>> typed_passwords(const std::vector<std::string>& users) {
  const File terminal(std::fopen("/dev/tty", "r+"));
  if (!terminal) {
    return failure(ExitCode::kUsage,
                   "there is no terminal to ask for a password: use --password-file");
  }
  const Unseen unseen(fileno(terminal.get()));
  std::vector<std::string> passwords;
  for (const std::string& user : users) {
    passwords.push_back(ask_unseen(terminal.get(), "Password for " + user));
    if (passwords.back().empty()) {
      return failure(ExitCode::kUsage, "no password for " + user + " was entered");
    }
    if (ask_unseen(terminal.get(), "Repeat the password") != passwords.back()) {
      return failure(ExitCode::kUsage, "the passwords do not match; nothing was done");
    }
  }
  return passwords;
}

}  // namespace

Result<std::string> typed_unseen(const std::string& what) {
  if (isatty(STDIN_FILENO) != 1) {
    const auto text = TRY(read_option_file("-"));
    return std::string(trimmed(text));
  }
  const File terminal(std::fopen("/dev/tty", "r+"));
  if (!terminal) return failure(ExitCode::kUsage, "there is no terminal to ask: " + what);
  const Unseen unseen(fileno(terminal.get()));
  return std::string(trimmed(ask_unseen(terminal.get(), what)));
}

Result<std::vector<std::string>> passwords_of(const std::vector<std::string>& users,
                                              const std::string& file) {
  if (users.empty()) return std::vector<std::string>();
  if (file.empty()) return typed_passwords(users);
  auto bytes = TRY(read_option_file(file));
  const auto text = TRY(written_text(std::move(bytes), file));
  std::vector<std::string> passwords;
  for (std::string& line : split<std::string>(text, '\n')) {
    if (!trimmed(line).empty()) passwords.push_back(std::move(line));
  }
  if (passwords.size() == users.size()) return passwords;
  return failure(ExitCode::kUsage, file + " has " + std::to_string(passwords.size()) +
                                       " passwords, one per line, but there are " +
                                       std::to_string(users.size()) + " users");
}

}  // namespace topod::ctl
