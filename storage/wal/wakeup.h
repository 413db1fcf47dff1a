// Wakes the one thread that waits. It uses a semaphore, because the waiter of a condition variable
// takes the mutex as if it were contended, and releasing it costs one more system call before a
// record reaches the disk.
//
// Any thread may call `notify`, preferably without holding a lock that the woken thread needs.
// Notifications are not lost but may be merged, so check for all work after every wait.
#pragma once

#include <semaphore.h>

#include <cerrno>
#include <chrono>
#include <ctime>

#include "proto/base/check.h"

namespace topod::storage {

class Wakeup {
 public:
  Wakeup() { CHECK(sem_init(&semaphore_, 0, 0) == 0); }
  ~Wakeup() { sem_destroy(&semaphore_); }
  Wakeup(const Wakeup&) = delete;
  Wakeup& operator=(const Wakeup&) = delete;

  void notify() { CHECK(sem_post(&semaphore_) == 0); }

  void wait_until(std::chrono::steady_clock::time_point deadline) {
    const auto since_boot = deadline.time_since_epoch();
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(since_boot);
    const std::chrono::nanoseconds rest = since_boot - seconds;
    const timespec at = {.tv_sec = seconds.count(), .tv_nsec = rest.count()};
    CHECK(sem_clockwait(&semaphore_, CLOCK_MONOTONIC, &at) == 0 || errno == ETIMEDOUT ||
          errno == EINTR);
  }

 private:
  sem_t semaphore_;
};

}  // namespace topod::storage
