#include "server/system/bus_errors.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdint>

#include "proto/base/log_format.h"

namespace topod::system {

namespace {

constexpr int kRetryPageMs = 100;
// With more free space than this, a page that cannot be written has another cause. The space may
// have been freed a moment ago, so that must be seen several times.
constexpr uint64_t kFullDiskBytes = uint64_t{16} * 1024 * 1024;
constexpr int kMaxFailuresWithSpace = 50;

std::array<char, PATH_MAX> watched_dir;
uintptr_t memory_page_bytes = 0;
std::atomic<int> waiting_threads = 0;
std::atomic<bool> has_reported_waiting = false;
std::atomic<bool> server_stops = false;

bool watched_disk_is_full() {
  struct statfs disk{};
  return statfs(watched_dir.data(), &disk) == 0 &&
         disk.f_bavail * static_cast<uint64_t>(disk.f_bsize) < kFullDiskBytes;
}

// Causes the fault of a write without its signal. EINVAL: the map is read-only.
int make_writable(void* address) {
  void* page =
      static_cast<char*>(address) - reinterpret_cast<uintptr_t>(address) % memory_page_bytes;
  return madvise(page, 1, MADV_POPULATE_WRITE) == 0 ? 0 : errno;
}

// False: space does not help.
bool wait_until_writable(void* address) {
  int code = make_writable(address);
  ++waiting_threads;
  for (int failures = 0; code == EFAULT && failures < kMaxFailuresWithSpace;) {
    if (!watched_disk_is_full()) {
      ++failures;
    } else if (server_stops) {
      print_error("topod", "stopped on a full disk; the next start replays the log");
      _exit(0);
    } else if (!has_reported_waiting.exchange(true)) {
      print_error("topod", "the on-disk database cannot be written until the disk has free space");
    }
    poll(nullptr, 0, kRetryPageMs);
    code = make_writable(address);
  }
  --waiting_threads;
  return code == 0;
}

void on_bus_error(int number, siginfo_t* info, void* /*context*/) {
  const int saved_errno = errno;
  if (info->si_code != BUS_ADRERR || !wait_until_writable(info->si_addr)) {
    print_error("topod",
                "fatal error: the disk of the on-disk database cannot be read or written (SIGBUS)");
    std::signal(number, SIG_DFL);
    std::raise(number);  // ends the process when the handler returns
  }
  errno = saved_errno;
}

}  // namespace

void handle_bus_errors(const std::string& data_dir) {
  data_dir.copy(watched_dir.data(), watched_dir.size() - 1);
  memory_page_bytes = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  struct sigaction action{};
  action.sa_sigaction = on_bus_error;
  action.sa_flags = SA_SIGINFO;
  sigaction(SIGBUS, &action, nullptr);
}

bool mapped_write_waits() { return waiting_threads.load(std::memory_order_relaxed) > 0; }

void stop_waiting_for_space() { server_stops = true; }

}  // namespace topod::system
