// Rules of changes that do harm, if they are broken, only when several others fail at the wrong
// moment. So the server itself is watched, after each of its turns. As a leader:
// - Until it is established, it does not touch the log of anybody who does not count: it may be the
//   leader whose history lacks something.
// - It makes nobody a voter who does not have its history on disk.
// - If a change makes it leave, it leads until those who stay know that the change is committed.
// - It begins no change while another one is under way.
// And in any role, it counts no change that is not in its log.
// Of one process. One thread.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "server/zab/zab.h"
#include "tests/sim/durable_logs.h"

namespace topod::sim {

class LeadershipRules {
 public:
  LeadershipRules(const Configurations& configurations, const DurableLogs& logs)
      : configurations_(configurations), logs_(logs) {}

  // Is called after each turn, and returns the rule that the turn broke, or an empty string.
  // `reads_log` includes the rule that must read all unapplied entries.
  [[nodiscard]] std::string look_at(const zab::Zab& zab, bool reads_log);

 private:
  [[nodiscard]] bool has_touched_a_guest(const zab::Leader& leader);
  [[nodiscard]] bool has_taken_unready_voter(const zab::Zab& zab);
  [[nodiscard]] bool has_left_too_early(const zab::Zab& zab);
  [[nodiscard]] bool has_begun_second_change(const zab::Zab& zab);

  const Configurations& configurations_;
  const DurableLogs& logs_;
  std::set<ServerId> guests_;  // learners that did not count after the last turn, and waited
  Epoch quiet_in_;  // in which it led after the last turn, with no change under way; else 0
  std::optional<size_t> under_way_;  // changes, if it led after the last turn
  Zxid left_by_;  // the configuration without which it leads; 0: it is a voter, or does not lead
};

}  // namespace topod::sim
