// One fault in a world that has healed, so that its cost can be bounded. Oracles:
// - Writes resume soon after a quorum hears each other again: the leader is dark, frozen or deaf,
// or
//   only one member's links work.
// - A leader that a quorum hears keeps its epoch, and its followers stay.
// - A leader that is moved is succeeded by the named voter, in one election.
// - No session expires that was attached to a member in a healthy cell.
// One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/history.h"
#include "tests/sim/member.h"
#include "tests/sim/mischief.h"

namespace topod::sim {

class Failovers {
 public:
  Failovers(Mischief& mischief, const History& history) : mischief_(mischief), history_(history) {}

  // No change of members is under way.
  void play();

 private:
  void silence_leader();
  void cut_star();
  void cut_follower();
  void suspect_in_turns();
  void pause_all();
  void move_leader();
  void part_old_members();

  void cut(const Cuts& cuts);
  [[nodiscard]] static Cuts between(const Member& one, const Member& other);
  [[nodiscard]] bool is_quorum_without(const Member& one) const;
  [[nodiscard]] bool all_serve() const;
  // A quorum serves under a leader of a later epoch.
  [[nodiscard]] bool has_new_leader() const;
  void expect_no_change(const std::string& after);
  void expect(bool holds, const std::string& otherwise);
  void pass(int64_t us) { world().run_until(world().now_us() + us); }
  bool await(int64_t within_us, const std::function<bool()>& condition);
  [[nodiscard]] World& world() { return mischief_.world(); }

  Mischief& mischief_;
  const History& history_;
  std::vector<Member*> voters_;
  std::vector<Member*> followers_;
  Member* leader_ = nullptr;
  Epoch epoch_;
  uint64_t searches_ = 0;  // of all voters, before the fault
};

}  // namespace topod::sim
