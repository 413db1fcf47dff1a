#include "tools/ctl/doctor/timeline.h"

#include <algorithm>
#include <set>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl::doctor {

namespace {

std::vector<Run> runs_of(const Record& record) {
  std::vector<Run> runs = {{.from_ms = record.since_ms, .to_ms = record.since_ms}};
  bool is_first_seen = false;
  for (const Event& event : record.events) {
    if (event.name == "start") runs.push_back({&event, nullptr, nullptr, event.at_ms, event.at_ms});
    if (event.name == "stop") runs.back().stop = &event;
    if (event.name == "fatal") runs.back().fatal = &event;
    // Other lines may belong to the next process, which writes some before it has started.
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

// A condition begins or ceases to hold at this time.
struct Signal {
  int64_t at_ms = 0;
  bool holds = false;
  std::string why = {};
  int64_t replaced = 0;  // A new leader has replaced this one.
};

// Returns the times in which the condition held. It does not hold at the start of a run.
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

// The condition is that the server serves under a leader, or else that it does not.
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
  // A server leaves out some of many events, and the record may begin long after the last one.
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

bool lists_member(const Event& change, int64_t member) {
  const std::vector<std::string> ids = split<std::string>(change.word("members"), ',');
  return std::find(ids.begin(), ids.end(), std::to_string(member)) != ids.end();
}

// Returns the signals for each other member. The condition is that there is no link with it.
std::map<int64_t, std::vector<Signal>> signals_of_links(const Record& record) {
  std::map<int64_t, std::vector<Signal>> by_member;
  const Event* members = nullptr;
  for (const Event& event : record.events) {
    const int64_t member = event.number("member");
    if (event.name == "link.made") by_member[member].push_back({event.at_ms, false});
    if (event.name == "link.lost" && (members == nullptr || lists_member(*members, member))) {
      by_member[member].push_back({event.at_ms, true, event.word("why")});
    }
    if (event.name != "members.changed") continue;
    members = &event;
    for (auto& [other, signals] : by_member) {
      if (!lists_member(event, other)) signals.push_back({event.at_ms, false});
    }
  }
  for (const Minute& minute : record.minutes) {
    for (const int64_t member : minute.linked) by_member[member].push_back({minute.to_ms, false});
  }
  return by_member;
}

// A process that has left no last words ended when the other members lost it.
void find_ends_of_runs(const std::vector<Record>& records, const Record& record,
                       std::vector<Run>& runs) {
  const int64_t end_ms = end_of(records);
  std::set<int64_t> lost_ms;
  for (const Record& other : records) {
    for (const Event& event : other.events) {
      if (event.number("member") != record.server) continue;
      if (event.name == "link.lost") lost_ms.insert(event.at_ms);
      if (event.name == "leader.suspected") lost_ms.insert(true_start_of(event));
    }
  }
  for (size_t i = 0; i < runs.size(); ++i) {
    Run& run = runs[i];
    const bool is_last = i + 1 == runs.size();
    // A running server would have written again within a minute.
    const int64_t latest_ms =
        std::min(is_last ? end_ms : runs[i + 1].from_ms, run.to_ms + kMinuteMs);
    const auto lost = lost_ms.lower_bound(run.to_ms);
    if (const Event* last_words = run.fatal != nullptr ? run.fatal : run.stop) {
      run.to_ms = last_words->at_ms;
    } else if (is_last && record.runs) {
      run.to_ms = end_ms;
    } else if (lost != lost_ms.end() && *lost <= latest_ms) {
      run.to_ms = *lost;
    }
  }
}

}  // namespace

bool tells_role(const Event& event) {
  return event.name == "leading" || event.name == "following" || event.name == "looking";
}

int64_t true_start_of(const Event& event) { return event.at_ms - event.number("sinceMs"); }

std::optional<int64_t> silence_before_ms(const Event& loss) {
  if (loss.number("silentMs") > 0) return std::min(loss.number("silentMs"), kDayMs);
  if (loss.number("replaced") != 0) return 0;
  // Records of version 0.1.0 have only the sentence.
  const std::vector<std::string> words = split<std::string>(loss.word("why"), ' ');
  if (words[0] == "replaced") return 0;
  if (words.size() != 6 || words[0] != "nothing") return std::nullopt;
  return std::clamp<int64_t>(parse_number(words[4]).value_or(0), 0, kDayMs);
}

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

bool any_has(const std::vector<Interval>& intervals, int64_t at_ms) {
  const auto found =
      std::partition_point(intervals.begin(), intervals.end(),
                           [at_ms](const Interval& one) { return one.to_ms < at_ms; });
  return found != intervals.end() && found->has(at_ms);
}

std::vector<Timeline> timelines_of(const std::vector<Record>& records) {
  std::vector<Timeline> timelines;
  for (const Record& record : records) {
    if (!record.is_told) continue;
    Timeline& timeline = timelines.emplace_back(&record, runs_of(record));
    std::vector<Run>& runs = timeline.runs;
    find_ends_of_runs(records, record, runs);
    timeline.served = without_pauses(intervals_of(signals_of_leader(record, true), runs), record);
    timeline.waited = intervals_of(signals_of_leader(record, false), runs);
    for (auto& [member, signals] : signals_of_links(record)) {
      timeline.unlinked[member] = intervals_of(std::move(signals), runs);
    }
  }
  return timelines;
}

}  // namespace topod::ctl::doctor
