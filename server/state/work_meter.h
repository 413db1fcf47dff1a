// Counts the work that is done on the state, in units of one znode, key or row. Work is counted and
// never timed, so the state stays pure. A listener hears of progress from inside one long entry; it
// must not read or change the state. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

namespace topod::state {

class WorkMeter {
 public:
  static constexpr uint64_t kUnitsPerCall = 4'096;

  // Calls the listener whenever the total passes a multiple of kUnitsPerCall.
  void add(size_t units) {
    const uint64_t before = std::exchange(total_, total_ + units);
    if (before / kUnitsPerCall != total_ / kUnitsPerCall && on_progress_) on_progress_();
  }
  [[nodiscard]] uint64_t total() const { return total_; }
  void set_listener(std::function<void()> on_progress) { on_progress_ = std::move(on_progress); }

 private:
  uint64_t total_ = 0;
  std::function<void()> on_progress_;
};

}  // namespace topod::state
