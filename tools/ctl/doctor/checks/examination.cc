#include "tools/ctl/doctor/checks/examination.h"

#include <fmt/format.h>

#include <set>

namespace topod::ctl::doctor {

Examination::Examination(const std::vector<MemberReport>& member_reports,
                         const std::vector<Record>& member_records, bool must_survive_a_cell)
    : reports(member_reports),
      records(member_records),
      timelines(timelines_of(records)),
      end_ms(end_of(records)),
      is_global(must_survive_a_cell) {
  for (const MemberReport& report : reports) {
    if (report.answers() && members.empty()) members = report.members();
    if (report.cluster().is_cell()) is_global = false;
  }
}

Finding& Examination::add(Cause cause, std::string where, Json numbers) {
  return current.emplace_back(finding_of(cause, std::move(where), std::move(numbers)));
}

Finding& Examination::add(Cause cause, const MemberReport& member, Json numbers) {
  Finding& finding = add(cause, ctl::name_of(member), std::move(numbers));
  if (member.id) finding.servers = {*member.id};
  return finding;
}

Finding& Examination::add_past(Cause cause, std::string where, int64_t from_ms, int64_t to_ms,
                               Json numbers) {
  Finding& finding = recorded.emplace_back(finding_of(cause, std::move(where), std::move(numbers)));
  finding.from_ms = from_ms;
  finding.to_ms = std::max(from_ms, to_ms);
  finding.is_over = true;
  return finding;
}

Finding& Examination::add_past(Cause cause, const Record& record, int64_t from_ms, int64_t to_ms,
                               Json numbers) {
  Finding& finding = add_past(cause, name_of(record), from_ms, to_ms, std::move(numbers));
  finding.servers = {record.server};
  return finding;
}

Finding& Examination::add_at(Cause cause, const Record& record, const Event& event, Json numbers) {
  return add_past(cause, record, event.at_ms, event.at_ms, std::move(numbers));
}

Finding& Examination::add_in(Cause cause, const Record& record, const Minute& minute,
                             Json numbers) {
  Finding& finding = add_past(cause, record, minute.from_ms, minute.to_ms, std::move(numbers));
  finding.is_by_minutes = true;
  return finding;
}

Finding& Examination::add_until(Cause cause, const Record& record, const Event& event,
                                const std::function<bool(const Event&)>& ends, Json numbers) {
  const Event* const last = record.events.data() + record.events.size();
  const Event* const end = std::find_if(
      &event + 1, last, [&](const Event& later) { return ends(later) || later.name == "start"; });
  Finding& finding = add_past(cause, record, event.at_ms,
                              end != last ? end->at_ms : record.until_ms, std::move(numbers));
  finding.is_over = end != last;
  return finding;
}

void run_checks(Examination& exam) {
  for (const auto check :
       {check_servers, check_data, check_quorum, check_elections, check_links, check_disks,
        check_memory, check_latency, check_client_load, check_client_failures, check_locks,
        check_certificates, check_backups, check_clocks, check_settings}) {
    check(exam);
  }
}

std::string name_of(const Record& record) {
  if (record.server == 0 && !record.is_told) return record.address;
  return fmt::format("server {}{}", record.server,
                     record.address.empty() ? "" : " (" + record.address + ")");
}

std::vector<int64_t> blamed_by(const QuorumCheck& check) {
  std::set<int64_t> ids;
  for (const auto& [id, why] : check.unhealthy()) ids.insert(id);
  if (ids.empty()) {
    for (const auto& [one, other] : check.unlinked()) ids.insert({one, other});
  }
  return {ids.begin(), ids.end()};
}

// ZooKeeper's database has a directory version-2, which is part of its data.
std::string data_dir_of(const MemberReport& report) {
  const std::string& database = report.config().database_dir();
  return database.empty() ? "its data directory" : database.substr(0, database.rfind("/tree."));
}

}  // namespace topod::ctl::doctor
