// One fault in a world that has healed, so that its cost can be bounded. Oracles:
// - Writes resume soon after a quorum hears each other again: the leader is dark, frozen, deaf or
//   cannot send large messages, or only one member's links work.
// - Narrow links and a stall of all disks cost no election and no connection.
// - A lagging member and a backlog delay no failover.
// - A leader that a quorum hears keeps its epoch, and its followers stay.
// - A leader that is moved is succeeded by the named voter, in one election.
// - A quiet client's write waits behind a bounded number of entries of a flood.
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

  [[nodiscard]] static std::vector<std::string> names();
  // No change of members is under way. An empty name draws the fault.
  void play(const std::string& name);

 private:
  struct Scenario {
    const char* name;
    void (Failovers::*play)();
    int32_t sync_limit_ticks = 5;
  };
  [[nodiscard]] static std::vector<Scenario> scenarios();
  static constexpr int64_t kSettledUs = 15 * kSecond;
  [[nodiscard]] static const zab::Zab& zab_of(const Member* member) {
    return member->replica()->zab();
  }

  void silence_leader();
  void cut_star();
  void cut_follower();
  void suspect_in_turns();
  void pause_all();
  void move_leader();
  void part_old_members();

  // failovers_degraded.cc
  void narrow_links();
  void stall_large_messages();
  void stall_disks();
  void damage_frame();
  void lengthen_route();
  void pause_in_greeting();
  void elect_twice();
  void depose_leader();
  void depose_old_leader();
  void freeze_client();
  void rejoin_with_other_state();
  // Lets all clients finish their requests, and returns one of this member, whose session may then
  // expire. Null if there is none.
  [[nodiscard]] Client* take_client_of(const Member& member);
  // The other clients of the voters keep their connections for so long.
  void expect_connections_stay(const Client& except, int64_t for_us, const std::string& during);

  // failovers_floods.cc
  void flood_one_member();
  // Keeps the writer's pipeline full until the condition holds. Returns false after the time.
  bool flood_until(int64_t within_us, const std::function<bool()>& condition);

  // failovers_lagging.cc
  void freeze_beside_lag();
  void freeze_beside_stuck_member();
  void move_beside_lag();
  void open_sessions_beside_lag();
  void freeze_clients_beside_lag();
  void depose_beside_full_buffers();
  void stop_with_backlog();
  void stop_beside_lag();
  void stop_across_cells();
  void slow_down_links();
  void stall_one_disk();
  void elect_beside_stalled_voter();
  void elect_member_with_unflushed_log();
  void degrade_minority();
  void degrade(Member& member, int64_t for_us);
  // Chooses a client of the leader as the writer, and one of this member as the probe. Returns
  // false if either has none.
  [[nodiscard]] bool take_writer_and_probe(const Member& probed);
  // Makes the largest possible minority of the followers distant, slow and 12 s behind. The last
  // follower stays current. Returns false if the quorum can spare no follower.
  [[nodiscard]] bool make_minority_lag();
  // Lets the window of each link grow with a burst at full speed.
  void widen_windows();
  // The probe writes for so long, one request at a time, and each must be answered within the
  // bound.
  void expect_writes(int64_t for_us, int64_t within_us, const std::string& after);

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
  std::vector<Member*> lagging_;
  Member* leader_ = nullptr;
  Client* writer_ = nullptr;
  Client* probe_ = nullptr;
  std::vector<SessionId> healthy_;  // these must not expire
  Epoch epoch_;
  uint64_t searches_ = 0;  // of all voters, before the fault
};

}  // namespace topod::sim
