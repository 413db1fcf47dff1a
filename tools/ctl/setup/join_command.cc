// topoctl join: one more server of an ensemble. It is let in, gets its files, starts as a guest,
// and becomes a member when it has all data. Each step can be taken again.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <thread>

#include "server/config/config_node.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/members/maintenance.h"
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
      ->transform(duration_in_units(1'000, 0, 1'000'000));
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

// A replacement takes the cell and the certificate names. At the same peer address it also takes
// the id, so it is the same member with an empty data directory, and no client has to learn of it.
Result<void> inherit(Console& console, join::JoinResponse& response, NewServer& wanted) {
  auto ensemble = state::parse_configuration(response.members);
  const state::ConfiguredMember* old =
      response.replaces && ensemble ? member_of(*ensemble, ServerId(*response.replaces)) : nullptr;
  if (old == nullptr) return {};
  if (wanted.cell.empty()) wanted.cell = old->cell;
  if (wanted.names.empty()) wanted.names = certificate_names(response);
  const state::PeerAddress& peer = old->addresses.front();
  const bool is_here =
      wanted.address.empty() ? leads_here(peer.host) : is_same_host(wanted.address, peer.host);
  if (!is_here || peer.quorum_port != wanted.peer_port) {
    if (response.server != *response.replaces) return {};
    return failure(ExitCode::kUsage,
                   fmt::format("only a machine at {}:{} can keep the id {}: get a new token, "
                               "and remove --number",
                               peer.host, peer.quorum_port, response.server));
  }
  const uint16_t port =
      (old->client ? *old->client : old->secure_client.value_or(HostPort{"", wanted.client_port}))
          .port;
  if (port != wanted.client_port || wanted.cell != old->cell) {
    console.warn(fmt::format(
        "server {} keeps its client port {} and its cell. To change them: topoctl member move",
        *response.replaces, port));
  }
  wanted.address = peer.host;
  wanted.client_port = port;
  wanted.cell = old->cell;
  response.server = *response.replaces;
  std::erase_if(ensemble->members,
                [&](const auto& one) { return one.id.value() == response.server; });
  response.members = state::lines_of(ensemble->members);
  return {};
}

// A file that the server refuses would block every later join on this machine.
Result<void> must_have_own_address(const join::JoinResponse& response, const NewServer& wanted) {
  const auto ensemble =
      state::parse_configuration(response.members).value_or(state::Configuration());
  for (const auto& member : ensemble.members) {
    const state::PeerAddress& peer = member.addresses.front();
    if (peer.quorum_port != wanted.peer_port || !is_same_host(peer.host, wanted.address)) continue;
    return failure(
        ExitCode::kConflict,
        fmt::format(
            "nothing was written: {0}:{1} is the address of server {2}. If this machine was "
            "reinstalled, use a token from topoctl invite --replace {2}",
            peer.host, peer.quorum_port, member.id.value()));
  }
  return {};
}

Result<void> get_files(Console& console, const Installation& place, const JoinOptions& options) {
  TRY(place.must_be_free());
  std::optional<Failure> no_token;
  if (options.server.ensures) {
    no_token.emplace(ExitCode::kNotFound,
                     "this machine has no server, and no token was given. Run topoctl invite on a "
                     "member, with --replace if this machine was reinstalled");
    if (options.member.empty()) return tl::unexpected(*no_token);
  }
  if (options.member.empty()) {
    return failure(ExitCode::kUsage,
                   "there is no interrupted join to resume. Run `topoctl invite` on a member to "
                   "get the full command");
  }
  const auto token = TRY(token_from(options.token, no_token));
  NewServer wanted = options.server;
  TRY(check_new_server(wanted));
  TRY(place.hand_over_data());
  const join::JoinRequest request{
      .token_id = "", .server = options.number, .has_key_store = !wanted.key_store.empty()};
  auto [response, seen_as] = TRY(request_join(options.member, token, request, wanted.key_store,
                                              std::chrono::seconds(options.wait_s)));
  TRY(inherit(console, response, wanted));
  if (wanted.address.empty()) wanted.address = address_beside(options.member, seen_as);
  TRY(must_have_own_address(response, wanted));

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
      } else if (asked.error().is(ErrorCode::kBadArguments)) {
        const std::string lines = state::lines_of(wanted.ensemble.members);
        const auto checked = state::changed({}, {.members = lines});
        present.error().what = "the leader refused the new server.N entries";
        if (!checked) present.error().what += ", because it expects " + checked.error();
        return present;
      } else if (asked.error().is(ErrorCode::kReconfigDisabled)) {
        return present;
      }
    }
    if (std::chrono::steady_clock::now() > deadline) return present;
    std::this_thread::sleep_for(kSetupPoll);
  }
}

std::optional<ServerId> replaced_server(const Installation& place) {
  const auto noted = parse_number(read_file(place.joining_file()).value_or(""));
  return noted ? std::optional(ServerId(static_cast<uint32_t>(*noted))) : std::nullopt;
}

