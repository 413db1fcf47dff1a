#include "server/system/crash_trace.h"

#include <execinfo.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <string_view>

namespace topod::system {

namespace {

constexpr int kTraceFramesMax = 48;
constexpr unsigned kTraceTimeoutSeconds = 2;

void print_trace(int signal) {
  // Neither a full pipe nor a lock of the unwinder may keep a crashed server alive.
  std::signal(SIGALRM, [](int) { _exit(1); });
  alarm(kTraceTimeoutSeconds);
  constexpr std::string_view kHeading =
      "topod: crashed. Report this stack trace with the output of topod --version:\n";
  if (write(STDERR_FILENO, kHeading.data(), kHeading.size()) > 0) {
    std::array<void*, kTraceFramesMax> frames{};
    backtrace_symbols_fd(frames.data(), backtrace(frames.data(), kTraceFramesMax), STDERR_FILENO);
  }
  std::raise(signal);  // takes its default action when the handler returns
}

}  // namespace

void trace_crashes() {
  void* frame = nullptr;
  backtrace(&frame, 1);  // The first call allocates memory, which a signal handler must not do.
  for (const int signal : {SIGSEGV, SIGABRT, SIGILL, SIGFPE}) {
    struct sigaction action{};
    if (sigaction(signal, nullptr, &action) != 0 || action.sa_handler != SIG_DFL) continue;
    action.sa_handler = print_trace;
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    sigaction(signal, &action, nullptr);
  }
}

void abort_without_trace() {
  std::signal(SIGABRT, SIG_DFL);
  std::abort();
}

}  // namespace topod::system
