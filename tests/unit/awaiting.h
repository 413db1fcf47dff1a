// Waiting for what another thread does and does not announce: until it is so, never for a time.
#pragma once

#include <chrono>
#include <thread>

namespace topod {

// False if it never comes: the deadline is long beyond what anything takes.
template <class Holds>
[[nodiscard]] bool await_that(Holds holds) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!holds()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

}  // namespace topod
