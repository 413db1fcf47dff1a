#include "server/config/memory_cap.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

constexpr uint64_t kMebibyte = uint64_t{1} << 20;

TEST(MemoryCap, IsTheLeastOfAllLimits) {
  struct CapCase {
    const char* name;
    std::map<std::string, std::string> files;
    uint64_t data_limit_bytes;
    uint64_t bytes;
    std::string_view source;
  };
  const CapCase cases[] = {
      {"no cgroups", {}, 0, 9'000, "physical memory"},
      {"a resource limit", {}, 300, 300, "RLIMIT_DATA"},
      {"a container",
       {{"/proc/self/cgroup", "0::/\n"}, {"/sys/fs/cgroup/memory.max", "500\n"}},
       600,
       500,
       "cgroup"},
      {"a throttling limit",
       {{"/proc/self/cgroup", "0::/a\n"},
        {"/sys/fs/cgroup/a/memory.max", "500\n"},
        {"/sys/fs/cgroup/a/memory.high", "max\n"},
        {"/sys/fs/cgroup/memory.high", "450\n"}},
       0,
       450,
       "cgroup"},
      {"an ancestor",
       {{"/proc/self/cgroup", "0::/a.slice/b:c/d\n"},
        {"/sys/fs/cgroup/a.slice/b:c/d/memory.max", "max\n"},
        {"/sys/fs/cgroup/a.slice/b:c/memory.max", "800\n"},
        {"/sys/fs/cgroup/a.slice/memory.max", "700\n"}},
       0,
       700,
       "cgroup"},
      {"version 1, where a container sees only its own directory",
       {{"/proc/self/cgroup", "5:cpu,cpuacct:/x\n4:memory:/docker/1\n0::/\n"},
        {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "400\n"}},
       0,
       400,
       "cgroup"},
      {"version 1 without a limit, and lines that make no sense",
       {{"/proc/self/cgroup", "\nnonsense\n1:\n4:memory:/\n"},
        {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"}},
       0,
       9'000,
       "physical memory"},
  };
  for (const CapCase& one : cases) {
    const auto read = [&](const std::string& path) -> tl::expected<std::string, std::string> {
      if (!one.files.contains(path)) return tl::unexpected(std::string("no such file"));
      return one.files.at(path);
    };
    const MemoryCap cap = least_memory_cap(9'000, one.data_limit_bytes, read);
    EXPECT_EQ(cap.bytes, one.bytes) << one.name;
    EXPECT_EQ(cap.source, one.source) << one.name;
  }
}

Config under_cap(const std::string& text, uint64_t bytes) {
  Config config = config_of(text);
  config.system_memory = {bytes, "cgroup"};
  fit_limits_to_memory(config);
  return config;
}

TEST(MemoryCap, OfTheConfigurationOverridesTheSystem) {
  EXPECT_EQ(usable_memory_bytes(under_cap("", 300 * kMebibyte)), 236 * kMebibyte);
  EXPECT_EQ(usable_memory_bytes(under_cap("", 64 * kMebibyte)), 32 * kMebibyte);
  EXPECT_EQ(usable_memory_bytes(under_cap("maxMemoryBytes=1073741824\n", 300 * kMebibyte)),
            960 * kMebibyte);
  EXPECT_EQ(usable_memory_bytes(under_cap("maxMemoryBytes=0\n", 300 * kMebibyte)), 0U);
}

TEST(MemoryCap, ShrinksOnlyTheLimitsThatAreNotSet) {
  const Config small = under_cap("maxOutstandingBytes=268435456\n", 320 * kMebibyte);
  EXPECT_EQ(small.max_outstanding_bytes, 256 * kMebibyte);
  EXPECT_EQ(small.max_unsent_bytes_total, 32 * kMebibyte);
  for (const Config& config :
       {under_cap("", 8'192 * kMebibyte), under_cap("maxMemoryBytes=0\n", 64 * kMebibyte)}) {
    EXPECT_EQ(config.max_outstanding_bytes, limits::kMaxOutstandingBytes);
    EXPECT_EQ(config.max_unsent_bytes_total, limits::kUnsentCloseTotalBytes);
  }
}

}  // namespace
}  // namespace topod::config
