// Checks for `topoctl doctor --cells` that all ensembles have the same CA and revocations. Pure.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::doctor {

struct ClusterReports {
  std::string name;
  std::vector<MemberReport> members;
};

// The global ensemble comes first. An ensemble that does not report a built-in CA is left out.
[[nodiscard]] std::vector<Finding> compare_clusters(const std::vector<ClusterReports>& clusters);

}  // namespace topod::ctl::doctor
