#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/finders.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::doctor {

namespace {

// A link that is back by then was only replaced.
constexpr int64_t kLinkReplacedMs = 1'000;
// Between what two servers write of the same thing.
constexpr int64_t kSameMomentMs = 1'000;

// A link that falls silent sooner than this after its handshake has never worked properly.
constexpr int64_t kShortLinkMs = 60'000;
// Between two such links, and after the last one.
constexpr int64_t kRelinkedWithinMs = 30'000;

bool tells_role(const Event& event) {
  return event.name == "leading" || event.name == "following" || event.name == "looking";
}

// A server notices a silent leader late. These events say how long ago the silence began.
int64_t true_start_of(const Event& event) { return event.at_ms - event.number("sinceMs"); }

// How long the link had been silent, if it was closed or replaced for that reason.
std::optional<int64_t> silence_before_ms(const Event& loss) {
  if (loss.number("silentMs") > 0) return std::min(loss.number("silentMs"), kDayMs);
  if (loss.number("replaced") != 0) return 0;
  // Records of version 0.1.0 have only the sentence.
  const std::vector<std::string> words = split<std::string>(loss.word("why"), ' ');
  if (words[0] == "replaced") return 0;
  if (words.size() != 6 || words[0] != "nothing") return std::nullopt;
  return std::clamp<int64_t>(parse_number(words[4]).value_or(0), 0, kDayMs);
}

// Null if another member has a link with this server.
const Event* last_loss_of(const std::vector<Record>& records, int64_t server) {
  const Event* last = nullptr;
  for (const Record& record : records) {
    bool is_stopping = false;
    for (const Event& event : record.events) {
      // A server that stops loses all the others.
      if (event.name == "stop" || event.name == "start") is_stopping = event.name == "stop";
      if (is_stopping || !event.name.starts_with("link.")) continue;
      if (event.number("member") != server) continue;
      if (last == nullptr || event.at_ms >= last->at_ms) last = &event;
    }
  }
  return last != nullptr && last->name == "link.lost" ? last : nullptr;
}

// The life of one process.
struct Run {
  const Event* start = nullptr;  // null: before the record begins
  const Event* stop = nullptr;
  const Event* fatal = nullptr;
  int64_t from_ms = 0;
  int64_t to_ms = 0;  // its last sign of life
};

std::vector<Run> runs_of(const Record& record) {
  std::vector<Run> runs = {{.from_ms = record.since_ms, .to_ms = record.since_ms}};
  bool is_first_seen = false;
  for (const Event& event : record.events) {
    if (event.name == "start") runs.push_back({&event, nullptr, nullptr, event.at_ms, event.at_ms});
    if (event.name == "stop") runs.back().stop = &event;
    if (event.name == "fatal") runs.back().fatal = &event;
    // Other lines may be of the next process, which writes some before it has started.
    if (tells_role(event) || event.name.starts_with("link.") || event.name == "stop" ||
        event.name == "fatal") {
      runs.back().to_ms = event.at_ms;
      is_first_seen = is_first_seen || runs.size() == 1;
    }
  }
  size_t in = 0;
  for (const Minute& minute : record.minutes) {
    while (in + 1 < runs.size() && minute.to_ms > runs[in + 1].from_ms) ++in;
    runs[in].to_ms = std::max(runs[in].to_ms, minute.to_ms);
    is_first_seen = is_first_seen || in == 0;
  }
  if (!is_first_seen) runs.erase(runs.begin());
  return runs;
}

struct Interval {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  std::string why = {};
  int64_t replaced = 0;  // by the leader with whom it ended

