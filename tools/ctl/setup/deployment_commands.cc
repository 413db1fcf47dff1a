// topoctl cells adopt and cells sync: existing ensembles become a deployment, share their
// revocations, and keep the addresses in the registry current.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/reports/servers.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/rekeying.h"
#include "tools/ctl/setup/revocations.h"
#include "tools/ctl/vitess/cell_members.h"
#include "tools/ctl/vitess/registry_sync.h"

namespace topod::ctl {

namespace {

// ---- cells adopt -------------------------------------------------------------------------------

struct AdoptOptions {
  Where where;
  std::string deployment;
  std::string name{state::kGlobalName};
  bool undoes = false;
  bool yes = false;
};

void declare_adopt(CLI::App& app, AdoptOptions& options) {
  app.add_option("deployment", options.deployment, "name of the deployment")
      ->type_name("NAME")
      ->check(trouble_with_deployment_name)
      ->required();
  CLI::Option* as = app.add_option("--as", options.name,
                                   "this ensemble serves that cell (default: it is the global one)")
                        ->type_name("CELL")
                        ->check(trouble_with_cell_name);
  app.add_flag("--undo", options.undoes, "take this ensemble out of the deployment again")
      ->excludes(as);
  app.add_flag("-y,--yes", options.yes, "do not ask for confirmation");
  declare_where(app, options.where);
}

// An older member would refuse admin certificates.
Result<void> all_must_be_upgraded(const Target& target) {
  const Servers servers = TRY(find_servers(target));
  for (const MemberReport& report : ask_members(servers.addresses, servers.asking)) {
    if (report.ensemble_id() != 0) continue;
    return failure(
        ExitCode::kConflict,
        "nothing was changed: " + name_of(report) +
            (report.answers() ? " runs an older topod, or does not answer mntr: upgrade it first"
                              : " is unavailable: start or remove it first"));
  }
  return {};
}

Result<std::string> cost_of_adoption(const RunningServer& server, const ClusterIdentity& identity) {
  const std::string becomes = "this ensemble becomes " + identity.full_name();
  if (!has_built_in_ca(server.settings())) return becomes;
  std::vector<std::string> revoked;
  for (const auto& [name, client] : TRY(read_clients(server.znodes())).clients) {
    if (client.revoked_s != 0) revoked.push_back(name);
  }
  return becomes +
         ". Admin certificates, and so root on any machine that has this CA, become its superuser" +
         (revoked.empty() ? ""
                          : fmt::format(". Its revocations will apply in all ensembles: {}",
                                        fmt::join(revoked, ", ")));
}

// Returns whether the ensemble had no identity before.
Result<bool> opt_in(const Target& target, const RunningServer& server,
                    const AdoptOptions& options) {
  const ClusterIdentity fresh = new_identity(options.deployment, options.name);
  const auto must_fit = [&](const ClusterIdentity& found) -> Result<void> {
    if (found.empty() || found.full_name() == fresh.full_name()) return {};
    return failure(ExitCode::kConflict, "this ensemble is " + found.full_name() + ", not " +
                                            fresh.full_name() + ". To rename it, first use --undo");
  };
  const ClusterIdentity before = TRY(read_identity(server.znodes()));
  TRY(must_fit(before));
  if (!before.empty()) return false;
  TRY(all_must_be_upgraded(target));
  const std::string cost = TRY(cost_of_adoption(server, fresh));
  TRY(accept_cost(cost, options.yes));
  const auto write = [&](std::string_view text) -> Result<std::string> {
    const ClusterIdentity found = ClusterIdentity::parse(text);
    TRY(must_fit(found));
    return (found.empty() ? fresh : found).text();
  };
  TRY(change_public_znode(server.znodes(), state::kClusterPath, write));
  return true;
}

// Returns whether the registry has changed. Any client can write a CellInfo, so this trusts only
// servers that have opted in. A registered cell gets another id only at its registered addresses.
Result<bool> adopt_cell(const Target& target, const RunningServer& server, const std::string& cell,
                        const std::string& recorded) {
  const Deployment& known = *TRY(target.deployment());
  const std::string servers = direct_servers(known.cells, cell, recorded);
  const std::string& deployment = known.identity.deployment;
  Znodes& znodes = *TRY(target.servers(servers));
  const ClusterIdentity found = TRY(read_identity(znodes));
  if (found.deployment != deployment) {
    return failure(ExitCode::kConflict,
                   found.empty()
                       ? "its servers have not opted in: " + how_to_register(deployment, cell)
                       : "its servers belong to " + found.full_name());
  }
  if (has_built_in_ca(server.settings()) &&
      TRY(report_with_ca(target, znodes)).ca() != TRY(authority_of(server.settings())).name()) {
    return failure(
        ExitCode::kConflict,
        "its servers have another CA: give them this one with topoctl rekey --authority");
  }
  const auto addresses = client::parse_addresses(servers);
  const bool is_in_place = addresses && known.cells.contains(cell) &&
                           known.cells.at(cell).servers == addresses_text(*addresses);
  return register_cell(server.znodes(), cell, {found.name, found.id, servers}, is_in_place);
}

Result<int> undo_adoption(Console& console, const Installation& place, const RunningServer& server,
                          const AdoptOptions& options) {
  const ClusterIdentity identity = TRY(read_identity(server.znodes()));
  if (!identity.empty()) {
    if (identity.deployment != options.deployment) {
      return failure(ExitCode::kConflict, "this ensemble is " + identity.full_name() +
                                              ", and not part of " + options.deployment);
    }
    TRY(accept_cost(
        identity.full_name() + " will no longer honour admin certificates or share revocations",
        options.yes));
    for (const std::string_view path : {kRegistryCopyPath, kRegistryPath, state::kClusterPath}) {
      const auto removed = server.znodes().remove(std::string(path), kAnyVersion);
      if (!removed && removed.error().code != ExitCode::kNotFound)
        return tl::unexpected(removed.error());
    }
  }
  if (const Service service(place); service.has_systemd()) {
    static_cast<void>(
        Service::set_timer(service.sync_timer(), false));  // systemctl reports a failure
  }
  say(console,
      "This ensemble belongs to no deployment. Open connections keep their rights until they "
      "close.");
  return done_with(console, {{"changed", !identity.empty()}});
}

Result<int> run_adopt(const Target& given, const AdoptOptions& options) {
  const auto place = TRY(installation_meant(given, options.where));
  const auto server = TRY(RunningServer::open(given, place));
  const Target target = given.of_local_server(place.config_file);
  if (options.undoes) return undo_adoption(target.console(), place, server, options);
  bool has_changed = TRY(opt_in(target, server, options));
  const ClusterIdentity identity = TRY(target.deployment())->identity;
  say(target.console(), "This ensemble is " + identity.full_name() + ".");
  Json json = {{"cluster", identity.full_name()}};
  int code = kDone;
  if (identity.is_cell()) {
    target.console().note("To register it, run on a global member: topoctl cells adopt " +
                          identity.deployment);
  } else {
    json["cells"] = Json::array();
    for (const auto& [cell, servers] : TRY(target.listed_cells())) {
      const auto adopted = adopt_cell(target, server, cell, servers);
      if (!adopted) {
        target.console().warn("cell " + cell + " was not registered: " + adopted.error().what);
        code = kFound;
        continue;
      }
      has_changed |= *adopted;
      json["cells"].push_back(cell);
      say(target.console(), "Cell " + cell + " is registered.");
    }
    // An incomplete adoption is repeated, and the timer copies what there is to copy meanwhile.
    if (code == kDone && has_built_in_ca(server.settings()))
      code = TRY(sync_revocations(target.refreshed())).code;
    schedule_sync(target.console(), place, server);
  }
  json["changed"] = has_changed;
  static_cast<void>(done_with(target.console(), json));
  return code;
}

// ---- cells sync --------------------------------------------------------------------------------

// The addresses that a registry entry should have, if its ensemble has other members by now.
std::optional<std::string> current_servers(const RegisteredCell& entry,
                                           const state::Configuration& ensemble) {
  const size_t listed = split<std::string>(entry.servers, ',').size();
  if (ensemble.members.size() < std::min(listed, kCompleteEnsemble)) return std::nullopt;
  const auto mismatch = compare_with_members(entry.servers, ensemble);
  return mismatch ? std::optional(mismatch->corrected) : std::nullopt;
}

// Lets the registry follow the members of each ensemble that answers. No CellInfo is changed.
// Returns the cells that have new addresses.
Result<std::vector<std::string>> refresh_registry(const Target& target) {
  const Deployment& deployment = *TRY(target.deployment());
  std::vector<std::string> refreshed;
  if (deployment.is_cached) return refreshed;
  auto clusters = TRY(find_clusters(target));
  std::erase_if(clusters, [](const Cluster& one) { return one.is_unregistered; });
  const auto members = for_each_cluster(clusters, [](Cluster& one) {
    return one.target.znodes().and_then(
        [](Znodes* znodes) { return read_client_addresses(*znodes); });
  });
  Znodes& global = *TRY(target.global());
  for (size_t i = 0; i < clusters.size(); ++i) {
    for (const auto& [cell, entry] : deployment.cells) {
      if (!members[i] || entry.id != clusters[i].identity.id) continue;
      const auto servers = current_servers(entry, *members[i]);
      if (!servers) continue;
      TRY(replace_registered_servers(global, entry, *servers));
      target.console().note("Cell " + cell + " is now registered at " + *servers);
      refreshed.push_back(cell);
    }
  }
  return refreshed;
}

Result<int> run_sync(const Target& target, const NoOptions& /*options*/) {
  if (TRY(target.deployment())->identity.empty()) {
    return failure(ExitCode::kUsage,
                   "these servers belong to no deployment: see topoctl cells adopt --help");
  }
  SyncReport report = TRY(sync_revocations(target));
  if (TRY(sync_registry_copies(target, report.missed))) {
    // The recovered cells need the revocations too.
    std::vector<std::string> updated = report.updated;
    report = TRY(sync_revocations(target.refreshed()));
    std::erase_if(updated,
                  [&](const auto& one) { return std::ranges::count(report.updated, one) > 0; });
    report.updated.insert(report.updated.begin(), updated.begin(), updated.end());
  }
  const std::vector<std::string> refreshed = TRY(refresh_registry(target));
  const std::string updated =
      fmt::format("revocations were copied to {}", fmt::join(report.updated, ", "));
  target.console().print_done(
      !report.updated.empty() ? updated
      : report.missed.empty() ? "all ensembles have the same revocations and registry"
                              : "no revocation was copied",
      {{"updated", report.updated}, {"missed", report.missed}, {"refreshed", refreshed}});
  return report.code;
}

}  // namespace

Command adopt_command() {
  return {
      "cells adopt",
      group::kTopology,
      "make existing ensembles one deployment",
      "Run it as root with --as on one member of each cell, and then without --as on each global\n"
      "member. There it registers the cells that have a CellInfo, and enables the timer of `cells\n"
      "sync`. All members must be upgraded, and share one CA. It can be repeated.\n\n"
      "An adopted ensemble honours admin certificates. Root on any member of the deployment has\n"
      "the CA's key, and so becomes the superuser of all its ensembles.",
      "topoctl cells adopt prod --as zone1\n"
      "topoctl cells adopt prod",
      with_options(declare_adopt, run_adopt),
      kWithoutCell};
}

Command sync_command() {
  return {
      "cells sync",
      group::kTopology,
      "copy revocations between ensembles, and update the registry",
      "Every ensemble gets the latest revocation of each client, and a copy of the registry.\n"
      "The registry gets the addresses of each cell's current members, and after a restore the\n"
      "cells that are newer than the backup. No existing CellInfo record is changed.\n\n"
      "Under systemd, global members run this every minute. It needs root on a global member,\n"
      "or an admin certificate. The exit code is 7 if an ensemble was missed.",
      "topoctl cells sync",
      with_options(declare_nothing, run_sync),
      {.takes_cell = false, .needs_superuser = true}};
}

}  // namespace topod::ctl
