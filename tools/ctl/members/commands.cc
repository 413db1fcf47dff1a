// Who the members of an ensemble are, and changing that while it serves.
#include <algorithm>
#include <chrono>
#include <fstream>
#include <optional>
#include <thread>

#include "server/config/properties.h"
#include "server/config/text_file.h"
#include "server/state/configuration.h"
#include "server/state/path.h"
#include "storage/identity.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/members/change.h"
#include "tools/ctl/members/maintenance.h"
#include "tools/ctl/members/newcomers.h"
#include "tools/ctl/members/operator_login.h"
#include "tools/ctl/members/standby.h"
#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

namespace {

// A server that began alone would found a second, empty ensemble if it lost its disk. This adds
// beginsEmpty=false to such a member's file, and returns a sentence for the user, or an empty one.
std::string keep_from_founding(const std::string& file, const state::Configuration& members) {
  const auto bytes = config::read_small_file(file);
  const auto text = bytes.and_then(config::decoded_text);
  if (!text) return {};
  const auto properties = config::parse_properties(*text);
  if (!properties) return {};
  std::string data_dir;
  size_t servers = 0;
  for (const config::Property& property : *properties) {
    if (property.key == "beginsEmpty" || property.key == "dynamicConfigFile") return {};
    if (property.key == "dataDir") data_dir = property.value;
    if (property.key.starts_with("server.")) ++servers;
  }
  if (servers > 1 || data_dir.empty()) return {};
  const auto identity = storage::read_identity(storage::posix_file_system(), data_dir);
  if (!identity || !*identity ||
      std::ranges::count(members.members, (*identity)->server, &state::ConfiguredMember::id) == 0) {
    return {};
  }
  const std::string why =
      ", so that this server does not start with an empty tree if it loses its disk.";
  // In another encoding the line would be none. The empty one ends what a backslash has continued.
  if (bytes->ends_with(*text)) {
    std::ofstream out(file, std::ios::app);
    out << (text->ends_with('\n') ? "\n" : "\n\n") << "beginsEmpty=false\n";
    if (out.flush()) return "Wrote beginsEmpty=false into " + file + why;
  }
  return "Write beginsEmpty=false into " + file + why;
}

using std::chrono::steady_clock;
constexpr auto kRepeatAfter = std::chrono::milliseconds(500);

// ---- list --------------------------------------------------------------------------------------

constexpr const char* kServesAlone = "This is a standalone server: it has no member list.";

struct ListOptions {
  bool as_lines = false;
};

void declare_list(CLI::App& app, ListOptions& options) {
  app.add_flag("--lines", options.as_lines, "print the members as configuration file lines");
}

std::string address_text(const std::optional<HostPort>& address) {
  return address ? to_string(*address) : "";
}

std::string peers_of(const state::ConfiguredMember& member) {
  std::string text;
  for (const state::PeerAddress& address : member.addresses) {
    if (!text.empty()) text += "|";
    text += to_string(HostPort{address.host, address.quorum_port}) + ":" +
            std::to_string(address.election_port);
  }
  return text;
}

Json json_of_member(const state::ConfiguredMember& member) {
  Json json;
  json["id"] = member.id.value();
  json["votes"] = member.role == state::MemberRole::kParticipant && member.weight > 0;
  json["peers"] = peers_of(member);
  json["clients"] = address_text(member.client);
  json["secureClients"] = address_text(member.secure_client);
  json["weight"] = member.weight;
  if (member.group) json["group"] = *member.group;
  if (!member.cell.empty()) json["cell"] = member.cell;
  return json;
}

void print_members(Console& console, const ListOptions& options,
                   const std::vector<state::ConfiguredMember>& listed) {
  if (options.as_lines) {
    console.print_data(state::lines_of(listed));
    if (listed.empty()) console.note(kServesAlone);
    return;
  }
  Table table({"ID", "ROLE", "PEERS", "CLIENTS", "TLS CLIENTS", "WEIGHT", "GROUP", "CELL"});
  table.right(5).right(6);
  Json json = Json::array();
  for (const state::ConfiguredMember& member : listed) {
    const bool votes = member.role == state::MemberRole::kParticipant;
    table.add({std::to_string(member.id.value()), votes ? "voter" : "observer", peers_of(member),
               address_text(member.client), address_text(member.secure_client),
               std::to_string(member.weight), member.group ? std::to_string(*member.group) : "",
               member.cell});
    json.push_back(json_of_member(member));
  }
  console.print(table, json);
  if (listed.empty()) console.note(kServesAlone);
}

// The local server has been cut off from all others for longer than topoctl would wait for it.
bool is_isolated_for_long(const Target& target) {
  const auto servers = find_servers(target);
  if (!servers || servers->asking.local == nullptr) return false;
  const MemberReport own = ask_member(servers->addresses.front(), servers->asking, UpTo::kState);
  return own.is_waiting() && !own.peers().empty() &&
         std::ranges::all_of(own.peers(), [&](const status::Peer& peer) {
           return peer.lost_ms_ago() > target.timeout_ms();
         });
}

Result<state::Configuration> current_members(const Target& target) {
  if (is_isolated_for_long(target)) {
    return failure(ExitCode::kUnreachable,
                   "the server of this machine has no quorum: run `topoctl doctor`");
  }
  const auto znodes = TRY(target.znodes());
  return read_members(*znodes);
}

Result<int> run_list(const Target& target, const ListOptions& options) {
  const auto members = current_members(target);
  if (members) {
    print_members(target.console(), options, members->members);
    return kDone;
  }
  const LocalServer* local = target.local_server();
  if (local != nullptr && members.error().code == ExitCode::kUnreachable) {
    if (const auto last = local->last_members(); !last.empty()) {
      print_members(target.console(), options, last);
      target.console().warn("these are the last members that this machine knows of");
    }
  }
  return tl::unexpected(members.error());
}

// ---- changes -----------------------------------------------------------------------------------

struct ChangeOptions {
  std::vector<std::string> servers;
  bool yes = false;
  double wait_s = 60;
  std::string topod_config;
};

void declare_change(CLI::App& app, ChangeOptions& options, const char* help) {
  app.add_option("server", options.servers, help)->type_name("SERVER")->required();
  app.add_flag("-y,--yes", options.yes,
               "proceed even if the ensemble tolerates fewer failures afterwards");
  app.add_option("--wait", options.wait_s,
                 "seconds to wait for new members to catch up (default: 60)")
      ->type_name("S")
      ->transform(duration_in_seconds());
  app.add_option("--topod-config", options.topod_config,
                 "authorize with the peer secret of this file (default: " +
                     std::string(kUsualTopodConfig) + ")")
      ->type_name(kFileType);
}

void declare_numbers(CLI::App& app, ChangeOptions& options) {
  declare_change(app, options, "server ids");
}
void declare_lines(CLI::App& app, ChangeOptions& options) {
  declare_change(app, options, "zoo.cfg entries, such as '4=host:2888:3888;2181' or cell.4=zone2");
}
void declare_newcomers(CLI::App& app, ChangeOptions& options) {
  declare_change(app, options,
                 "ids of running servers, or entries such as '4=host:2888:3888;2181'");
}
void declare_both(CLI::App& app, ChangeOptions& options) {
  declare_change(app, options, "ids of members, or entries such as '4=host:2888:3888;2181'");
}

// What to do about a refusal that does not pass by itself.
Failure refusal_of(const client::Error& error) {
  switch (error.code) {
    case ErrorCode::kReconfigDisabled:
      return {ExitCode::kForbidden,
              "membership changes are disabled, or you are not authorized. On a member's machine, "
              "give its configuration file with --topod-config; elsewhere, give superuser "
              "credentials with --auth-file. ZooKeeper needs reconfigEnabled=true; topod needs "
              "featureLevelMax=3 or higher on every member"};
    case ErrorCode::kNoAuth:
      return {ExitCode::kForbidden,
              "changing the membership requires the superuser, or write permission on " +
                  std::string(state::kConfigPath) + ": give credentials with --auth-file"};
    case ErrorCode::kUnimplemented:
      return {ExitCode::kFailed,
              "a standalone server has no peer address, so other servers cannot reach it: set one "
              "first, as in topoctl member move 1=host:2888:3888"};
    case ErrorCode::kBadVersion: return concurrent_member_change();
    case ErrorCode::kBadArguments:
      return {ExitCode::kUsage, "the servers rejected this membership: their logs have the reason"};
    default: return error;
  }
}

bool wants_permission(const client::Error& error) {
  return error.is(ErrorCode::kReconfigDisabled) || error.is(ErrorCode::kNoAuth);
}

// Repeats the request until it is done.
Result<void> change_members(Console& console, Znodes& znodes, const state::Configuration& wanted,
                            const std::string& topod_config, steady_clock::time_point deadline) {
  const std::string lines = state::lines_of(wanted.members);
  bool has_logged_in = false;
  bool has_told = false;
  std::optional<client::Error> lost;  // the answer to a request that may have been carried out
  while (true) {
    const auto reply = ask_for_members(znodes, wanted);
    if (reply) return {};
    const client::Error& error = reply.error();
    if (wants_permission(error) && !std::exchange(has_logged_in, true)) {
      if (TRY(log_in_as_operator(znodes, topod_config))) continue;
    }
    const bool is_early = error.is(ErrorCode::kNewConfigNoQuorum);
    bool passes =
        is_early || error.is(ErrorCode::kReconfigInProgress) || error.outcome_is_unknown();
    if (lost && error.failure == client::Failure::kNotSent) passes = true;
    if (lost && error.is(ErrorCode::kBadVersion)) {
      const auto present = read_members(znodes);
      if (present && state::lines_of(present->members) == lines) return {};
      passes = !present;
    }
    if (!passes) {
      const bool is_answer = error.failure == client::Failure::kRefused;
      return tl::unexpected(lost && !is_answer ? Failure(*lost) : refusal_of(error));
    }
    if (error.outcome_is_unknown()) lost = error;
    if (steady_clock::now() >= deadline) {
      if (lost || !is_early) return tl::unexpected(lost.value_or(error));
      return failure(ExitCode::kUnreachable,
                     "nothing was changed: some voters of the new membership are down or have not "
                     "caught up. `topoctl status` shows which. A new server's configuration file "
                     "must list the current members and the server itself");
    }
    if (is_early && !std::exchange(has_told, true)) {
      console.note("Waiting until enough voters have caught up.");
    }
    std::this_thread::sleep_for(kRepeatAfter);
  }
}

// Of the server on this machine that is asked; empty: that is none.
std::string file_of_asked(const Znodes& znodes, const std::string& topod_config) {
  if (!topod_config.empty()) return topod_config;
  const auto servers = client::parse_addresses(znodes.addresses());
  const bool is_here = servers && std::ranges::all_of(*servers, [](const client::Address& one) {
                         return one.is_local() || is_loopback(one.host);
                       });
  return is_here ? kUsualTopodConfig : "";
}

// Nothing: the roles are exactly those that the operator names, as in an ensemble made from files.
Result<std::optional<Roster>> roster_of(const Target& target, Znodes& znodes,
                                        const state::Configuration& present) {
  if (!TRY(has_standby_record(znodes))) return std::nullopt;
  auto roster = read_roster(znodes, present);
  const auto is_forbidden = [&] { return !roster && roster.error().code == ExitCode::kForbidden; };
  if (is_forbidden() && TRY(log_in_as_operator(znodes, target.options().topod_config))) {
    roster = read_roster(znodes, present);
  }
  if (!is_forbidden()) return TRY(std::move(roster));
  target.console().note(
      "Only the superuser can read which observers are standbys, so no other role changes.");
  return std::nullopt;
}

template <MemberAction action>
Result<int> run_change(const Target& given, const ChangeOptions& options) {
  GlobalOptions global = given.options();
  if (!options.topod_config.empty()) global.topod_config = options.topod_config;
  const Target target = given.with_options(global);
  const auto znodes = TRY(target.znodes());
  const auto present = TRY(read_members(*znodes));
  const auto deadline = steady_clock::now() + std::chrono::duration_cast<steady_clock::duration>(
                                                  std::chrono::duration<double>(options.wait_s));
  std::vector<std::string> words = options.servers;
  if (action == MemberAction::kAdd || action == MemberAction::kSet) {
    words = TRY(with_lines(target, *znodes, present, std::move(words), deadline));
  }
  const auto before = TRY(roster_of(target, *znodes, present));
  const Roster after = before ? TRY(wanted_roster(target, *znodes, *before, action, words))
                              : Roster{TRY(wanted_members(present, action, words)), {}};
  const state::Configuration& wanted = after.ensemble;
  const std::string lines = state::lines_of(wanted.members);
  const bool is_new = lines != state::lines_of(present.members);
  if (is_new) {
    TRY(await_safe_change(target, *znodes, present, wanted, options.yes,
                          std::chrono::duration<double>(deadline - steady_clock::now()).count()));
    if (before) TRY(record_standby(*znodes, *before, after));
    TRY(change_members(target.console(), *znodes, wanted, target.options().topod_config, deadline));
  }
  if (before) {
    // An entry that is left over matters only for a server that the operator has made an observer.
    const auto pruned = prune_standby(*znodes, *before, after);
    if (!pruned && action == MemberAction::kDemote) return tl::unexpected(pruned.error());
  }
  Json json = Json::array();
  std::string ids;
  for (const state::ConfiguredMember& member : wanted.members) {
    ids += (ids.empty() ? "" : ", ") + std::to_string(member.id.value());
    json.push_back(json_of_member(member));
  }
  target.console().print_done(std::string(is_new ? "the members are now " : "unchanged: ") + ids,
                              json);
  if (before && (action == MemberAction::kAdd || action == MemberAction::kRemove)) {
    const std::string changes = role_changes(*before, after);
    if (!changes.empty()) target.console().note(changes);
  }
  if (is_new && present.members.empty()) {
    target.console().note(
        "Add this entry to that server's configuration file too, or it starts with an empty tree "
        "if it loses its disk: " +
        lines.substr(0, lines.find('\n')));
  }
  if (is_new && wanted.members.size() > std::max<size_t>(present.members.size(), 1)) {
    const std::string done =
        keep_from_founding(file_of_asked(*znodes, target.options().topod_config), wanted);
    if (!done.empty()) target.console().note(done);
  }
  if (is_new && wanted.members.size() < present.members.size()) {
    target.console().note(
        "The removed servers can be stopped. Never restart them with empty data directories and a "
        "configuration that lists only them: they would bootstrap a separate ensemble.");
  }
  return kDone;
}

}  // namespace

