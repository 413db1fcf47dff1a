#include "tools/ctl/vitess/ensembles.h"

#include <cmath>

#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

namespace {

// A smaller difference between two clocks is within the error of its measurement.
constexpr double kClockErrorMs = 500;

std::optional<double> leader_clock_ahead_ms(const Target& target) {
  const auto servers = find_servers(target);
  if (!servers) return std::nullopt;
  for (const MemberReport& report : ask_members(servers->addresses, servers->asking)) {
    if (!report.leads()) continue;
    const bool is_measurable = std::abs(report.clock_ahead_ms.value_or(0)) > report.clock_error_ms;
    return is_measurable ? report.clock_ahead_ms : 0;
  }
  return std::nullopt;
}

}  // namespace

Ensembles::Ensembles(const Target& target) : target_(target) {
  cells_[kGlobalEnsemble] = "";
  const auto read = target.deployment();
  const Deployment deployment = read ? **read : Deployment();
  if (const auto why = read ? target.global_failure() : read.error()) {
    sessions_.emplace(kGlobalEnsemble, tl::unexpected(*why));
  }
  const std::string& chosen = target.cell();
  const auto ensemble_of_cell = [&](const std::string& cell) -> std::string {
    if (deployment.cells.contains(cell)) return deployment.cells.at(cell).cluster;
    return cell == chosen && !target.cell_ensemble().empty() ? cell : kGlobalEnsemble;
  };
  if (!chosen.empty()) selected_ = ensemble_of_cell(chosen);
  cells_.emplace(selected_, chosen);
  for (const auto& [cell, entry] : deployment.cells) cells_.emplace(entry.cluster, cell);
  if (!deployment.identity.is_cell()) {
    roots_.all.push_back(
        {"", without_slash(target.root().value_or(kDefaultRoot)), kGlobalEnsemble});
  }
  const std::vector<CellRoot> none;
  for (const CellRoot& root : read ? target.cell_roots().value_or(none) : none) {
    roots_.all.push_back({root.cell, root.path, ensemble_of_cell(root.cell)});
  }
  if (roots_.all.size() <= 1) roots_.guessed_cells = roots_.all.empty() ? "**" : "/vitess/*";
}

Result<Znodes*> Ensembles::znodes(const std::string& name) {
  if (!sessions_.contains(name)) {
    const std::string& cell = cells_.at(name);
    sessions_.emplace(name, cell.empty() ? target_.global() : target_.cell_znodes(cell));
  }
  return sessions_.at(name);
}

Target Ensembles::target_of(const std::string& name) {
  const std::string& cell = cells_.at(name);
  if (cell.empty()) return target_.of_cell("");
  const auto address = target_.cell_address(cell);
  return target_.of_cell(cell, address ? address->servers : "");
}

int64_t Ensembles::clock_offset_ms(const std::string& name) {
  if (name == kGlobalEnsemble) return 0;
  for (const std::string& one : {name, std::string(kGlobalEnsemble)}) {
    if (!clocks_ahead_ms_.contains(one))
      clocks_ahead_ms_[one] = leader_clock_ahead_ms(target_of(one).with_short_timeout());
  }
  const std::optional<double> own = clocks_ahead_ms_[name];
  const std::optional<double> global = clocks_ahead_ms_[kGlobalEnsemble];
  return own && global && std::abs(*own - *global) > kClockErrorMs ? std::llround(*own - *global)
                                                                   : 0;
}

}  // namespace topod::ctl
