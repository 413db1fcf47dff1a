#include "tools/ctl/top/terminal.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>

namespace topod::ctl::top {

namespace {
constexpr size_t kUsualRows = 24;
}  // namespace

Terminal::Terminal() {
  termios mode{};
  if (tcgetattr(STDIN_FILENO, &mode) != 0) return;
  before_ = mode;
  // Nor signals: one would end the process and leave the terminal mute.
  mode.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO | ISIG);
  mode.c_cc[VMIN] = 1;
  mode.c_cc[VTIME] = 0;
  tcsetattr(STDIN_FILENO, TCSANOW, &mode);
}

Terminal::~Terminal() {
  if (before_) tcsetattr(STDIN_FILENO, TCSANOW, &*before_);
}

bool Terminal::is_there() { return isatty(STDOUT_FILENO) == 1; }

size_t Terminal::rows() {
  winsize size{};
  return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row : kUsualRows;
}

size_t Terminal::columns() {
  winsize size{};
  return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : SIZE_MAX;
}

void Terminal::clear() { std::fputs("\x1b[H\x1b[J", stdout); }

std::optional<char> Terminal::key(int64_t within_ms) const {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  if (poll(&input, before_ ? 1 : 0, static_cast<int>(within_ms)) < 1) return std::nullopt;
  cc_t pressed = 0;
  const bool has_ended = read(STDIN_FILENO, &pressed, 1) != 1 || pressed == before_->c_cc[VINTR] ||
                         pressed == before_->c_cc[VEOF];
  return has_ended ? kQuit : static_cast<char>(pressed);
}

}  // namespace topod::ctl::top
