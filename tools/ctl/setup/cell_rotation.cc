#include "tools/ctl/setup/cell_rotation.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "tools/ctl/reports/servers.h"
#include "tools/ctl/setup/enforcement.h"
#include "tools/ctl/setup/revocations.h"

namespace topod::ctl {

namespace {

// The reports of the members that serve, if all of them have this CA. A member that is down takes
// its part in a rekey when it returns.
Result<std::vector<MemberReport>> members_with_ca(Cluster& cluster, const std::string& ca) {
  const Servers servers = TRY(find_servers(cluster.target));
  std::vector<MemberReport> reports = ask_members(servers.addresses, servers.asking);
  std::erase_if(reports, [](const MemberReport& one) { return !one.status.has_metrics(); });
  if (reports.empty()) return failure(ExitCode::kUnreachable, cluster.name + " does not answer");
  for (const MemberReport& report : reports) {
    if (report.ca() == ca) continue;
    return failure(ExitCode::kConflict, cluster.name + " does not have the new CA");
  }
  return reports;
}

Result<join::ClientList> clients_of(const Target& target) {
  return read_clients(*TRY(target.znodes()));
}

}  // namespace

void Retirement::add_connections(const MemberReport& report, const std::string& ensemble) {
  connections += report.metrics().tls_old_ca_connections();
  const std::string member =
      fmt::format("server {}{}", report.id.value_or(0), ensemble.empty() ? "" : " of " + ensemble);
  for (const status::Metrics::Presented& one : report.metrics().presented()) {
    if (!one.has_old_ca()) continue;
    connected.push_back(
        {one.client(), one.address(), member, static_cast<size_t>(one.connections())});
  }
}

Result<std::string> why_cells_lag(const Target& target, const std::string& ca) {
  auto clusters = TRY(find_clusters(target));
  std::vector<std::string> reasons;
  for (const auto& members :
       for_each_cluster(clusters, [&](Cluster& one) { return members_with_ca(one, ca); })) {
    if (!members) reasons.push_back(members.error().what);
  }
  return fmt::to_string(fmt::join(reasons, ", and "));
}

std::vector<std::string> clients_of_old_cas(const join::ClientList& list, const std::string& ca) {
  std::vector<std::string> names;
  for (const auto& [name, client] : list.clients) {
    if (client.until_s != 0 && client.authority != ca) names.push_back(name);
  }
  return names;
}

Result<void> add_retirement_in_cells(const Target& target, const std::string& ca,
                                     Retirement& retirement) {
  auto clusters = TRY(find_clusters(target));
  const auto global = TRY(clients_of(target));
  const auto examine = [&](Cluster& one) -> Result<Retirement> {
    Retirement found;
    if (one.cells.empty()) return found;
    for (const MemberReport& report : TRY(members_with_ca(one, ca))) {
      found.add_connections(report, one.name);
    }
    found.clients = clients_of_old_cas(TRY(clients_of(one.target)), ca);
    return found;
  };
  for (const auto& found : for_each_cluster(clusters, examine)) {
    if (!found) continue;
    retirement.connections += found->connections;
    retirement.connected.insert(retirement.connected.end(), found->connected.begin(),
                                found->connected.end());
    for (const std::string& name : found->clients) {
      const auto renewed = global.clients.find(name);
      if (renewed != global.clients.end() && renewed->second.authority == ca) continue;
      if (std::ranges::count(retirement.clients, name) == 0) retirement.clients.push_back(name);
    }
  }
  return {};
}

Result<std::vector<std::string>> retire_predecessors(Znodes& znodes, const std::string& ca) {
  std::vector<std::string> locked_out;
  TRY(change_clients(znodes, [&](join::ClientList& list) {
    // After a lost answer, the list has been changed already.
    if (auto names = clients_of_old_cas(list, ca); list.sole_authority != ca || !names.empty()) {
      locked_out = std::move(names);
    }
    list.sole_authority = ca;
    for (const std::string& name : locked_out) list.clients[name].until_s = 0;
  }));
  return locked_out;
}

Result<std::vector<std::string>> retire_in_cells(const Target& target, const std::string& ca) {
  auto clusters = TRY(find_clusters(target));
  const auto results = for_each_cluster(clusters, [&](Cluster& one) -> Result<void> {
    if (one.cells.empty()) return {};
    // The name of a CA that the cell does not know would readmit the CAs that it has retired.
    TRY(members_with_ca(one, ca));
    Znodes& znodes = *TRY(one.target.znodes());
    TRY(retire_predecessors(znodes, ca));
    static_cast<void>(await_enforcement(one.target, one.name));  // It warns of missing members.
    return {};
  });
  std::vector<std::string> missed;
  for (size_t i = 0; i < clusters.size(); ++i) {
    if (results[i]) continue;
    missed.push_back(clusters[i].name);
    target.console().warn("the old CA was not retired in " + clusters[i].name + ": " +
                          results[i].error().what);
  }
  return missed;
}

}  // namespace topod::ctl
