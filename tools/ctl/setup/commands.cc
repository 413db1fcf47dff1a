#include "tools/ctl/setup/commands.h"

#include "proto/base/codecs.h"
#include "server/tls/secrets.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

std::vector<Command> setup_commands() {
  return {init_command(),   join_command(),  invite_command(),
          client_command(), leave_command(), rekey_command()};
}

void declare_where(CLI::App& app, Where& where) {
  CLI::Option* name =
      app.add_option("--name", where.name,
                     "instance name, for several on a machine: /etc/topod/NAME.cfg, topod@NAME")
          ->type_name("NAME");
  app.add_option("--dir", where.dir,
                 "keep all files in DIR and install no service, as in a container")
      ->type_name(kDirectoryType)
      ->excludes(name);
}

void declare_new_server(CLI::App& app, NewServer& server) {
  const auto is_port = CLI::Range(1, 65'535).description("");
  app.add_option("--address", server.address,
                 "address that others use to reach this server (default: host name or IP)")
      ->type_name("HOST");
  app.add_option("--client-port", server.client_port, "port for clients (default: 2181)")
      ->type_name("PORT")
      ->check(is_port);
  app.add_option("--peer-port", server.peer_port, "port for other members (default: 2888)")
      ->type_name("PORT")
      ->check(is_port);
  app.add_option("--names", server.names,
                 "additional names for the certificate, such as a DNS name for the cell")
      ->type_name("NAME,...");
  app.add_option("--cell", server.cell, "cell (failure domain) that this server is in")
      ->type_name("NAME");
  app.add_option("--key-store", server.key_store,
                 "this server's key and certificate, issued by your own CA")
      ->type_name(kFileType);
  app.add_flag("--no-backups", server.skips_backups, "do not enable nightly backups under systemd");
  declare_where(app, server.where);
}

void say(Context& context, const std::string& line) {
  if (!context.out().is_json()) context.out().print_line(line);
  context.out().flush();
}

int done_with(Context& context, const Json& json) {
  if (context.out().is_json()) context.out().print_json(json);
  return kDone;
}

void schedule_backups(Context& context, const Service& service) {
  if (!service.has_systemd()) return;
  const std::string timer = service.backup_timer();
  if (service.enable_backups()) {
    context.out().note("Nightly backups are enabled: " + timer);
  } else {
    context.warn("nightly backups could not be enabled. To try again: systemctl enable --now " +
                 shell_word(timer));
  }
}

void tell_if_unmanaged(Context& context, const Installation& place, const Service& service) {
  if (service.has_systemd()) return;
  context.out().note("No service manages this server. To restart it: topod --config " +
                     shell_word(place.config_file) + " (its log is " + place.log_file);
}

std::string new_secret() {
  constexpr size_t kSecretBytes = 32;
  return to_hex(tls::random_bytes(kSecretBytes)) + "\n";
}

std::string peer_address_of(const config::Config& settings) {
  const state::ConfiguredMember* self = config::find_self(settings);
  if (self == nullptr || self->addresses.front().host.empty()) return "";
  return to_string(HostPort{self->addresses.front().host, self->addresses.front().quorum_port});
}

}  // namespace topod::ctl
