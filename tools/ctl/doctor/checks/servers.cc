// Checks whether each server runs and can be asked, and why it has stopped or stalled.
#include <cmath>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// The server logs shorter turns too, but they make no request slow.
constexpr int64_t kBusyLoopCpuMs = 250;

Cause cause_of_unasked(const Examination& exam, const MemberReport& report) {
  // The same CA and certificate work for another member, or are those of a healthy one.
  const auto has_valid_keys = [](const MemberReport& one) {
    return one.runs && std::ranges::none_of(one.metrics().certificates(), [](const auto& port) {
             return port.left_s() < 0 || port.ca_left_s() < 0;
           });
  };
  if (report.is_refused() && exam.any(has_valid_keys)) return Cause::kServerUnaskedOdd;
  if (report.is_unresolved()) return Cause::kServerUnaskedName;
  if (report.is_refused()) return Cause::kServerUnaskedRefused;
  if (report.needs_tls()) return Cause::kServerUnaskedTls;
  if (report.link != MemberReport::Link::kUp) return Cause::kServerUnasked;
  // The kernel accepts connections for a process that hangs.
  const bool is_blocked = !report.is_guess && report.is_closed();
  return is_blocked ? Cause::kServerUnaskedPort : Cause::kServerUnaskedLinked;
}

// Other checks explain a foreign server, and one that runs without serving.
void check_absence(Examination& exam, const MemberReport& report) {
  if (report.answers() || report.is_foreign || report.is_waiting()) return;
  const MemberReport::Machine& machine = report.machine;
  if (report.is_unknown()) {
    exam.add(cause_of_unasked(exam, report), report, {{"why", report.unreachable}});
  } else if (machine.log_command.empty()) {
    exam.add(Cause::kServerSilent, report, {{"why", report.unreachable}});
  } else {
    exam.add(Cause::kServerSilentHere, report,
             {{"why", report.unreachable},
              {"logs", machine.log_command},
              {"end", machine.unit_result.empty() ? "" : ": " + machine.unit_result}});
  }
}

void check_missing_parts(Examination& exam, const MemberReport& report) {
  const bool has_metrics = report.status.has_metrics();
  if (const std::string why = report.withheld(); !why.empty()) {
    exam.add(has_metrics ? Cause::kServerUnaskedLogin : Cause::kServerUnaskedConfined, report,
             {{"why", why}});
  } else if (!report.query_error.empty()) {
    exam.add(Cause::kServerUnaskedFailed, report, {{"why", report.query_error}});
  } else if (!has_metrics) {
    exam.add(Cause::kServerUnaskedMntr, report);
  }
  for (const Record& record : exam.records) {
    if (record.address != report.address || record.untold.empty() || record.is_withheld) continue;
    exam.add(Cause::kServerUnaskedCheck, report,
             {{"check", "its clients and its last minutes"}, {"why", record.untold}});
  }
}

void check_process(Examination& exam, const MemberReport& report) {
  const MemberReport::Machine& machine = report.machine;
  const std::string& restart_error =
      machine.config_error.empty() ? report.config().restart_error() : machine.config_error;
  if (!restart_error.empty()) {
    exam.add(machine.log_command.empty() ? Cause::kStartAtRisk : Cause::kStartFailedConfig, report,
             {{"why", restart_error}});
  } else if (!machine.start_error.empty()) {
    exam.add(Cause::kStartFailed, report, {{"why", machine.start_error}, {"times", 1}});
  }
  if (report.runs && !machine.unit_state.empty()) {
    exam.add(Cause::kStartAtRiskUnit, report,
             {{"state", machine.unit_state}, {"unit", machine.unit}});
  }
  if (machine.is_suspended) {
    exam.add(Cause::kServerPausedNow, report, {{"pid", machine.pid}});
  } else if (machine.open_files_max > 0 && machine.open_files >= machine.open_files_max) {
    exam.add(Cause::kFilesShortNone, report,
             {{"open", machine.open_files}, {"most", machine.open_files_max}});
  } else if (machine.pid != 0) {
    exam.add(Cause::kServerPausedHangs, report, {{"pid", machine.pid}});
  }
  const int64_t open = report.metrics().open_file_descriptor_count();
  const int64_t most = report.metrics().max_file_descriptor_count();
  if (most > 0 &&
      static_cast<double>(open) * 100 > static_cast<double>(most) * kHighOpenFilesPercent) {
    exam.add(Cause::kFilesShort, report, {{"open", open}, {"most", most}});
  }
}

// ---- the flight recorders ----------------------------------------------------------------------

void add_silent_server(Examination& exam, const Record& record, const std::string& why) {
  const Event* loss = last_loss_of(exam.records, record.server);
  const int64_t from_ms = loss == nullptr ? 0 : loss->at_ms - silence_before_ms(*loss).value_or(0);
  exam.add_past(Cause::kServerSilent, record, from_ms, exam.end_ms, {{"why", why}}).is_over = false;
}

// The record begins with a start, but the other members have known the server before.
void check_unrecorded_exit(Examination& exam, const Record& record, const Event& start) {
  int64_t lost_ms = INT64_MAX;
  for (const Timeline& other : exam.timelines) {
    const auto unlinked = other.unlinked.find(record.server);
    if (unlinked == other.unlinked.end()) continue;
    for (const Interval& interval : unlinked->second) {
      if (interval.has(start.at_ms)) lost_ms = std::min(lost_ms, interval.from_ms);
    }
  }
  if (lost_ms == INT64_MAX) return;
  exam.add_past(start.holds("new") ? Cause::kServerRestartedEmpty : Cause::kServerRestarted, record,
                lost_ms, start.at_ms);
}

