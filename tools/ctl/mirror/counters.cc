#include "tools/ctl/mirror/counters.h"

#include <algorithm>
#include <utility>

#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

namespace {
constexpr size_t kCountersPerRead = 500;
constexpr int64_t kCounterPassMs = 1'000;
}  // namespace

Result<bool> MirrorCounters::step(int64_t complete_ms, std::optional<int64_t> polled_ms) {
  if (unread_.empty() && goals_.empty()) {
    if (client::monotonic_ms() < next_pass_ms_) return false;
    began_ms_ = client::monotonic_ms();
    next_pass_ms_ = began_ms_ + kCounterPassMs;
    const auto queued = std::exchange(ledger_.waiting_counters(), {});
    unread_.assign(queued.begin(), queued.end());
    due_ms_ = 0;
  }
  if (!unread_.empty()) {
    TRY(read_some(polled_ms));
  } else if (!goals_.empty()) {
    if (complete_ms < due_ms_) return false;
    Znodes* const target = TRY(to_.connected());
    TRY(to_.named(raiser_.step(*target, goals_)));
  }
  if (unread_.empty() && std::ranges::none_of(goals_, &CounterGoal::is_open)) end_pass();
  return true;
}

Result<void> MirrorCounters::read_some(std::optional<int64_t> polled_ms) {
  const auto first =
      unread_.end() - static_cast<ptrdiff_t>(std::min(unread_.size(), kCountersPerRead));
  const std::vector<std::string> batch(first, unread_.end());
  const auto stats = TRY(from_.stats(batch));
  std::vector<CounterReading> readings;
  std::vector<CounterGoal> goals;
  bool is_as_scanned = true;
  for (size_t i = 0; i < batch.size(); ++i) {
    const MirrorLedger::Entry* const entry = ledger_.find(batch[i]);
    const auto& stat = stats[i];
    if (entry == nullptr || !stat || is_left_out(*stat)) continue;
    if (polled_ms && entry->from_created != children_created(*stat)) {
      is_as_scanned = false;
      ledger_.note_client_write(from_.name(), from_.path_of(batch[i]));
    }
    readings.push_back({from_.path_of(batch[i]), *stat, entry->counter});
    goals.push_back(
        {.path = to_.path_of(batch[i]), .current = entry->counter, .czxid = entry->to_czxid});
  }
  Znodes* const source = TRY(from_.connected());
  TRY(from_.named(read_counters(*source, readings)));
  for (size_t i = 0; i < goals.size(); ++i) {
    goals_.emplace_back(std::move(goals[i])).next = readings[i].value;
  }
  due_ms_ = std::max(due_ms_, polled_ms && is_as_scanned ? *polled_ms : client::monotonic_ms() + 1);
  unread_.erase(first, unread_.end());
  return {};
}

void MirrorCounters::end_pass() {
  for (const CounterGoal& goal : std::exchange(goals_, {})) {
    const std::string relative = relative_to_root(to_.source().path, goal.path);
    MirrorLedger::Entry* const entry = ledger_.find(relative);
    // The counter is queued again when such a znode has been compared.
    if (entry == nullptr || !entry->is_settled()) continue;
    if (entry->to_czxid != goal.czxid) {
      ledger_.note_client_write(to_.name(), goal.path);
      ledger_.queue_comparison(relative);
      continue;
    }
    entry->counter = std::min(goal.current, goal.next);
    ledger_.mark_counter(relative,
                         goal.current < goal.next ? to_.name() + ": " + goal.low_text() : "");
  }
  finished_ms_ = began_ms_;
}

}  // namespace topod::ctl
