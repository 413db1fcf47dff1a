// Stats by names that clients choose, such as paths or addresses. The number of names is bounded,
// because each becomes a time series in the monitoring system. Names that find no slot are counted
// together as "other". An idle one that loses its slot to a newer name takes its stats with it:
// added to "other", all of its past would look like a burst of the moment there.
//
// One thread. `Stats` is a plain value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace topod::monitor {

template <class Stats>
class BoundedLabels {
 public:
  static constexpr size_t kOther = 0;
  static constexpr std::string_view kOtherName = "other";
  static constexpr int64_t kIdleMs = 600'000;

  struct Slot {
    std::string name;
    Stats stats{};
    int64_t used_ms = 0;
    uint32_t users = 0;  // holders of the slot's index; it is not reused before they release it
  };

  // A name can lose its slot once it has not been used for `idle_ms`.
  explicit BoundedLabels(size_t names_max, int64_t idle_ms = kIdleMs)
      : names_max_(names_max), idle_ms_(idle_ms) {
    slots_.push_back({std::string(kOtherName), {}, 0, 0});
  }

  // It was the last to be given its slot. Most requests are like the one before.
  [[nodiscard]] bool is_last(std::string_view name) const {
    return last_ != kOther && slots_[last_].name == name;
  }
  // The slot of a name; the next call may give it to another name.
  size_t place_of(std::string_view name, int64_t now_ms) {
    if (is_last(name)) {
      slots_[last_].used_ms = now_ms;
      return last_;
    }
    const auto found = index_.find(name);
    const size_t place = found != index_.end() ? found->second : take(name, now_ms);
    slots_[place].used_ms = now_ms;
    last_ = place;
    return place;
  }
  void hold(size_t place) { ++slots_[place].users; }
  void release(size_t place) { --slots_[place].users; }

  Stats& operator[](size_t place) { return slots_[place].stats; }
  [[nodiscard]] const std::vector<Slot>& slots() const { return slots_; }

 private:
  struct Hash {
    using is_transparent = void;
    size_t operator()(std::string_view name) const { return std::hash<std::string_view>{}(name); }
  };

  size_t take(std::string_view name, int64_t now_ms) {
    if (slots_.size() <= names_max_) {
      slots_.push_back({std::string(name), {}, now_ms, 0});
      index_.emplace(name, slots_.size() - 1);
      return slots_.size() - 1;
    }
    // Finding a slot to reuse takes a pass over all: at most once a second.
    if (now_ms - looked_ms_ < 1'000) return kOther;
    looked_ms_ = now_ms;
    for (size_t place = 1; place < slots_.size(); ++place) {
      Slot& slot = slots_[place];
      if (slot.users > 0 || now_ms - slot.used_ms < idle_ms_) continue;
      slot.stats = {};
      index_.erase(index_.find(slot.name));
      slot.name = name;
      index_.emplace(name, place);
      return place;
    }
    return kOther;
  }

  size_t names_max_;
  int64_t idle_ms_;
  std::vector<Slot> slots_;  // the first is "other"
  std::unordered_map<std::string, size_t, Hash, std::equal_to<>> index_;
  size_t last_ = kOther;
  int64_t looked_ms_ = 0;
};

}  // namespace topod::monitor
