#include "server/system/clock.h"

#include <ctime>

namespace topod::system {

namespace {
int64_t read_us(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return int64_t{now.tv_sec} * 1'000'000 + now.tv_nsec / 1'000;
}
}  // namespace

int64_t monotonic_ms() { return read_us(CLOCK_BOOTTIME) / 1'000; }

int64_t coarse_ms() { return read_us(CLOCK_MONOTONIC_COARSE) / 1'000; }

Moment SystemClock::now() const {
  return {.monotonic_us = read_us(CLOCK_BOOTTIME), .wall_ms = read_us(CLOCK_REALTIME) / 1'000};
}

}  // namespace topod::system
