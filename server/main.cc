// topod: joins configuration, disk, replica, loop and client port, and runs them.
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "proto/base/escape.h"
#include "server/app/check_files.h"
#include "server/app/check_hosts.h"
#include "server/app/server.h"
#include "server/config/command_line.h"
#include "server/config/memory_cap.h"
#include "server/recovery/startup.h"
#include "server/system/bus_errors.h"
#include "server/system/crash_trace.h"
#include "server/system/logging.h"
#include "storage/descriptors.h"
#include "storage/lmdb/lmdb.h"
#include "storage/verify.h"

namespace {

using topod::config::CommandLine;

// A process that is started without its three standard streams gives their numbers to the next
// files that it opens, and then the log would be written into a client's connection or the data.
void open_standard_streams() {
  int file = -1;
  do {
    file = open("/dev/null", O_RDWR);
  } while (file >= 0 && file <= STDERR_FILENO);
  if (file >= 0) close(file);
}

// Long answers are made and sent many times in a second. If their memory went back to the system
// each time, getting it again would take longer than all the rest.
void keep_freed_memory() {
  constexpr int kMegabyte = 1024 * 1024;
  mallopt(M_MMAP_THRESHOLD, 4 * kMegabyte);
  mallopt(M_TRIM_THRESHOLD, 8 * kMegabyte);
}

// RLIMIT_DATA counts the whole stack of each thread, whether it is used or not. At the default of
// 8 MiB, the threads of a member would take more than the memory cap sets aside for the program.
void shrink_thread_stacks() {
  constexpr size_t kStackBytes = size_t{1} * 1024 * 1024;
  rlimit data{};
  if (getrlimit(RLIMIT_DATA, &data) != 0 || data.rlim_cur == RLIM_INFINITY) return;
  pthread_attr_t attributes;
  if (pthread_attr_init(&attributes) != 0) return;
  pthread_attr_setstacksize(&attributes, kStackBytes);
  pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
}

// Asio throws if it cannot create its own descriptors, so a shortage is detected before the start.
topod::Result<> check_free_descriptors() {
  constexpr size_t kStartupFiles = 48;
  topod::net::raise_open_file_limit();
  std::vector<int> files(kStartupFiles);
  for (int& file : files) file = open("/", O_PATH | O_CLOEXEC);
  const bool is_short = files.back() < 0 && topod::storage::lacks_descriptor(errno);
  for (const int file : files) {
    if (file >= 0) close(file);
  }
  if (!is_short) return {};
  return topod::failure("too few file descriptors are free. Raise the open-file limit (ulimit -n)");
}

void log_descriptor_wait(const std::string& path, int code) {
  if (code == 0) return topod::system::log_info("disk", "file descriptors are available again");
  topod::system::log_error(
      "disk",
      "the server is out of file descriptors, and writes may wait until one is free. Close "
      "connections or raise the open-file limit",
      {{"path", path}, {"why", std::generic_category().message(code)}});
}

// Exit statuses. After kExitDamaged a restart does not help.
constexpr int kExitFailed = 1;
constexpr int kExitDamaged = 3;

int fail(const topod::Error& error) {
  topod::system::log(topod::system::Event::kStartFailed, topod::system::LogLevel::kError, "start",
                     "topod failed to start", {{"why", error.text()}});
  return error.kind == topod::Error::kDamaged ? kExitDamaged : kExitFailed;
}

int report_errors(const std::vector<topod::config::ConfigError>& errors) {
  topod::system::start_logging(topod::system::LogLevel::kError);
  for (const auto& error : errors) {
    const std::string text = topod::config::to_string(error);
    if (topod::current_log_format() == topod::LogFormat::kJson) {
      topod::system::log_error("config", text);
    } else {
      std::fprintf(stderr, "%s\n", topod::escaped(text).c_str());
    }
  }
  return topod::config::kExitBadConfig;
}

int verify(const topod::config::Config& config) {
  const topod::storage::VerifyReport report =
      topod::storage::verify(config.data_dir, config.log_dir);
  for (const std::string& line : report.lines) std::puts(topod::escaped(line).c_str());
  if (!report.examined) return kExitFailed;
  return report.intact ? 0 : kExitDamaged;
}

int serve(const CommandLine& line, topod::config::Config config) {
  if (const auto checked = check_free_descriptors(); !checked) return fail(checked.error());
  topod::storage::set_descriptor_listener(log_descriptor_wait);
  keep_freed_memory();
  shrink_thread_stacks();
  config.system_memory = topod::config::system_memory_cap();
  topod::config::fit_limits_to_memory(config);
  const auto read_again = [&line] {
    auto loaded = topod::config::load_config(line.config_file, line.overrides, line.options);
    if (loaded) loaded->config.system_memory = topod::config::system_memory_cap();
    return loaded;
  };
  topod::server::Server server(std::move(config), read_again, line.discard_damaged);
  if (auto started = server.start(); !started) return fail(started.error());
  if (line.port_file) {
    const auto written = server.write_port_file(*line.port_file);
    if (!written)
      return fail({.what = "cannot write " + *line.port_file + ": " + written.error().what});
  }
  return server.run();
}

}  // namespace

int main(int count, char** arguments) {
  open_standard_streams();
  topod::system::trace_crashes();
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGHUP, SIG_IGN);  // until the server answers it
  const auto line = topod::config::parse_command_line(count, arguments);
  if (!line) {
    std::fputs(topod::escaped_lines(line.error().text).c_str(),
               line.error().code == 0 ? stdout : stderr);
    return line.error().code;
  }
  const auto loaded = topod::config::load_config(line->config_file, line->overrides, line->options);
  if (line->task == CommandLine::Task::kServe && line->config_file) {
    topod::set_log_format(loaded ? loaded->config.log_format
                                 : topod::config::log_format_in(*line->config_file));
  }
  if (const auto library = topod::storage::lmdb::check_library(); !library) {
    topod::print_error("topod", library.error().text());
    return kExitFailed;
  }
  if (!loaded) return report_errors(loaded.error());
  topod::system::handle_bus_errors(loaded->config.data_dir);
  if (line->task == CommandLine::Task::kVerify) return verify(loaded->config);
  // `--check` prints every remark, regardless of logLevel.
  const bool only_checks = line->task == CommandLine::Task::kCheck;
  topod::system::start_logging(only_checks ? topod::system::LogLevel::kInfo
                                           : loaded->config.log_level);
  for (const auto& remark : loaded->remarks) {
    topod::system::log(remark.level, "config", topod::config::to_string(remark));
  }
  if (only_checks) {
    for (const auto check : {topod::server::check_files, topod::server::check_hosts}) {
      if (const auto named = check(loaded->config); !named) {
        std::fprintf(stderr, "%s\n", topod::escaped(named.error().text()).c_str());
        return topod::config::kExitBadConfig;
      }
    }
    std::puts("configuration is valid");
    return 0;
  }
  return serve(*line, loaded->config);
}