  [[nodiscard]] bool has(int64_t at_ms) const { return from_ms <= at_ms && at_ms <= to_ms; }
  [[nodiscard]] int64_t length_ms() const { return to_ms - from_ms; }
  [[nodiscard]] int64_t middle_ms() const { return from_ms + length_ms() / 2; }
};

// They follow each other.
bool any_has(const std::vector<Interval>& intervals, int64_t at_ms) {
  const auto found =
      std::partition_point(intervals.begin(), intervals.end(),
                           [at_ms](const Interval& one) { return one.to_ms < at_ms; });
  return found != intervals.end() && found->has(at_ms);
}

// That something is so, or is so no more, from then on.
struct Signal {
  int64_t at_ms = 0;
  bool holds = false;
  std::string why = {};
  int64_t replaced = 0;  // the leader before a new one
};

// While it held in these runs; each begins without it. A server may have had thousands.
std::vector<Interval> intervals_of(std::vector<Signal> signals, const std::vector<Run>& runs) {
  std::stable_sort(signals.begin(), signals.end(),
                   [](const Signal& a, const Signal& b) { return a.at_ms < b.at_ms; });
  std::vector<Interval> intervals;
  auto signal = signals.begin();
  for (const Run& run : runs) {
    bool holds = false;
    for (; signal != signals.end() && signal->at_ms <= run.to_ms; ++signal) {
      if (signal->at_ms < run.from_ms) continue;
      if (signal->holds && !holds) intervals.push_back({signal->at_ms, run.to_ms, signal->why});
      if (!signal->holds && holds) {
        intervals.back().to_ms = signal->at_ms;
        intervals.back().replaced = signal->replaced;
      }
      holds = signal->holds;
    }
  }
  return intervals;
}

// That it serves under a leader, or that it does not.
std::vector<Signal> signals_of_leader(const Record& record, bool has_one) {
  std::vector<Signal> signals;
  // A role is logged a moment late, and must not seem to end an outage that began just after it.
  int64_t served_ms = 0;
  for (const Event& event : record.events) {
    if (event.name == "start") signals.push_back({event.at_ms, !has_one, "it had just started"});
    if (event.name.starts_with("outage.")) {
      signals.push_back({std::max(true_start_of(event), served_ms), !has_one,
                         "its leader or its quorum was lost"});
    }
    if (event.name == "outage.ended") signals.push_back({event.at_ms, has_one});
    if (!tells_role(event)) continue;
    if (event.holds("serving")) served_ms = event.at_ms;
    signals.push_back({event.at_ms, event.holds("serving") == has_one, event.word("why"),
                       event.number("previous")});
  }
  // Of many events some are left out, and the record may begin long after the last one.
  for (const Minute& minute : record.minutes) {
    const int64_t length_ms = minute.to_ms - minute.from_ms;
    if (length_ms <= 2 * kSameMomentMs) continue;
    const int64_t at_ms = minute.from_ms + kSameMomentMs;
    if (minute.role == "standalone" || (minute.no_leader_ms == 0 && minute.role != "looking")) {
      signals.push_back({at_ms, has_one});
    } else if (minute.no_leader_ms + kSameMomentMs / 2 > length_ms) {
      signals.push_back({at_ms, !has_one, "an election was in progress"});
    }
  }
  return signals;
}

// A process that stands still serves nobody, although its role does not change.
std::vector<Interval> without_pauses(const std::vector<Interval>& served, const Record& record) {
  std::vector<Interval> rest;
  auto event = record.events.begin();
  for (Interval interval : served) {
    for (; event != record.events.end(); ++event) {
      if (event->name != "paused" || event->at_ms <= interval.from_ms) continue;
      const int64_t paused_ms = event->at_ms - event->number("ms");
      if (paused_ms >= interval.to_ms) break;
      if (paused_ms > interval.from_ms) rest.push_back({interval.from_ms, paused_ms});
      interval.from_ms = event->at_ms;
    }
    if (interval.from_ms <= interval.to_ms) rest.push_back(std::move(interval));
  }
  return rest;
}

bool names(const Event& change, int64_t member) {
  const std::vector<std::string> ids = split<std::string>(change.word("members"), ',');
  return std::find(ids.begin(), ids.end(), std::to_string(member)) != ids.end();
}

// By member: that there is no link with it.
std::map<int64_t, std::vector<Signal>> signals_of_links(const Record& record) {
  std::map<int64_t, std::vector<Signal>> by_member;
  const Event* members = nullptr;
  for (const Event& event : record.events) {
    const int64_t member = event.number("member");
    if (event.name == "link.made") by_member[member].push_back({event.at_ms, false});
    if (event.name == "link.lost" && (members == nullptr || names(*members, member))) {
      by_member[member].push_back({event.at_ms, true, event.word("why")});
    }
    if (event.name != "members.changed") continue;
    members = &event;
    for (auto& [other, signals] : by_member) {
      if (!names(event, other)) signals.push_back({event.at_ms, false});
    }
  }
  for (const Minute& minute : record.minutes) {
    for (const int64_t member : minute.linked) by_member[member].push_back({minute.to_ms, false});
  }
  return by_member;
}

// One server through time.
struct Life {
  const Record* record = nullptr;
  std::vector<Run> runs;
  std::vector<Interval> served;
  std::vector<Interval> waited;                       // it ran without a leader
  std::map<int64_t, std::vector<Interval>> unlinked;  // by member
};

class Absences : RecordedFindings {
 public:
  explicit Absences(const std::vector<Record>& records)
      : records_(records), end_ms_(end_of(records)), members_(records.size()) {}

