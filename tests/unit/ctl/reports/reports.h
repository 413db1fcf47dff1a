// The reports of a healthy ensemble, and what doctor finds in reports.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/doctor/checks/examination.h"
#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/reports/discovery.h"
#include "tools/ctl/reports/text_status.h"

namespace topod::ctl {

// The tests describe a member by the text that it would send. A later `conf` replaces its members.
inline void read_srvr(std::string_view text, MemberReport& report) {
  read_srvr(text, report.status);
}
inline void read_mntr(std::string_view text, MemberReport& report) {
  read_mntr(text, report.status);
}
inline void read_conf(std::string_view text, MemberReport& report) {
  if (report.status.has_config()) report.status.mutable_config()->clear_members();
  read_conf(text, report.status);
  if (report.config().has_server_id()) report.id = report.config().server_id();
}

inline status::Member& entry_at(MemberReport& report, int index) {
  return *report.status.mutable_config()->mutable_members(index);
}

// Returns what the checks find in the reports, before causes and effects are grouped.
inline std::vector<Finding> diagnose(const std::vector<MemberReport>& reports, bool is_global) {
  const std::vector<doctor::Record> none;
  doctor::Examination exam(reports, none, is_global);
  doctor::run_checks(exam);
  return exam.current;
}

// Three members, each in a cell of its own, all well.
inline std::vector<MemberReport> healthy() {
  std::vector<MemberReport> reports;
  for (uint32_t id = 1; id <= 3; ++id) {
    MemberReport report;
    const std::string text = std::to_string(id);
    report.address = "h" + text + ":2181";
    read_srvr("Zookeeper version: 3.9.4-topod-0.1.0, built on x\nZxid: 0x10000000007\nMode: " +
                  std::string(id == 1 ? "leader" : "follower") + "\n",
              report);
    read_mntr("zk_data_disk_free_bytes\t90000000000\nzk_data_disk_total_bytes\t100000000000\n",
              report);
    read_conf("backups=1\nmaxSessionTimeout=60000\nserverId=" + text +
                  "\ncell.1=a\ncell.2=b\ncell.3=c\nmembership: \n"
                  "server.1=h1:2888:3888:participant;h1:2181\n"
                  "server.2=h2:2888:3888:participant;h2:2181\n"
                  "server.3=h3:2888:3888:participant;h3:2181\nversion=0",
              report);
    report.clock_ahead_ms = id * 3.0;
    reports.push_back(report);
  }
  return reports;
}

// Causes by their ids, each with the number of what follows from it.
inline std::vector<std::string> told_once(const std::vector<MemberReport>& reports) {
  std::vector<std::string> ids;
  for (const Finding& finding : doctor::diagnose({}, reports, {1, 2}, true)) {
    if (finding.severity == Finding::Severity::kGood) continue;
    ids.push_back(std::string(finding.id()) + " " + std::to_string(finding.with.size()));
  }
  return ids;
}

}  // namespace topod::ctl
