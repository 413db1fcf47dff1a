#include "server/config/memory_cap.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <sstream>
#include <string>

#include "proto/limits.h"
#include "server/config/config_values.h"
#include "server/config/text_file.h"

namespace topod::config {

namespace {

// For code, stacks and the allocator. A cap of less than twice this is split in half.
constexpr uint64_t kProgramBytes = uint64_t{64} * 1024 * 1024;
// No byte limit shrinks below this.
constexpr size_t kFittedBytesMin = size_t{1} * 1024 * 1024;
// The share of the usable memory for replies that clients have not read, as a divisor.
constexpr size_t kUnsentParts = 8;
// The same for outstanding requests. It is small because a multi needs many times its own size.
constexpr size_t kOutstandingParts = 256;

void lower_cap(MemoryCap& cap, uint64_t bytes, std::string_view source) {
  if (bytes > 0 && (cap.bytes == 0 || bytes < cap.bytes)) cap = {bytes, source};
}

// Walks from the cgroup up to the root. A container may see only some of these directories.
void lower_to_cgroup(MemoryCap& cap, std::string_view mount, std::string path,
                     std::string_view file, const ReadFile& read_file) {
  if (path == "/") path.clear();
  while (true) {
    if (const auto text = read_file(std::string(mount).append(path).append(file))) {
      uint64_t bytes = 0;  // stays 0 for "max"
      std::from_chars(text->data(), text->data() + text->size(), bytes);
      lower_cap(cap, bytes, "cgroup");
    }
    const size_t slash = path.rfind('/');
    if (slash == std::string::npos) return;
    path.resize(slash);
  }
}

}  // namespace

MemoryCap least_memory_cap(uint64_t physical_bytes, uint64_t data_limit_bytes,
                           const ReadFile& read_file) {
  MemoryCap cap;
  lower_cap(cap, physical_bytes, "physical memory");
  lower_cap(cap, data_limit_bytes, "RLIMIT_DATA");
  std::istringstream lines(read_file("/proc/self/cgroup").value_or(std::string()));
  // Each line is "hierarchy:controllers:path". Cgroup v2 names no controllers.
  for (std::string line; std::getline(lines, line);) {
    const size_t first = line.find(':');
    const size_t second = line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const auto controllers = parse_list(line.substr(first + 1, second - first - 1));
    if (controllers.empty()) {
      // Above memory.high the kernel throttles the process until it misses its heartbeats.
      for (const char* file : {"/memory.max", "/memory.high"}) {
        lower_to_cgroup(cap, "/sys/fs/cgroup", line.substr(second + 1), file, read_file);
      }
    } else if (std::ranges::find(controllers, "memory") != controllers.end()) {
      lower_to_cgroup(cap, "/sys/fs/cgroup/memory", line.substr(second + 1),
                      "/memory.limit_in_bytes", read_file);
    }
  }
  return cap;
}

MemoryCap system_memory_cap() {
  const auto pages = static_cast<uint64_t>(std::max(sysconf(_SC_PHYS_PAGES), 0L));
  const auto page_bytes = static_cast<uint64_t>(std::max(sysconf(_SC_PAGESIZE), 0L));
  // RLIMIT_AS says nothing about memory, because the file of the stored tree is mapped.
  rlimit data{};
  const bool is_limited = getrlimit(RLIMIT_DATA, &data) == 0 && data.rlim_cur != RLIM_INFINITY;
  return least_memory_cap(pages * page_bytes, is_limited ? data.rlim_cur : 0, read_small_file);
}

MemoryCap memory_cap(const Config& config) {
  if (config.max_memory_bytes < 0) return config.system_memory;
  return {static_cast<uint64_t>(config.max_memory_bytes), "maxMemoryBytes"};
}

size_t usable_memory_bytes(const Config& config) {
  const uint64_t cap = memory_cap(config).bytes;
  return cap - std::min(kProgramBytes, cap / 2);
}

uint64_t memory_cap_for(size_t usable_bytes) {
  return usable_bytes + std::min<uint64_t>(kProgramBytes, usable_bytes);
}

size_t fit_to_memory(const Config& config, size_t bytes, size_t parts) {
  const size_t usable = usable_memory_bytes(config);
  return usable == 0 ? bytes : std::min(bytes, std::max(usable / parts, kFittedBytesMin));
}

void fit_limits_to_memory(Config& config) {
  const auto fit = [&](const char* key, size_t& limit, size_t bytes, size_t parts) {
    if (!config.values.contains(key)) limit = fit_to_memory(config, bytes, parts);
  };
  fit("maxOutstandingBytes", config.max_outstanding_bytes, limits::kMaxOutstandingBytes,
      kOutstandingParts);
  fit("maxUnsentBytes", config.max_unsent_bytes, limits::kUnsentCloseBytes, kUnsentParts);
  fit("maxUnsentBytesTotal", config.max_unsent_bytes_total, limits::kUnsentCloseTotalBytes,
      kUnsentParts);
}

}  // namespace topod::config
