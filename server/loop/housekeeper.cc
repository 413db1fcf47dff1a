#include "server/loop/housekeeper.h"

#include <unistd.h>

#include <chrono>
#include <fstream>
#include <utility>

namespace topod::loop {

namespace {
constexpr auto kSamplePeriod = std::chrono::seconds(1);
constexpr auto kResidentPeriod = std::chrono::milliseconds(100);

size_t read_anonymous_bytes() {
  size_t virtual_pages = 0;
  size_t resident_pages = 0;
  size_t file_pages = 0;
  std::ifstream statm("/proc/self/statm");
  statm >> virtual_pages >> resident_pages >> file_pages;
  if (!statm || file_pages > resident_pages) return 0;
  return (resident_pages - file_pages) * static_cast<size_t>(sysconf(_SC_PAGESIZE));
}
}  // namespace

Housekeeper::Housekeeper(system::SampledPaths paths)
    : paths_(std::move(paths)), sample_(system::sample_files(paths_)), thread_([this] { run(); }) {}

system::FileSample Housekeeper::sample() const {
  const std::lock_guard lock(mutex_);
  return sample_;
}

void Housekeeper::set_tree_dir(std::string path) {
  const std::lock_guard lock(mutex_);
  paths_.tree_dir = std::move(path);
}

void Housekeeper::post(std::function<void()> job) {
  {
    const std::lock_guard lock(mutex_);
    jobs_.push_back(std::move(job));
  }
  changed_.notify_one();
}

void Housekeeper::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void Housekeeper::run() {
  auto sampled = std::chrono::steady_clock::now();
  std::unique_lock lock(mutex_);
  while (!is_stopping_ || !jobs_.empty()) {
    changed_.wait_for(lock, kResidentPeriod, [this] { return is_stopping_ || !jobs_.empty(); });
    const auto jobs = std::exchange(jobs_, {});
    const system::SampledPaths paths = paths_;
    lock.unlock();
    for (const auto& job : jobs) job();
    resident_bytes_ = read_anonymous_bytes();
    const auto now = std::chrono::steady_clock::now();
    if (jobs.empty() && now - sampled < kSamplePeriod) {
      lock.lock();
      continue;
    }
    sampled = now;
    system::FileSample sample = system::sample_files(paths);
    lock.lock();
    sample_ = std::move(sample);
  }
}

}  // namespace topod::loop
