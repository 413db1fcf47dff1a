#include "tools/ctl/setup/commands.h"

#include "proto/base/address.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

std::vector<Command> setup_commands() {
  return {init_command(),   join_command(),  invite_command(),
          client_command(), leave_command(), rekey_command(),
          adopt_command(),  sync_command(),  save_context_command()};
}

std::array<CLI::Option*, 2> declare_instance(CLI::App& app, Where& where, const char* option) {
  CLI::Option* name =
      app.add_option(option, where.name,
                     "instance name, for several on a machine: /etc/topod/NAME.cfg, topod@NAME")
          ->type_name("NAME");
  CLI::Option* dir =
      app.add_option("--dir", where.dir,
                     "keep all files in DIR and install no service, as in a container")
          ->type_name(kDirectoryType)
          ->excludes(name);
  return {name, dir};
}

void declare_where(CLI::App& app, Where& where) {
  for (CLI::Option* option : declare_instance(app, where, "--name")) option->group("");
}

void declare_new_server(CLI::App& app, NewServer& server) {
  const auto is_port = CLI::Range(1, 65'535).description("");
  app.add_option("--address", server.address,
                 "address that others use to reach this server (default: host name or IP)")
      ->type_name("HOST");
  app.add_option("--client-port", server.client_port, "port for clients (default: 2181)")
      ->type_name("PORT")
      ->check(is_port);
  app.add_option("--client-address", server.client_address,
                 "the only address on which to listen for clients (default: all)")
      ->type_name("HOST")
      ->check([](const std::string& host) {
        return is_host(host) ? "" : "give a host name or an IP address, without a port: " + host;
      });
  app.add_option("--peer-port", server.peer_port, "port for other members (default: 2888)")
      ->type_name("PORT")
      ->check(is_port);
  app.add_option("--names", server.names,
                 "additional names for the certificate, such as that of a load balancer")
      ->type_name("NAME,...");
  app.add_option("--in-cell", server.cell, "cell whose site this machine is in")->type_name("NAME");
  app.add_option("--key-store", server.key_store,
                 "this server's key and certificate, issued by your own CA")
      ->type_name(kFileType);
  app.add_flag("--no-backups", server.skips_backups, "do not enable nightly backups under systemd");
  app.add_flag("--ensure", server.ensures,
               "succeed without a change if this machine already has that server; for scripts");
  declare_instance(app, server.where, "--instance");
}

void say(Console& console, const std::string& line) {
  if (!console.is_json()) console.print_line(line);
  console.flush();
}

int done_with(Console& console, const Json& json) {
  if (console.is_json()) console.print_json(json);
  return kDone;
}

void schedule_backups(Console& console, const Service& service, const NewServer& server) {
  if (server.skips_backups || !service.has_systemd()) {
    console.note("No backups are scheduled on this machine: see topoctl backup --help");
    return;
  }
  const std::string timer = service.backup_timer();
  if (Service::set_timer(timer, true)) {
    console.note("Nightly backups are enabled: " + timer);
  } else {
    console.warn("nightly backups could not be enabled. To try again: systemctl enable --now " +
                 shell_word(timer));
  }
}

void schedule_sync(Console& console, const Installation& place, const RunningServer& server) {
  const bool is_global = read_identity(server.znodes()).value_or(ClusterIdentity()).is_global();
  if (!is_global || !has_built_in_ca(server.settings())) return;
  const Service service(place);
  if (!service.has_systemd()) {
    console.note(
        "Schedule this every minute, so that a cell catches up on revocations: topoctl "
        "--topod-config " +
        shell_word(place.config_file) + " cells sync");
  } else if (!Service::set_timer(service.sync_timer(), true)) {
    console.warn(
        "the timer that copies revocations to the cells could not be enabled. To try "
        "again: systemctl enable --now " +
        shell_word(service.sync_timer()));
  }
}

void tell_if_unmanaged(Console& console, const Installation& place, const Service& service) {
  if (service.has_systemd()) return;
  console.note("No service manages this server. To restart it: topod --config " +
               shell_word(place.config_file) + " (its log is " + place.log_file + ")");
}

std::string peer_address_of(const config::Config& settings) {
  const state::ConfiguredMember* self = config::find_self(settings);
  if (self == nullptr || self->addresses.front().host.empty()) return "";
  return to_string(HostPort{self->addresses.front().host, self->addresses.front().quorum_port});
}

void tell_new_addresses(Console& console, const config::Config& settings,
                        const state::Configuration& ensemble) {
  const std::string servers =
      fmt::format("{}", fmt::join(client_addresses(settings, ensemble), ","));
  console.note("Update the server lists of the clients and of Prometheus: " + servers);
  console.note("Do not change a cell's record while Vitess runs: see vitess.md in the manual.");
}

}  // namespace topod::ctl
