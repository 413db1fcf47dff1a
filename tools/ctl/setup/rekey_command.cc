// topoctl rekey: a new secret and a new CA, while everything runs. The steps are in rekeying.h.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <spawn.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <thread>

#include "server/join/client_list.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/reports/discovery.h"
#include "tools/ctl/setup/cell_rotation.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/enforcement.h"
#include "tools/ctl/setup/join_client.h"
#include "tools/ctl/setup/rekeying.h"
#include "tools/ctl/setup/revocations.h"

namespace topod::ctl {

namespace {

// For a person to get to each machine.
constexpr auto kRekeyPatience = std::chrono::hours(1);
// For the remaining steps, once all members have the new secret.
constexpr auto kLastStepsPatience = std::chrono::seconds(15);
// A proxy replaces its connections within a few seconds after its files have changed.
constexpr auto kReconnectPatience = std::chrono::seconds(15);
// Each old CA adds a certificate to the chain, and Java refuses a chain of more than eight.
constexpr size_t kOldAuthoritiesMax = 6;

struct RekeyOptions {
  Where where;
  std::string member;
  std::string token;
  std::string authority;
  bool finishes = false;
  bool is_dry_run = false;
  bool yes = false;
  bool resumes = false;
  bool skips_waiting = false;
};

void declare_rekey(CLI::App& app, RekeyOptions& options) {
  CLI::Option* member = app.add_option("member", options.member,
                                       "address printed by `topoctl rekey` on the first member")
                            ->type_name("ADDRESS");
  app.add_option("token", options.token, "rekey token (default: prompt for it without echo)")
      ->type_name("TOKEN");
  CLI::Option* finish =
      app.add_flag("--finish", options.finishes, "stop trusting the old CAs")->excludes(member);
  app.add_flag("--dry-run", options.is_dry_run, "only show which clients --finish would lock out")
      ->needs(finish);
  CLI::Option* authority =
      app.add_option(
             "--authority", options.authority,
             "take the new CA from the global ensemble's authority.pem; - reads standard input")
          ->type_name(kFileType)
          ->excludes(member, finish);
  app.add_flag("--no-wait", options.skips_waiting,
               "exit after printing the command for the other members")
      ->excludes(member, finish);
  app.add_flag("-y,--yes", options.yes, "do not ask, even if clients are locked out");
  app.add_flag("--resume", options.resumes, "continue a rekey in the background, if there is one")
      ->excludes(member, finish, authority);
  declare_where(app, options.where);
}

std::vector<MemberReport> member_reports(const Target& target, const RunningServer& server) {
  return ask_members({{server.socket(), ""}}, {target.timeout_ms(), server.znodes().tls()});
}

// Once every member has the secret, the remaining steps need no operator.
bool needs_no_operator(const Rekeying::Progress& progress) { return progress.step != 1; }

// Empty also in a deployment that uses its owner's CA, which a rekey does not replace.
Result<ClusterIdentity> identity_for_ca(const RunningServer& server) {
  return has_built_in_ca(server.settings()) ? read_identity(server.znodes()) : ClusterIdentity();
}

// Outside a deployment, topoctl can neither see nor change the CA of the cells.
void warn_of_other_cells(const Target& target, const ClusterIdentity& identity) {
  const std::string cells = identity.empty() ? other_cells(target) : "";
  if (cells.empty()) return;
  target.console().warn(
      "this does not cover the cells " + cells +
      ". If they share this CA, new client files fail there until they have the new one: "
      "see deployment.md#rotating-the-ca");
}

// ---- --finish ----------------------------------------------------------------------------------

// For example: "vitess at 10.0.0.7 (2 to server 1 of zone1)".
std::string connected_text(const Retirement& lost) {
  std::vector<std::string> parts;
  int64_t unnamed = lost.connections;
  for (const auto& [client, address, member, count] : lost.connected) {
    parts.push_back(fmt::format("{} at {} ({} to {})", client, address, count, member));
    unnamed -= static_cast<int64_t>(count);
  }
  if (parts.empty()) return ", which members before 0.3.0 cannot name";
  if (unnamed > 0) parts.push_back(fmt::format("and {} more", unnamed));
  return fmt::format(": {}", fmt::join(parts, ", "));
}

Json retirement_json(const Retirement& lost) {
  Json json = {{"shutOut", lost.clients}, {"oldCaConnections", lost.connections}};
  for (const auto& [client, address, member, count] : lost.connected) {
    json["oldCaClients"].push_back(
        {{"name", client}, {"address", address}, {"member", member}, {"connections", count}});
  }
  return json;
}

std::string cost_of_finish(const Retirement& lost) {
  const std::vector<std::string>& clients = lost.clients;
  const int64_t connections = lost.connections;
  std::vector<std::string> costs;
  if (!clients.empty()) {
    costs.push_back(
        fmt::format("locks out the clients that have no certificate from the new CA: {}",
                    fmt::join(clients, ", ")));
  }
  if (connections > 0) {
    costs.push_back(fmt::format("closes {} connection{} with a certificate from an old CA{}",
                                connections, connections == 1 ? "" : "s", connected_text(lost)));
  }
  return costs.empty() ? "" : fmt::format("--finish {}", fmt::join(costs, "; and it "));
}

Result<void> must_be_complete(const Target& target, const Installation& place,
                              const config::Config& settings) {
  const auto rekeying = Rekeying::in_progress(settings);
  if (!rekeying) return {};
  const auto progress = TRY(rekeying->run(target, place, kLastStepsPatience, needs_no_operator));
  if (progress.is_done) return {};
  return failure(ExitCode::kConflict,
                 "not all members have the new CA: run topoctl rekey to continue");
}

// Why the old CA should not be retired from here yet; empty if it may.
Result<std::string> why_finish_is_early(const Target& target, const ClusterIdentity& identity,
                                        const std::string& ca) {
  if (identity.is_cell()) {
    return "only the global ensemble knows whether all clients have new certificates: run topoctl "
           "rekey --finish on a global member first, or again if it has missed this cell";
  }
  const std::string lag = identity.is_global() ? TRY(why_cells_lag(target, ca)) : "";
  return lag.empty() ? "" : lag + ": first run topoctl rekey --authority there";
}

// Returns the exit code.
Result<int> retire_everywhere(const Target& target, const RunningServer& server,
                              const ClusterIdentity& identity, const tls::Authority& authority,
                              std::vector<std::string>& shut_out) {
  const std::string ca = authority.name();
  // Another rekey may have run while the operator was asked.
  if (TRY(authority_of(server.settings())).name() != ca) {
    return failure(ExitCode::kConflict, "nothing was changed: the CA was replaced in the meantime");
  }
  for (const std::string& name : TRY(retire_predecessors(server.znodes(), ca))) {
    if (std::ranges::count(shut_out, name) == 0) shut_out.push_back(name);
  }
  std::vector<std::string> missed;
  if (identity.is_global()) missed = TRY(retire_in_cells(target, ca));
  if (has_built_in_ca(server.settings())) {
    static_cast<void>(await_enforcement(target, ""));  // It warns of missing members.
  }
  say(target.console(),
      missed.empty()
          ? "Certificates from the old CA are no longer accepted."
          : fmt::format("Certificates from the old CA are still accepted in {}. Repeat this "
                        "command when all cells have the new CA.",
                        fmt::join(missed, ", ")));
  if (!shut_out.empty()) {
    say(target.console(),
        fmt::format("Locked out until they get new certificates: {}", fmt::join(shut_out, ", ")));
  }
  // This member needs the old CA to verify the servers of a cell that lags.
  if (!missed.empty()) return kFound;
  // The restore of an older backup undoes the change to the tree, but not this one.
  if (authority.has_predecessors()) {
    const std::string& path = server.settings().client_tls.authority_file;
    const auto written = write_owned(path, authority.without_retired(ca).pem(), owner_of(path));
    if (!written) target.console().warn("the old CA stays in its file: " + written.error().what);
    ask_to_read_files(server.socket());
  }
  return kDone;
}

Result<Retirement> examine_retirement(const Target& target, const RunningServer& server,
                                      const ClusterIdentity& identity, const std::string& ca) {
  Retirement lost{clients_of_old_cas(TRY(read_clients(server.znodes())), ca)};
  for (const MemberReport& report : member_reports(target, server))
    lost.add_connections(report, identity.name);
  if (identity.is_global()) TRY(add_retirement_in_cells(target, ca, lost));
  return lost;
}

// Waits for a moment if nothing but open connections is left, because their clients may be about to
// reconnect with new files.
Result<Retirement> await_reconnections(const Target& target, const RunningServer& server,
                                       const ClusterIdentity& identity, const std::string& ca) {
  const auto deadline = std::chrono::steady_clock::now() + kReconnectPatience;
  for (bool is_first = true;; is_first = false) {
    Retirement lost = TRY(examine_retirement(target, server, identity, ca));
    if (lost.connections == 0 || !lost.clients.empty() ||
        std::chrono::steady_clock::now() >= deadline)
      return lost;
    if (is_first)
      target.console().note("Waiting for the connections with an old certificate to close.");
    std::this_thread::sleep_for(5 * kSetupPoll);
  }
}

Result<int> retire_old_cas(const Target& target, const RunningServer& server,
                           const Installation& place, const RekeyOptions& options) {
  const config::Config& settings = server.settings();
  if (settings.client_tls.authority_file.empty()) {
    return failure(ExitCode::kUsage,
                   "there is no authority.pem on this machine, so there is no old CA to retire");
  }
  TRY(must_be_complete(target, place, settings));
  const auto authority = TRY(authority_of(settings));
  const std::string ca = authority.name();
  const auto before = TRY(read_clients(server.znodes()));
  const auto identity = TRY(identity_for_ca(server));
  warn_of_other_cells(target, identity);
  Retirement lost{clients_of_old_cas(before, ca)};
  std::vector<uint32_t> others;
  std::string too_early;
  if (before.sole_authority != ca && (authority.has_predecessors() || identity.is_cell())) {
    for (const MemberReport& report : member_reports(target, server)) {
      if (report.id && *report.id != settings.server_id.value()) others.push_back(*report.id);
    }
    too_early = TRY(why_finish_is_early(target, identity, ca));
    const bool waits = too_early.empty() && !options.is_dry_run && !options.yes;
    lost = TRY((waits ? await_reconnections : examine_retirement)(target, server, identity, ca));
  }
  std::string cost = cost_of_finish(lost);
  if (!too_early.empty()) cost = too_early + (cost.empty() ? "" : "; and " + cost);
  if (options.is_dry_run) {
    say(target.console(), (cost.empty() ? "--finish locks out no known client" : cost) + ".");
    say(target.console(), "Nothing was changed.");
    Json json = retirement_json(lost);
    json["dryRun"] = true;
    return done_with(target.console(), json);
  }
  // Scripts that were written before deployments existed are only warned.
  TRY(identity.empty() ? accept_or_tell(target.console(), cost, options.yes)
                       : accept_cost(cost, options.yes));
  const int code = TRY(retire_everywhere(target, server, identity, authority, lost.clients));
  if (code == kDone && !others.empty()) {
    target.console().note(
        "To remove the old CA from their authority.pem, too, run topoctl rekey --finish on " +
        servers_text(others) + (identity.is_global() ? ", and on all members of the cells." : "."));
  }
  static_cast<void>(done_with(target.console(), retirement_json(lost)));
  return code;
}

// ---- a new secret and CA -----------------------------------------------------------------------

Result<void> all_must_run(const Target& target, const RunningServer& server) {
  for (const MemberReport& report : member_reports(target, server)) {
    if (report.answers() || report.is_unknown()) continue;
    return failure(
        ExitCode::kUnreachable,
        fmt::format("server {} is down: start or remove it first", report.id.value_or(0)));
  }
  return {};
}

// The same CA is accepted, too: only the peer secret is replaced then.
Result<std::string> given_authority(const std::string& file, const tls::Authority& own,
                                    const std::string& oldest) {
  const std::string name = file == "-" ? "standard input" : file;
  const auto given = TRY(read_authority_option(file));
  if (given.descends_from(*own.trusted().certificates.front()))
    return given.without_retired(oldest).pem();
  return failure(ExitCode::kConflict,
                 fmt::format("nothing was changed: the CA in {} ({}) is not a successor of this "
                             "ensemble's ({}), so all clients would be refused",
                             name, given.name(), own.name()));
}

// The rekey in progress on this machine, or a new one.
Result<Rekeying> own_rekey(const Target& target, const RunningServer& server,
                           const RekeyOptions& options) {
  const config::Config& settings = server.settings();
  if (auto kept = Rekeying::in_progress(settings)) {
    // The command that writes to a pipe would fail if nothing read it.
    if (options.authority == "-" && isatty(STDIN_FILENO) == 0)
      static_cast<void>(read_authority_option("-"));
    return std::move(*kept);
  }
  TRY(all_must_run(target, server));
  if (settings.client_tls.authority_file.empty()) {
    if (options.authority.empty()) return Rekeying(settings, new_secret());
    return failure(ExitCode::kUsage, "this server has no authorityFile: remove --authority");
  }
  const auto list = TRY(read_clients(server.znodes()));
  const auto authority = TRY(authority_of(settings)).without_retired(list.sole_authority);
  const auto identity = TRY(identity_for_ca(server));
  warn_of_other_cells(target, identity);
  if (!options.authority.empty()) {
    return Rekeying(settings, new_secret() + TRY(given_authority(options.authority, authority,
                                                                 list.sole_authority)));
  }
  if (identity.is_cell()) {
    return failure(
        ExitCode::kConflict,
        "nothing was changed: " + identity.full_name() +
            " shares its CA with the deployment, and a CA of its own would split it. Run "
            "topoctl rekey on a global member, then give its authority.pem to "
            "topoctl rekey --authority here");
  }
  if (identity.is_global() && authority.has_predecessors()) {
    const std::string lag = TRY(why_cells_lag(target, authority.name()));
    TRY(accept_cost(lag.empty() ? "" : "the previous rotation is not complete: " + lag,
                    options.yes));
  }
  if (authority.predecessors() >= kOldAuthoritiesMax) {
    return failure(ExitCode::kConflict,
                   fmt::format("nothing was changed: {} old CAs are still trusted, and clients "
                               "refuse a longer chain. Run topoctl rekey --finish first",
                               authority.predecessors()));
  }
  if (!authority.can_cross_sign()) {
    TRY(accept_or_tell(target.console(),
                       "a path length constraint prevents the old CA from signing the new one, so "
                       "clients cannot connect until they have the new ca.pem",
                       options.yes));
  }
  return Rekeying(settings, new_secret() + authority.successor().pem());
}

Result<Rekeying> rekey_from(const config::Config& settings, const RekeyOptions& options) {
  const auto token = TRY(token_from(options.token));
  const auto given = TRY(request_join(options.member, token, {.token_id = "", .is_rekey = true}));
  return Rekeying(settings,
                  given.response.secret.reveal() + "\n" + given.response.authority.reveal());
}

// This process has threads, so it cannot fork one that goes on; a new topoctl does.
Result<void> continue_in_background(const Installation& place, const Where& where) {
  std::vector<std::string> words = {own_folder() + "/topoctl", "--topod-config", place.config_file,
                                    "rekey", "--resume"};
  if (!where.dir.empty()) words.insert(words.end(), {"--dir", where.dir});
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  pid_t child = 0;
  int status = 0;
  const int error =
      posix_spawn(&child, "/proc/self/exe", nullptr, nullptr, arguments.data(), environ);
  if (error == 0) waitpid(child, &status, 0);
  if (error == 0 && status == 0) return {};
  return failure(ExitCode::kFailed,
                 fmt::format("cannot continue in the background ({}): run topoctl rekey here, and "
                             "leave it running",
                             error == 0 ? "topoctl rekey --resume failed" : std::strerror(error)));
}

std::string progress_text(const Rekeying::Progress& progress) {
  if (progress.step == 0) return "Waiting for this server to respond.";
  if (progress.step > 1) {
    return "Waiting for " + servers_text(progress.missing) + " to switch to the new secret.";
  }
  return fmt::format("{} of {} members have the new secret. Waiting for {}.",
                     progress.members - progress.missing.size(), progress.members,
                     servers_text(progress.missing));
}

// Shows each change of who is missing, but not the short waits between the steps.
Result<Rekeying::Progress> await_members(const Target& target, const Installation& place,
                                         const Rekeying& rekeying) {
  constexpr int kPollsBeforeShown = 10;
  std::string last;
  int polls = 0;
  return rekeying.run(target, place, kRekeyPatience, [&](const Rekeying::Progress& progress) {
    const std::string text = progress_text(progress);
    polls = std::exchange(last, text) == text ? polls + 1 : 0;
    if (polls == (progress.step == 1 ? 0 : kPollsBeforeShown)) target.console().note(text);
    return true;
  });
}

void say_line_for_others(Console& console, const config::Config& settings,
                         const Rekeying& rekeying) {
  const std::string address = peer_address_of(settings);
  const std::string token = text_of(join::new_token(rekeying.secret()));
  say(console, "On each other member, as root:");
  say(console, "topoctl rekey " + shell_word(address) + " " + token);
  if (console.is_json()) {
    console.print_json_line({{"address", address}, {"token", token}});
  }
  console.flush();
}

std::string next_step(const RunningServer& server) {
  const std::string& file = server.settings().client_tls.authority_file;
  if (file.empty()) return "";
  const ClusterIdentity identity = identity_for_ca(server).value_or(ClusterIdentity());
  if (identity.is_global()) {
    return " Next, pipe " + file +
           " into `topoctl rekey --authority -` on one member of each cell.";
  }
  return identity.is_cell()
             ? " When all cells have the new CA, reissue the client certificates on a global "
               "member."
             : " When all clients have new certificates, run: topoctl rekey --finish";
}

// A rekey that stopped at a file that it cannot replace would leave the ensemble half rotated.
Result<void> must_own_secrets(const config::Config& settings) {
  for (const std::string& path : {settings.peer_secret_file, settings.peer_secret_next_file,
                                  settings.client_tls.authority_file}) {
    if (path.empty()) continue;
    struct statvfs mount{};
    const bool is_read_only = statvfs(path.c_str(), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0;
    if (!is_read_only && access(storage::parent_of(path).c_str(), W_OK) == 0) continue;
    const std::string why =
        is_read_only
            ? "it is on a read-only mount. For a Kubernetes Secret, change the Secret instead"
            : std::string(std::strerror(errno)) + ". Its directory must be writable";
    return failure(ExitCode::kForbidden,
                   "nothing was changed: " + path + " cannot be replaced: " + why);
  }
  return {};
}

// A rekey writes the key into authorityFile, which must not happen to a public certificate file.
Result<void> must_have_single_ca_file(const config::Config& settings) {
  const std::string key_file = key_file_of_authority(settings);
  if (key_file.empty()) return {};
  return failure(ExitCode::kConflict,
                 fmt::format("nothing was changed: topoctl does not replace a CA that is in two "
                             "files. Renew {} and {} where they come from; the server reloads them",
                             settings.client_tls.authority_file, key_file));
}

Result<int> run_rekey(const Target& given, const RekeyOptions& options) {
  const auto place = TRY(installation_meant(given, options.where));
  if (options.resumes) return resume_rekey(given, place).map([] { return kDone; });
  const auto server = TRY(RunningServer::open(given, place));
  const Target target = given.of_local_server(place.config_file);
  const config::Config& settings = server.settings();
  // --finish changes the tree, and needs to write no file.
  if (!options.finishes) TRY(must_own_secrets(settings));
  TRY(must_have_single_ca_file(settings));
  if (options.finishes) return retire_old_cas(target, server, place, options);
  if (settings.peer_secret_next_file.empty()) {
    return failure(ExitCode::kUsage, place.config_file +
                                         " lacks peerSecretNextFile=" + place.next_secret_file() +
                                         ": add it, and restart the server");
  }
  const bool is_first = options.member.empty();
  const auto rekeying =
      TRY(is_first ? own_rekey(target, server, options) : rekey_from(settings, options));
  const size_t members = TRY(read_members(server.znodes())).members.size();
  TRY(rekeying.keep());
  if (members > 1) {
    const auto detached = continue_in_background(place, options.where);
    // The initiator waits, so it can do without.
    if (!detached && (!is_first || options.skips_waiting)) return tl::unexpected(detached.error());
    if (is_first) say_line_for_others(target.console(), settings, rekeying);
    if (options.skips_waiting) return kDone;
  }
  const auto progress =
      TRY(is_first ? await_members(target, place, rekeying)
                   : rekeying.run(target, place, kLastStepsPatience, needs_no_operator));
  if (progress.is_done) {
    say(target.console(),
        fmt::format("{} the new secret.{}",
                    progress.members == 1 ? "The server has"
                                          : fmt::format("All {} members have", progress.members),
                    next_step(server)));
  } else if (is_first) {
    return failure(ExitCode::kFailed,
                   "not all members have the new secret, and the old one may still be accepted. " +
                       progress_text(progress) +
                       " Run topoctl rekey to print a new command for them");
  } else {
    say(target.console(), progress_text(progress) + " The rekey continues in the background.");
  }
  if (target.console().is_json()) {
    target.console().print_json_line({{"members", std::max<size_t>(members, 1)},
                                      {"done", progress.is_done},
                                      {"missing", progress.missing}});
  }
  return kDone;
}

}  // namespace

Command rekey_command() {
  return {
      "rekey",
      group::kMembers,
      "rotate the peer secret and the CA without a restart",
      "Prints a command to run on the other members, and shows which of them are still missing.\n"
      "That command returns at once and continues in the background. Certificates from all old\n"
      "CAs, including stolen ones, stay valid until --finish. --finish first lists the clients\n"
      "that it would lock out, and asks for confirmation on a terminal.\n\n"
      "In a deployment, begin on a global member, and give each cell the new CA with --authority.",
      "topoctl rekey\n"
      "ssh g1 topoctl rekey --no-wait | ssh g2 topoctl rekey g1\n"
      "ssh g1 cat /etc/topod/authority.pem | topoctl rekey --authority -\n"
      "topoctl rekey --finish --dry-run\n"
      "topoctl rekey --finish",
      with_options(declare_rekey, run_rekey),
      kWithoutCell};
}

}  // namespace topod::ctl
