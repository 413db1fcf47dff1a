// What a mirror knows of each znode, and what it still has to do. Grows with the number of znodes,
// not with time. One thread. Paths are relative, see side.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "tools/ctl/cli/context.h"

namespace topod::ctl {

class MirrorLedger {
 public:
  enum class State : uint8_t {
    kBrought,
    kLeft,       // it could not be, and counts as a difference
    kEphemeral,  // in TO, of some session
  };
  struct Known {
    int64_t from_mzxid = 0;  // as it was when it was brought
    int64_t to_czxid = 0;    // as we have left it; 0: it was not there
    size_t doubt = 0;        // hash of the data that a write without an answer may have left
    int32_t from_aversion = -1;
    int32_t from_cversion = -1;
    int32_t to_version = -1;
    int32_t to_aversion = -1;
    uint32_t found_in = 0;  // number of the last look that found it in FROM
    State state = State::kBrought;
    bool must_look = false;  // TO may have something else
    bool is_in_doubt = false;
    bool is_low = false;  // its count could not be raised
    bool is_low_told = false;
  };
  struct Stats {
    int64_t written = 0;     // changes brought to TO
    int64_t seen = 0;        // changes found in FROM
    int64_t differing = 0;   // found since the last comparison began, though nothing had changed
    int64_t replaced = 0;    // changes by somebody else that were overwritten
    std::string last_seen;   // path of the last change in FROM
    std::string first_left;  // path and reason of the first that could not be brought
  };

  explicit MirrorLedger(Context& context) : context_(context) {}

  // ---- what is known -------------------------------------------------------------------------
  [[nodiscard]] std::map<std::string, Known>& znodes() { return known_; }
  // Null: nothing.
  [[nodiscard]] Known* find(const std::string& relative);
  // As found by the look that is under way, or the last one.
  [[nodiscard]] Known& found(const std::string& relative);
  void begin_look() { ++look_; }
  [[nodiscard]] uint32_t look() const { return look_; }

  void need_look(Known& known);
  void brought(Known& known);
  void leave(const std::string& relative, const std::string& why);
  void forget(const std::string& relative);
  // Those that must be looked at in TO, and those that could not be brought.
  [[nodiscard]] size_t unlooked() const { return unlooked_; }
  [[nodiscard]] size_t left() const { return left_; }

  // ---- what is to be done --------------------------------------------------------------------
  // Changed, or perhaps.
  [[nodiscard]] std::set<std::string>& waiting() { return waiting_; }
  // It could not be done in this round, which leaves TO incomplete.
  void again(const std::string& relative);
  void begin_round() { is_round_complete_ = true; }
  [[nodiscard]] bool is_round_complete() const { return is_round_complete_; }
  // Whose numbers of sequential names may be behind, and since when there are any.
  [[nodiscard]] std::set<std::string>& uncounted() { return uncounted_; }
  [[nodiscard]] int64_t uncounted_since_ms() const { return uncounted_since_ms_; }
  void count(const std::string& relative);

  // ---- what is told --------------------------------------------------------------------------
  [[nodiscard]] Stats& stats() { return stats_; }
  // Some of each period.
  void warn(const std::string& what);
  void end_of_period();

 private:
  void looked(Known& known);

  Context& context_;
  std::map<std::string, Known> known_;
  size_t unlooked_ = 0;
  size_t left_ = 0;
  uint32_t look_ = 0;
  std::set<std::string> waiting_;
  bool is_round_complete_ = true;
  std::set<std::string> uncounted_;
  int64_t uncounted_since_ms_ = 0;
  Stats stats_;
  size_t warnings_ = 0;  // in this period
};

}  // namespace topod::ctl
