#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/doctor/finders.h"

namespace topod::ctl::doctor {

namespace {

// These four are bounds of the servers' histograms.
constexpr int64_t kSlowFlushMs = 66;
constexpr int64_t kSlowRequestMs = 263;
constexpr int64_t kBelowAnyPauseMs = 525;
constexpr int64_t kStuckRequestMs = 1'049;
// Of few, the p99 is the slowest one, and any disk has such a one now and then.
constexpr int64_t kSlowFlushingMs = 1'000;
// The server logs shorter turns too, but they make no request slow.
constexpr int64_t kBusyLoopCpuMs = 250;
constexpr int64_t kRequestsToJudge = 100;
constexpr int64_t kManyExpired = 10;
constexpr int64_t kWritesForMean = 10;

bool is_slow(const Durations& requests) {
  return requests.p99_ms > (requests.count < kRequestsToJudge ? kStuckRequestMs : kSlowRequestMs);
}

double mean_write_ms(int64_t total_ms, int64_t count) {
  return static_cast<double>(total_ms) / static_cast<double>(std::max<int64_t>(count, 1));
}

bool is_new_secret(const Event& event) {
  return event.name == "keys.renewed" && event.json.contains("acceptsNext");
}

// When the peer secret was replaced without the steps of a rotation, unless a handshake has worked
// since. A second replacement is taken to undo the first.
std::optional<int64_t> secret_replaced_at(const Record& record) {
  std::optional<int64_t> replaced_ms;
  bool had_next = false;
  for (const Event& event : record.events) {
    if (event.name == "start" || event.name == "link.made") replaced_ms.reset();
    if (!is_new_secret(event)) continue;
    const bool has_next = event.holds("acceptsNext");
    const bool is_rotation = std::exchange(had_next, has_next) || has_next;
    replaced_ms = is_rotation || replaced_ms ? std::nullopt : std::optional(event.at_ms);
  }
  return replaced_ms;
}

class Ailments : RecordedFindings {
 public:
  explicit Ailments(const Record& record) : record_(record) {}

  std::vector<Finding> run() {
    for (const Event& event : record_.events) {
      if (event.name == "paused") pauses_.push_back(&event);
    }
    for (auto event = record_.events.begin(); event != record_.events.end(); ++event) judge(event);
    int64_t leader_before = 0;
    for (const Minute& minute : record_.minutes) {
      if (minute.is_starved()) add_starved(minute);
      judge_disk(minute);
      judge_mean_write(minute);
      judge_requests(minute, leader_before);
      judge_sessions(minute);
      leader_before = minute.leader;
    }
    if (record_.look && record_.look->is_starved()) add_starved(*record_.look);
    return std::move(findings_);
  }

 private:
  using EventAt = std::vector<Event>::const_iterator;

  Finding& add_at(Cause cause, const Event& event, Json numbers = Json::object()) {
    return add_past(cause, record_, event.at_ms, event.at_ms, std::move(numbers));
  }

  Finding& add_in(Cause cause, const Minute& minute, Json numbers) {
    Finding& finding = add_past(cause, record_, minute.from_ms, minute.to_ms, std::move(numbers));
    finding.is_by_minutes = true;
    return finding;
  }

  // From this event to the next one that ends it, or to the next start, which says it again.
  template <class Ends>
  Finding& add_until(Cause cause, EventAt event, Ends ends, Json numbers) {
    const auto end = std::find_if(event + 1, record_.events.end(), [&](const Event& later) {
      return ends(later) || later.name == "start";
    });
    const bool is_over = end != record_.events.end();
    Finding& finding = add_past(cause, record_, event->at_ms,
                                is_over ? end->at_ms : record_.until_ms, std::move(numbers));
    finding.is_over = is_over;
    return finding;
  }

