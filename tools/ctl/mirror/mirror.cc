#include "tools/ctl/mirror/mirror.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr int64_t kLookEveryMs = 60'000;
constexpr int64_t kPollEveryMs = 5'000;
// A look takes at most this part of the time.
constexpr int64_t kLookShare = 10;
constexpr size_t kLookedAtOnce = 500;
// Beyond so many events a look finds the changes as well, with less memory.
constexpr size_t kHeardMax = 1'000'000;
// Numbers of sequential names are compared when nothing else waits, and after this time anyway.
constexpr int64_t kCountDelayMs = 5'000;

// The next of what is left to be looked at, but for those left out; in their place, what stands
// below them is left.
Result<std::vector<std::pair<std::string, Stat>>> look_at_some(MirrorSide& side,
                                                               std::vector<std::string>& left) {
  const auto first = left.end() - static_cast<ptrdiff_t>(std::min(left.size(), kLookedAtOnce));
  const std::vector<std::string> some(first, left.end());
  const auto found = TRY(side.children(some));
  left.erase(first, left.end());
  std::vector<std::pair<std::string, Stat>> seen;
  for (size_t i = 0; i < some.size(); ++i) {
    if (!found[i] || is_left_out(found[i]->stat)) continue;
    seen.emplace_back(some[i], found[i]->stat);
    for (const std::string& name : found[i]->names) {
      std::string child = some[i] + "/" + name;
      if (side.relative_of(side.path_of(child))) left.push_back(std::move(child));
    }
  }
  return seen;
}

}  // namespace

// ---- what is to be done ------------------------------------------------------------------------

Mirror::Mirror(Context& context, MirrorSide& from, MirrorSide& to, MirrorOptions options)
    : context_(context),
      from_(from),
      to_(to),
      options_(std::move(options)),
      ledger_(context),
      writer_(from, to, ledger_, options_.roots, options_.overwrite),
      counts_(from, to, ledger_, [this] {
        // Of every child that is counted there an event has come before that answer.
        if (const auto znodes = from_.connected()) hear(**znodes);
        return !is_watching_ || ledger_.waiting().empty() || is_count_overdue();
      }) {}

void Mirror::look() {
  left_in_from_ = options_.roots;
  ledger_.begin_look();
  look_began_ms_ = client::monotonic_ms();
}

void Mirror::compare() {
  ledger_.stats().differing = 0;
  for (auto& [relative, known] : ledger_.znodes()) {
    ledger_.need_look(known);
    ledger_.waiting().insert(relative);
  }
  left_in_to_ = options_.roots;
  look();
}

bool Mirror::is_done() { return !is_looking() && waiting() == 0 && ledger_.uncounted().empty(); }

Result<bool> Mirror::step() {
  if (is_following_) TRY(follow_events());
  TRY(to_.connected());
  if (round_.empty() && !ledger_.waiting().empty()) {
    round_.swap(ledger_.waiting());
    round_heard_ms_ = heard_until_ms();
    ledger_.begin_round();
  }
  is_looks_turn_ = !is_looks_turn_;
  Result<void> done;
  if (is_looking() && (is_looks_turn_ || round_.empty())) {
    done = left_in_to_.empty() ? look_at_from() : look_at_to();
  } else if (may_count()) {
    done = counts_.raise(is_watching_);
  } else if (!round_.empty()) {
    done = writer_.bring_some(round_);
    if (done) heard_ = 0;
    const bool is_complete = round_.empty() && ledger_.is_round_complete();
    if (is_complete && round_heard_ms_) complete_ms_ = *round_heard_ms_;
  } else {
    if (const auto until = heard_until_ms()) complete_ms_ = *until;
    return false;
  }
  if (!done) return tl::unexpected(done.error());
  return true;
}

std::optional<int64_t> Mirror::heard_until_ms() const {
  if (has_gap_ || !is_following_) return std::nullopt;
  return is_watching_ ? client::monotonic_ms() : looked_until_ms_;
}

std::optional<int64_t> Mirror::behind_ms() const {
  if (complete_ms_ == 0) return std::nullopt;
  return client::monotonic_ms() - complete_ms_;
}

// ---- what FROM says ----------------------------------------------------------------------------

Result<void> Mirror::follow_events() {
  const auto from = TRY(from_.connected());
  if (from_.sessions() != session_) TRY(begin_session(*from));
  if (from_.was_interrupted()) {
    has_gap_ = true;
    look();
  }
  hear(*from);
  if (!is_looking() && client::monotonic_ms() >= next_look_ms_) look();
  return {};
}

Result<void> Mirror::begin_session(Znodes& znodes) {
  has_gap_ = true;
  if (auto synced = znodes.sync(); !synced) return tl::unexpected(from_.named(synced.error()));
  TRY(must_not_have_lost_data(znodes));
  TRY(add_watches(znodes));
  session_ = from_.sessions();
  look();
  return {};
}

