// Groups the changes of several ensembles into events, each of which is one command of a client.
// Nothing in the history names a command, so the grouping is a proposal: it follows Vitess's locks
// and the contents of its records, and otherwise an author's runs of changes. The grouping is pure.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/history/changes.h"
#include "tools/ctl/history/selection.h"

namespace topod::ctl {

struct PlacedChange : PastChange {
  std::string ensemble;
  int64_t at_ms = 0;  // by the clock of the global ensemble
};

struct HistoryEvent {
  std::vector<size_t> changes;  // rising positions in the grouped list
  // "keyspace shop deleted: 3 ensembles, 41 records"; empty if the event has no Vitess record.
  std::string title;
  // Among the grouped changes, `selection` and `by` together match exactly those of this event.
  Selection selection;
  std::vector<std::string> by;
};

// The changes of each ensemble must be in their order. The events are sorted by their last change.
[[nodiscard]] std::vector<HistoryEvent> group_changes(const VitessRoots& roots,
                                                      const std::vector<PlacedChange>& changes);

// The time at which the command of this change may have begun to delete in the cells.
[[nodiscard]] int64_t command_start_ms(const PlacedChange& change);

}  // namespace topod::ctl