  void judge(EventAt event) {
    const std::string& name = event->name;
    const int64_t ms = event->number("ms");
    const auto is = [](const char* wanted) {
      return [wanted](const Event& later) { return later.name == wanted; };
    };
    if (name == "paused") {
      add_past(Cause::kServerPaused, record_, event->at_ms - ms, event->at_ms,
               {{"pausedMs", ms}, {"times", 1}});
    } else if (name == "loop.busy") {
      judge_busy_loop(*event);
    } else if (name == "flush.slow") {
      judge_flush(*event);
    } else if (name == "disk.full") {
      const auto& look = record_.look;
      // The event that ends it may have been one of too many.
      add_until(Cause::kDiskFullRecorded, event, is("disk.space"), Json::object()).is_over |=
          look && look->from_ms > event->at_ms && look->free_bytes > kFreeProblemBytes;
    } else if (name == "memory.full") {
      add_until(Cause::kMemoryFullRecorded, event, is("memory.free"),
                {{"largestBytes", event->number("largestBytes")},
                 {"largest", event->word("largest")},
                 {"limitBytes", event->number("limitBytes")}});
    } else if (name == "member.refused" && event->number("member") != 0) {
      judge_refusal(event);
    } else if (name == "certificate.ends") {
      // What only ends soon has done no harm yet, and members tell it themselves.
      if (event->word("severity") != "error") return;
      add_until(Cause::kCertificateEndedRecorded, event, is("keys.renewed"),
                {{"text", event->text}, {"port", event->word("port")}});
    } else if (name == "start.failed") {
      judge_failed_start(event);
    } else if (name == "diverged" && event->number("droppedCommits") > 0) {
      add_until(Cause::kDivergedLost, event, is("start"), {{"dataDir", "its data directory"}});
    } else if (name == "diverged") {
      add_until(Cause::kDiverged, event, is("start"), Json::object());
    } else if (name == "damage" && !event->word("missing").empty()) {
      const bool is_remounted = event->number("remounted") > 0;
      add_until(is_remounted ? Cause::kDataRemovedMount : Cause::kDataRemovedRecorded, event,
                is("start"), Json::object());
    } else if (name == "damage") {
      add_at(Cause::kDataDamaged, *event, {{"text", event->text}});
    } else if (name == "clock.jumped") {
      add_at(Cause::kClockJumped, *event,
             {{"jumpMs", std::abs(ms)}, {"direction", ms > 0 ? "ahead" : "back"}, {"times", 1}});
    } else if (name == "config.read" && event->word("changed") != "nothing") {
      add_at(Cause::kConfigRead, *event, {{"changed", event->word("changed")}});
    } else if (name == "keys.renewed") {
      add_at(is_new_secret(*event) ? Cause::kKeysRenewedSecret : Cause::kKeysRenewed, *event);
    } else if (name == "members.changed") {
      add_past(Cause::kMembersChanged, kEnsemble, event->at_ms, event->at_ms,
               {{"members", event->word("members")}});
    }
  }

  // It lasts until the next attempt. A second process on the same data directory fails too, and
  // writes that into the file of the server that goes on running.
  void judge_failed_start(EventAt event) {
    const auto is_retry = [](const Event& later) { return later.name == "start.failed"; };
    Finding& finding = add_until(Cause::kStartFailed, event, is_retry,
                                 {{"why", event->word("why")}, {"times", 1}});
    const bool ran_later = !record_.minutes.empty() && record_.minutes.back().to_ms > event->at_ms;
    if (!finding.is_over && (record_.runs || ran_later)) {
      finding.to_ms = finding.from_ms;
      finding.is_over = true;
    }
  }

  // Who is refused and not known may be anybody who has found the port.
  void judge_refusal(EventAt event) {
    const int64_t member = event->number("member");
    const auto is_mended = [member](const Event& later) {
      return later.name == "members.changed" ||
             (later.name == "link.made" && later.number("member") == member);
    };
    add_until(Cause::kMembersRefuse, event, is_mended,
              {{"member", member}, {"why", event->word("why")}, {"remedy", ""}})
        .servers.push_back(member);
  }

  void judge_busy_loop(const Event& event) {
    if (event.number("cpuMs") < kBusyLoopCpuMs) return;
    const int64_t ms = event.number("ms");
    const std::string request = event.word("request");
    add_past(
        request == "unknown" ? Cause::kServerBusyUnknown : Cause::kServerBusy, record_,
        event.at_ms - ms, event.at_ms,
        {{"busyMs", ms}, {"times", 1}, {"request", request}, {"client", event.word("client")}});
  }

  struct Pauses {
    int64_t count = 0;
    int64_t ms = 0;
  };
  // Those that overlap this time, in their whole length.
  [[nodiscard]] Pauses pauses_in(int64_t from_ms, int64_t to_ms) const {
    Pauses sum;
    for (const Event* pause : pauses_) {
      const int64_t ms = std::clamp<int64_t>(pause->number("ms"), 0, kDayMs);
      if (pause->at_ms < from_ms || pause->at_ms - ms > to_ms) continue;
      ++sum.count;
      sum.ms += ms;
    }
    return sum;
  }

  // A paused process measures the pause as part of an fsync. The rest is the disk's.
  void judge_flush(const Event& event) {
    const int64_t from_ms = event.at_ms - event.number("ms");
    const Pauses paused = pauses_in(from_ms, event.at_ms);
    const int64_t ms = event.number("ms") - paused.ms;
    if (paused.count > 0 && ms < kSlowFlushingMs) return;
    add_past(Cause::kDiskSlow, record_, from_ms, event.at_ms, {{"flushMs", ms}}).is_over =
        !is_slow_since(event.at_ms);
    slow_flushes_.push_back(event.at_ms);
  }

  // Nothing has shown it to be quick again, and that was not long ago.
  [[nodiscard]] bool is_slow_since(int64_t at_ms) const {
    const auto& look = record_.look;
    if (!look || record_.until_ms - at_ms > kMinuteMs) return false;
    if (look->to_ms <= at_ms - 1) return true;
    if (look->flushes.count > 0) return look->flushes.p99_ms > kSlowFlushMs;
    return look->from_ms - at_ms < look->to_ms - look->from_ms;
  }

  [[nodiscard]] bool is_last(const Minute& minute) const {
    return record_.look && &minute == &record_.minutes.back();
  }

