#include "server/loop/heap_trimmer.h"

#include <algorithm>

namespace topod::loop {

namespace {
constexpr uint64_t kBytesPerZnode = 100;  // besides name and data
constexpr uint64_t kBytesPerSecureConnection = 25'000;
}  // namespace

bool HeapTrimmer::tick(const state::Tree& tree, size_t secure_connections) {
  const uint64_t bytes = tree.size() * kBytesPerZnode + tree.data_bytes() +
                         secure_connections * kBytesPerSecureConnection;
  greatest_bytes_ = std::max(greatest_bytes_, bytes);
  if (greatest_bytes_ - bytes < kBytes) return false;
  greatest_bytes_ = bytes;
  return true;
}

}  // namespace topod::loop