  std::vector<Finding> run() {
    for (const Record& record : records_) {
      if (record.is_told) lives_.push_back(life_of(record));
      if (!record.is_told && !record.silent.empty()) add_silent(record, record.silent);
    }
    for (const Life& life : lives_) {
      if (life.runs.empty()) continue;
      find_ends(life);
      find_lost_links(life);
      find_unstable_links(*life.record);
      find_waiting(life);
    }
    find_no_leader();
    find_new_leaders();
    return std::move(findings_);
  }

 private:
  [[nodiscard]] bool reaches_end(const Interval& interval) const {
    return interval.to_ms + kSameMomentMs >= end_ms_;
  }

  // When a server ended, the others tell: they lost it then.
  void find_ends_of_runs(const Record& record, std::vector<Run>& runs) const {
    std::set<int64_t> lost_ms;
    for (const Record& other : records_) {
      for (const Event& event : other.events) {
        if (event.number("member") != record.server) continue;
        if (event.name == "link.lost") lost_ms.insert(event.at_ms);
        if (event.name == "leader.suspected") lost_ms.insert(true_start_of(event));
      }
    }
    for (size_t i = 0; i < runs.size(); ++i) {
      Run& run = runs[i];
      const bool is_last = i + 1 == runs.size();
      // It would have written again within a minute.
      const int64_t latest_ms =
          std::min(is_last ? end_ms_ : runs[i + 1].from_ms, run.to_ms + kMinuteMs);
      const auto lost = lost_ms.lower_bound(run.to_ms);
      if (const Event* last_words = run.fatal != nullptr ? run.fatal : run.stop) {
        run.to_ms = last_words->at_ms;
      } else if (is_last && record.runs) {
        run.to_ms = end_ms_;
      } else if (lost != lost_ms.end() && *lost <= latest_ms) {
        run.to_ms = *lost;
      }
    }
  }

  Life life_of(const Record& record) {
    Life life{&record, runs_of(record), {}, {}, {}};
    find_ends_of_runs(record, life.runs);
    life.served = without_pauses(intervals_of(signals_of_leader(record, true), life.runs), record);
    life.waited = intervals_of(signals_of_leader(record, false), life.runs);
    for (auto& [member, signals] : signals_of_links(record)) {
      life.unlinked[member] = intervals_of(std::move(signals), life.runs);
    }
    // Files do not say who else there is.
    if (record.address.empty()) members_ = std::max(members_, life.unlinked.size() + 1);
    return life;
  }

