// Merges the changes of several ensembles by their times, and passes them on as events.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "tools/ctl/history/events.h"
#include "tools/ctl/vitess/ensembles.h"

namespace topod::ctl {

// The ensembles whose changes a filter covers: those of the cells whose roots lie below its path,
// followed by the selected one.
[[nodiscard]] std::vector<std::string> ensembles_under(const Ensembles& ensembles,
                                                       const ChangeFilter& filter);

// The ensembles are read one after the other. A long history is passed on in several batches.
class EventMerger {
 public:
  using Batch =
      std::function<void(const std::vector<PlacedChange>&, const std::vector<HistoryEvent>&)>;
  EventMerger(VitessRoots roots, Batch take) : roots_(std::move(roots)), take_(std::move(take)) {}

  // The following changes belong to this ensemble, whose clock is ahead by `offset_ms`.
  void begin(const std::string& ensemble, int64_t offset_ms);
  void add(const PastChange& change);
  // Ends a batch at the last change, so that no event spans a gap in the history.
  void interrupt();
  void finish();

 private:
  void pass_on_until(int64_t at_ms);

  const VitessRoots roots_;
  const Batch take_;
  std::vector<std::deque<PlacedChange>> queues_;  // the last one is being read
  std::string ensemble_;
  int64_t offset_ms_ = 0;
  size_t bytes_ = 0;  // of the last queue
};

}  // namespace topod::ctl
