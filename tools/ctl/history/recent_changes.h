// Answers repeated questions about one ensemble's history, as the web UI asks them. It keeps the
// replayed tree and the changes of the last hour, and fetches only the entries that are new. Older
// changes take a replay of their own. One thread at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "tools/ctl/cli/target.h"
#include "tools/ctl/history/changes.h"

namespace topod::ctl {

// Replays the history from `since` to its end. An empty `data_dir` means the servers of the
// context. Returns the last state, unless the history ends with a gap.
[[nodiscard]] Result<std::optional<Past>> read_changes(const Target& target,
                                                       const std::string& data_dir,
                                                       const ChangeFilter& filter,
                                                       HistoryPoint since, ChangeSink& sink);

class RecentChanges final : private ChangeSink {
 public:
  // Like `read_changes`. Returns the zxid at which the history ends, or 0 if that is in a gap.
  [[nodiscard]] Result<Zxid> read(const Target& target, const ChangeFilter& filter,
                                  HistoryPoint since, ChangeSink& sink);

 private:
  struct Point {
    int64_t time_ms = 0;
    Zxid zxid;
  };

  struct Gap {
    Error why;
    Zxid after;
    Point end = {};
  };

  [[nodiscard]] Result<void> update(const Target& target);
  [[nodiscard]] bool covers(HistoryPoint since) const;
  void forget_oldest();
  void begins_late(int64_t time_ms, Zxid zxid) override;
  void changed(const PastChange& change) override;
  void gap(const Error& why, Zxid after) override;
  void resumed(int64_t time_ms, Zxid zxid) override;

  std::unique_ptr<ChangeTracker> tracker_;
  std::optional<Past> present_;
  std::deque<PastChange> changes_;  // all that followed `begin_`
  std::vector<Gap> gaps_;
  size_t bytes_ = 0;
  Point begin_;
  bool is_whole_history_ = false;  // nothing earlier exists
};

}  // namespace topod::ctl
