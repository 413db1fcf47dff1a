// Checks the flight recorders for times without a leader, and for changes of the leader.
#include <fmt/format.h>

#include <cstdlib>
#include <map>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// A file does not say which other members there are, so those that it has had links with count.
size_t recorded_members(const Examination& exam) {
  size_t members = exam.records.size();
  for (const Timeline& timeline : exam.timelines) {
    if (timeline.record->address.empty()) members = std::max(members, timeline.unlinked.size() + 1);
  }
  return members;
}

void check_waits(Examination& exam, const Timeline& timeline) {
  const Record& record = *timeline.record;
  for (const Interval& wait : timeline.waited) {
    // Members that start together wait for the last of them.
    if (wait.length_ms() < kElectionMs || wait.from_ms == timeline.runs.front().from_ms) continue;
    const auto is_lost = [&](const auto& link) { return any_has(link.second, wait.middle_ms()); };
    const auto lost = static_cast<size_t>(std::ranges::count_if(timeline.unlinked, is_lost));
    const bool has_link = std::ranges::any_of(exam.records, [&](const Record& other) {
      const auto link = timeline.unlinked.find(other.server);
      return link != timeline.unlinked.end() && !is_lost(*link);
    });
    const bool is_cut_off = lost > 0 && lost + 1 >= recorded_members(exam) && !has_link;
    Finding& finding =
        is_cut_off ? exam.add_past(Cause::kServerCutOffRecorded, record, wait.from_ms, wait.to_ms,
                                   {{"cutMs", wait.length_ms()}})
                   : exam.add_past(Cause::kServerWaitsRecorded, record, wait.from_ms, wait.to_ms,
                                   {{"noLeaderMs", wait.length_ms()}, {"why", wait.why}});
    finding.is_over = !exam.reaches_end(wait);
    // A fault that has deposed a leader also makes its followers wait for the next one.
    if (!is_cut_off && wait.replaced != 0) finding.blames = {record.server, wait.replaced};
  }
}

// Only the records of a majority can show that there was no leader.
void add_outage(Examination& exam, const Interval& gap) {
  const size_t members = recorded_members(exam);
  size_t telling = 0;
  size_t running = 0;
  for (const Timeline& timeline : exam.timelines) {
    const Record& record = *timeline.record;
    const bool tells = record.since_ms <= gap.from_ms &&
                       (record.until_ms >= gap.middle_ms() || !record.silent.empty());
    telling += tells ? 1U : 0U;
    running += any_has(timeline.waited, gap.middle_ms()) ? 1U : 0U;
  }
  // A member whose record could not be read may have had a leader.
  const auto is_read = [](const Record& one) { return one.untold.empty(); };
  if (2 * telling > members) {
    exam.add_past(Cause::kQuorumLost, kEnsemble, gap.from_ms, gap.to_ms,
                  {{"noLeaderMs", gap.length_ms()}})
        .is_over = !exam.reaches_end(gap);
  } else if (running > 0 && std::ranges::all_of(exam.records, is_read)) {
    exam.add_past(Cause::kQuorumUnseen, kEnsemble, gap.from_ms, gap.to_ms,
                  {{"running", running}, {"members", members}})
        .is_over = !exam.reaches_end(gap);
  }
}

void check_outages(Examination& exam) {
  std::vector<Interval> served;
  for (const Timeline& timeline : exam.timelines) served.append_range(timeline.served);
  if (served.empty() || recorded_members(exam) < 2) return;
  std::ranges::sort(served, {}, &Interval::from_ms);
  served.push_back({exam.end_ms, exam.end_ms});
  int64_t until_ms = served.front().to_ms;
  for (const Interval& next : served) {
    if (next.from_ms - until_ms >= kElectionMs) add_outage(exam, {until_ms, next.from_ms});
    until_ms = std::max(until_ms, next.to_ms);
  }
}

// The events of all members that belong to one epoch. The leader itself may be silent by now.
struct Election {
  const Event* first_role = nullptr;
  std::vector<const Event*> outage_ends;
};

// A member that was cut off reports a longer outage than the ensemble had, so the shortest counts.
std::optional<Interval> pause_before(const Election& election) {
  std::optional<Interval> pause;
  for (const Event* end : election.outage_ends) {
    const Interval outage{true_start_of(*end), true_start_of(*end) + end->number("ms")};
    if (std::abs(end->at_ms - election.first_role->at_ms) > kSameMomentMs) continue;
    if (!pause || outage.length_ms() < pause->length_ms()) pause = outage;
  }
  return pause;
}

void add_election(Examination& exam, const Election& election, int64_t previous) {
  const Event& event = *election.first_role;
  const int64_t leader = event.number("leader");
  Cause cause = previous == leader ? Cause::kLeaderChangedAgain : Cause::kLeaderChanged;
  Json numbers = {{"times", 1}, {"previous", previous}};
  int64_t from_ms = event.at_ms;
  // A longer pause is reported as a lost quorum.
  const auto pause = pause_before(election);
  if (pause && pause->length_ms() < kElectionMs && previous != leader) {
    cause = Cause::kLeaderChangedPause;
    numbers = {{"pauseMs", pause->length_ms()}, {"times", 1}, {"previous", previous}};
    from_ms = pause->from_ms;
  }
  const auto record = std::ranges::find(exam.records, leader, &Record::server);
  Finding& finding = exam.add_past(
      cause, record == exam.records.end() ? fmt::format("server {}", leader) : name_of(*record),
      from_ms, event.at_ms, std::move(numbers));
  finding.servers = {leader};
  // A leader that is elected again has not failed, but had lost too many of the others.
  if (previous != leader) finding.blames = {previous};
  for (const Record& other : exam.records) {
    if (previous == leader) finding.blames.push_back(other.server);
  }
}

void check_leader_changes(Examination& exam) {
  std::map<int64_t, Election> by_epoch;
  for (const Record& record : exam.records) {
    for (const Event& event : record.events) {
      if (event.name == "outage.ended")
        by_epoch[event.number("epoch")].outage_ends.push_back(&event);
      if (!tells_role(event) || !event.holds("serving")) continue;
      const Event*& first = by_epoch[event.number("epoch")].first_role;
      if (first == nullptr || event.at_ms < first->at_ms) first = &event;
    }
  }
  int64_t before = 0;
  for (const auto& [epoch, election] : by_epoch) {
    if (election.first_role == nullptr) continue;
    const int64_t previous = before != 0 ? before : election.first_role->number("previous");
    before = election.first_role->number("leader");
    if (previous != 0) add_election(exam, election, previous);
  }
}

}  // namespace

void check_elections(Examination& exam) {
  for (const Timeline& timeline : exam.timelines) check_waits(exam, timeline);
  check_outages(exam);
  check_leader_changes(exam);
}

}  // namespace topod::ctl::doctor
