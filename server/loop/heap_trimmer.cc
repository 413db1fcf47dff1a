#include "server/loop/heap_trimmer.h"

#include <algorithm>

namespace topod::loop {

namespace {
constexpr uint64_t kBytesPerZnode = 100;  // besides name and data
constexpr uint64_t kBytesPerSecureConnection = 25'000;
// Trimming locks the heap, so it is repeated slowly unless there is more to gain.
constexpr size_t kUncountedGrowthBytes = size_t{1} * 1024 * 1024;
constexpr int64_t kTrimAfterGrowthMs = 1'000;
constexpr int64_t kTrimWhileRefusingMs = 10'000;
}  // namespace

bool HeapTrimmer::tick(const state::Tree& tree, size_t secure_connections) {
  const uint64_t bytes = tree.size() * kBytesPerZnode + tree.data_bytes() +
                         secure_connections * kBytesPerSecureConnection;
  greatest_bytes_ = std::max(greatest_bytes_, bytes);
  if (greatest_bytes_ - bytes < kBytes) return false;
  greatest_bytes_ = bytes;
  return true;
}

bool HeapTrimmer::is_due_for_uncounted(size_t bytes, bool refuses_writes, int64_t now_ms) {
  least_uncounted_bytes_ = std::min(least_uncounted_bytes_, bytes);
  const bool has_grown = bytes - least_uncounted_bytes_ >= kUncountedGrowthBytes;
  if (bytes == 0 || (!has_grown && !refuses_writes)) return false;
  if (now_ms - trimmed_ms_ < (has_grown ? kTrimAfterGrowthMs : kTrimWhileRefusingMs)) return false;
  least_uncounted_bytes_ = bytes;
  trimmed_ms_ = now_ms;
  return true;
}

}  // namespace topod::loop
