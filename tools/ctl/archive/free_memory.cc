#include "tools/ctl/archive/free_memory.h"

#include <algorithm>
#include <fstream>
#include <optional>
#include <sstream>
#include <utility>

#include "server/config/memory_cap.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

// An eighth of the free memory is left to others, up to this much.
constexpr uint64_t kSparedBytesMax = uint64_t{64} * 1024 * 1024;

// Reads a line such as "anon 4096" or "MemAvailable: 4 kB".
std::optional<uint64_t> bytes_in(const std::string& file, std::string_view key) {
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);) {
    std::string name;
    uint64_t number = 0;
    if (std::istringstream(line) >> name >> number && name == key) {
      return line.ends_with("kB") ? number * 1024 : number;
    }
  }
  return std::nullopt;
}

// The kernel can drop cached files, so only anonymous memory counts.
uint64_t used_in_cgroup() {
  std::ifstream lines("/proc/self/cgroup");
  std::string own;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("0::")) own = line.substr(3);
  }
  return std::max({bytes_in("/sys/fs/cgroup" + own + "/memory.stat", "anon").value_or(0),
                   bytes_in("/sys/fs/cgroup/memory/memory.stat", "total_rss").value_or(0)});
}

uint64_t resident_bytes() { return bytes_in("/proc/self/status", "RssAnon:").value_or(0); }

uint64_t free_memory_bytes() {
  const uint64_t available = bytes_in("/proc/meminfo", "MemAvailable:").value_or(INT64_MAX) +
                             bytes_in("/proc/meminfo", "SwapFree:").value_or(0);
  const config::MemoryCap cap = config::system_memory_cap();
  if (cap.source != "cgroup" && cap.source != "RLIMIT_DATA") return available;
  const uint64_t used = cap.source == "cgroup"
                            ? used_in_cgroup()
                            : bytes_in("/proc/self/status", "VmData:").value_or(0);
  // More than the cap is the usage of a whole host, whose cgroup v1 hierarchy is mounted.
  return std::min(available, used > cap.bytes ? cap.bytes : cap.bytes - used);
}

}  // namespace

MemoryGuard::MemoryGuard(std::string advice)
    : advice_(std::move(advice)),
      free_bytes_(free_memory_bytes()),
      resident_bytes_(resident_bytes()) {}

topod::Result<> MemoryGuard::operator()(uint64_t more_bytes) const {
  const uint64_t needed =
      std::max(resident_bytes(), resident_bytes_) - resident_bytes_ + more_bytes;
  if (needed <= free_bytes_ - std::min(free_bytes_ / 8, kSparedBytesMax)) return {};
  return topod::failure(Error::kNoSpace, "reading the past tree needs more than the " +
                                             size_text(free_bytes_) +
                                             " of memory that are free here. " + advice_);
}

}  // namespace topod::ctl
