// topoctl init: the first server of a new ensemble.
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <filesystem>

#include "server/recovery/founding_zxid.h"
#include "server/tls/authority.h"
#include "storage/backup.h"
#include "storage/data_dir.h"
#include "storage/file.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/join_client.h"
#include "tools/ctl/setup/rekeying.h"
#include "tools/ctl/setup/revocations.h"
#include "tools/ctl/setup/settings.h"
#include "tools/ctl/transfer/new_data_dir.h"
#include "tools/ctl/transfer/restore.h"
#include "tools/ctl/vitess/registry_sync.h"

namespace topod::ctl {

namespace {

struct InitOptions {
  NewServer server;
  bool takes_passwords = false;
  std::string trust_store;
  std::string authority;
  bool trusts_old_authorities = false;
  std::string backup;
  std::string revocations_from;
  std::string secrets;
  std::string deployment;
  std::string global;  // the peer address of a global member
  std::string token;
  bool creates = false;
};

void declare_init(CLI::App& app, InitOptions& options) {
  declare_new_server(app, options.server);
  app.add_flag("--passwords", options.takes_passwords,
               "let clients log in with a password instead of a certificate");
  CLI::Option* key_store = app.get_option("--key-store");
  key_store->needs(
      app.add_option("--trust-store", options.trust_store, "certificate of your own CA")
          ->type_name(kFileType)
          ->needs(key_store));
  CLI::Option* authority =
      app.add_option("--authority", options.authority,
                     "reuse the saved CA of a lost ensemble, so client certificates stay valid")
          ->type_name(kFileType);
  app.add_flag("--trust-old-ca", options.trusts_old_authorities,
               "also accept the earlier CAs in that file, after a rekey that was not finished")
      ->needs(authority);
  CLI::Option* backup =
      app.add_option("--from-backup", options.backup,
                     "restore this backup file or directory, or - for a pipe")
          ->type_name(kFileType)
          ->check([](std::string name) { return name == "-" ? "" : CLI::ExistingPath(name); });
  app.add_option("--revocations-from", options.revocations_from, kRevocationsHelp)
      ->type_name(kFileType)
      ->check(CLI::ExistingPath.description(""))
      ->needs(backup);
  app.add_option("--secrets", options.secrets,
                 "only write a peer secret and a CA to DIR, for a static configuration")
      ->type_name(kDirectoryType)
      ->excludes("--address", "--instance", "--dir", "--passwords", "--key-store", "--from-backup",
                 "--ensure");
  app.add_option("--deployment", options.deployment,
                 "create the global ensemble of a deployment with this name")
      ->type_name("NAME")
      ->check(trouble_with_deployment_name);
  CLI::Option* global =
      app.add_option("--global", options.global,
                     "create a cell; `topoctl invite --new-cell` prints the address")
          ->type_name("ADDRESS")
          ->excludes("--deployment", "--authority", "--from-backup", "--key-store");
  app.add_option("token", options.token, "the cell's token (default: prompt for it without echo)")
      ->type_name("TOKEN")
      ->needs(global);
  app.add_flag("--create", options.creates,
               "with --ensure, permit a new ensemble; give it only the first time")
      ->needs("--ensure");
}

Result<std::string> authority_for(Console& console, const InitOptions& options) {
  if (options.authority.empty()) return tls::Authority::make().pem();
  const auto saved = TRY(read_authority_option(options.authority));
  if (const std::string invalid = saved.why_invalid(wall_ms() / 1'000); !invalid.empty()) {
    console.warn(options.authority + " " + invalid +
                 ", so clients cannot connect: check the clock, or run topoctl rekey afterwards");
  }
  if (options.trusts_old_authorities || !saved.has_predecessors()) return saved.pem();
  console.warn(options.authority +
               " also holds CAs from before a rekey. Their certificates are refused; to accept "
               "them, run init with --trust-old-ca");
  return saved.without_predecessors().pem();
}

Result<int> write_secrets(Console& console, const std::string& folder,
                          const std::string& authority) {
  const auto place = TRY(Installation::at({.name = "", .dir = folder}));
  for (const std::string& path : {place.secret_file(), place.authority_file()}) {
    std::error_code ignored;
    if (std::filesystem::exists(path, ignored)) {
      return failure(ExitCode::kConflict, path + " already exists");
    }
  }
  TRY(storage::make_dirs(storage::posix_file_system(), storage::parent_of(place.secret_file())));
  TRY(place.write(place.secret_file(), new_secret()));
  TRY(place.write(place.authority_file(), authority));
  say(console, place.secret_file() + ", " + place.authority_file());
  return done_with(console,
                   {{"secret", place.secret_file()}, {"authority", place.authority_file()}});
}

// Before anything is written. A restored ensemble has the name of its backup.
Result<void> check_backup_name(Console& console, const InitOptions& options,
                               const Manifest& backup) {
  const ClusterIdentity& cluster = backup.cluster;
  if (!options.deployment.empty() &&
      (cluster.deployment != options.deployment || !cluster.is_global())) {
    return failure(
        ExitCode::kConflict,
        fmt::format("nothing was restored: the backup is of {}, not of {}/global. To restore it "
                    "as it is, remove --deployment",
                    name_beside(cluster, {}), options.deployment));
  }
  if (!cluster.is_cell() || options.server.cell.empty() || options.server.cell == cluster.name)
    return {};
  return accept_or_tell(console,
                        fmt::format("the backup is of {}, but this server is in cell {}",
                                    cluster.full_name(), options.server.cell),
                        false);
}

using Restored = std::optional<RestoreReport>;

Result<Restored> restore_first_tree(const Target& target, const InitOptions& options,
                                    const RestoreTarget& destination,
                                    const std::string& authority) {
  RestoreSource source{options.backup, options.revocations_from, /*is_only_voter=*/true};
  source.root = TRY(target.root());
  source.check = [&](const Manifest& backup) {
    return check_backup_name(target.console(), options, backup);
  };
  if (const auto ca = tls::Authority::parse(authority); ca && !options.authority.empty()) {
    const auto tls = tls_signed_by(*ca, options.authority, tls::Access::kReadOnly);
    source.ask_deployment = [&target, tls](const state::State& backup) {
      return ask_other_ensembles(target, backup, tls);
    };
  }
  const auto report = TRY(restore_backup(source, destination));
  const ClusterIdentity& cluster = report.manifest.cluster;
  say(target.console(),
      fmt::format("Restored {} znodes{} as of {}; {} sessions and leases expired.",
                  report.manifest.znodes, cluster.empty() ? "" : " of " + cluster.full_name(),
                  report.manifest.time, report.manifest.sessions));
  print_restore_notes(target.console(), report);
  return report;
}

// Creates the data here, so that no start of a server ever has to begin an empty tree.
Result<void> make_first_tree(Console& console, const InitOptions& options,
                             const RestoreTarget& destination, const ClusterIdentity& identity,
                             const join::ClientList& revocations) {
  if (!options.authority.empty()) {
    TRY(accept_or_tell(
        console,
        "running clients that trust this CA will see an empty tree. To restore a "
        "lost ensemble, add --from-backup; to create a cell, use topoctl invite --new-cell",
        false));
  }
  if (!options.authority.empty() && !options.deployment.empty()) {
    console.warn(
        "admin certificates of this CA, and so root on any machine that has it, become the "
        "superuser of " +
        identity.full_name() +
        ", and its administrators that of every other deployment with this CA. To keep them apart, "
        "omit --authority");
  }
  state::State first = state::State::initial();
  first.applied = recovery::founding_zxid(wall_ms());
  first.feature_level = state::kFeatureLevel;
  if (!identity.empty()) write_system_znode(first, state::kClusterPath, identity.text());
  write_system_znode(first, join::kClientsPath, revocations.text());
  return make_data_dir(destination, first, 0);
}

Result<void> must_match_deployment(const RunningServer& server, const InitOptions& options) {
  const ClusterIdentity found = TRY(read_identity(server.znodes()));
  const bool is_global = found.is_global() && found.deployment == options.deployment;
  if ((options.deployment.empty() || is_global) && (options.global.empty() || found.is_cell()))
    return {};
  return failure(ExitCode::kConflict,
                 fmt::format("this machine has a server of {}, not of {}. Nothing was changed{}",
                             name_beside(found, {}),
                             options.global.empty() ? options.deployment + "/global" : "a cell",
                             found.empty() ? "; see topoctl cells adopt --help" : ""));
}

Failure no_server_yet(const char* how_to_create) {
  return {ExitCode::kNotFound,
          fmt::format(
              "this machine has no server. If it was reinstalled, run topoctl invite --replace on "
              "another member, and topoctl join here. To create a new, empty ensemble, {}",
              how_to_create)};
}

// What an interrupted run has left of its first tree. No server has ever opened that.
void remove_unfinished_tree(const std::string& data_dir) {
  std::error_code ignored;
  if (!std::filesystem::exists(data_dir + "/" + std::string(storage::kRestoredDraftName), ignored))
    return;
  for (const auto& entry : std::filesystem::directory_iterator(data_dir, ignored)) {
    std::filesystem::remove_all(entry.path(), ignored);
  }
}

// A load balancer or a shared DNS name may stand for the members, so this is no error.
void warn_if_unlisted(Console& console, const NewCell& cell, const NewServer& wanted) {
  const auto is_own = [&](const client::Address& one) {
    return one.port == std::to_string(wanted.client_port) && is_same_host(one.host, wanted.address);
  };
  const auto listed = client::parse_addresses(cell.servers());
  if (listed && std::ranges::any_of(*listed, is_own)) return;
  console.warn(fmt::format(
      "this server ({}:{}) is not among the cell's addresses, {}. Unless they lead to it, "
      "correct them with topoctl cells update on a global member",
      wanted.address, wanted.client_port, cell.servers()));
}

// A script gets a token for a cell that exists if the global ensemble has forgotten it in a
// restore. Returns whether there was one. Without a pipe, ssh keeps standard input open, so the
// wait is limited.
Result<bool> register_again(const Target& target, const InitOptions& options,
                            const Installation& place, const RunningServer& server) {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  if (options.token.empty() &&
      (isatty(STDIN_FILENO) == 1 || poll(&input, 1, static_cast<int>(target.timeout_ms())) != 1))
    return false;
  const auto token = token_from(options.token);
  if (!token) return options.token.empty() ? Result<bool>(false) : tl::unexpected(token.error());
  const ClusterIdentity identity = TRY(read_identity(server.znodes()));
  NewCell cell = TRY(NewCell::request(place, options.global, *token, identity));
  const auto revocations = TRY(cell.claim(target, place));
  TRY(change_clients(server.znodes(),
                     [&](join::ClientList& list) { list.merge_revocations(revocations); }));
  TRY(cell.publish(target, place));
  say(target.console(), "Cell " + identity.name + " was registered again.");
  return true;
}

// Writes the data and all files. `cell` is that of an interrupted run, and is set for --global.
Result<Restored> install_first_server(const Target& target, const InitOptions& options,
                                      const Installation& place, std::optional<NewCell>& cell) {
  std::string authority = TRY(authority_for(target.console(), options));
  const bool has_data =
      cell && cell->has_data() &&
      !storage::DataDir::is_new(storage::posix_file_system(), place.data_dir).value_or(true);
  if (cell && !cell->has_data()) remove_unfinished_tree(place.data_dir);
  if (!has_data) TRY(place.must_be_free());
  NewServer wanted = options.server;
  if (wanted.ensures && !options.creates && options.global.empty()) {
    return tl::unexpected(no_server_yet("add --create this once"));
  }
  TRY(check_new_server(wanted));
  if (wanted.address.empty()) wanted.address = TRY(address_of_this_machine());
  std::string trust_store;
  if (!options.trust_store.empty()) {
    TRY(read_option_file(options.trust_store));
    trust_store = std::filesystem::absolute(options.trust_store);
  }
  ClusterIdentity identity;
  join::ClientList revocations;
  if (!options.deployment.empty())
    identity = new_identity(options.deployment, std::string(state::kGlobalName));
  if (!options.global.empty()) {
    const Failure no_token = no_server_yet("give it the token from topoctl invite --new-cell");
    if (!cell) {
      const join::Token token = TRY(token_from(options.token, no_token));
      cell = TRY(NewCell::request(place, options.global, token, {}));
    }
    revocations = TRY(cell->claim(target, place));
    warn_if_unlisted(target.console(), *cell, wanted);
    identity = cell->identity();
    authority = cell->authority();
    if (wanted.cell.empty()) wanted.cell = identity.name;
  }

  // The data comes first: without a configuration file, nothing can open a port.
  const RestoreTarget destination{place.data_dir, "", 1};
  Restored restored;
  if (!options.backup.empty()) {
    restored = TRY(restore_first_tree(target, options, destination, authority));
  } else if (!has_data) {
    TRY(make_first_tree(target.console(), options, destination, identity, revocations));
  }
  if (cell) TRY(cell->note_data(place));
  TRY(place.hand_over_data());
  TRY(place.write(place.secret_file(), new_secret()));
  TRY(place.write(place.next_secret_file(), ""));
  TRY(place.write(place.authority_file(), authority));
  TRY(place.write(place.config_file,
                  first_settings(place, wanted, options.takes_passwords, trust_store)));
  return restored;
}

Result<int> run_init(const Target& target, const InitOptions& options) {
  if (!options.secrets.empty()) {
    if (!options.deployment.empty() || !options.global.empty()) {
      return failure(ExitCode::kUsage,
                     "--secrets creates no ensemble, so it excludes --deployment and --global");
    }
    return write_secrets(target.console(), options.secrets,
                         TRY(authority_for(target.console(), options)));
  }
  const auto place = TRY(prepare_installation(options.server.where));
  std::optional<NewCell> cell;
  if (!options.global.empty()) cell = TRY(NewCell::interrupted(place));
  if (place.has_server() && options.server.ensures && !cell) {
    return ensure_server(
        target, place, options.server, [&](const RunningServer& server) -> Result<bool> {
          TRY(must_match_deployment(server, options));
          return options.global.empty() ? false : register_again(target, options, place, server);
        });
  }
  Restored restored;
  if (cell && place.has_server()) {
    TRY(cell->claim(target, place));
  } else {
    restored = TRY(install_first_server(target, options, place, cell));
  }
  Service service(place);
  TRY(service.start());
  const auto server = TRY(RunningServer::await(target, place, service, std::chrono::minutes(1)));
  if (cell) TRY(cell->publish(target, place));
  if (restored && restored->manifest.cluster.is_global()) {
    if (const auto done = recover_cells(target, server.znodes(), restored->registry); !done) {
      target.console().warn("newer cells were not registered, so run topoctl cells sync: " +
                            done.error().what);
    }
  }

  const config::Config& settings = server.settings();
  const std::string clients = to_string(
      HostPort{settings.members.front().addresses.front().host, client_port_of(settings)});
  const bool has_new_ca = options.authority.empty() && !cell;
  const char* const access = !options.trust_store.empty() ? "need a certificate from your CA."
                             : has_new_ca ? "need a certificate: topoctl client NAME"
                                          : "keep their certificates.";
  const ClusterIdentity identity = TRY(read_identity(server.znodes()));
  say(target.console(),
      fmt::format("Server 1{} serves at {}. Clients {}",
                  identity.empty() ? "" : " of " + identity.full_name(), clients, access));
  // A script asks for each invitation that it needs, so none is left open.
  Json json = options.server.ensures ? Json{{"changed", true}}
                                     : TRY(invite(target, server, {.machines = 2}));
  if (!cell && (has_new_ca || !restored)) {
    target.console().note(fmt::format(
        "Metrics are at https://{}/metrics, for clients with a certificate.{}", clients,
        options.trust_store.empty() ? " To set up Prometheus: topoctl client prometheus --read-only"
                                    : ""));
  }
  schedule_backups(target.console(), service, options.server);
  schedule_sync(target.console(), place, server);
  if (has_new_ca) {
    target.console().note("A restore also needs " + place.authority_file() +
                          ", which no backup contains: keep a copy in a safe place.");
  }
  tell_if_unmanaged(target.console(), place, service);
  json["server"] = 1;
  json["clients"] = clients;
  if (!identity.empty()) json["cluster"] = identity.full_name();
  if (restored) json["restored"] = to_json(*restored);
  return done_with(target.console(), json);
}

}  // namespace

Command init_command() {
  return {
      "init",
      group::kSetup,
      "bootstrap a new ensemble with its first server on this machine",
      "Creates a peer secret, a CA and an empty tree, writes the configuration, starts the\n"
      "server, and prints the join command for two more machines. In a script that runs\n"
      "repeatedly, add --ensure: a machine without a server then gives exit code 4, unless\n"
      "there is --create or the token of a new cell.\n\n"
      "--deployment creates the global ensemble of a deployment, and --global one of its cells.\n\n"
      "With --from-backup it restores a lost ensemble, and opens no port until the data is in\n"
      "place. All sessions and leases of the backup expire. Stop every old member first, and\n"
      "keep its data as DATA_DIR.old, from which later revocations are taken.",
      "topoctl init\n"
      "topoctl init --deployment prod --in-cell zone1 --ensure --create\n"
      "topoctl init --global g1:2888 TOKEN\n"
      "topoctl init --from-backup /backup/topo.topod --authority /backup/authority.pem\n"
      "topoctl init --instance global --client-port 2182 --peer-port 2889 --in-cell zone1",
      with_options(declare_init, run_init),
      kWithoutCell};
}

}  // namespace topod::ctl
