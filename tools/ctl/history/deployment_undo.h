// One undo in all ensembles that it concerns, for the command and for the web UI. Each ensemble's
// part is planned by UndoTargets. All parts are checked together before any of them is written.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "tools/ctl/history/events.h"
#include "tools/ctl/history/undo.h"

namespace topod::ctl {

// Passes an ensemble's changes to the sink. Returns the last zxid of its history, or 0 in a gap.
using ReadChanges = std::function<Result<Zxid>(const std::string& ensemble, const ChangeFilter&,
                                               HistoryPoint since, ChangeSink&)>;

struct DeploymentPlan {
  struct Part : UndoPlan {
    std::string ensemble;
    bool is_done = false;
  };
  std::vector<Part> parts;
  std::vector<LeftAlone> conflicts;
  RestoreVerdict verdict;                     // includes all skipped znodes
  std::string lock;                           // describes a lock that is in the way
  std::map<std::string, Failure> unfinished;  // the ensembles that are down, or whose part failed

  [[nodiscard]] bool is_empty() const;
  // The steps of all parts as one plan, without their values.
  [[nodiscard]] Rollback total() const;
  // Differs between two plans if a znode has changed in between, or a cell has come or gone.
  [[nodiscard]] std::string fingerprint() const;
  // Describes the first conflict; the text is empty if there is none.
  [[nodiscard]] std::string conflict_text() const;
  [[nodiscard]] std::vector<std::string> warnings() const;
};

class DeploymentUndo {
 public:
  struct Options {
    ChangeFilter filter;
    bool skips_changed = false;
    bool force = false;
  };
  DeploymentUndo(Ensembles& ensembles, ReadChanges read, Options options)
      : ensembles_(ensembles), read_(std::move(read)), options_(std::move(options)) {}

  // Reads the selected changes. For a global Vitess record, it also finds the changes that the same
  // command made in the cells which the selection leaves out.
  [[nodiscard]] Result<void> read(const Selection& selection);
  // Compares those changes with the present znodes. The function can be called again.
  [[nodiscard]] Result<DeploymentPlan> plan();
  // A failure says which ensembles are done. `again` tells the user how to repeat the undo.
  [[nodiscard]] Result<void> execute(DeploymentPlan& plan, const std::string& again);

 private:
  struct Targets final : UndoTargets {
    Targets(DeploymentUndo& owner, std::string name, UndoRequest request)
        : UndoTargets(std::move(request)), undo(owner), ensemble(std::move(name)) {}
    void changed(const PastChange& change) override;
    void gap(const Error& why, Zxid after) override;

    DeploymentUndo& undo;
    const std::string ensemble;
    Zxid end;
  };

  [[nodiscard]] UndoRequest request_in(const std::string& ensemble, ChangeFilter filter,
                                       std::vector<ZxidRange> ranges) const;
  [[nodiscard]] Result<void> read_part(const std::string& ensemble, UndoRequest request);
  [[nodiscard]] Result<void> read_companions(const VitessRoots::Root& root);
  [[nodiscard]] bool is_harmless_conflict(const Targets& targets, const std::string& path) const;

  Ensembles& ensembles_;
  const ReadChanges read_;
  const Options options_;
  std::list<Targets> parts_;
  std::map<std::string, Failure> unreached_;
  std::vector<PlacedChange> sources_;  // the selected global changes that have effects in the cells
  RecordEvidence evidence_;
};

}  // namespace topod::ctl
