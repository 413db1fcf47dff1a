// topoctl invite: a line by which machines may join.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <thread>

#include "proto/base/codecs.h"
#include "server/config/text_file.h"
#include "server/join/invitations.h"
#include "server/join/token.h"
#include "server/tls/secrets.h"
#include "storage/data_dir.h"
#include "tools/client/blocking_connection.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/members/standby.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/joining.h"
#include "tools/ctl/setup/settings.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

struct InviteOptions {
  Where where;
  Invited who;
  std::string address;
  std::string machine;
  CellPlan cell;
  bool ensures = false;
  bool lists = false;
  bool cancels = false;
  bool yes = false;
};

void declare_invite(CLI::App& app, InviteOptions& options) {
  constexpr int kMachinesMax = 100;
  constexpr int kMinutesMax = 366 * 24 * 60;
  CLI::Option* machines = app.add_option("machines", options.who.machines,
                                         "number of machines that may join (default: 1)")
                              ->type_name("MACHINES")
                              ->check(CLI::Range(1, kMachinesMax).description(""));
  CLI::Option* replace =
      app.add_option("--replace", options.who.replaces,
                     "let the joining server replace server N, and take its cell")
          ->type_name("N");
  CLI::Option* minutes = app.add_option("--minutes", options.who.minutes,
                                        "minutes until the invitation expires (default: 60)")
                             ->type_name("N")
                             ->transform(duration_in_units(kMinuteMs, 1, kMinutesMax));
  CLI::Option* list = app.add_flag("--list", options.lists, "list open invitations");
  CLI::Option* cancel = app.add_flag("--cancel", options.cancels, "cancel all open invitations");
  CLI::Option* machine =
      app.add_option("--for", options.machine, "invite one machine, unless it is already a member")
          ->type_name("HOST")
          ->excludes(machines, replace);
  CLI::Option* cell =
      app.add_option("--new-cell", options.cell.name, "invite the first server of a new cell")
          ->type_name("CELL")
          ->check(trouble_with_cell_name)
          ->excludes(machines, replace, machine);
  cell->needs(app.add_option("--cell-servers", options.cell.servers,
                             "client addresses that the cell's servers will have")
                  ->type_name("HOST:PORT,...")
                  ->needs(cell));
  takes_paths(app.add_option("--cell-root", options.cell.root,
                             "root path of the cell's topology (default: /vitess/CELL)"))
      ->needs(cell);
  app.add_flag("--ensure", options.ensures,
               "with --for or --new-cell, succeed without an invitation if that exists");
  for (CLI::Option* flag : {list, cancel})
    flag->excludes(machines, replace, minutes, machine, cell);
  list->excludes(cancel);
  app.add_option("--address", options.address,
                 "this server's address, if its configuration has none")
      ->type_name("HOST");
  app.add_flag("-y,--yes", options.yes,
               "add missing settings to a hand-written configuration without asking");
  declare_where(app, options.where);
}

Result<std::string> lacking_settings(const Installation& place, const config::Config& settings,
                                     const std::string& given_address) {
  std::string lines;
  const bool is_alone = settings.members.size() < 2;
  if (settings.peer_secret_file.empty()) {
    if (!is_alone) {
      return failure(
          ExitCode::kUsage,
          "joining requires a peer secret: first give all members the same peerSecretFile");
    }
    lines += setting("peerSecretFile", place.secret_file());
    if (settings.peer_auth_off) lines += "peerAuth=secret\n";
  }
  if (!settings.dials_peers_by_tls && !settings.peer_port_takes_both) {
    lines += is_alone ? "sslQuorum=true\n" : "portUnification=true\n";
  }
  if (settings.members.empty()) {
    const auto address = TRY(given_address.empty() ? address_of_this_machine() : given_address);
    if (!is_host(address))
      return failure(ExitCode::kUsage, "--address must be a host name or an IP address");
    lines += fmt::format("server.{}={}\n", settings.server_id.value(),
                         peer_place(address, NewServer{}.peer_port));
  }
  // A file that names it alone would begin an empty tree when its disk is lost.
  if (settings.begins_empty && (is_alone || !lines.empty())) lines += "beginsEmpty=false\n";
  return lines;
}

