#include "server/system/entropy.h"

#include <sys/random.h>

#include "proto/base/check.h"

namespace topod::system {

void SystemEntropy::refill() {
  // Up to 256 bytes come whole and without interruption once the kernel's pool is seeded.
  const ssize_t got = getrandom(block_.data(), block_.size(), 0);
  CHECK_MSG(got == static_cast<ssize_t>(block_.size()), "the kernel gives no random numbers");
  used_ = 0;
}

void SystemEntropy::fill(std::span<uint8_t> bytes) {
  for (uint8_t& byte : bytes) {
    if (used_ == block_.size()) refill();
    byte = block_[used_];
    block_[used_++] = 0;
  }
}

}  // namespace topod::system
