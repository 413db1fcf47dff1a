#include "proto/base/worker.h"

#include <sys/prctl.h>

#include <ctime>

namespace topod {

void name_this_thread(const char* name) { prctl(PR_SET_NAME, name); }

int64_t thread_cpu_us() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return int64_t{time.tv_sec} * 1'000'000 + time.tv_nsec / 1'000;
}

Worker::Worker(const char* name, size_t threads) {
  while (threads_.size() < threads) {
    threads_.emplace_back([this, name] {
      name_this_thread(name);
      while (const Job job = next_job()) job();
    });
  }
}

void Worker::every(std::chrono::milliseconds pause, Job job) {
  schedule(Clock::now() + pause, [this, pause, repeated = std::move(job)]() mutable {
    repeated();
    every(pause, std::move(repeated));
  });
}

void Worker::schedule(Clock::time_point due, Job job) {
  const std::lock_guard lock(mutex_);
  jobs_.emplace(due, std::move(job));
  changed_.notify_one();
}

void Worker::join(State state) {
  {
    const std::lock_guard lock(mutex_);
    state_ = state;
    changed_.notify_all();
  }
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

Worker::Job Worker::next_job() {
  std::unique_lock lock(mutex_);
  while (state_ != State::kStopped) {
    const auto due = jobs_.empty() ? Clock::time_point::max() : jobs_.begin()->first;
    if (state_ == State::kDraining && due != kAtOnce) break;
    if (due <= Clock::now()) return std::move(jobs_.extract(jobs_.begin()).mapped());
    if (jobs_.empty()) {
      changed_.wait(lock);
    } else {
      changed_.wait_until(lock, due);
    }
  }
  return nullptr;
}

}  // namespace topod
