#include "server/system/crash_trace.h"

#include <execinfo.h>
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <exception>
#include <string>
#include <string_view>

#include "proto/base/escape.h"
#include "proto/base/log_format.h"

namespace topod::system {

namespace {

constexpr int kTraceFramesMax = 48;
constexpr unsigned kTraceTimeoutSeconds = 2;
constexpr size_t kTraceBytesMax = 8'192;
constexpr std::string_view kCrashHeading =
    "crashed. Report this stack trace with the output of topod --version:";

void write_frames(int file) {
  std::array<void*, kTraceFramesMax> frames{};
  backtrace_symbols_fd(frames.data(), backtrace(frames.data(), kTraceFramesMax), file);
}

// The trace becomes part of the message. It passes through a pipe, because the C library can only
// write it to a file without allocating memory.
void print_json_trace() {
  std::array<char, kTraceBytesMax> message{};
  size_t size = kCrashHeading.copy(message.data(), message.size());
  message[size++] = '\n';
  if (std::array<int, 2> ends{}; pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) == 0) {
    write_frames(ends[1]);
    const ssize_t bytes = read(ends[0], message.data() + size, message.size() - size);
    if (bytes > 0) size += static_cast<size_t>(bytes);
  }
  print_error("topod", {message.data(), size - 1});
}

// The default handler prints plain text.
[[noreturn]] void print_uncaught_exception() {
  try {
    if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
  } catch (const std::exception& error) {
    print_error("topod", "uncaught exception: " + escaped(error.what()));
  } catch (...) {
    print_error("topod", "uncaught exception of an unknown type");
  }
  std::abort();
}

void print_trace(int signal) {
  // Neither a full pipe nor a lock of the unwinder may keep a crashed server alive.
  std::signal(SIGALRM, [](int) { _exit(1); });
  alarm(kTraceTimeoutSeconds);
  if (current_log_format() == LogFormat::kJson) {
    print_json_trace();
  } else {
    print_error("topod", kCrashHeading);
    write_frames(STDERR_FILENO);
  }
  std::raise(signal);  // takes its default action when the handler returns
}

}  // namespace

void trace_crashes() {
  void* frame = nullptr;
  backtrace(&frame, 1);  // The first call allocates memory, which a signal handler must not do.
  static const std::terminate_handler default_handler = std::set_terminate([] {
    if (current_log_format() == LogFormat::kJson) print_uncaught_exception();
    default_handler();
  });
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
