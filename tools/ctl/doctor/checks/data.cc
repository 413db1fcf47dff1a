// Checks that all members have the same data, and still have it on disk.
#include <fmt/format.h>

#include <map>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// The largest integer up to which a double holds every value.
constexpr int64_t kExactDoubleMax = int64_t{1} << 53;

// Servers that ran alone wait until it is clear whose data the ensemble uses.
void check_own_data(Examination& exam) {
  std::multimap<int64_t, const MemberReport*, std::greater<>> by_znodes;
  for (const MemberReport& report : exam.reports) {
    if (report.status.has_own_znodes()) by_znodes.emplace(report.status.own_znodes(), &report);
  }
  for (const auto& [znodes, report] : by_znodes) {
    const auto& [most, kept] = *by_znodes.begin();
    if (report == kept) {
      exam.add(Cause::kDataOwnAwaits, *report, {{"znodes", znodes}});
    } else {
      exam.add(Cause::kDataOwn, *report,
               {{"znodes", znodes}, {"other", ctl::name_of(*kept)}, {"most", most}});
    }
  }
}

void check_digests(Examination& exam) {
  std::map<int64_t, std::map<int64_t, std::string>> names;  // The keys are zxid and digest.
  for (const MemberReport& report : exam.measured()) {
    const status::Metrics& metrics = report.metrics();
    if (metrics.dropped_commits_count() > 0) {
      exam.add(Cause::kDivergedLost, report, {{"dataDir", data_dir_of(report)}});
    } else if (metrics.digest_mismatches_count() > 0) {
      exam.add(Cause::kDiverged, report);
    }
    if (!metrics.has_state_digest()) continue;
    std::string& group = names[metrics.state_zxid()][metrics.state_digest()];
    group += (group.empty() ? "" : " and ") + ctl::name_of(report);
  }
  for (const auto& [zxid, groups] : names) {
    if (groups.size() < 2) continue;
    std::string list;
    for (const auto& [digest, group] : groups) list += (list.empty() ? "" : " against ") + group;
    exam.add(Cause::kDivergedNow, kEnsemble,
             {{"zxid", fmt::format("{:#x}", zxid)}, {"groups", list}});
  }
}

// A restart drops the copy in memory, so it is advised only if a quorum has the data on disk.
void check_lost_files(Examination& exam, const MemberReport& report) {
  if (!report.has_lost_files()) return;
  if (report.metrics().data_directory_remounted()) {
    exam.add(Cause::kDataRemovedMount, report);
    return;
  }
  const auto has_data = [&](ServerId id) {
    return exam.any([id](const MemberReport& one) {
      return one.id == id.value() && one.answers() && !one.has_lost_files();
    });
  };
  const bool is_safe = !exam.is_alone() && quorum_of(exam.members).reached(has_data);
  const bool is_all = report.metrics().data_directory_lost();
  exam.add(!is_safe ? Cause::kDataRemovedLast
           : is_all ? Cause::kDataRemoved
                    : Cause::kDataRemovedLog,
           report, {{"directory", is_all ? "data" : "WAL"}});
}

void check_recorded_damage(Examination& exam, const Record& record) {
  const auto until_restart = is_event("start");
  for (const Event& event : record.events) {
    if (event.name == "diverged" && event.number("droppedCommits") > 0) {
      exam.add_until(Cause::kDivergedLost, record, event, until_restart,
                     {{"dataDir", "its data directory"}});
    } else if (event.name == "diverged") {
      exam.add_until(Cause::kDiverged, record, event, until_restart);
    } else if (event.name == "damage" && !event.word("missing").empty()) {
      const bool is_remounted = event.number("remounted") > 0;
      exam.add_until(is_remounted ? Cause::kDataRemovedMount : Cause::kDataRemovedRecorded, record,
                     event, until_restart);
    } else if (event.name == "damage") {
      exam.add_at(Cause::kDataDamaged, record, event, {{"text", event.text}});
    }
  }
}

}  // namespace

void check_data(Examination& exam) {
  for (const MemberReport& report : exam.reports) {
    if (report.is_foreign) exam.add(Cause::kEnsembleDiffers, report, {{"why", report.unreachable}});
    if (report.status.is_given_up()) exam.add(Cause::kServerGivenUp, report);
  }
  check_own_data(exam);
  check_digests(exam);
  for (const MemberReport& report : exam.measured()) check_lost_files(exam, report);
  const auto has_large_zxid = [](const MemberReport& report) {
    return report.has(status::ETCD_API) && report.status.zxid() > kExactDoubleMax;
  };
  if (exam.any(has_large_zxid)) exam.add(Cause::kZxidLarge, kEnsemble);
  for (const Record& record : exam.records) check_recorded_damage(exam, record);
}

}  // namespace topod::ctl::doctor
