// Takes back the changes of a range of zxids. Each of their znodes gets the version that it had
// before the first of them, provided that nobody else has changed it since.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/history/changes.h"
#include "tools/ctl/history/rollback.h"

namespace topod::ctl {

struct UndoRequest {
  ChangeFilter filter;
  Zxid first;
  Zxid last;  // included
  bool skips_changed = false;

  // The changes after this point must be read.
  [[nodiscard]] HistoryPoint since() const { return {Zxid(first.value() - 1)}; }
};

// The command line for this request, to be pasted into a shell.
[[nodiscard]] std::string undo_command_text(const Context& context, const UndoRequest& request,
                                            const std::string& data_dir);

struct UndoPlan : Rollback {
  struct LeftAlone {
    std::string path;
    std::string why;
  };
  std::vector<LeftAlone> conflicts;  // the plan must not be run
  std::vector<LeftAlone> skipped;
  std::vector<std::string> changed_paths;  // of the steps

  // Adds "conflicts" and "skipped", as arrays of objects with "path" and "why".
  void add_left_alone(Json& json) const;
  // Describes the first conflict; empty if there is none.
  [[nodiscard]] std::string conflict_text() const;
};

// Collects what the history says about the znodes of a request, in memory proportional to them.
class UndoTargets final : public ChangeSink {
 public:
  explicit UndoTargets(UndoRequest request) : request_(std::move(request)) {}

  void changed(const PastChange& change) override;
  void gap(const Error& why, Zxid after) override;
  void resumed(int64_t time_ms, Zxid zxid) override;

  // Compares the targets with the present znodes. `end` is the last zxid of the history, or 0 if
  // that ends with a gap. Fails if the history lacks a part of the range, or no change matches.
  [[nodiscard]] Result<UndoPlan> plan(Znodes& znodes, Zxid end) const;

 private:
  struct Target {
    Zxid first;
    Zxid last;
    std::shared_ptr<const ZnodeImage> before;  // the first of its changes
    std::shared_ptr<const ZnodeImage> after;   // the last of them
    std::optional<PastChange> later = {};      // the last change that is not to be undone
    bool is_interleaved = false;               // such a change lies between `first` and `last`
  };
  class Planner;

  [[nodiscard]] bool has_target_below(const std::string& path) const;

  const UndoRequest request_;
  std::map<std::string, Target> targets_;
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
