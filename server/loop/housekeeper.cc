#include "server/loop/housekeeper.h"

#include <chrono>
#include <utility>

namespace topod::loop {

namespace {
constexpr auto kSamplePeriod = std::chrono::seconds(1);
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
  std::unique_lock lock(mutex_);
  while (!is_stopping_ || !jobs_.empty()) {
    changed_.wait_for(lock, kSamplePeriod, [this] { return is_stopping_ || !jobs_.empty(); });
    const auto jobs = std::exchange(jobs_, {});
    const system::SampledPaths paths = paths_;
    lock.unlock();
    for (const auto& job : jobs) job();
    system::FileSample sample = system::sample_files(paths);
    lock.lock();
    sample_ = std::move(sample);
  }
}

}  // namespace topod::loop
