#include "tools/ctl/mirror/mirror.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/keeper.h"

namespace topod::ctl {

namespace {

constexpr int64_t kScanEveryMs = 60'000;
constexpr int64_t kPollEveryMs = 5'000;
// The pause after a scan is at least so many times as long as the scan.
constexpr int64_t kScanPauseFactor = 10;
// Beyond so many queued events, a scan finds the changes with less memory.
constexpr size_t kQueuedEventsMax = 500'000;

}  // namespace

Mirror::Mirror(const Target& target, MirrorSide& from, MirrorSide& to, MirrorOptions options)
    : target_(target),
      from_(from),
      to_(to),
      options_(std::move(options)),
      ledger_(target),
      writer_(from, to, ledger_, options_.roots, options_.overwrite),
      scan_(from, to, ledger_, options_.roots),
      counters_(target, from, to, ledger_) {
  scan_.begin_target();
}

void Mirror::follow() {
  is_following_ = true;
  writer_.allow_writes();
}

Result<bool> Mirror::step() {
  const int64_t now_ms = client::monotonic_ms();
  if (is_following_) TRY(follow_events());
  TRY(to_.connect());
  if (round_.empty()) begin_round(now_ms);
  const bool has_work = !round_.empty() || scan_.is_running();
  if (!round_.empty()) TRY(writer_.copy_some(round_));
  events_ = 0;
  if (round_.empty() && ledger_.is_round_complete()) done_ = after_round_;
  if (scan_.is_running()) TRY(continue_scan());
  if (done_.complete_ms == 0 || scan_.is_running()) return has_work;
  const auto polled_ms = is_watching_ ? std::nullopt : std::optional(scanned_ms_);
  const int64_t finished_ms = counters_.finished_ms();
  const bool has_counted = TRY(counters_.step(done_.complete_ms, polled_ms));
  if (counters_.finished_ms() > finished_ms) {
    ledger_.release_acls(std::min(counters_.finished_ms(), done_.drained_ms));
  }
  return has_work || has_counted;
}

void Mirror::begin_round(int64_t now_ms) {
  round_.swap(ledger_.waiting());
  ledger_.begin_round();
  if (has_gap_) return;
  after_round_.complete_ms = is_watching_ ? now_ms : scanned_ms_;
  if (!scan_.is_running()) after_round_.drained_ms = now_ms;
}

std::optional<int64_t> Mirror::behind_ms() const {
  if (counters_.finished_ms() == 0) return std::nullopt;
  return client::monotonic_ms() - done_.complete_ms;
}

Omissions Mirror::omissions() {
  Omissions omissions{.ephemerals = scan_.ephemerals(), .loses_null = to_.is_keeper()};
  for (const auto& [relative, entry] : ledger_.znodes()) {
    if (entry.is_in_source && entry.from_version != entry.to_version) ++omissions.versions;
  }
  return omissions;
}

// ---- events ------------------------------------------------------------------------------------

Result<void> Mirror::follow_events() {
  Znodes* const source = TRY(from_.connect());
  if (from_.sessions() != session_) TRY(begin_session(*source));
  if (from_.was_interrupted()) scan_after_gap();
  // An interruption is reported only once it is over.
  TRY(from_.connected());
  while (const auto news = source->client().next_news(std::chrono::milliseconds(0))) take(*news);
  // While the target is unreachable, names that come and go would fill the memory.
  if (events_ > kQueuedEventsMax) {
    events_ = 0;
    ledger_.waiting().clear();
    after_round_ = done_;
    scan_after_gap();
  }
  if (!scan_.is_running() && client::monotonic_ms() >= next_scan_ms_) scan_source();
  return {};
}

Result<void> Mirror::begin_session(Znodes& znodes) {
  has_gap_ = true;
  const Zxid zxid = TRY(from_.sync());
  TRY(must_not_have_lost_data(zxid.value()));
  is_watching_ = false;
  if (!options_.polls) is_watching_ = TRY(from_.named(add_watches(znodes)));
  if (!options_.polls && !is_watching_ && session_ == 0) {
    target_.console().warn(from_.name() + " has no recursive watches: scanning everything every " +
                           std::to_string(options_.scan_every_ms.value_or(kPollEveryMs) / 1'000) +
                           " s");
  }
  session_ = from_.sessions();
  scan_after_gap();
  return {};
}

// A source that was set up anew would otherwise empty the target.
Result<void> Mirror::must_not_have_lost_data(int64_t zxid) {
  const std::string kept = "; nothing was removed from " + to_.name();
  if (zxid < writer_.newest_zxid()) {
    return failure(ExitCode::kFailed,
                   from_.name() + " has gone back from zxid " + hex_number(writer_.newest_zxid()) +
                       " to " + hex_number(zxid) + ": it has lost data or was restored" + kept);
  }
  const auto stats = TRY(from_.stats(options_.roots));
  const bool has_any = std::ranges::any_of(stats, &std::optional<Stat>::has_value);
  for (size_t i = 0; i < stats.size(); ++i) {
    const std::string& root = options_.roots[i];
    const auto& stat = stats[i];
    if (!stat && session_ > 0 && ledger_.may_be_missing(root)) continue;
    // A rollback has the paths of the first mirror, although one may have been reaped since.
    if (!stat && has_any && options_.overwrite && ledger_.find(root) == nullptr) {
      target_.console().warn("neither side has " + from_.path_of(root) +
                             ". It is mirrored once it exists");
      continue;
    }
    if (!stat) {
      return failure(ExitCode::kNotFound,
                     from_.name() + ": there is no znode " + from_.path_of(root) + kept);
    }
    // The first time, what is known are the znodes of TO.
    if (session_ > 0 && ledger_.has_below(root) && !from_.has_any_below(root, *stat)) {
      return failure(ExitCode::kFailed, from_.name() + ": " + from_.path_of(root) +
                                            " is empty after reconnecting but was not before, so "
                                            "the source may have lost its data" +
                                            kept);
    }
  }
  return {};
}

// Returns false if the server has no recursive watches.
Result<bool> Mirror::add_watches(Znodes& znodes) {
  if (!TRY(may_send(znodes, KeeperFeature::kPersistentWatches))) return false;
  for (const std::string& root : options_.roots) {
    const auto added = znodes.client().add_watch(from_.path_of(root), true);
    if (!added && added.error().is(ErrorCode::kUnimplemented)) return false;
    TRY(added);
  }
  return true;
}

void Mirror::wait(std::chrono::milliseconds time) {
  const auto from = from_.connected();
  if (!from || !is_watching_) return std::this_thread::sleep_for(time);
  if (const auto news = (*from)->client().next_news(time)) take(*news);
}

void Mirror::take(const client::WatchNews& news) {
  const auto relative = from_.relative_of(news.path);
  if (!relative) return;
  ++events_;
  ledger_.waiting().insert(*relative);
  if (news.type != EventType::kNodeCreated || relative->empty()) return;
  ledger_.queue_counter(relative_parent(*relative));
  // Even an ephemeral znode takes a sequence number, which the target would hand out again.
  if (has_sequential_name(news.path)) ledger_.note_client_write(from_.name(), news.path);
}

// ---- scans -------------------------------------------------------------------------------------

void Mirror::scan_source() {
  scan_.begin_source(is_watching_ && !has_gap_);
  scan_began_ms_ = client::monotonic_ms();
}

void Mirror::scan_after_gap() {
  has_gap_ = true;
  scan_source();
}

void Mirror::scan_both() {
  scan_source();
  scan_.begin_target();
}

void Mirror::compare() {
  ledger_.stats().differing = 0;
  for (const auto& [relative, entry] : ledger_.znodes()) ledger_.queue_comparison(relative);
  scan_both();
}

Result<void> Mirror::continue_scan() {
  const bool was_in_source = scan_.is_in_source();
  auto done = scan_.step();
  if (!was_in_source || scan_.is_in_source()) return done;
  has_gap_ = false;
  scanned_ms_ = scan_began_ms_;
  const int64_t now_ms = client::monotonic_ms();
  const int64_t usual = is_watching_ ? kScanEveryMs : kPollEveryMs;
  next_scan_ms_ = std::max(scan_began_ms_ + options_.scan_every_ms.value_or(usual),
                           now_ms + (now_ms - scan_began_ms_) * kScanPauseFactor);
  return done;
}

}  // namespace topod::ctl
