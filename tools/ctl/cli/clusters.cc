#include "tools/ctl/cli/clusters.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "server/state/configuration.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/client_addresses.h"

namespace topod::ctl {

namespace {

// Each gets a thread, and any client can write CellInfo records. Registered cells come first, and
// are never left out.
constexpr size_t kClustersMax = 1'000;

using AddressSet = std::set<std::string>;

AddressSet address_set(const std::string& servers) {
  AddressSet set;
  for (const auto& one :
       client::parse_addresses(servers).value_or(std::vector<client::Address>())) {
    set.insert(one.text());
  }
  return set;
}

// A cell may be served by the global ensemble, whose addresses topoctl need not have been given.
AddressSet published_addresses(Znodes& znodes) {
  AddressSet set;
  const auto ensemble = read_client_addresses(znodes).value_or(state::Configuration());
  for (const state::ConfiguredMember& member : ensemble.members) {
    for (const std::optional<HostPort>& address : {member.client, member.secure_client}) {
      if (address) set.insert(to_string(*address));
    }
  }
  return set;
}

}  // namespace

Result<std::vector<Cluster>> find_clusters(const Target& target) {
  if (!target.options().cell.empty()) {
    return failure(ExitCode::kUsage, "--cell excludes --cells: remove one of them");
  }
  const Deployment& deployment = *TRY(target.deployment());
  if (deployment.identity.is_cell()) {
    return failure(ExitCode::kUsage,
                   "these are the servers of " + deployment.identity.full_name() +
                       ", and only the global ensemble knows all cells: run this on a global "
                       "member, or with an admin certificate and the global servers");
  }
  std::vector<Cluster> clusters;
  std::vector<AddressSet> addresses = {address_set(TRY(target.global_addresses()))};
  clusters.push_back(
      {std::string(state::kGlobalName), {}, deployment.identity, false, target.of_cell("")});
  const auto add = [&](size_t known, const std::string& cell, const std::string& servers) {
    if (known == clusters.size()) {
      const ClusterIdentity identity = deployment.identity_of(cell);
      clusters.push_back({identity.empty() ? cell : identity.name,
                          {},
                          identity,
                          identity.empty() && !deployment.identity.empty(),
                          target.of_cell(cell, servers)});
      addresses.emplace_back();
    }
    if (known > 0) clusters[known].cells.push_back(cell);
    addresses[known].merge(address_set(servers));
  };
  for (const auto& [cell, entry] : deployment.cells) {
    const auto same =
        std::ranges::find(clusters, entry.id, [](const Cluster& one) { return one.identity.id; });
    add(static_cast<size_t>(same - clusters.begin()), cell, entry.servers);
  }
  if (deployment.is_cached) return clusters;
  addresses.front().merge(published_addresses(*TRY(target.global())));
  for (const auto& [cell, servers] : TRY(target.listed_cells())) {
    if (deployment.cells.contains(cell)) continue;
    if (clusters.size() >= kClustersMax) {
      target.console().warn(
          fmt::format("there are more than {} ensembles: cell {} and those after it are left out",
                      kClustersMax, cell));
      break;
    }
    const AddressSet own = address_set(servers);
    const auto same = std::ranges::find_if(addresses, [&](const AddressSet& known) {
      return std::ranges::find_first_of(known, own) != known.end();
    });
    add(static_cast<size_t>(same - addresses.begin()), cell, servers);
  }
  return clusters;
}

std::string other_cells(const Target& target) {
  const auto clusters = find_clusters(target);
  if (!clusters) return "";
  std::set<std::string> cells;
  for (const Cluster& cluster : *clusters) cells.insert(cluster.cells.begin(), cluster.cells.end());
  return fmt::to_string(fmt::join(cells, ", "));
}

std::string how_to_register(const std::string& deployment, const std::string& cell) {
  return fmt::format(
      "run `topoctl cells adopt {0} --as {1}` on a member of that cell, then `topoctl cells adopt "
      "{0}` on a global member",
      deployment, shell_word(cell));
}

int code_of_all(Console& console, const std::vector<Cluster>& clusters,
                const std::vector<int>& codes) {
  bool are_all_registered = true;
  for (const Cluster& cluster : clusters) {
    if (!cluster.is_unregistered) continue;
    are_all_registered = false;
    const std::string& deployment = clusters.front().identity.deployment;
    console.warn("cell " + cluster.name + " is not part of deployment " + deployment + ": " +
                 how_to_register(deployment, cluster.name));
  }
  const auto all_are = [&](ExitCode code) {
    return std::ranges::count(codes, static_cast<int>(code)) == std::ssize(codes);
  };
  if (all_are(ExitCode::kUnreachable)) return static_cast<int>(ExitCode::kUnreachable);
  return static_cast<int>(all_are(ExitCode::kOk) && are_all_registered ? ExitCode::kOk
                                                                       : ExitCode::kFindings);
}

}  // namespace topod::ctl
