// Reads and raises sequence counters. A znode counts the children that it has ever had, and that
// count is the number of its next sequential child.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// Whether the path ends like that of a sequential znode. The alias of a Vitess tablet, such as
// zone1-0000000100, does not count.
[[nodiscard]] bool has_sequential_name(const std::string& path);

// Whether the counter of this znode may be above zero.
[[nodiscard]] bool has_had_children(const Stat& stat);

struct CounterReading {
  std::string path;
  Stat stat;
  // The caller may give a lower bound here, which shortens the search on Keeper.
  int64_t value = 0;
  // If this is false, `value` is only an upper bound.
  bool is_exact = true;
  // The server is a topod that knows counter paths.
  bool has_counter_path = false;
};
// Fills in the counters of znodes whose Stats were just read. A Stat alone gives only 31 bits of
// the counter, and on Keeper not even those.
[[nodiscard]] Result<void> read_counters(Znodes& znodes, std::span<CounterReading> readings);

struct CounterGoal {
  std::string path;
  int64_t next = 0;          // the counter in the source
  int64_t current = 0;       // the counter in the target
  std::string refusal = {};  // why the counter stays low
  // This is the czxid of the znode on which `current` was read, or -1 before the first reading.
  int64_t czxid = -1;
  bool is_exact = true;  // otherwise `current` is a lower bound

  [[nodiscard]] bool is_open() const { return current < next && refusal.empty(); }
  // Describes a counter that stays low.
  [[nodiscard]] std::string low_text() const;
};

// Tells, without a change, which counters this server cannot raise, and warns if it would have to
// count up for long. Permissions are not checked.
[[nodiscard]] Result<std::vector<CounterGoal>> predict_low_counters(Console& console,
                                                                    Znodes& znodes,
                                                                    std::vector<CounterGoal> goals);

// Raises counters. topod sets one with a single write. On other servers, and below its feature
// level, the raiser counts up: it creates and deletes a child in transactions, and reports its
// progress on standard error.
class CounterRaiser {
 public:
  // `advice` is appended to each report of progress.
  explicit CounterRaiser(const Target& target, std::string advice = "")
      : target_(target), advice_(std::move(advice)) {}

  // Does a bounded part of the work, and updates the goals. It may be repeated after a failure.
  [[nodiscard]] Result<void> step(Znodes& znodes, std::span<CounterGoal> goals);
  // Repeats `step` until no goal is open.
  [[nodiscard]] Result<void> finish(Znodes& znodes, std::span<CounterGoal> goals);

 private:
  [[nodiscard]] Result<void> count_up(Znodes& znodes, const std::vector<CounterGoal*>& goals);
  void report_progress(const Znodes& znodes, std::span<const CounterGoal> goals);

  const Target& target_;
  const std::string advice_;
  // This number is appended to the child's name, once a client's znode has had that name.
  int64_t name_conflicts_ = 0;
  int64_t counted_ = 0;
  int64_t counting_ms_ = 0;
  int64_t next_report_ms_ = 0;
};

}  // namespace topod::ctl
