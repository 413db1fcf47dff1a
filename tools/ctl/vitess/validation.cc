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
void forget_dead_locks(Context& context, Topology& topology) {
  const auto global = context.global();
  if (topology.locked.empty() || !global) return;
  const Owners owners = find_owners(context, **global);
  std::erase_if(topology.locked, [&](const auto& lock) {
    return owners.state_of(lock.second) == OwnerState::kDisconnected ||
           !owners.trouble_of(lock.second).empty();
  });
}

// Reads the topology again. Returns its current findings about the records of the `earlier` ones.
std::vector<Finding> lasting_findings(Context& context, const Topology& topology,
                                      const std::vector<Finding>& earlier) {
  std::this_thread::sleep_for(kSettleTime);
  TopologyParts parts;
  for (const auto& [name, cell] : topology.cells) {
    if (!cell.unreadable.empty()) parts.down.insert(name);
  }
  auto again = read_topology(context, parts);
  if (!again) return earlier;
  for (const std::string& name : parts.down) again->cells[name] = topology.cells.at(name);
  forget_dead_locks(context, *again);
  std::set<std::string> suspects;
  for (const Finding& finding : earlier) suspects.insert(finding.where);
  std::vector<Finding> findings = check_topology(*again);
  std::erase_if(findings, [&](const Finding& finding) {
    return !suspects.contains(finding.where) && finding.unreadable_cell.empty();
  });
  return findings;
}

}  // namespace

std::vector<Finding> validate_topology(Context& context, const Topology& topology) {
  std::vector<Finding> findings = check_topology(topology);
  if (context.reads_past()) return findings;
  if (any_trouble(findings) || (!findings.empty() && !topology.locked.empty())) {
    findings = lasting_findings(context, topology, findings);
  }
  for (const auto& [name, cell] : topology.cells) {
    if (!cell.unreadable.empty()) continue;
    if (auto found = check_members(context, name, cell)) findings.push_back(std::move(*found));
  }
  return findings;
}

}  // namespace topod::ctl
