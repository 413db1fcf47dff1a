#include "tools/ctl/history/recent_changes.h"

#include <algorithm>
#include <utility>

#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

// A little more than an hour, so that a change which the page shows can still be undone from here.
constexpr int64_t kKeptChangesMs = 75 * 60'000;
constexpr size_t kKeptChangesBytesMax = size_t{256} * 1024 * 1024;

}  // namespace

Result<std::optional<Past>> read_changes(const Target& target, const std::string& data_dir,
                                         const ChangeFilter& filter, HistoryPoint since,
                                         ChangeSink& sink) {
  const HistorySource source = TRY(open_history(target, data_dir, {since}));
  ChangeTracker tracker(filter, since, sink);
  auto last = TRY(replay_since(source, since, tracker));
  return last;
}

Result<Zxid> RecentChanges::read(const Target& target, const ChangeFilter& filter,
                                 HistoryPoint since, ChangeSink& sink) {
  const bool is_recent = !since.is_time() || since.time_ms >= wall_ms() - kKeptChangesMs;
  if (present_ ? covers(since) || is_recent : is_recent) TRY(update(target));
  if (!present_ || !covers(since)) {
    const auto last = TRY(read_changes(target, "", filter, since, sink));
    return last ? last->tree.state.applied : Zxid();
  }
  if (since.is_before(begin_.zxid, begin_.time_ms)) sink.begins_late(begin_.time_ms, begin_.zxid);
  sink.resumed(begin_.time_ms, begin_.zxid);
  auto next_gap = gaps_.begin();
  const auto pass_gaps_before = [&](Zxid zxid) {
    for (; next_gap != gaps_.end() && next_gap->after < zxid; ++next_gap) {
      const Point end = next_gap->end;
      if (!since.is_before(end.zxid, end.time_ms)) continue;
      sink.gap(next_gap->why, next_gap->after);
      sink.resumed(end.time_ms, end.zxid);
    }
  };
  bool is_in_range = false;
  for (const PastChange& change : changes_) {
    is_in_range = is_in_range || since.is_before(change.zxid, change.time_ms);
    if (!is_in_range) continue;
    pass_gaps_before(change.zxid);
    sink.changed(change);
  }
  pass_gaps_before(HistoryPoint().zxid);
  return present_->tree.state.applied;
}

// A gap, a restore or a reverted disk breaks the continuation, and the tree is then replayed
// afresh.
Result<void> RecentChanges::update(const Target& target) {
  if (present_) {
    const HistoryPoint last{present_->tree.state.applied};
    const HistorySource source = TRY(open_history(target, "", {last, /*continues=*/true}));
    const bool is_ahead = source.is_current && last.zxid > source.log.applied;
    auto further = replay_further(source, std::move(*present_), *tracker_);
    present_.reset();
    if (further && !is_ahead) present_ = std::move(*further);
  }
  const HistoryPoint since{.time_ms = wall_ms() - kKeptChangesMs};
  if (!present_) {
    const HistorySource source = TRY(open_history(target, "", {since}));
    changes_.clear();
    bytes_ = 0;
    begin_ = {since.time_ms, Zxid()};
    is_whole_history_ = false;
    gaps_.clear();
    ChangeSink& sink = *this;
    tracker_ = std::make_unique<ChangeTracker>(ChangeFilter{"/", true}, since, sink);
    present_ = TRY(replay_since(source, since, *tracker_));
    // The first change tells from which zxid on the changes are complete.
    if (present_ && !is_whole_history_ && begin_.zxid == Zxid()) {
      begin_.zxid =
          changes_.empty() ? present_->tree.state.applied : Zxid(changes_.front().zxid.value() - 1);
    }
  }
  while (!changes_.empty() && changes_.front().time_ms < since.time_ms) forget_oldest();
  return {};
}

bool RecentChanges::covers(HistoryPoint since) const {
  return is_whole_history_ || !since.is_before(begin_.zxid, begin_.time_ms);
}

void RecentChanges::forget_oldest() {
  const PastChange& oldest = changes_.front();
  begin_ = {std::max(begin_.time_ms, oldest.time_ms), oldest.zxid};
  is_whole_history_ = false;
  bytes_ -= oldest.bytes();
  changes_.pop_front();
}

void RecentChanges::begins_late(int64_t time_ms, Zxid zxid) {
  begin_ = {time_ms, zxid};
  is_whole_history_ = true;
}

void RecentChanges::changed(const PastChange& change) {
  bytes_ += changes_.emplace_back(change).bytes();
  while (bytes_ > kKeptChangesBytesMax) forget_oldest();
}

void RecentChanges::gap(const Error& why, Zxid after) { gaps_.push_back({why, after}); }

void RecentChanges::resumed(int64_t time_ms, Zxid zxid) {
  for (Gap& one : gaps_) {
    if (one.end.zxid == Zxid()) one.end = {time_ms, zxid};
  }
}

}  // namespace topod::ctl
