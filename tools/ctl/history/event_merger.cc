#include "tools/ctl/history/event_merger.h"

#include <algorithm>
#include <limits>
#include <set>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

// An ensemble's part of one batch holds about 100,000 small changes.
constexpr size_t kMergedBytesMax = size_t{64} * 1024 * 1024;

}  // namespace

std::vector<std::string> ensembles_under(const Ensembles& ensembles, const ChangeFilter& filter) {
  std::set<std::string> others;
  for (const VitessRoots::Root& root : ensembles.roots().all) {
    if (filter.recursive && ensembles.selected() == kGlobalEnsemble &&
        root.ensemble != kGlobalEnsemble && is_below(root.path, filter.path)) {
      others.insert(root.ensemble);
    }
  }
  std::vector<std::string> names(others.begin(), others.end());
  names.push_back(ensembles.selected());
  return names;
}

void EventMerger::begin(const std::string& ensemble, int64_t offset_ms) {
  queues_.emplace_back();
  ensemble_ = ensemble;
  offset_ms_ = offset_ms;
  bytes_ = 0;
}

void EventMerger::add(const PastChange& change) {
  if (bytes_ > kMergedBytesMax && queues_.back().back().zxid != change.zxid) interrupt();
  queues_.back().push_back({change, ensemble_, change.time_ms - offset_ms_});
  bytes_ += change.bytes();
}

void EventMerger::interrupt() {
  if (queues_.back().empty()) return;
  pass_on_until(std::ranges::max_element(queues_.back(), {}, &PlacedChange::at_ms)->at_ms);
  bytes_ = 0;
}

void EventMerger::finish() { pass_on_until(std::numeric_limits<int64_t>::max()); }

void EventMerger::pass_on_until(int64_t at_ms) {
  std::vector<PlacedChange> changes;
  while (true) {
    std::deque<PlacedChange>* next = nullptr;
    for (auto& queue : queues_) {
      if (queue.empty() || queue.front().at_ms > at_ms) continue;
      if (next == nullptr || queue.front().at_ms <= next->front().at_ms) next = &queue;
    }
    if (next == nullptr) break;
    changes.push_back(std::move(next->front()));
    next->pop_front();
  }
  take_(changes, group_changes(roots_, changes));
}

}  // namespace topod::ctl