// Two servers must not run with one id. The old machine may still be up if its name was given to
// this one. After a reset, the members take a few seconds to notice that it is gone.
Result<void> await_old_server(const Target& target, const Installation& place,
                              std::chrono::seconds patience) {
  const auto settings = TRY(settings_of(place));
  if (replaced_server(place) != settings.server_id || Service(place).is_running()) return {};
  state::Configuration others{.version = {}, .members = settings.members, .directories = {}};
  std::erase_if(others.members, [&](const auto& one) { return one.id == settings.server_id; });
  const auto addresses =
      client::parse_addresses(fmt::to_string(fmt::join(client_addresses(settings, others), ",")));
  if (!addresses) return {};
  const auto tls = tls_of(settings);
  const auto is_gone = [&](const std::vector<MemberReport>& reports) {
    const auto old = std::ranges::find(reports, settings.server_id.value(), &MemberReport::id);
    return old == reports.end() || (!old->runs && old->link != MemberReport::Link::kUp);
  };
  const Servers servers{*addresses, tls, {target.timeout_ms(), tls.get()}};
  if (is_gone(poll_members(servers, static_cast<double>(patience.count()), is_gone))) return {};
  return failure(
      ExitCode::kConflict,
      fmt::format("the old server {} is still connected to the other members. Stop it, then "
                  "run topoctl join here without arguments",
                  settings.server_id.value()));
}

// A member with a new data directory votes only once the others have admitted that directory.
Result<void> await_vote(const Target& target, const RunningServer& server,
                        std::chrono::seconds patience) {
  const uint32_t number = server.settings().server_id.value();
  const auto why_not = [&](const std::vector<MemberReport>& reports) {
    const MemberEntries members = members_in(reports);
    const auto self = std::ranges::find(members, number, &status::Member::id);
    return self == members.end() ? "it has no leader" : why_unavailable(reports, *self);
  };
  const Servers servers{
      {{server.socket(), ""}}, nullptr, {target.timeout_ms(), server.znodes().tls()}};
  const std::string why =
      why_not(poll_members(servers, static_cast<double>(patience.count()),
                           [&](const auto& reports) { return why_not(reports).empty(); }));
  if (why.empty()) return {};
  return failure(
      ExitCode::kFailed,
      fmt::format("server {} has not rejoined; run topoctl join to wait again: {}", number, why));
}

Result<int> finish_joining(const Target& target, const Installation& place, Service& service,
                           const JoinOptions& options) {
  const std::chrono::seconds patience(options.wait_s);
  const auto began = std::chrono::steady_clock::now();
  const auto settings = TRY(settings_of(place));
  const uint32_t number = settings.server_id.value();
  const auto server = RunningServer::await(target, place, service, patience);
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
  say(target.console(), fmt::format("Server {} caught up in {:.1f} s and serves at {}.", number,
                                    took.count(), clients));

  const std::optional<ServerId> replaces = replaced_server(place);
  const auto members = become_member(*server, replaces, patience);
  if (!members) {
    return failure(ExitCode::kFailed,
                   fmt::format("server {} is not a member yet; run topoctl join to retry: {}",
                               number, members.error().what));
  }
  if (replaces == settings.server_id) TRY(await_vote(target, *server, patience));
  std::error_code ignored;
  std::filesystem::remove(place.joining_file(), ignored);
  say(target.console(), standing_of(*members, settings.server_id));
  if (replaces == settings.server_id) {
    say(target.console(),
        "It has the id and address of the old server, so clients need no change.");
  } else if (replaces) {
    say(target.console(),
        fmt::format("Server {} is no longer a member. If it is still running, run topoctl "
                    "leave on its machine.",
                    replaces->value()));
    tell_new_addresses(target.console(), settings,
                       read_client_addresses(server->znodes()).value_or(members->ensemble));
  }
  const bool votes = !is_observer(members->ensemble, settings.server_id);
  schedule_sync(target.console(), place, *server);
  Json json = {{"server", number}, {"clients", clients}, {"votes", votes}};
  if (options.server.ensures) json["changed"] = true;
  return done_with(target.console(), json);
}

Result<void> must_know_member(const RunningServer& server, const std::string& address) {
  if (address.empty() || TRY(member_at(server, address))) return {};
  return failure(ExitCode::kConflict, "this machine already has a server, but " + address +
                                          " is no member of its ensemble. Nothing was changed");
}

Result<int> run_join(const Target& target, const JoinOptions& options) {
  const auto place = TRY(prepare_installation(options.server.where));
  const auto is_joining = [&] { return access(place.joining_file().c_str(), F_OK) == 0; };
  if (place.has_server() && options.server.ensures && !is_joining() && !options.runs) {
    return ensure_server(target, place, options.server, [&](const RunningServer& server) {
      return must_know_member(server, options.member).map([] { return false; });
    });
  }
  if (!place.has_server() || !(is_joining() || options.runs))
    TRY(get_files(target.console(), place, options));
  if (is_joining()) TRY(await_old_server(target, place, std::chrono::seconds(options.wait_s)));
  Service service(place);
  if (options.runs) {
    // The server is the process that the container knows, and leaves no child of it unburied.
    std::signal(SIGCHLD, SIG_IGN);
    if (const auto resumed = resume_rekey(target, place); !resumed) {
      target.console().warn("a rekey in progress cannot be continued: " + resumed.error().what);
    }
    if (!is_joining() || fork() != 0) return tl::unexpected(service.become());
  } else {
    TRY(service.start());
  }
  const int code = TRY(finish_joining(target, place, service, options));
  schedule_backups(target.console(), service, options.server);
  if (!options.runs) tell_if_unmanaged(target.console(), place, service);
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
      "Without ADDRESS, resumes an interrupted join. Without TOKEN, standard input may hold the\n"
      "output of topoctl invite. With --ensure, a machine without a server or token gives exit "
      "code 4.",
      "topoctl join topo1:2888 TOKEN\n"
      "topoctl join topo1:2888 TOKEN --dir /var/lib/topod --run",
      with_options(declare_join, run_join),
      kWithoutCell};
}

}  // namespace topod::ctl
