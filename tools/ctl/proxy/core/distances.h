// Remembers the round trips to the members of an ensemble, so that a proxy probes only those that
// may be nearer than the one in use. Pure.
#pragma once

#include <chrono>
#include <map>

namespace topod::ctl::proxy {

template <class Member>
class Distances {
 public:
  using Distance = std::chrono::microseconds;
  using Time = std::chrono::steady_clock::time_point;

  // A distance is measured again at this age, because routes change and addresses are reused.
  static constexpr std::chrono::minutes kMemory{10};

  // Returns whether a move is worth its cost. Members of one site never differ by that much.
  [[nodiscard]] static bool is_nearer(Distance other, Distance own) {
    return other + Distance(500) < own * 3 / 4;
  }

  void note(const Member& member, Distance distance, Time now) {
    std::erase_if(known_, [&](const auto& one) { return now >= one.second.expiry; });
    known_.try_emplace(member, Known{distance, now + kMemory});
  }
  // The member counts as distant for a while, whatever is measured.
  void avoid(const Member& member, Time now) {
    known_[member] = {std::chrono::hours(1), now + kMemory};
  }
  // A member whose distance is unknown could be on this machine.
  [[nodiscard]] bool may_be_nearer(const Member& member, Distance own, Time now) const {
    const auto found = known_.find(member);
    const bool is_known = found != known_.end() && now < found->second.expiry;
    return is_nearer(is_known ? found->second.distance : Distance(), own);
  }

 private:
  struct Known {
    Distance distance{};
    Time expiry;
  };
  std::map<Member, Known> known_;
};

}  // namespace topod::ctl::proxy
