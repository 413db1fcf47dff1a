// The reports of a healthy ensemble, and what doctor finds in reports.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/doctor/judgement.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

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
  for (const Finding& finding : doctor::judge({}, reports, {1, 2}, true)) {
    if (finding.severity == Finding::Severity::kGood) continue;
    ids.push_back(std::string(finding.id()) + " " + std::to_string(finding.with.size()));
  }
  return ids;
}

}  // namespace topod::ctl
