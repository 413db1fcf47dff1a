// The liveness rule, which holds in every world while its faults go on: if a quorum of healthy
// voters is linked, writes resume within a bound, whatever the other members do.
//
// The bound allows for one failover. It begins again when a further fault hits a member that has
// led during the outage, and it does not run while writes must cross a leader's narrow link.
//
// A member acknowledges nothing new before its earlier records are on disk. It therefore does not
// count as healthy while their fsyncs alone can exceed the bound.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "tests/sim/history.h"
#include "tests/sim/mischief.h"

namespace topod::sim {

class Liveness {
 public:
  Liveness(Mischief& mischief, const History& history) : mischief_(mischief), history_(history) {}

  // Checks the rule now, and then periodically until the world ends.
  void watch();

 private:
  using Group = std::vector<const Member*>;

  [[nodiscard]] bool has_progress();
  [[nodiscard]] bool is_excused_by(const Member& member);
  void note_links();
  [[nodiscard]] int64_t bound_us() const;
  // Returns a quorum whose members have been healthy and linked since that time, or no members.
  [[nodiscard]] Group quorum_since(int64_t since_us) const;
  [[nodiscard]] bool is_quorum(const Group& group) const;
  [[nodiscard]] bool is_sound(const Member& one, const Member& other) const;
  [[nodiscard]] int64_t now_us() const { return mischief_.world().now_us(); }

  Mischief& mischief_;
  const History& history_;
  size_t entries_ = 0;
  int64_t progress_us_ = 0;
  int64_t excused_us_ = 0;
  std::map<Place, int64_t> contacts_us_;
  std::map<Place, uint64_t> lives_;
  std::map<Place, std::vector<bool>> conditions_;
  // The pair of a member with itself stands for that member's health.
  std::map<std::pair<Place, Place>, int64_t> linked_since_us_;
};

}  // namespace topod::sim
