// Takes back the changes of a range of zxids. Each of their znodes gets the version that it had
// before the first of them, provided that nobody else has changed it since.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/history/changes.h"
#include "tools/ctl/history/rollback.h"
#include "tools/ctl/history/selection.h"
#include "tools/ctl/vitess/restore_check.h"

namespace topod::ctl {

// The changes of one ensemble that are to be undone.
struct UndoRequest {
  ChangeFilter filter;
  std::vector<ZxidRange> ranges;  // not empty
  bool skips_changed = false;
  // Says whether the znode that has replaced a deleted one may be overwritten without a conflict.
  std::function<bool(const ExportedNode& now, const ZnodeImage& deleted)> is_placeholder = {};
  std::string suffix = {};  // follows each zxid in a message

  [[nodiscard]] Zxid first() const { return ranges.front().first; }
  [[nodiscard]] Zxid last() const { return ranges.back().last; }
  // The changes after this point must be read.
  [[nodiscard]] HistoryPoint since() const { return {Zxid(first().value() - 1)}; }
  [[nodiscard]] bool selects(const PastChange& change) const;
};

// The command line that undoes these changes, to be pasted into a shell.
[[nodiscard]] std::string undo_command_text(const Target& target, const Selection& selection,
                                            const ChangeFilter& filter,
                                            const std::string& data_dir);

struct UndoPlan : Rollback {
  std::vector<LeftAlone> conflicts;  // the plan must not be run
  std::vector<LeftAlone> skipped;
};

// Collects what the history says about the znodes of a request, in memory proportional to them.
class UndoTargets : public ChangeSink {
 public:
  explicit UndoTargets(UndoRequest request) : request_(std::move(request)) {}

  void changed(const PastChange& change) override;
  void gap(const Error& why, Zxid after) override;
  void resumed(int64_t time_ms, Zxid zxid) override;

  // Compares the targets with the present znodes. `end` is the last zxid of the history, or 0 if
  // that ends with a gap. Fails if the history lacks a part of the range, or no change matches.
  [[nodiscard]] Result<UndoPlan> plan(Znodes& znodes, Zxid end) const;

  [[nodiscard]] const UndoRequest& request() const { return request_; }
  [[nodiscard]] bool has_target_below(const std::string& path) const;
  // Whether the history has all ranges, and the filter excludes all their changes.
  [[nodiscard]] bool matches_nothing(Zxid end) const {
    return targets_.empty() && missing_.empty() && request_.last() <= end;
  }
  // Whether the selected changes have deleted this znode.
  [[nodiscard]] bool has_deleted(const std::string& path) const;
  // Whether a later change has brought the old value of this deleted znode back.
  [[nodiscard]] bool was_restored(const std::string& path) const;

 private:
  struct Goal {
    Zxid first;
    Zxid last;
    std::shared_ptr<const ZnodeImage> before;  // the first of its changes
    std::shared_ptr<const ZnodeImage> after;   // the last of them
    std::optional<PastChange> later = {};      // the last change that is not to be undone
    bool is_interleaved = false;               // such a change lies between `first` and `last`
    bool was_undone = false;                   // such a change has written the value of `before`
  };
  class Planner;

  const UndoRequest request_;
  std::map<std::string, Goal> targets_;
  // Other changes that an undo meets: deletions of ancestors, and new children of created znodes.
  std::map<std::string, PastChange> neighbours_;
  // The last write that left an ancestor of a target as an ephemeral, or with a lease.
  std::map<std::string, PastChange> ephemeral_parents_;
  bool has_begun_ = false;
  bool has_gap_ = false;
  bool has_churn_ = false;  // the range has changes that only --all would match
  std::string missing_;     // why a part of the range is unknown
};

}  // namespace topod::ctl
