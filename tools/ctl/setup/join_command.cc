// topoctl join: one more server of an ensemble. It is let in, gets its files, starts as a guest,
// and becomes a member when it has all data. Each step can be taken again.
#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <thread>

#include "server/config/config_node.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/members/standby.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/join_client.h"
#include "tools/ctl/setup/joining.h"
#include "tools/ctl/setup/rekeying.h"
#include "tools/ctl/setup/settings.h"

namespace topod::ctl {

namespace {

struct JoinOptions {
  std::string member;
  std::string token;
  NewServer server;
  std::optional<uint32_t> number;
  bool runs = false;
  int64_t wait_s = 60;
};

void declare_join(CLI::App& app, JoinOptions& options) {
  app.add_option("member", options.member, "a member's address, as printed by `topoctl invite`")
      ->type_name("ADDRESS");
  app.add_option("token", options.token, "join token (default: prompt for it without echo)")
      ->type_name("TOKEN");
  app.add_option("--number", options.number, "id of the new server (default: the next unused id)")
      ->type_name("N");
  app.add_flag("--run", options.runs,
               "run the server in the foreground, also on later starts; for containers");
  app.add_option("--wait", options.wait_s,
                 "seconds to wait for a quorum and for the initial sync (default: 60)")
      ->type_name("S")
      ->check(CLI::Range(0, 1'000'000).description(""));
  declare_new_server(app, options.server);
}

// Names are taken where the ensemble goes by names.
std::string address_beside(const std::string& member, const std::string& seen_as) {
  const std::string host = client::parse_addresses(member)->front().host;
  const bool is_name = host.find(':') == std::string::npos &&
                       host.find_first_not_of("0123456789.") != std::string::npos;
  const std::string name = is_name && !is_loopback(seen_as) ? name_that_leads_here() : "";
  return name.empty() ? seen_as : name;
}

// Empty if the new server replaces no member, or one without a cell.
std::string cell_of_replaced(const join::JoinResponse& response) {
  const auto ensemble = state::parse_configuration(response.members);
  if (!response.replaces || !ensemble) return "";
  const state::ConfiguredMember* replaced = member_of(*ensemble, ServerId(*response.replaces));
  return replaced == nullptr ? "" : replaced->cell;
}

Result<void> get_files(const Installation& place, const JoinOptions& options) {
  TRY(place.must_be_free());
  if (options.member.empty()) {
    return failure(ExitCode::kUsage,
                   "there is no interrupted join to resume. Run `topoctl invite` on a member to "
                   "get the full command");
  }
  const auto token = TRY(token_from(options.token));
  NewServer wanted = options.server;
  TRY(check_new_server(wanted));
  TRY(place.hand_over_data());
  const join::JoinRequest request{
      .token_id = "", .server = options.number, .has_key_store = !wanted.key_store.empty()};
  const auto [response, seen_as] = TRY(request_join(
      options.member, token, request, wanted.key_store, std::chrono::seconds(options.wait_s)));
  if (wanted.address.empty()) wanted.address = address_beside(options.member, seen_as);
  if (wanted.cell.empty()) wanted.cell = cell_of_replaced(response);

  TRY(place.write(place.joining_file(),
                  response.replaces ? std::to_string(*response.replaces) : ""));
  TRY(place.write(place.secret_file(), response.secret.reveal() + "\n"));
  TRY(place.write(place.next_secret_file(), ""));
  if (!response.authority.empty())
    TRY(place.write(place.authority_file(), response.authority.reveal()));
  if (!response.trust_store.empty()) TRY(place.write(place.trust_file(), response.trust_store));
  return place.write(place.config_file, newcomer_settings(place, wanted, response));
}

// Others may join, and leaders be lost, at the same time: it looks again until it is a member.
Result<Roster> become_member(const RunningServer& server, std::optional<ServerId> replaces,
                             std::chrono::seconds patience) {
  const std::vector<state::ConfiguredMember> listed = config::published_members(server.settings());
  const auto self =
      std::ranges::find(listed, server.settings().server_id, &state::ConfiguredMember::id);
  if (self == listed.end())
    return failure(ExitCode::kUsage, "the configuration has no server.N entry for this server");
  const auto deadline = std::chrono::steady_clock::now() + patience;
  while (true) {
    auto present = read_members(server.znodes()).and_then([&](state::Configuration members) {
      return read_roster(server.znodes(), std::move(members));
    });
    if (present && member_of(present->ensemble, self->id) != nullptr) return present;
    const Roster wanted = present ? with_newcomer(*present, *self, replaces) : Roster{};
    if (present) {
      const auto recorded = record_standby(server.znodes(), *present, wanted);
      if (!recorded) present = tl::unexpected(recorded.error());
    }
    if (present) {
      const auto asked = ask_for_members(server.znodes(), wanted.ensemble);
      if (asked) {
        static_cast<void>(prune_standby(server.znodes(), *present, wanted));  // only tidies up
        continue;
      }
      present = tl::unexpected(Failure(asked.error()));
      if (asked.error().is(ErrorCode::kNewConfigNoQuorum)) {
        present.error().what = "some of the future voters are down: topoctl status shows which";
      } else if (asked.error().is(ErrorCode::kBadArguments) ||
                 asked.error().is(ErrorCode::kReconfigDisabled)) {
        return present;
      }
    }
    if (std::chrono::steady_clock::now() > deadline) return present;
    std::this_thread::sleep_for(kSetupPoll);
  }
}

Result<int> finish_joining(Context& context, const Installation& place, Service& service,
                           std::chrono::seconds patience) {
  const auto began = std::chrono::steady_clock::now();
  const auto settings = TRY(settings_of(place));
  const uint32_t number = settings.server_id.value();
  const auto server = RunningServer::await(context, place, service, patience);
  if (!server && server.error().code != ExitCode::kUnreachable)
    return tl::unexpected(server.error());
  if (!server) {
    return failure(ExitCode::kFailed,
                   fmt::format("server {} was accepted but has not caught up after {} s. It keeps "
                               "syncing; run topoctl join to wait again",
                               number, patience.count()));
  }
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
  const int32_t port =
      settings.client_port < 0 ? settings.secure_client_port : settings.client_port;
  const std::string peer = peer_address_of(settings);
  const std::string clients = fmt::format("{}:{}", peer.substr(0, peer.rfind(':')), port);
  say(context, fmt::format("Server {} caught up in {:.1f} s and serves at {}.", number,
                           took.count(), clients));

  std::optional<ServerId> replaces;
  if (const auto noted = parse_number(read_file(place.joining_file()).value_or(""))) {
    replaces = ServerId(static_cast<uint32_t>(*noted));
  }
  const auto members = become_member(*server, replaces, patience);
  if (!members) {
    return failure(ExitCode::kFailed,
                   fmt::format("server {} is not a member yet; run topoctl join to retry: {}",
                               number, members.error().what));
  }
  std::error_code ignored;
  std::filesystem::remove(place.joining_file(), ignored);
  say(context, standing_of(*members, settings.server_id));
  if (replaces) {
    say(context, fmt::format("Server {} is no longer a member. If it is still running, run topoctl "
                             "leave on its machine.",
                             replaces->value()));
    tell_new_addresses(context, settings, members->ensemble);
  }
  const bool votes = !is_observer(members->ensemble, settings.server_id);
  return done_with(context, {{"server", number}, {"clients", clients}, {"votes", votes}});
}

Result<int> run_join(Context& context, const JoinOptions& options) {
  const auto place = TRY(Installation::at(options.server.where));
  const auto is_joining = [&] { return access(place.joining_file().c_str(), F_OK) == 0; };
  if (!place.has_server() || !(is_joining() || options.runs)) TRY(get_files(place, options));
  Service service(place);
  if (options.runs) {
    // The server is the process that the container knows, and leaves no child of it unburied.
    std::signal(SIGCHLD, SIG_IGN);
    if (const auto resumed = resume_rekey(context, place); !resumed) {
      context.warn("a rekey in progress cannot be continued: " + resumed.error().what);
    }
    if (!is_joining() || fork() != 0) return tl::unexpected(service.become());
  } else {
    TRY(service.start());
  }
  const int code =
      TRY(finish_joining(context, place, service, std::chrono::seconds(options.wait_s)));
  schedule_backups(context, service, options.server);
  if (!options.runs) tell_if_unmanaged(context, place, service);
  return code;
}

}  // namespace

Command join_command() {
  return {
      "join",
      group::kSetup,
      "add a server on this machine to an existing ensemble",
      "Copies the secrets and settings from the given member and starts the server. If the number\n"
      "of voters would become even, the server stays an observer until the next one joins.\n"
      "Without ADDRESS, resumes an interrupted join.",
      "topoctl join topo1:2888 TOKEN\n"
      "topoctl join topo1:2888 TOKEN --dir /var/lib/topod --run",
      with_options(declare_join, run_join)};
}

}  // namespace topod::ctl