// Of a server that was set up by hand.
Result<void> complete_file(const Installation& place, const InviteOptions& options) {
  const auto settings = TRY(settings_of(place));
  const auto lines = TRY(lacking_settings(place, settings, options.address));
  if (lines.empty()) return {};
  std::error_code ignored;
  if (!std::filesystem::exists(settings.data_dir + "/" + std::string(storage::kIdentityName),
                               ignored)) {
    return failure(ExitCode::kUsage, "this machine has no server yet. To create one: topoctl init");
  }
  std::fprintf(stderr, "%s lacks:\n%s", escaped(place.config_file).c_str(),
               escaped_lines(lines).c_str());
  TRY(place.must_be_changeable());
  TRY(accept_cost("these settings will be added to the file, and the server must restart",
                  options.yes));
  const auto text = TRY(read_file(place.config_file));
  if (!config::other_encoding(text).empty()) {
    return failure(ExitCode::kFailed,
                   place.config_file + " is not saved as UTF-8: add the settings yourself");
  }
  if (settings.peer_secret_file.empty() && !std::filesystem::exists(place.secret_file(), ignored)) {
    const FileOwner owner = place.unit.empty() ? owner_of(settings.data_dir) : place.of_files;
    TRY(write_owned(place.secret_file(), new_secret(),
                    {owner.user, owner.group, owner.mode & 0640}));
  }
  TRY(write_owned(std::filesystem::canonical(place.config_file), text + "\n" + lines,
                  owner_of(place.config_file)));
  if (Service service(place); service.is_active()) return service.restart();
  return failure(ExitCode::kFailed,
                 "the settings were added. Restart the server, then run this command again");
}

// A server that was alone agrees on its members and opens their port a moment after its start.
Result<state::Configuration> await_peer_port(const Target& target, const RunningServer& server) {
  const std::string address = peer_address_of(server.settings());
  const auto deadline =
      std::chrono::steady_clock::now() + std::chrono::milliseconds(target.timeout_ms());
  const auto door = client::parse_addresses(address);
  if (!door)
    return failure(ExitCode::kUsage,
                   "the configuration has no server.N entry for this server: run this on a member");
  while (true) {
    auto members = TRY(read_members(server.znodes()));
    const auto connected =
        client::BlockingConnection(std::chrono::milliseconds(target.timeout_ms()))
            .connect(door->front());
    const bool has_agreed = members.version != Zxid();
    if (has_agreed && connected) return members;
    if (std::chrono::steady_clock::now() > deadline) {
      return failure(ExitCode::kFailed,
                     has_agreed
                         ? "cannot reach the join port at " + address + ": " + connected.error().why
                         : fmt::format("the membership of this ensemble cannot change: set "
                                       "featureLevelMax={} on all members and do a rolling restart",
                                       state::kFeatureLevel));
    }
    std::this_thread::sleep_for(kSetupPoll / 5);
  }
}

