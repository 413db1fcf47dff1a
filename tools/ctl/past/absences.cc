#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "tools/ctl/past/finders.h"
#include "tools/ctl/past/moments.h"
#include "tools/ctl/text.h"

namespace topod::ctl::past {

namespace {

// An election is over by then, and clients were held meanwhile.
constexpr int64_t kElectionMs = 3'000;
// A link that is back by then was only replaced.
constexpr int64_t kLinkReplacedMs = 1'000;
// Between what two servers write of the same thing.
constexpr int64_t kSameMomentMs = 1'000;

bool tells_role(const Event& event) {
  return event.name == "leading" || event.name == "following" || event.name == "looking";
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

  [[nodiscard]] bool has(int64_t at_ms) const { return from_ms <= at_ms && at_ms <= to_ms; }
  [[nodiscard]] int64_t length_ms() const { return to_ms - from_ms; }
  [[nodiscard]] int64_t middle_ms() const { return from_ms + length_ms() / 2; }
};

bool any_has(const std::vector<Interval>& intervals, int64_t at_ms) {
  return std::any_of(intervals.begin(), intervals.end(),
                     [at_ms](const Interval& interval) { return interval.has(at_ms); });
}

// That something is so, or is so no more, from then on.
struct Signal {
  int64_t at_ms = 0;
  bool holds = false;
  std::string why = {};
};

// While it held, within `bounds`.
std::vector<Interval> intervals_of(std::vector<Signal> signals, const Interval& bounds) {
  std::erase_if(signals, [&](const Signal& signal) { return !bounds.has(signal.at_ms); });
  std::stable_sort(signals.begin(), signals.end(),
                   [](const Signal& a, const Signal& b) { return a.at_ms < b.at_ms; });
  std::vector<Interval> intervals;
  bool holds = false;
  for (const Signal& signal : signals) {
    if (signal.holds && !holds) intervals.push_back({signal.at_ms, bounds.to_ms, signal.why});
    if (!signal.holds && holds) intervals.back().to_ms = signal.at_ms;
    holds = signal.holds;
  }
  return intervals;
}

// Of many events some are left out, so minutes have a say too.
std::vector<Signal> signals_of_leader(const Record& record, const Run& run, bool has_one) {
  std::vector<Signal> signals;
  if (run.start != nullptr) signals.push_back({run.from_ms, !has_one, "it had just started"});
  for (const Minute& minute : record.minutes) {
    if (minute.to_ms <= run.from_ms) continue;
    const int64_t from_ms = std::max(minute.from_ms, run.from_ms);
    const bool is_alone = minute.role == "standalone";
    if (is_alone || (minute.no_leader_ms == 0 && minute.role != "looking")) {
      if (is_alone || from_ms > run.from_ms || !run.start) signals.push_back({from_ms, has_one});
    } else if (minute.no_leader_ms + kSameMomentMs > minute.to_ms - minute.from_ms &&
               minute.role == "looking") {
      signals.push_back({minute.to_ms, !has_one, "it looked for one"});
    }
  }
  for (const Event& event : record.events) {
    if (!tells_role(event)) continue;
    signals.push_back({event.at_ms, event.holds("serving") == has_one, event.word("why")});
  }
  return signals;
}

bool names(const Event& change, int64_t member) {
  const std::vector<std::string> ids = split(change.word("members"), ',');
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
      find_ends(life);
      find_lost_links(life);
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
  [[nodiscard]] int64_t end_ms_of(const Record& record, const Run& run, int64_t next_ms) const {
    if (run.fatal != nullptr) return run.fatal->at_ms;
    if (run.stop != nullptr) return run.stop->at_ms;
    std::optional<int64_t> lost_ms;
    for (const Record& other : records_) {
      for (const Event& event : other.events) {
        if (event.name != "link.lost" || event.number("member") != record.server) continue;
        // It would have written again within a minute.
        if (event.at_ms < run.to_ms || event.at_ms > std::min(next_ms, run.to_ms + kMinuteMs)) continue;
        lost_ms = std::min(lost_ms.value_or(event.at_ms), event.at_ms);
      }
    }
    return lost_ms.value_or(run.to_ms);
  }

  Life life_of(const Record& record) {
    Life life{&record, runs_of(record), {}, {}, {}};
    const auto links = signals_of_links(record);
    for (size_t i = 0; i < life.runs.size(); ++i) {
      Run& run = life.runs[i];
      const bool is_last = i + 1 == life.runs.size();
      run.to_ms = is_last && record.runs && run.stop == nullptr
                      ? end_ms_
                      : end_ms_of(record, run, is_last ? end_ms_ : life.runs[i + 1].from_ms);
      const auto gather = [&](std::vector<Signal> signals, std::vector<Interval>& all) {
        const auto more = intervals_of(std::move(signals), {run.from_ms, run.to_ms});
        all.insert(all.end(), more.begin(), more.end());
      };
      gather(signals_of_leader(record, run, true), life.served);
      gather(signals_of_leader(record, run, false), life.waited);
      for (const auto& [member, signals] : links) gather(signals, life.unlinked[member]);
    }
    // Files do not say who else there is.
    if (record.address.empty()) members_ = std::max(members_, links.size() + 1);
    return life;
  }

  void add_silent(const Record& record, const std::string& why) {
    const int64_t from_ms = lost_at(records_, record.server).value_or(0);
    add_past("server.silent", record, from_ms, end_ms_, {{"why", why}}).is_over = false;
  }

  void find_ends(const Life& life) {
    const Record& record = *life.record;
    if (life.runs.empty()) return;
    if (const Event* first = life.runs.front().start) find_unrecorded_end(record, *first);
    for (size_t i = 0; i < life.runs.size(); ++i) {
      const Run& run = life.runs[i];
      const bool is_last = i + 1 == life.runs.size();
      if (is_last && record.runs) return;
      const int64_t to_ms = is_last ? end_ms_ : life.runs[i + 1].from_ms;
      const Json down = {{"downMs", to_ms - run.to_ms}, {"times", 1}};
      if (run.fatal != nullptr) {
        add_past("server.died/fatal", record, run.to_ms, to_ms,
                 {{"downMs", to_ms - run.to_ms}, {"times", 1}, {"why", run.fatal->word("why")}})
            .is_over = !is_last;
      } else if (!is_last) {
        add_past(run.stop ? "server.stopped" : "server.died", record, run.to_ms, to_ms, down);
      } else if (run.stop != nullptr) {
        add_past("server.stopped/still", record, run.to_ms, to_ms).is_over = false;
      } else if (!record.silent.empty() || lost_at(records_, record.server) >= record.until_ms) {
        add_silent(record, record.silent.empty() ? "its record ends, and the others have lost it"
                                                 : record.silent);
      } else {
        add_past("record.short/ends", record, record.until_ms, record.until_ms);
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
    add_past(start.holds("new") ? "server.restarted/empty" : "server.restarted", record, *lost_ms,
             start.at_ms);
  }

  void find_lost_links(const Life& life) {
    for (const auto& [member, intervals] : life.unlinked) {
      const auto [a, b] = std::minmax(life.record->server, member);
      const bool is_member = life.record->address.empty() ||
                             std::any_of(records_.begin(), records_.end(),
                                         [id = member](const auto& one) { return one.server == id; });
      for (const Interval& interval : intervals) {
        if (interval.length_ms() < kLinkReplacedMs && !reaches_end(interval)) continue;
        // A guest may go for good.
        const bool has_left = reaches_end(interval) && !is_member;
        Finding& finding =
            add_past("link.lost/recorded", fmt::format("servers {} and {}", a, b), interval.from_ms,
                     has_left ? interval.from_ms : interval.to_ms, {{"why", interval.why}});
        finding.servers = {a, b};
        finding.is_over = has_left || !reaches_end(interval);
      }
    }
  }

  void find_waiting(const Life& life) {
    for (const Interval& wait : life.waited) {
      // Members that begin together wait for the last of them.
      if (wait.length_ms() < kElectionMs || wait.from_ms == life.runs.front().from_ms) continue;
      const auto is_lost = [&](const auto& link) { return any_has(link.second, wait.middle_ms()); };
      const auto lost = std::count_if(life.unlinked.begin(), life.unlinked.end(), is_lost);
      const bool is_cut_off = lost > 0 && static_cast<size_t>(lost) + 1 >= members_;
      Finding& finding = is_cut_off
                             ? add_past("server.cut_off/recorded", *life.record, wait.from_ms,
                                        wait.to_ms, {{"cutMs", wait.length_ms()}})
                             : add_past("server.waits/recorded", *life.record, wait.from_ms,
                                        wait.to_ms,
                                        {{"noLeaderMs", wait.length_ms()}, {"why", wait.why}});
      finding.is_over = !reaches_end(wait);
    }
  }

  void find_no_leader() {
    if (members_ < 2) return;
    std::vector<Interval> served;
    for (const Life& life : lives_) served.insert(served.end(), life.served.begin(), life.served.end());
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
      add_past("quorum.lost", kEnsemble, gap.from_ms, gap.to_ms, {{"noLeaderMs", gap.length_ms()}})
          .is_over = !reaches_end(gap);
    } else if (running > 0) {
      add_past("quorum.unseen", kEnsemble, gap.from_ms, gap.to_ms,
               {{"running", running}, {"members", members_}})
          .is_over = !reaches_end(gap);
    }
  }

  // Followers tell of it too, and the leader may be silent by now.
  void find_new_leaders() {
    std::map<int64_t, const Event*> first_of_epoch;
    for (const Record& record : records_) {
      for (const Event& event : record.events) {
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
      Finding& finding =
          add_past(previous == leader ? "leader.changed/again" : "leader.changed",
                   record == records_.end() ? fmt::format("server {}", leader) : name_of(*record),
                   event->at_ms, event->at_ms, {{"times", 1}, {"previous", previous}});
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
};

}  // namespace

std::string name_of(const Record& record) {
  if (record.server == 0 && !record.is_told) return record.address;
  return fmt::format("server {}{}", record.server,
                     record.address.empty() ? "" : " (" + record.address + ")");
}

std::optional<int64_t> lost_at(const std::vector<Record>& records, int64_t server) {
  const Event* last = nullptr;
  for (const Record& record : records) {
    bool is_stopping = false;
    for (const Event& event : record.events) {
      // Who stops loses all the others.
      if (event.name == "stop" || event.name == "start") is_stopping = event.name == "stop";
      if (is_stopping || !event.name.starts_with("link.")) continue;
      if (event.number("member") != server) continue;
      if (last == nullptr || event.at_ms >= last->at_ms) last = &event;
    }
  }
  if (last == nullptr || last->name != "link.lost") return std::nullopt;
  return last->at_ms;
}

std::vector<Finding> find_absences(const std::vector<Record>& records) {
  return Absences(records).run();
}

}  // namespace topod::ctl::past