  void add_silent(const Record& record, const std::string& why) {
    const Event* loss = last_loss_of(records_, record.server);
    const int64_t from_ms =
        loss == nullptr ? 0 : loss->at_ms - silence_before_ms(*loss).value_or(0);
    add_past(Cause::kServerSilent, record, from_ms, end_ms_, {{"why", why}}).is_over = false;
  }

  void find_ends(const Life& life) {
    const Record& record = *life.record;
    if (const Event* first = life.runs.front().start) find_unrecorded_end(record, *first);
    for (size_t i = 0; i < life.runs.size(); ++i) {
      const Run& run = life.runs[i];
      const bool is_last = i + 1 == life.runs.size();
      if (is_last && record.runs) return;
      const int64_t to_ms = is_last ? end_ms_ : life.runs[i + 1].from_ms;
      const Json down = {{"downMs", to_ms - run.to_ms}, {"times", 1}};
      if (run.fatal != nullptr) {
        add_past(Cause::kServerDiedFatal, record, run.to_ms, to_ms,
                 {{"downMs", to_ms - run.to_ms}, {"times", 1}, {"why", run.fatal->word("why")}})
            .is_over = !is_last;
      } else if (!is_last) {
        add_past(run.stop ? Cause::kServerStopped : Cause::kServerDied, record, run.to_ms, to_ms,
                 down);
      } else if (run.stop != nullptr) {
        add_past(Cause::kServerStoppedStill, record, run.to_ms, to_ms).is_over = false;
      } else if (!record.silent.empty() || lost_at(records_, record.server) >= record.until_ms) {
        add_silent(record,
                   record.silent.empty()
                       ? "its flight recorder ends, and the other members lost contact with it"
                       : record.silent);
      } else {
        add_past(Cause::kRecordShortEnds, record, record.until_ms, record.until_ms);
      }
    }
  }

  // Its record begins with a start, but the others knew it before.
  void find_unrecorded_end(const Record& record, const Event& start) {
    std::optional<int64_t> lost_ms;
    for (const Life& other : lives_) {
      const auto unlinked = other.unlinked.find(record.server);
      if (unlinked == other.unlinked.end()) continue;
      for (const Interval& interval : unlinked->second) {
        if (!interval.has(start.at_ms)) continue;
        lost_ms = std::min(lost_ms.value_or(interval.from_ms), interval.from_ms);
      }
    }
    if (!lost_ms) return;
    add_past(start.holds("new") ? Cause::kServerRestartedEmpty : Cause::kServerRestarted, record,
             *lost_ms, start.at_ms);
  }

  void find_lost_links(const Life& life) {
    for (const auto& [member, intervals] : life.unlinked) {
      const auto [a, b] = std::minmax(life.record->server, member);
      const bool is_member =
          life.record->address.empty() ||
          std::any_of(records_.begin(), records_.end(),
                      [id = member](const auto& one) { return one.server == id; });
      for (const Interval& interval : intervals) {
        if (interval.length_ms() < kLinkReplacedMs && !reaches_end(interval)) continue;
        // A guest may go for good.
        const bool has_left = reaches_end(interval) && !is_member;
        Finding& finding = add_past(
            Cause::kLinkLostRecorded, fmt::format("servers {} and {}", a, b), interval.from_ms,
            has_left ? interval.from_ms : interval.to_ms, {{"why", interval.why}});
        finding.servers = {a, b};
        finding.is_over = has_left || !reaches_end(interval);
      }
    }
  }

