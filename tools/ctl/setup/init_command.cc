// topoctl init: the first server of a new ensemble.
#include <fmt/format.h>

#include <filesystem>

#include "server/recovery/founding_zxid.h"
#include "server/tls/authority.h"
#include "storage/file.h"
#include "tools/ctl/new_data_dir.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/settings.h"
#include "tools/ctl/text.h"
#include "tools/zookeeper/stored_copy.h"

namespace topod::ctl {

namespace {

struct InitOptions {
  NewServer server;
  bool takes_passwords = false;
  std::string trust_store;
  std::string authority;
  std::string secrets;
};

void declare_init(CLI::App& app, InitOptions& options) {
  declare_new_server(app, options.server);
  app.add_flag("--passwords", options.takes_passwords,
               "clients may show a name and a password instead");
  CLI::Option* key_store = app.get_option("--key-store");
  key_store->needs(app.add_option("--trust-store", options.trust_store, "your own CA")
                       ->type_name(kFileType)
                       ->needs(key_store));
  app.add_option("--authority", options.authority,
                 "the saved CA of a lost ensemble, whose clients then trust this one")
      ->type_name(kFileType);
  app.add_option("--secrets", options.secrets,
                 "only write a secret and a CA there, for files of your own")
      ->type_name(kDirectoryType)
      ->excludes("--address", "--name", "--dir", "--passwords", "--key-store");
}

Result<std::string> authority_for(const InitOptions& options) {
  if (options.authority.empty()) return tls::Authority::make().pem();
  const auto bytes = TRY(read_option_file(options.authority));
  const auto saved = tls::Authority::parse(bytes);
  if (!saved) return failure(ExitCode::kUsage, options.authority + " " + saved.error());
  return saved->pem();
}

Result<int> write_secrets(Context& context, const std::string& folder,
                          const std::string& authority) {
  const auto place = TRY(Installation::at({.name = "", .dir = folder}));
  for (const std::string& path : {place.secret_file(), place.authority_file()}) {
    std::error_code ignored;
    if (std::filesystem::exists(path, ignored)) {
      return failure(ExitCode::kConflict, path + " exists already");
    }
  }
  TRY(storage::make_dirs(storage::posix_file_system(), storage::parent_of(place.secret_file())));
  TRY(place.write(place.secret_file(), new_secret()));
  TRY(place.write(place.authority_file(), authority));
  say(context, place.secret_file() + ", " + place.authority_file());
  return done_with(context,
                   {{"secret", place.secret_file()}, {"authority", place.authority_file()}});
}

// Made here and now, so that no start of a server ever has to begin an empty one.
Result<void> make_first_tree(const std::string& data_dir) {
  state::State first = state::State::initial();
  first.applied = recovery::founding_zxid(wall_ms());
  first.feature_level = state::kFeatureLevel;
  first.digest = state::recompute_digest(first);
  const auto put_tree = [&](const std::string& folder) -> Result<storage::Amendment> {
    TRY(zookeeper::write_state(first, folder));
    return storage::Amendment{{}, first.digest.low(), first.digest.high(), 0};
  };
  return make_data_dir({data_dir, "", 1}, put_tree);
}

Result<int> run_init(Context& context, const InitOptions& options) {
  const auto authority = TRY(authority_for(options));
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

  TRY(make_first_tree(place.data_dir));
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
  say(context, fmt::format("Server 1 serves at {}. Clients need a certificate{}", clients,
                           trust_store.empty() ? ": topoctl client NAME" : " of your CA."));
  Json json = TRY(invite(context, server, {.machines = 2}));
  tell_if_unmanaged(context, place, service);
  json["server"] = 1;
  json["clients"] = clients;
  return done_with(context, json);
}

}  // namespace

Command init_command() {
  return {
      "init",
      group::kSetup,
      "the first server of a new ensemble, on this machine",
      "It makes a secret, a CA and an empty tree, writes the configuration, starts the server,\n"
      "and prints the line by which two more machines join. It is for people: keep it out of\n"
      "scripts and containers that run again.",
      "topoctl init\n"
      "topoctl init --name global --client-port 2182 --peer-port 2889 --cell zone1",
      with_options(declare_init, run_init)};
}

}  // namespace topod::ctl