  void add_starved(const Minute& minute) {
    const double share = static_cast<double>(minute.stalled_ms) / 1'000 / minute.seconds();
    const Minute* look = record_.look_after(minute);
    add_in(Cause::kServerPausedOften, minute,
           {{"pausedMs", minute.stalled_ms}, {"percent", std::llround(100 * std::min(share, 1.0))}})
        .is_over = look == nullptr || 4 * look->stalled_ms < look->to_ms - look->from_ms;
  }

  // One burst of pipelined writes has a high mean too, so the writes must have been slow both in
  // the last five seconds and before them.
  void judge_mean_write(const Minute& minute) {
    const Minute* look = record_.look_after(minute);
    const bool has_look = look != nullptr && look->from_ms < minute.to_ms - 1;
    const int64_t count = minute.writes.count - (has_look ? look->writes.count : 0);
    const double mean_ms =
        mean_write_ms(minute.writing_ms - (has_look ? look->writing_ms : 0), count);
    if (count < kWritesForMean || mean_ms <= kAgreementWarningMs) return;
    Finding& finding = add_in(Cause::kRequestsSlowMean, minute,
                              {{"meanMs", std::llround(mean_ms)},
                               {"longestMs", minute.writes.max_ms},
                               {"kind", "writes"}});
    finding.blames = {record_.server, minute.leader};
    finding.is_over = look == nullptr ||
                      mean_write_ms(look->writing_ms, look->writes.count) <= kAgreementWarningMs;
  }

  void judge_disk(const Minute& minute) {
    const Durations& flushes = minute.flushes;
    if (flushes.p99_ms <= kSlowFlushMs || minute.flushing_ms < kSlowFlushingMs) return;
    const Pauses paused = pauses_in(minute.from_ms, minute.to_ms);
    // Stalls that were too short for an event of their own lengthen fsyncs too. A stall is only
    // measured from the tick that it delays, so it may have been twice as long.
    if (minute.flushing_ms < 2 * (minute.stalled_ms - paused.ms)) return;
    const int64_t rest_ms = minute.flushing_ms - paused.ms;
    if (flushes.p99_ms > kBelowAnyPauseMs && paused.count > 0) {
      // Each pause lengthens one flush. The p99 shows that if they are more than one in a hundred.
      const bool is_p99_a_pause = paused.count > flushes.count / 100;
      if (rest_ms < kSlowFlushingMs) return;
      if (is_p99_a_pause && rest_ms / std::max<int64_t>(flushes.count, 1) <= kSlowFlushMs) return;
    }
    // Events know the time better.
    if (std::any_of(slow_flushes_.begin(), slow_flushes_.end(), [&](int64_t at_ms) {
          return minute.from_ms <= at_ms && at_ms <= minute.to_ms;
        })) {
      return;
    }
    const int64_t longest_ms = std::min(flushes.max_ms, std::max(rest_ms, kBelowAnyPauseMs));
    // The minute may just have ended, and the next one is too short to be judged.
    add_in(Cause::kDiskSlow, minute, {{"flushMs", longest_ms}}).is_over =
        !record_.look || record_.until_ms - minute.to_ms > kMinuteMs ||
        record_.look->flushes.p99_ms <= kSlowFlushMs;
  }

  void judge_requests(const Minute& minute, int64_t leader_before) {
    if (!is_slow(minute.writes) && !is_slow(minute.reads)) return;
    const bool of_writes = is_slow(minute.writes);
    Finding& finding = add_in(Cause::kRequestsSlow, minute,
                              {{"longestMs", (of_writes ? minute.writes : minute.reads).max_ms},
                               {"kind", of_writes ? "writes" : "reads"}});
    finding.blames = {record_.server, minute.leader, leader_before};
    finding.is_over =
        !is_last(minute) || (!is_slow(record_.look->writes) && !is_slow(record_.look->reads));
  }

  void judge_sessions(const Minute& minute) {
    if (minute.expired >= kManyExpired) {
      Finding& finding = add_in(Cause::kSessionsLeft, minute, {{"count", minute.expired}});
      finding.where = kEnsemble;
      finding.servers.clear();
    }
  }

  const Record& record_;
  std::vector<const Event*> pauses_;
  std::vector<int64_t> slow_flushes_;  // when they ended
};

}  // namespace

std::vector<Finding> find_ailments(const Record& record) { return Ailments(record).run(); }

// Established connections outlast the change, so nothing else shows it before the next restart.
std::vector<Finding> find_changed_secrets(const std::vector<Record>& records) {
  std::vector<Finding> findings;
  const auto unchanged = std::ranges::find_if(records, [](const Record& record) {
    return record.runs && std::ranges::none_of(record.events, is_new_secret);
  });
  if (unchanged == records.end()) return findings;
  for (const Record& record : records) {
    const auto replaced_ms = secret_replaced_at(record);
    if (!replaced_ms || !record.runs) continue;
    Finding& finding = findings.emplace_back(
        finding_of(Cause::kSecretDiffers, name_of(record), {{"other", unchanged->server}}));
    finding.servers = {record.server};
    finding.from_ms = *replaced_ms;
    finding.to_ms = record.until_ms;
  }
  return findings;
}

}  // namespace topod::ctl::doctor
