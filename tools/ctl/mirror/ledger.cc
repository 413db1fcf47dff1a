#include "tools/ctl/mirror/ledger.h"

#include <algorithm>
#include <utility>

namespace topod::ctl {

namespace {
constexpr size_t kWarningsMax = 10;
}  // namespace

MirrorLedger::Entry* MirrorLedger::find(const std::string& relative) {
  const auto entry = entries_.find(relative);
  return entry == entries_.end() ? nullptr : &entry->second;
}

MirrorLedger::Entry& MirrorLedger::add(const std::string& relative) {
  Entry& entry = entries_[relative];
  entry.from_scan = entry.to_scan = scan_;
  return entry;
}

void MirrorLedger::forget(const std::string& relative) {
  mark_equal(relative);
  low_counters_.erase(relative);
  held_acls_.erase(relative);
  entries_.erase(relative);
}

bool MirrorLedger::has_below(const std::string& relative) const {
  const auto below = entries_.lower_bound(relative + "/");
  return below != entries_.end() && below->first.starts_with(relative + "/");
}

bool MirrorLedger::may_be_missing(const std::string& root) {
  const Entry* const entry = find(root);
  return (entry == nullptr || entry->may_be_reaped()) && !has_below(root);
}

void MirrorLedger::need_comparison(Entry& entry) {
  if (!entry.needs_comparison) ++uncompared_;
  entry.needs_comparison = true;
}

void MirrorLedger::set_state(const std::string& relative, State state) {
  Entry& entry = add(relative);
  if (entry.needs_comparison) --uncompared_;
  entry.needs_comparison = false;
  entry.state = state;
}

void MirrorLedger::mark_equal(const std::string& relative) {
  set_state(relative, State::kEqual);
  add(relative).denials = 0;
  different_.erase(relative);
}

void MirrorLedger::mark_different(const std::string& relative, const std::string& why) {
  set_state(relative, State::kDifferent);
  if (different_.insert_or_assign(relative, why).second) warn(why);
}

void MirrorLedger::mark_counter(const std::string& relative, const std::string& why) {
  if (why.empty()) {
    low_counters_.erase(relative);
  } else if (low_counters_.insert_or_assign(relative, why).second) {
    warn(why);
  }
}

const std::string& MirrorLedger::first_difference() const {
  return (different_.empty() ? low_counters_ : different_).begin()->second;
}

void MirrorLedger::queue_comparison(const std::string& relative) {
  need_comparison(add(relative));
  waiting_.insert(relative);
}

void MirrorLedger::retry(const std::string& relative) {
  queue_comparison(relative);
  is_round_complete_ = false;
}

void MirrorLedger::queue_counter(const std::string& relative) {
  Entry* const entry = find(relative);
  if (entry == nullptr) return;
  entry->has_had_children = true;
  waiting_counters_.insert(relative);
}

void MirrorLedger::queue_low_counters() {
  for (const auto& [relative, why] : low_counters_) waiting_counters_.insert(relative);
}

void MirrorLedger::release_acls(int64_t before_ms) {
  for (auto& [relative, held] : held_acls_) {
    if (held.since_ms >= before_ms || !entries_.at(relative).is_settled()) continue;
    held.is_due = true;
    queue_comparison(relative);
  }
}

bool MirrorLedger::has_acls_to_set() const {
  return std::ranges::any_of(held_acls_,
                             [&](const auto& held) { return !different_.contains(held.first); });
}

void MirrorLedger::note_client_write(const std::string& side, std::string path) {
  last_client_write_ = {client::monotonic_ms(), side, std::move(path)};
}

void MirrorLedger::warn(const std::string& what) {
  if (++warnings_ <= kWarningsMax) target_.console().warn(what);
}

void MirrorLedger::end_of_period() {
  if (warnings_ > kWarningsMax) {
    target_.console().warn("and " + std::to_string(warnings_ - kWarningsMax) + " more");
  }
  warnings_ = 0;
}

}  // namespace topod::ctl