void check_exits(Examination& exam, const Record& record, const std::vector<Run>& runs) {
  if (!runs.empty() && runs.front().start != nullptr) {
    check_unrecorded_exit(exam, record, *runs.front().start);
  }
  for (size_t i = 0; i < runs.size(); ++i) {
    const Run& run = runs[i];
    const bool is_last = i + 1 == runs.size();
    if (is_last && record.runs) return;
    const int64_t to_ms = is_last ? exam.end_ms : runs[i + 1].from_ms;
    Json down = {{"downMs", to_ms - run.to_ms}, {"times", 1}};
    if (run.fatal != nullptr) {
      down["why"] = run.fatal->word("why");
      exam.add_past(Cause::kServerDiedFatal, record, run.to_ms, to_ms, down).is_over = !is_last;
    } else if (!is_last) {
      exam.add_past(run.stop ? Cause::kServerStopped : Cause::kServerDied, record, run.to_ms, to_ms,
                    down);
    } else if (run.stop != nullptr) {
      exam.add_past(Cause::kServerStoppedStill, record, run.to_ms, to_ms).is_over = false;
    } else if (!record.silent.empty()) {
      add_silent_server(exam, record, record.silent);
    } else if (const Event* loss = last_loss_of(exam.records, record.server);
               loss != nullptr && loss->at_ms >= record.until_ms) {
      add_silent_server(exam, record,
                        "its flight recorder ends, and the other members lost contact with it");
    } else {
      exam.add_past(Cause::kRecordShortEnds, record, record.until_ms, record.until_ms);
    }
  }
}

// A failed start lasts until the next attempt. A second process on the same data directory fails
// too, and writes that into the file of the server that goes on running.
void check_failed_starts(Examination& exam, const Record& record) {
  for (const Event& event : events_named(record, "start.failed")) {
    Finding& finding = exam.add_until(Cause::kStartFailed, record, event, is_event("start.failed"),
                                      {{"why", event.word("why")}, {"times", 1}});
    const bool ran_later = !record.minutes.empty() && record.minutes.back().to_ms > event.at_ms;
    if (finding.is_over || !(record.runs || ran_later)) continue;
    finding.to_ms = finding.from_ms;
    finding.is_over = true;
  }
}

void check_starvation(Examination& exam, const Record& record, const Minute& minute) {
  if (!minute.is_starved()) return;
  const double share = static_cast<double>(minute.stalled_ms) / 1'000 / minute.seconds();
  const Minute* look = record.look_after(minute);
  exam.add_in(
          Cause::kServerPausedOften, record, minute,
          {{"pausedMs", minute.stalled_ms}, {"percent", std::llround(100 * std::min(share, 1.0))}})
      .is_over =
      look == nullptr || 100 * look->stalled_ms < kStarvedPercent * (look->to_ms - look->from_ms);
}

// Returns whether a server keeps pausing: its last pauses lie within kPauseWindowMs, and the
// time since the last pause is shorter than their span.
bool is_due_again(const std::vector<int64_t>& pauses_ms, int64_t now_ms) {
  if (pauses_ms.size() < kRepeatedPauses) return false;
  const int64_t span_ms = pauses_ms.back() - pauses_ms[pauses_ms.size() - kRepeatedPauses];
  return span_ms < kPauseWindowMs && now_ms - pauses_ms.back() < span_ms;
}

void check_stalls(Examination& exam, const Record& record) {
  std::vector<int64_t> pauses_ms;
  for (const Event& event : record.events) {
    const int64_t ms = event.number("ms");
    if (event.name == "paused") {
      pauses_ms.push_back(event.at_ms);
      exam.add_past(Cause::kServerPaused, record, event.at_ms - ms, event.at_ms,
                    {{"pausedMs", ms}, {"times", 1}})
          .is_over = !is_due_again(pauses_ms, exam.end_ms);
    } else if (event.name == "loop.busy" && event.number("cpuMs") >= kBusyLoopCpuMs) {
      const std::string request = event.word("request");
      exam.add_past(
          request == "unknown" ? Cause::kServerBusyUnknown : Cause::kServerBusy, record,
          event.at_ms - ms, event.at_ms,
          {{"busyMs", ms}, {"times", 1}, {"request", request}, {"client", event.word("client")}});
    }
  }
  for (const Minute& minute : record.minutes) check_starvation(exam, record, minute);
  if (record.look) check_starvation(exam, record, *record.look);
}

}  // namespace

void check_servers(Examination& exam) {
  for (const MemberReport& report : exam.reports) {
    check_absence(exam, report);
    check_process(exam, report);
    if (report.answers()) check_missing_parts(exam, report);
  }
  const auto may_run = [](const auto& one) {
    return one.runs || one.answers() || one.is_unknown();
  };
  if (exam.reports.size() > 1 && !exam.any(may_run)) {
    exam.add(Cause::kCellSilent, kEnsemble, {{"members", exam.reports.size()}});
  }
  for (const Record& record : exam.records) {
    if (!record.is_told && !record.silent.empty()) add_silent_server(exam, record, record.silent);
    check_failed_starts(exam, record);
    check_stalls(exam, record);
  }
  for (const Timeline& timeline : exam.timelines)
    check_exits(exam, *timeline.record, timeline.runs);
}

}  // namespace topod::ctl::doctor
