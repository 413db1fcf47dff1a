// Keeps a tree in one ensemble (TO) equal to that in another one (FROM), whatever happens to both.
//
// It works by state, not by history: a watch event only says which znode to read again. What it
// holds then is written to TO, so nothing is lost if events, sessions or answers are.
//
// Events tell nothing of changed access control lists; those are found by looking through all Stats
// now and then, which also finds what was missed between two connections, and everything where the
// server has no recursive watches. One thread. Paths are relative, see side.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/mirror/counts.h"
#include "tools/ctl/mirror/ledger.h"
#include "tools/ctl/mirror/side.h"
#include "tools/ctl/mirror/writer.h"

namespace topod::ctl {

struct MirrorOptions {
  std::vector<std::string> roots;  // relative
  bool overwrite = false;          // what somebody else has written to TO
  std::optional<int64_t> look_every_ms = {};
  bool polls = false;  // no watches, even if the server has them
};

class Mirror {
 public:
  Mirror(Context& context, MirrorSide& from, MirrorSide& to, MirrorOptions options);

  // Finds out what TO has already, and compares it. Until `follow` nothing is created there.
  void begin() { left_in_to_ = options_.roots; }
  void follow() { is_following_ = true; }

  // Does the next part of the work; false: there is none at the moment. kUnreachable: to be tried
  // again; nothing is lost.
  [[nodiscard]] Result<bool> step();
  // Returns when FROM tells of a change, or after this time.
  void wait(std::chrono::milliseconds time);

  // Reads everything on both sides again, while it goes on.
  void compare();
  [[nodiscard]] bool is_comparing() const { return is_looking() || ledger_.unlooked() > 0; }
  // Reads the Stats of all of FROM.
  void look();
  [[nodiscard]] bool is_looking() const { return !left_in_from_.empty() || !left_in_to_.empty(); }
  // Nothing waits to be read or written.
  [[nodiscard]] bool is_done();

  [[nodiscard]] MirrorLedger& ledger() { return ledger_; }
  [[nodiscard]] size_t waiting() { return ledger_.waiting().size() + round_.size(); }
  // TO has everything that FROM had so long ago; nothing: it is not complete yet.
  [[nodiscard]] std::optional<int64_t> behind_ms() const;

 private:
  using Known = MirrorLedger::Known;

  [[nodiscard]] Result<void> follow_events();
  [[nodiscard]] Result<void> begin_session(Znodes& znodes);
  [[nodiscard]] Result<void> must_not_have_lost_data(Znodes& znodes);
  [[nodiscard]] Result<void> add_watches(Znodes& znodes);
  void hear(Znodes& znodes);
  void take(const client::WatchNews& news);
  void change_seen(const std::string& relative);
  [[nodiscard]] Result<void> look_at_from();
  [[nodiscard]] Result<void> look_at_to();
  void end_look();
  [[nodiscard]] bool may_count();
  [[nodiscard]] bool is_count_overdue() const;
  // Until then everything that happened in FROM has been heard of.
  [[nodiscard]] std::optional<int64_t> heard_until_ms() const;

  Context& context_;
  MirrorSide& from_;
  MirrorSide& to_;
  const MirrorOptions options_;
  MirrorLedger ledger_;
  MirrorWriter writer_;
  MirrorCounts counts_;
  bool is_following_ = false;
  bool is_watching_ = false;
  int session_ = 0;   // of FROM, for which there are watches
  size_t heard_ = 0;  // events since something was brought

  std::set<std::string> round_;  // what waited when the round began, less what is done
  std::optional<int64_t> round_heard_ms_;
  int64_t complete_ms_ = 0;  // TO has everything up to then

  std::vector<std::string> left_in_from_;  // still to be looked at
  std::vector<std::string> left_in_to_;
  bool is_looks_turn_ = false;
  int64_t look_began_ms_ = 0;
  int64_t next_look_ms_ = 0;
  int64_t looked_until_ms_ = 0;  // when the last one that is over began
  bool has_gap_ = true;          // some changes may not have been heard of
};

}  // namespace topod::ctl
