// topoctl init: the first server of a new ensemble.
#include <fmt/format.h>

#include <filesystem>

#include "server/recovery/founding_zxid.h"
#include "server/tls/authority.h"
#include "storage/file.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/settings.h"
#include "tools/ctl/transfer/new_data_dir.h"
#include "tools/ctl/transfer/restore.h"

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
      app.add_option("--from-backup", options.backup, "restore this backup file or directory")
          ->type_name(kFileType)
          ->check(CLI::ExistingPath.description(""));
  app.add_option("--revocations-from", options.revocations_from, kRevocationsHelp)
      ->type_name(kFileType)
      ->check(CLI::ExistingPath.description(""))
      ->needs(backup);
  app.add_option("--secrets", options.secrets,
                 "only write a peer secret and a CA to DIR, for a static configuration")
      ->type_name(kDirectoryType)
      ->excludes("--address", "--instance", "--dir", "--passwords", "--key-store", "--from-backup");
}

Result<std::string> authority_for(const Context& context, const InitOptions& options) {
  if (options.authority.empty()) return tls::Authority::make().pem();
  const auto bytes = TRY(read_option_file(options.authority));
  const auto saved = tls::Authority::parse(bytes);
  if (!saved) return failure(ExitCode::kUsage, options.authority + " " + saved.error());
  if (const std::string invalid = saved->why_invalid(wall_ms() / 1'000); !invalid.empty()) {
    context.warn(options.authority + " " + invalid +
                 ", so clients cannot connect: check the clock, or run topoctl rekey afterwards");
  }
  if (options.trusts_old_authorities || !saved->has_predecessors()) return saved->pem();
  context.warn(options.authority +
               " also holds CAs from before a rekey. Their certificates are refused; to accept "
               "them, run init with --trust-old-ca");
  return saved->without_predecessors().pem();
}

Result<int> write_secrets(Context& context, const std::string& folder,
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
  say(context, place.secret_file() + ", " + place.authority_file());
  return done_with(context,
                   {{"secret", place.secret_file()}, {"authority", place.authority_file()}});
}

// Creates the data here, so that no start of a server ever has to begin an empty tree. Returns what
// was restored; null without a backup.
Result<Json> make_first_tree(Context& context, const InitOptions& options,
                             const std::string& data_dir) {
  const RestoreTarget target{data_dir, "", 1};
  if (!options.backup.empty()) {
    const auto report = TRY(restore_backup(
        {options.backup, options.revocations_from, /*raises_feature_level=*/true}, target));
    say(context,
        fmt::format("Restored {} znodes as of {}; {} sessions and leases expired.",
                    report.manifest.znodes, report.manifest.time, report.manifest.sessions));
    warn_of_revocations(context, report);
    return to_json(report);
  }
  if (!options.authority.empty()) {
    TRY(accept_or_tell(context,
                       "running clients that trust this CA will see an empty tree. To restore a "
                       "lost ensemble, add --from-backup",
                       false));
  }
  state::State first = state::State::initial();
  first.applied = recovery::founding_zxid(wall_ms());
  first.feature_level = state::kFeatureLevel;
  TRY(make_data_dir(target, first, 0));
  return Json();
}

Result<int> run_init(Context& context, const InitOptions& options) {
  const auto authority = TRY(authority_for(context, options));
  if (!options.secrets.empty()) return write_secrets(context, options.secrets, authority);
  NewServer wanted = options.server;
  const auto place = TRY(Installation::at(wanted.where));
  TRY(place.must_be_free());
  TRY(check_new_server(wanted));
  if (wanted.address.empty()) wanted.address = TRY(address_of_this_machine());
  std::string trust_store;
  if (!options.trust_store.empty()) {
    TRY(read_option_file(options.trust_store));
    trust_store = std::filesystem::absolute(options.trust_store);
  }

  // The data comes first: without a configuration file, nothing can open a port.
  const Json restored = TRY(make_first_tree(context, options, place.data_dir));
  TRY(place.hand_over_data());
  TRY(place.write(place.secret_file(), new_secret()));
  TRY(place.write(place.next_secret_file(), ""));
  TRY(place.write(place.authority_file(), authority));
  TRY(place.write(place.config_file,
                  first_settings(place, wanted, options.takes_passwords, trust_store)));
  Service service(place);
  TRY(service.start());
  const auto server = TRY(RunningServer::await(context, place, service, std::chrono::minutes(1)));

  const std::string clients = to_string(HostPort{wanted.address, wanted.client_port});
  const char* const access = !trust_store.empty()        ? "need a certificate from your CA."
                             : options.authority.empty() ? "need a certificate: topoctl client NAME"
                                                         : "keep their certificates.";
  say(context, fmt::format("Server 1 serves at {}. Clients {}", clients, access));
  Json json = TRY(invite(context, server, {.machines = 2}));
  context.out().note(fmt::format(
      "Metrics are at https://{}/metrics, for clients with a certificate.{}", clients,
      trust_store.empty() ? " To set up Prometheus: topoctl client prometheus --read-only" : ""));
  schedule_backups(context, service, wanted);
  if (options.authority.empty()) {
    context.out().note("A restore also needs " + place.authority_file() +
                       ", which no backup contains: keep a copy in a safe place.");
  }
  tell_if_unmanaged(context, place, service);
  json["server"] = 1;
  json["clients"] = clients;
  if (!restored.is_null()) json["restored"] = restored;
  return done_with(context, json);
}

}  // namespace

Command init_command() {
  return {
      "init",
      group::kSetup,
      "bootstrap a new ensemble with its first server on this machine",
      "Creates a peer secret, a CA and an empty tree, writes the configuration, starts the\n"
      "server, and prints the join command for two more machines. Run it once, by hand: do not\n"
      "put it in scripts or containers that run repeatedly.\n\n"
      "With --from-backup it restores a lost ensemble, and opens no port until the data is in\n"
      "place. All sessions and leases of the backup expire. Stop every old member first.",
      "topoctl init\n"
      "topoctl init --from-backup /backup/topo.topod --authority /backup/authority.pem\n"
      "topoctl init --instance global --client-port 2182 --peer-port 2889 --in-cell zone1",
      with_options(declare_init, run_init)};
}

}  // namespace topod::ctl