// A server that was set up anew would have us empty TO as well.
Result<void> Mirror::must_not_have_lost_data(Znodes& znodes) {
  const int64_t zxid = znodes.client().last_zxid().value();
  const std::string kept = "; nothing was removed from " + to_.name();
  if (zxid < writer_.newest_zxid()) {
    return failure(ExitCode::kFailed,
                   from_.name() + " has gone back from zxid " + hex_number(writer_.newest_zxid()) +
                       " to " + hex_number(zxid) + ": it has lost data or was restored" + kept);
  }
  const auto stats = TRY(from_.stats(options_.roots));
  for (size_t i = 0; i < stats.size(); ++i) {
    const std::string& root = options_.roots[i];
    const auto& stat = stats[i];
    if (!stat) {
      return failure(ExitCode::kNotFound,
                     from_.name() + ": there is no znode " + from_.path_of(root) + kept);
    }
    // The first time, what is known are the znodes of TO.
    const auto below = ledger_.znodes().lower_bound(root + "/");
    const bool had_some = below != ledger_.znodes().end() && below->first.starts_with(root + "/");
    if (session_ > 0 && had_some && !from_.has_any_below(root, *stat)) {
      return failure(ExitCode::kFailed, from_.name() + ": " + from_.path_of(root) +
                                            " is empty after reconnecting but was not before, so "
                                            "the source may have lost its data" +
                                            kept);
    }
  }
  return {};
}

Result<void> Mirror::add_watches(Znodes& znodes) {
  is_watching_ = false;
  if (options_.polls) return {};
  for (const std::string& root : options_.roots) {
    const auto added = znodes.client().add_watch(from_.path_of(root), true);
    if (!added && added.error().is(ErrorCode::kUnimplemented)) {
      if (session_ == 0) {
        context_.warn(from_.name() + " has no recursive watches: scanning everything every " +
                      std::to_string(options_.look_every_ms.value_or(kPollEveryMs) / 1'000) + " s");
      }
      return {};
    }
    if (!added) return tl::unexpected(from_.named(added.error()));
  }
  is_watching_ = true;
  return {};
}

void Mirror::wait(std::chrono::milliseconds time) {
  const auto from = from_.connected();
  if (!from || !is_watching_) return std::this_thread::sleep_for(time);
  if (const auto news = (*from)->client().next_news(time)) take(*news);
}

void Mirror::take(const client::WatchNews& news) {
  const auto relative = from_.relative_of(news.path);
  if (!relative) return;
  ++heard_;
  change_seen(*relative);
}

void Mirror::hear(Znodes& znodes) {
  while (const auto news = znodes.client().next_news(std::chrono::milliseconds(0))) take(*news);
  // TO takes nothing, and names that come and go would fill the memory.
  if (heard_ <= kHeardMax) return;
  heard_ = 0;
  ledger_.waiting().clear();
  has_gap_ = true;
  look();
}

void Mirror::change_seen(const std::string& relative) {
  ++ledger_.stats().seen;
  ledger_.stats().last_seen = from_.path_of(relative);
  ledger_.waiting().insert(relative);
}

// ---- looking through ---------------------------------------------------------------------------

Result<void> Mirror::look_at_from() {
  const auto seen = TRY(look_at_some(from_, left_in_from_));
  for (const auto& [relative, stat] : seen) {
    Known* known = ledger_.find(relative);
    if (known == nullptr) {
      change_seen(relative);
      continue;
    }
    known->found_in = ledger_.look();
    if (known->state != MirrorLedger::State::kBrought || known->must_look) {
      ledger_.waiting().insert(relative);  // perhaps it can be brought now
    } else if (known->from_mzxid != stat.mzxid || known->from_aversion != stat.aversion) {
      change_seen(relative);
    }
    if (std::exchange(known->from_cversion, stat.cversion) != stat.cversion) {
      ledger_.count(relative);
    }
  }
  if (left_in_from_.empty()) end_look();
  return {};
}

void Mirror::end_look() {
  for (const auto& [relative, known] : ledger_.znodes()) {
    if (known.found_in != ledger_.look()) ledger_.waiting().insert(relative);
  }
  has_gap_ = false;
  looked_until_ms_ = look_began_ms_;
  const int64_t now_ms = client::monotonic_ms();
  const int64_t usual = is_watching_ ? kLookEveryMs : kPollEveryMs;
  next_look_ms_ = std::max(look_began_ms_ + options_.look_every_ms.value_or(usual),
                           now_ms + (now_ms - look_began_ms_) * kLookShare);
}

Result<void> Mirror::look_at_to() {
  const auto seen = TRY(look_at_some(to_, left_in_to_));
  for (const auto& [relative, stat] : seen) {
    if (ledger_.find(relative) != nullptr) continue;
    ledger_.need_look(ledger_.found(relative));
    ledger_.waiting().insert(relative);
  }
  return {};
}

// ---- numbers of sequential names ---------------------------------------------------------------

// A child that is still to be created in TO counts there as well.
bool Mirror::may_count() {
  if (ledger_.uncounted().empty() || has_gap_ || is_looking()) return false;
  return round_.empty() || is_count_overdue();
}

bool Mirror::is_count_overdue() const {
  return client::monotonic_ms() > ledger_.uncounted_since_ms() + kCountDelayMs;
}

}  // namespace topod::ctl
