#include "tools/ctl/vitess/validation.h"

#include <chrono>
#include <thread>

#include "tools/ctl/members/owners.h"
#include "tools/ctl/vitess/cell_members.h"
#include "tools/ctl/vitess/topology_check.h"

namespace topod::ctl {

namespace {

// Vitess writes the records of one change within this time, unless it holds a lock meanwhile.
constexpr auto kSettleTime = std::chrono::seconds(1);

// A lock excuses nothing once its holder is gone.
void forget_dead_locks(const Target& target, Topology& topology) {
  const auto global = target.global();
  if (topology.locked.empty() || !global) return;
  const Owners owners = find_owners(target, **global);
  std::erase_if(topology.locked, [&](const auto& lock) {
    return owners.state_of(lock.second) == OwnerState::kDisconnected ||
           !owners.trouble_of(lock.second).empty();
  });
}

// Reads the topology again. Returns its current findings about the records of the `earlier` ones.
std::vector<Finding> lasting_findings(const Target& target, const Topology& topology,
                                      const std::vector<Finding>& earlier) {
  std::this_thread::sleep_for(kSettleTime);
  TopologyParts parts;
  for (const auto& [name, cell] : topology.cells) {
    if (!cell.unreadable.empty()) parts.down.insert(name);
  }
  auto again = read_topology(target, parts);
  if (!again) return earlier;
  for (const std::string& name : parts.down) again->cells[name] = topology.cells.at(name);
  forget_dead_locks(target, *again);
  std::set<std::string> suspects;
  for (const Finding& finding : earlier) suspects.insert(finding.where);
  std::vector<Finding> findings = check_topology(*again);
  std::erase_if(findings, [&](const Finding& finding) {
    return !suspects.contains(finding.where) && finding.unreadable_cell.empty();
  });
  return findings;
}

// `init` writes each cell's record below the default root. A topology with another root may use
// only some of the cells.
void check_registered_cells(const Topology& topology, std::vector<Finding>& findings) {
  for (const auto& [cell, entry] : topology.registry) {
    const std::string path = cell_info_path(topology.root, cell);
    if (topology.cells.contains(cell) || is_corrupt(topology, path)) continue;
    const bool has_directory = std::erase_if(findings, [&](const Finding& one) {
                                 return one.where == parent_of(path);
                               }) > 0;
    const bool is_expected = has_directory || topology.root == kDefaultRoot;
    findings.push_back(
        {is_expected ? Finding::Severity::kProblem : Finding::Severity::kNote, path,
         "cell " + cell +
             " is part of the deployment, but has no CellInfo, so Vitess cannot find its tablets",
         "`topoctl cells delete` retires a cell; " + how_to_undelete("", path)});
  }
}

}  // namespace

std::vector<Finding> validate_topology(const Target& target, const Topology& topology) {
  std::vector<Finding> findings = check_topology(topology);
  if (target.reads_past()) return findings;
  if (any_trouble(findings) || (!findings.empty() && !topology.locked.empty())) {
    findings = lasting_findings(target, topology, findings);
  }
  check_registered_cells(topology, findings);
  for (const auto& [name, cell] : topology.cells) {
    if (!cell.unreadable.empty()) continue;
    if (auto found = check_members(target, name, cell)) findings.push_back(std::move(*found));
  }
  return findings;
}

}  // namespace topod::ctl
