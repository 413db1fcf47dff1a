// Counts the work that is done on the state, in units of one znode, key or row. Work is counted and
// never timed, so the state stays pure. A listener hears of progress from inside one long entry; it
// must not read or change the state. One thread.
#pragma once

#include <algorithm>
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
  // One item whose bytes are hashed or copied. A large one counts as several.
  void add_item(size_t bytes) { add(1 + bytes / kBytesPerUnit); }
  [[nodiscard]] uint64_t total() const { return total_; }
  void set_listener(std::function<void()> on_progress) { on_progress_ = std::move(on_progress); }

 private:
  static constexpr size_t kBytesPerUnit = 2'048;

  uint64_t total_ = 0;
  std::function<void()> on_progress_;
};

// std::sort that reports its progress, unless the items are in order already.
template <class Items, class Less = std::less<>>
void metered_sort(WorkMeter& work, Items& items, Less less = {}) {
  constexpr uint32_t kComparisonsPerUnit = 32;
  uint32_t comparisons = 0;
  const auto metered = [&](const auto& a, const auto& b) {
    if (++comparisons % kComparisonsPerUnit == 0) work.add(1);
    return less(a, b);
  };
  if (std::is_sorted(items.begin(), items.end(), metered)) return;
  std::sort(items.begin(), items.end(), metered);
}

}  // namespace topod::state
