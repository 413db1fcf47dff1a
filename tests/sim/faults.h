// Faults that strike at random moments, each family of a world's menu for itself, until `heal`,
// which ends all of them at once. One thread.
#pragma once

#include <cstdint>
#include <vector>

#include "tests/sim/ambushes.h"
#include "tests/sim/fault_menu.h"
#include "tests/sim/mischief.h"

namespace topod::sim {

class Faults {
 public:
  Faults(Mischief& mischief, const FaultMenu& menu)
      : menu_(menu), mischief_(mischief), ambushes_(mischief_, menu_) {}
  Faults(const Faults&) = delete;
  Faults& operator=(const Faults&) = delete;

  void begin();
  // Ends all faults. `core`: members that run and reach each other from now on; the others may
  // stay dead for good.
  void heal(const std::vector<size_t>& core);

 private:
  using Strike = void (Faults::*)();

  void schedule(Strike strike);
  void crash();
  void stop();
  void cut_power();
  void black_out();
  void pause();
  void pause_all();
  void move_leader();
  void cut_star();
  void place_in_cells();
  void partition();
  void cut_one_way();
  void cut_clients();
  void narrow_links();
  void slow_member();
  void drop_large();
  void damage_frame();
  void stall_disks();
  void reset();
  void slow_disk();
  void fill_disk();
  void fail_disk();
  void jump_clock();
  void stop_clock();
  void wipe();
  void rot();
  void lose_client();
  void kill_client();

  void stop_member(Member& member, Stop kind);
  // Whether all disks are whole, and the others are enough without this one.
  [[nodiscard]] bool can_do_without(const Member& member);
  void start_later(Member& member);
  [[nodiscard]] Random& random() { return mischief_.random(); }
  [[nodiscard]] Members& members() { return mischief_.members(); }

  FaultMenu menu_;
  Mischief& mischief_;
  Ambushes ambushes_;
};

}  // namespace topod::sim
