// What befalls an ensemble whose members change when its world has healed and all is checked. It
// need not survive that, so it comes last; and chance alone would hardly bring it about:
// - All who founded it come back with empty disks and the file of that day.
// - A server that has served alone gets a file that names it and the leader.
// - The same, but that server has gone on in the place of this ensemble.
// - A guest comes that has promised a later epoch.
// - The leader is removed, and has a better history than those who stay.
// - The leader is removed, and is the only one whom a server with an empty disk reaches.
// - A change is on the leader's disk alone when that loses its power.
// - Two ask for a change at the same moment.
// One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/history.h"
#include "tests/sim/mischief.h"
#include "tests/sim/operator.h"

namespace topod::sim {

class Epilogues {
 public:
  Epilogues(Mischief& mischief, const Ensemble& ensemble, const History& history, Operator& asker,
            Operator& rival)
      : mischief_(mischief),
        ensemble_(ensemble),
        history_(history),
        operator_(asker),
        rival_(rival) {}

  // One of them; without a name it is drawn. The ensemble has a configuration, and nobody is asking
  // for another one.
  void play(std::string_view name);
  [[nodiscard]] static std::vector<std::string> names();

 private:
  void empty_the_founders();
  void bring_stray(const Member& leader);
  void bring_successor(const Member& leader);
  void bring_guest_with_promise(const Member& leader);
  void bring_back_leaver();
  void bring_newcomer_to_leaver();
  void lose_change();
  void ask_twice();

  // Once all machines run. Null: there is none, or it is the only voter.
  [[nodiscard]] Member* leader_of_all();
  [[nodiscard]] ServerId voter_beside(const Member& leader) const;
  // The others get the change that removes it, and nothing behind it. Null: it has not come about.
  [[nodiscard]] Member* remove_leader();
  // A machine that is no member, without its disk, and with a file of these lines and its own;
  // null: there is none.
  [[nodiscard]] Member* spare(const Lines& lines, state::MemberRole role,
                              const Member* except = nullptr);
  void expect_that_nobody_serves(const char* when);
  void pass(int64_t us) { world().run_until(world().now_us() + us); }
  // False: not within so much time.
  bool await(int64_t within_us, const std::function<bool()>& condition);
  [[nodiscard]] World& world() { return mischief_.world(); }

  Mischief& mischief_;
  const Ensemble& ensemble_;
  const History& history_;
  Operator& operator_;
  Operator& rival_;
};

}  // namespace topod::sim