  // Handshakes and pings pass, but then the link falls silent, at least twice in a row. That is how
  // a path that drops large packets looks.
  void find_unstable_links(const Record& record) {
    struct Link {
      int64_t made_ms = 0;
      int64_t silenced_ms = 0;  // when the link before this one was lost that way
      int64_t longest_ms = 0;   // of the links that were lost that way
    };
    std::map<int64_t, Link> links;
    for (const Event& event : record.events) {
      if (event.name == "start") links.clear();
      if (!event.name.starts_with("link.")) continue;
      const int64_t member = event.number("member");
      Link& link = links[member];
      if (event.name == "link.made") {
        link.made_ms = event.at_ms;
        continue;
      }
      const bool fell_silent = silence_before_ms(event).has_value();
      const int64_t before_ms = std::exchange(link.silenced_ms, fell_silent ? event.at_ms : 0);
      const int64_t lasted_ms = event.at_ms - link.made_ms;
      if (!fell_silent || link.made_ms - before_ms > kRelinkedWithinMs ||
          lasted_ms < kLinkReplacedMs || lasted_ms > kShortLinkMs) {
        continue;
      }
      const auto [a, b] = std::minmax(record.server, member);
      Finding& finding = add_past(Cause::kLinkUnstable, fmt::format("servers {} and {}", a, b),
                                  before_ms, event.at_ms, {{"lastedMs", lasted_ms}});
      finding.servers = {a, b};
      link.longest_ms = std::max(link.longest_ms, lasted_ms);
      finding.is_over = end_ms_ - event.at_ms > link.longest_ms + kRelinkedWithinMs / 3;
    }
  }

  void find_waiting(const Life& life) {
    for (const Interval& wait : life.waited) {
      // Members that begin together wait for the last of them.
      if (wait.length_ms() < kElectionMs || wait.from_ms == life.runs.front().from_ms) continue;
      const auto is_lost = [&](const auto& link) { return any_has(link.second, wait.middle_ms()); };
      const auto lost = std::count_if(life.unlinked.begin(), life.unlinked.end(), is_lost);
      const bool has_link = std::ranges::any_of(records_, [&](const Record& other) {
        const auto link = life.unlinked.find(other.server);
        return link != life.unlinked.end() && !is_lost(*link);
      });
      const bool is_cut_off = lost > 0 && static_cast<size_t>(lost) + 1 >= members_ && !has_link;
      Finding& finding =
          is_cut_off ? add_past(Cause::kServerCutOffRecorded, *life.record, wait.from_ms,
                                wait.to_ms, {{"cutMs", wait.length_ms()}})
                     : add_past(Cause::kServerWaitsRecorded, *life.record, wait.from_ms, wait.to_ms,
                                {{"noLeaderMs", wait.length_ms()}, {"why", wait.why}});
      finding.is_over = !reaches_end(wait);
      // What has driven out a leader makes its followers wait for the next.
      if (!is_cut_off && wait.replaced != 0) finding.blames = {life.record->server, wait.replaced};
    }
  }

  void find_no_leader() {
    if (members_ < 2) return;
    std::vector<Interval> served;
    for (const Life& life : lives_)
      served.insert(served.end(), life.served.begin(), life.served.end());
    if (served.empty()) return;
    std::sort(served.begin(), served.end(),
              [](const Interval& a, const Interval& b) { return a.from_ms < b.from_ms; });
    served.push_back({end_ms_, end_ms_});
    int64_t until_ms = served.front().to_ms;
    for (const Interval& next : served) {
      if (next.from_ms - until_ms >= kElectionMs) add_no_leader({until_ms, next.from_ms});
      until_ms = std::max(until_ms, next.to_ms);
    }
  }

  // That there was none only a majority can tell.
  void add_no_leader(const Interval& gap) {
    size_t telling = 0;
    size_t running = 0;
    for (const Life& life : lives_) {
      const Record& record = *life.record;
      const bool tells = record.since_ms <= gap.from_ms &&
                         (record.until_ms >= gap.middle_ms() || !record.silent.empty());
      telling += tells ? 1U : 0U;
      running += any_has(life.waited, gap.middle_ms()) ? 1U : 0U;
    }
    if (2 * telling > members_) {
      add_past(Cause::kQuorumLost, kEnsemble, gap.from_ms, gap.to_ms,
               {{"noLeaderMs", gap.length_ms()}})
          .is_over = !reaches_end(gap);
    } else if (running > 0 && std::ranges::all_of(
                                  records_, [](const Record& one) { return one.untold.empty(); })) {
      // A member whose record could not be read may have had a leader.
      add_past(Cause::kQuorumUnseen, kEnsemble, gap.from_ms, gap.to_ms,
               {{"running", running}, {"members", members_}})
          .is_over = !reaches_end(gap);
    }
  }