Result<int> list_invitations(Console& console, const RunningServer& server) {
  const auto text = TRY(server.read(join::kInvitationsPath));
  Table table({"ID", "UNTIL", "MACHINES", "REPLACES", "USED BY", "NEW CELL"});
  Json json = Json::array();
  for (const join::Invitation& one : join::Invitations::parse(text, wall_ms()).open) {
    if (one.used_by.size() >= one.machines) continue;
    const std::string until = time_text(one.until_ms / 1'000);
    const size_t left = one.machines - one.used_by.size();
    const std::string cell = string_of(Json::parse(one.new_cell, nullptr, false), "name");
    table.add({one.id, until, std::to_string(left),
               one.replaces ? std::to_string(*one.replaces) : "",
               fmt::format("{}", fmt::join(one.used_by, ", ")), cell});
    json.push_back({{"id", one.id},
                    {"until", until},
                    {"machines", left},
                    {"replaces", one.replaces ? Json(*one.replaces) : Json()},
                    {"usedBy", one.used_by}});
    if (!cell.empty()) json.back()["newCell"] = cell;
  }
  console.print(table, json);
  if (table.empty()) console.note("There are no open invitations.");
  return kDone;
}

// Empty if the machine is no member.
Result<std::string> why_not_invite(Console& console, const RunningServer& server,
                                   const std::string& typed) {
  if (parse_age_ms(typed) || parse_number(typed)) {
    return failure(ExitCode::kUsage,
                   "--for takes a host, and " + typed +
                       " is none. For the lifetime of the invitation, use --minutes");
  }
  const std::string machine = typed.substr(typed.rfind('@') + 1);  // as ssh takes it
  const auto id = TRY(member_at(server, machine));
  if (!id) {
    console.note(machine + " is not a member yet");
    return "";
  }
  return fmt::format(
      "{0} is already a member, as server {1}. If it was reinstalled: topoctl invite --replace {1}",
      machine, id->value());
}

Result<void> must_be_new_addresses(const RunningServer& server, Registry cells,
                                   const std::vector<client::Address>& wanted) {
  const auto members = TRY(read_client_addresses(server.znodes()));
  cells[std::string(state::kGlobalName)].servers =
      fmt::to_string(fmt::join(client_addresses(server.settings(), members), ","));
  for (const auto& [name, entry] : cells) {
    for (const client::Address& address : wanted) {
      if (std::ranges::count(split<std::string>(entry.servers, ','), address.text()) == 0) continue;
      return failure(ExitCode::kConflict,
                     address.text() + " is a server of " + name +
                         ". To let that ensemble serve the cell, use topoctl cells add");
    }
  }
  return {};
}

// Completes the plan. Returns why the cell needs no invitation; empty if it does.
Result<std::string> plan_cell(const Target& target, const RunningServer& server, CellPlan& plan) {
  const Deployment deployment = TRY(read_deployment(server.znodes()));
  if (!deployment.identity.is_global() || !has_built_in_ca(server.settings()) ||
      server.settings().secure_client_port < 0) {
    return failure(
        ExitCode::kUsage,
        "only the global ensemble of a deployment with the built-in CA can create a cell: see "
        "topoctl init --deployment and topoctl cells adopt");
  }
  const auto addresses = client::parse_addresses(plan.servers);
  if (!addresses) return failure(ExitCode::kUsage, "--cell-servers: " + addresses.error());
  plan.servers = addresses_text(*addresses);
  plan.deployment = deployment.identity.deployment;
  plan.global_root = target.options().root.empty() ? kDefaultRoot : target.options().root;
  if (plan.root.empty()) plan.root = join_path(parent_of(plan.global_root), plan.name);
  const auto registered = deployment.cells.find(plan.name);
  if (registered == deployment.cells.end()) {
    TRY(must_be_new_addresses(server, deployment.cells, *addresses));
    if (!TRY(server.znodes().is_there(cell_info_path(plan.global_root, plan.name)))) return "";
    return failure(ExitCode::kConflict, "cell " + plan.name +
                                            " already exists outside the deployment: " +
                                            how_to_register(plan.deployment, plan.name));
  }
  const std::string exists =
      "cell " + plan.name + " already exists, at " + registered->second.servers;
  // `cells sync` changes the registered addresses as the cell's servers come and go.
  const std::vector<std::string> known = split<std::string>(registered->second.servers, ',');
  if (std::ranges::find_first_of(known, split<std::string>(plan.servers, ',')) == known.end()) {
    return failure(ExitCode::kConflict, exists + ". To change its addresses: topoctl cells update");
  }
  return exists + ". To create it anew, restore its backup, or first run topoctl cells delete " +
         plan.name;
}

Result<int> invite_if_needed(const Target& target, const RunningServer& server,
                             const InviteOptions& options) {
  Invited who = options.who;
  std::string exists;
  if (!options.machine.empty())
    exists = TRY(why_not_invite(target.console(), server, options.machine));
  if (!options.cell.name.empty())
    exists = TRY(plan_cell(target, server, who.new_cell.emplace(options.cell)));
  if (!exists.empty() && !options.ensures) return failure(ExitCode::kConflict, exists);
  if (!exists.empty()) target.console().note("No invitation is needed: " + exists);
  Json json = exists.empty() ? TRY(invite(target, server, who)) : Json::object();
  if (options.ensures) json["changed"] = exists.empty();
  return done_with(target.console(), json);
}

Result<int> run_invite(const Target& target, const InviteOptions& options) {
  if (options.who.replaces && options.who.machines != 1) {
    return failure(ExitCode::kUsage, "--replace invites exactly one machine");
  }
  if (options.ensures && options.machine.empty() && options.cell.name.empty()) {
    return failure(ExitCode::kUsage, "--ensure needs --for or --new-cell");
  }
  const auto place = TRY(installation_meant(target, options.where));
  if (!options.lists && !options.cancels) TRY(complete_file(place, options));
  const auto server = TRY(RunningServer::open(target, place));
  if (options.lists) return list_invitations(target.console(), server);
  if (!options.cancels) return invite_if_needed(target, server, options);
  TRY(server.change(join::kInvitationsPath, [](std::string_view text) {
    return join::Invitations{join::Invitations::parse(text, 0).last_server, {}}.text();
  }));
  say(target.console(), "All invitations are cancelled.");
  return done_with(target.console(), Json::array());
}

}  // namespace

