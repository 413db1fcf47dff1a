#include "tools/ctl/base/console.h"

#include <unistd.h>

#include <atomic>

#include "proto/base/log_format.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

void Console::warn(const std::string& what) const {
  if (!progress_) show_progress("");
  print_error("topoctl", escaped(what));
}

void Console::show_progress(const std::string& text) const {
  if (progress_) return progress_(text);
  if (isatty(STDERR_FILENO) != 1) return;
  static std::atomic<size_t> shown_width = 0;
  const size_t width = shown_width.exchange(text.size());
  if (width + text.size() == 0) return;
  std::fprintf(stderr, "\r%-*s\r", static_cast<int>(width), text.c_str());
}

}  // namespace topod::ctl
