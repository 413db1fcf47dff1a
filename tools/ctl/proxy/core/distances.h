// Remembers the round trips to the members of an ensemble, so that a proxy probes only those that
// may be nearer than the one in use. Pure.
#pragma once

#include <cstdint>
#include <map>

namespace topod::ctl::proxy {

// Returns whether a move is worth its cost. Members of one site do not differ by that much.
[[nodiscard]] inline bool is_nearer(int64_t other_us, int64_t own_us) {
  return other_us + 500 < own_us * 3 / 4;
}

template <class Member>
class Distances {
 public:
  // A distance is measured again at this age, because routes change and addresses are reused.
  static constexpr int64_t kMemoryMs = 600'000;

  void note(const Member& member, int64_t distance_us, int64_t now_ms) {
    std::erase_if(known_, [&](const auto& one) { return now_ms >= one.second.expiry_ms; });
    known_.try_emplace(member, Known{distance_us, now_ms + kMemoryMs});
  }
  // The member counts as distant for a while, whatever is measured.
  void avoid(const Member& member, int64_t now_ms) {
    known_[member] = {INT32_MAX, now_ms + kMemoryMs};
  }
  // A member whose distance is unknown could be on this machine.
  [[nodiscard]] bool may_be_nearer(const Member& member, int64_t own_us, int64_t now_ms) const {
    const auto found = known_.find(member);
    const bool is_known = found != known_.end() && now_ms < found->second.expiry_ms;
    return is_nearer(is_known ? found->second.distance_us : 0, own_us);
  }

 private:
  struct Known {
    int64_t distance_us = 0;
    int64_t expiry_ms = 0;
  };
  std::map<Member, Known> known_;
};

}  // namespace topod::ctl::proxy