Result<Json> invite(const Target& target, const RunningServer& server, const Invited& who) {
  const auto members = TRY(await_peer_port(target, server));
  if (who.replaces && member_of(members, ServerId(*who.replaces)) == nullptr) {
    return failure(ExitCode::kNotFound, fmt::format("server {} is not a member", *who.replaces));
  }
  // Before the first invitation, all observers are the operator's choice.
  const auto roster = TRY(read_roster(server.znodes(), members));
  TRY(record_standby(server.znodes(), roster, roster));
  const join::Token token = join::new_token(server.settings().peer_secret);
  const join::Invitation made{to_hex(token.id),
                              wall_ms() + who.minutes * 60'000,
                              who.machines,
                              who.replaces,
                              {},
                              who.new_cell ? json_text(who.new_cell->to_json()) : ""};
  TRY(server.change(join::kInvitationsPath, [&](std::string_view text) {
    auto all = join::Invitations::parse(text, wall_ms());
    // Whoever is removed later on keeps its number, too.
    all.last_server = std::max(all.last_server, members.members.back().id.value());
    if (std::ranges::find(all.open, made.id, &join::Invitation::id) == all.open.end()) {
      all.open.push_back(made);
    }
    return all.text();
  }));
  const std::string address = peer_address_of(server.settings());
  const std::string invited = who.new_cell        ? "The first server of cell " + who.new_cell->name
                              : who.machines == 1 ? "One more machine"
                                                  : fmt::format("{} more machines", who.machines);
  say(target.console(),
      fmt::format("{} may {} within {}. As root:", invited, who.new_cell ? "be created" : "join",
                  who.minutes == 60 ? "an hour" : fmt::format("{} min", who.minutes)));
  say(target.console(), fmt::format("topoctl {} {} {}", who.new_cell ? "init --global" : "join",
                                    shell_word(address), text_of(token)));
  return Json{{"address", address},
              {"token", text_of(token)},
              {"machines", who.machines},
              {"until", time_text(made.until_ms / 1'000)}};
}

Command invite_command() {
  return {
      "invite",
      group::kSetup,
      "print a join command for new machines",
      "Keep the command secret: until it expires, anybody who has it can join and gets full\n"
      "access. If the server was configured by hand, topoctl shows the missing settings, asks for\n"
      "confirmation, adds them, and restarts the server once.",
      "topoctl invite 2\n"
      "topoctl invite --replace 1\n"
      "topoctl invite --new-cell zone1 --cell-servers a1:2181,a2:2181,a3:2181\n"
      "topoctl invite --for topo2 --ensure | ssh topo2 topoctl join topo1:2888 --ensure",
      with_options(declare_invite, run_invite),
      kWithoutCell};
}

}  // namespace topod::ctl