  // The outage that the leader of this epoch ended. A member that was cut off reports a longer one
  // than the ensemble had, so the shortest counts.
  [[nodiscard]] std::optional<Interval> pause_before(int64_t epoch, int64_t elected_ms) const {
    std::optional<Interval> pause;
    const auto [first, last] = outage_ends_.equal_range(epoch);
    for (auto found = first; found != last; ++found) {
      const Event& end = *found->second;
      const Interval outage{true_start_of(end), true_start_of(end) + end.number("ms")};
      if (std::abs(end.at_ms - elected_ms) > kSameMomentMs) continue;
      if (!pause || outage.length_ms() < pause->length_ms()) pause = outage;
    }
    return pause;
  }

  // Followers tell of it too, and the leader may be silent by now.
  void find_new_leaders() {
    std::map<int64_t, const Event*> first_of_epoch;
    for (const Record& record : records_) {
      for (const Event& event : record.events) {
        if (event.name == "outage.ended") outage_ends_.emplace(event.number("epoch"), &event);
        if (!tells_role(event) || !event.holds("serving")) continue;
        const Event*& first = first_of_epoch[event.number("epoch")];
        if (first == nullptr || event.at_ms < first->at_ms) first = &event;
      }
    }
    int64_t before = 0;
    for (const auto& [epoch, event] : first_of_epoch) {
      const int64_t leader = event->number("leader");
      const int64_t previous = before != 0 ? before : event->number("previous");
      before = leader;
      if (previous == 0) continue;
      const auto record = std::find_if(records_.begin(), records_.end(),
                                       [&](const Record& one) { return one.server == leader; });
      Cause cause = previous == leader ? Cause::kLeaderChangedAgain : Cause::kLeaderChanged;
      Json numbers = {{"times", 1}, {"previous", previous}};
      int64_t from_ms = event->at_ms;
      // A longer pause is reported as a lost quorum.
      const auto pause = pause_before(epoch, event->at_ms);
      if (pause && pause->length_ms() < kElectionMs && previous != leader) {
        cause = Cause::kLeaderChangedPause;
        numbers = {{"pauseMs", pause->length_ms()}, {"times", 1}, {"previous", previous}};
        from_ms = pause->from_ms;
      }
      Finding& finding = add_past(
          cause, record == records_.end() ? fmt::format("server {}", leader) : name_of(*record),
          from_ms, event->at_ms, std::move(numbers));
      finding.servers = {leader};
      // Who leads again has not gone: it had lost too many of the others.
      if (previous != leader) finding.blames = {previous};
      for (const Record& other : records_) {
        if (previous == leader) finding.blames.push_back(other.server);
      }
    }
  }

  const std::vector<Record>& records_;
  const int64_t end_ms_;
  size_t members_;
  std::vector<Life> lives_;
  std::multimap<int64_t, const Event*> outage_ends_;  // by epoch
};

}  // namespace

std::string name_of(const Record& record) {
  if (record.server == 0 && !record.is_told) return record.address;
  return fmt::format("server {}{}", record.server,
                     record.address.empty() ? "" : " (" + record.address + ")");
}

std::optional<int64_t> lost_at(const std::vector<Record>& records, int64_t server) {
  const Event* loss = last_loss_of(records, server);
  return loss == nullptr ? std::nullopt : std::optional(loss->at_ms);
}

std::vector<Finding> find_absences(const std::vector<Record>& records) {
  return Absences(records).run();
}

}  // namespace topod::ctl::doctor
