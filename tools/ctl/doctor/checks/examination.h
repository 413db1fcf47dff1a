// What doctor knows of one ensemble, and what its checks have found so far. Each file in this
// directory checks one subject. A check adds a finding each time that it sees a fault, and
// diagnosis.h merges them. Pure.
#pragma once

#include <algorithm>
#include <functional>
#include <ranges>
#include <string>
#include <vector>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/doctor/thresholds.h"
#include "tools/ctl/doctor/timeline.h"
#include "tools/ctl/members/quorum_check.h"

namespace topod::ctl::doctor {

class Examination {
 public:
  // Either list may be empty, and both must outlive the object.
  Examination(const std::vector<MemberReport>& member_reports,
              const std::vector<Record>& member_records, bool must_survive_a_cell);

  const std::vector<MemberReport>& reports;
  const std::vector<Record>& records;
  const std::vector<Timeline> timelines;
  const int64_t end_ms;   // The records reach up to this time.
  bool is_global;         // The ensemble has to survive the loss of any cell.
  MemberEntries members;  // The first member that serves has listed these.

  std::vector<Finding> current;   // These follow from the members' reports.
  std::vector<Finding> recorded;  // These follow from the flight recorders.

  [[nodiscard]] bool any(const auto& holds) const { return std::ranges::any_of(reports, holds); }
  // Returns the reports of the members that serve and have told their metrics.
  [[nodiscard]] auto measured() const {
    return reports | std::views::filter([](const MemberReport& report) {
             return report.answers() && report.status.has_metrics();
           });
  }
  [[nodiscard]] bool is_alone() const { return members.size() < 2; }
  // A member that could not be asked counts as healthy.
  [[nodiscard]] QuorumCheck quorum_check() const {
    return {quorum_of(members), reports, QuorumCheck::Unknown::kHealthy};
  }
  // The interval lasts until the end of the records.
  [[nodiscard]] bool reaches_end(const Interval& interval) const {
    return interval.to_ms + kSameMomentMs >= end_ms;
  }

  // Each of these adds a finding, and returns a reference that is valid until the next one does.
  Finding& add(Cause cause, std::string where, Json numbers = Json::object());
  Finding& add(Cause cause, const MemberReport& member, Json numbers = Json::object());
  // A recorded finding is over unless the caller says otherwise. When several are merged, the one
  // whose first number is the greatest provides the text.
  Finding& add_past(Cause cause, std::string where, int64_t from_ms, int64_t to_ms,
                    Json numbers = Json::object());
  Finding& add_past(Cause cause, const Record& record, int64_t from_ms, int64_t to_ms,
                    Json numbers = Json::object());
  Finding& add_at(Cause cause, const Record& record, const Event& event,
                  Json numbers = Json::object());
  Finding& add_in(Cause cause, const Record& record, const Minute& minute, Json numbers);
  // The finding lasts from this event of the record until one that `ends` it. A start ends it too,
  // because the new process would record the fault again.
  Finding& add_until(Cause cause, const Record& record, const Event& event,
                     const std::function<bool(const Event&)>& ends, Json numbers = Json::object());
};

[[nodiscard]] inline auto is_event(const char* name) {
  return [name](const Event& event) { return event.name == name; };
}
[[nodiscard]] inline auto events_named(const Record& record, const char* name) {
  return record.events | std::views::filter(is_event(name));
}
// Returns the same text as `name_of` does for the server's report.
[[nodiscard]] std::string name_of(const Record& record);
// Returns the unhealthy voters, or else the ends of the broken links.
[[nodiscard]] std::vector<int64_t> blamed_by(const QuorumCheck& check);
[[nodiscard]] std::string data_dir_of(const MemberReport& report);

// Runs all of the checks below.
void run_checks(Examination& exam);

void check_servers(Examination& exam);
void check_data(Examination& exam);
void check_quorum(Examination& exam);
void check_elections(Examination& exam);
void check_links(Examination& exam);
// `check_links` leaves an ensemble in which no member serves to `check_quorum`, which calls this.
void check_links_of(Examination& exam, const MemberReport& report);
void check_disks(Examination& exam);
void check_memory(Examination& exam);
void check_latency(Examination& exam);
void check_client_load(Examination& exam);
void check_client_failures(Examination& exam);
void check_locks(Examination& exam);
void check_certificates(Examination& exam);
void check_backups(Examination& exam);
void check_clocks(Examination& exam);
void check_settings(Examination& exam);

}  // namespace topod::ctl::doctor