std::vector<Command> member_commands() {
  constexpr const char* kWaits =
      "Returns when a majority of both the old and the new voters has the change on disk.\n"
      "Requires the superuser, or write permission on /zookeeper/config. On a member's machine,\n"
      "any user who can read its peerSecretFile is the superuser.";
  return {
      {"member list", group::kMembers, "list the members of the ensemble",
       "`topoctl status` shows the health of each member. On a member that is down or has no\n"
       "quorum, prints the last known members and exits with 3.",
       "topoctl member list\n"
       "topoctl member list --lines >> zoo.cfg",
       reading(declare_list, run_list), kOnMembers},
      {"member add", group::kMembers, "add servers to the ensemble", kWaits,
       "topoctl member add 4 5\n"
       "topoctl member add '4=topo4:2888:3888;2181' '5=topo5:2888:3888:observer;2181'",
       with_options(declare_newcomers, run_change<MemberAction::kAdd>), kOnMembers},
      {"member remove", group::kMembers, "remove servers from the ensemble", kWaits,
       "topoctl member remove 4 5",
       with_options(declare_numbers, run_change<MemberAction::kRemove>), kOnMembers},
      {"member promote", group::kMembers, "turn observers into voters", kWaits,
       "topoctl member promote 5",
       with_options(declare_numbers, run_change<MemberAction::kPromote>), kOnMembers},
      {"member demote", group::kMembers, "turn voters into observers", kWaits,
       "topoctl member demote 5", with_options(declare_numbers, run_change<MemberAction::kDemote>),
       kOnMembers},
      {"member move", group::kMembers, "change the addresses or cells of members", kWaits,
       "topoctl member move 3=topo9:2888:3888\n"
       "topoctl member move cell.3=zone2",
       with_options(declare_lines, run_change<MemberAction::kMove>), kOnMembers},
      {"member set", group::kMembers, "replace the whole member list", kWaits,
       "topoctl member set 1 2 '6=topo6:2888:3888;2181'",
       with_options(declare_both, run_change<MemberAction::kSet>), kOnMembers},
      recover_command(),
  };
}

}  // namespace topod::ctl
