// Checks how long requests and round trips to a quorum take.
#include <cmath>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// These two are bounds of the servers' histograms.
constexpr int64_t kSlowRequestMs = 263;
constexpr int64_t kStuckRequestMs = 1'049;
// Fewer requests have no meaningful p99, and fewer writes no meaningful mean.
constexpr int64_t kRequestsForP99 = 100;
constexpr int64_t kWritesForMean = 10;

bool has_slow_p99(const Durations& requests) {
  return requests.p99_ms > (requests.count < kRequestsForP99 ? kStuckRequestMs : kSlowRequestMs);
}

double mean_write_ms(int64_t total_ms, int64_t count) {
  return static_cast<double>(total_ms) / static_cast<double>(std::max<int64_t>(count, 1));
}

void check_round_trips(Examination& exam) {
  std::optional<double> farthest_ms;
  for (const MemberReport& report : exam.measured()) {
    if (!report.agreement_error.empty() && report.withheld().empty()) {
      exam.add(Cause::kServerUnaskedCheck, report,
               {{"check", "the latency"}, {"why", report.agreement_error}});
    }
    if (!report.agreement_ms || exam.is_alone()) continue;
    farthest_ms = std::max(farthest_ms, report.agreement_ms);
    if (*report.agreement_ms <= kSlowWriteMs) continue;
    Finding& finding =
        exam.add(Cause::kMembersFar, report, {{"agreementMs", std::round(*report.agreement_ms)}});
    // The server may be waiting for the disk of any voter.
    for (const status::Member& member : exam.members) {
      if (!member.is_observer()) finding.blames.push_back(member.id());
    }
  }
  if (farthest_ms && *farthest_ms <= kSlowWriteMs) {
    exam.add(Cause::kGoodLatency, "latency",
             {{"agreementMs", std::max(std::round(*farthest_ms * 10) / 10, 0.1)}});
  }
}

// One burst of pipelined writes has a high mean too, so the writes must have been slow both in the
// last five seconds and before them.
void check_mean_write(Examination& exam, const Record& record, const Minute& minute) {
  const Minute* look = record.look_after(minute);
  const bool has_look = look != nullptr && look->from_ms < minute.to_ms - 1;
  const int64_t count = minute.writes.count - (has_look ? look->writes.count : 0);
  const double mean_ms =
      mean_write_ms(minute.writing_ms - (has_look ? look->writing_ms : 0), count);
  if (count < kWritesForMean || mean_ms <= kSlowWriteMs) return;
  Finding& finding = exam.add_in(
      Cause::kRequestsSlowMean, record, minute,
      {{"meanMs", std::llround(mean_ms)}, {"longestMs", minute.writes.max_ms}, {"kind", "writes"}});
  finding.blames = {record.server, minute.leader};
  finding.is_over =
      look == nullptr || mean_write_ms(look->writing_ms, look->writes.count) <= kSlowWriteMs;
}

void check_p99(Examination& exam, const Record& record, const Minute& minute,
               int64_t leader_before) {
  const bool of_writes = has_slow_p99(minute.writes);
  if (!of_writes && !has_slow_p99(minute.reads)) return;
  Finding& finding = exam.add_in(Cause::kRequestsSlow, record, minute,
                                 {{"longestMs", (of_writes ? minute.writes : minute.reads).max_ms},
                                  {"kind", of_writes ? "writes" : "reads"}});
  finding.blames = {record.server, minute.leader, leader_before};
  const auto& look = record.look;
  finding.is_over = !look || &minute != &record.minutes.back() ||
                    (!has_slow_p99(look->writes) && !has_slow_p99(look->reads));
}

}  // namespace

void check_latency(Examination& exam) {
  check_round_trips(exam);
  for (const Record& record : exam.records) {
    int64_t leader_before = 0;
    for (const Minute& minute : record.minutes) {
      check_mean_write(exam, record, minute);
      check_p99(exam, record, minute, leader_before);
      leader_before = minute.leader;
    }
  }
}

}  // namespace topod::ctl::doctor
