// Commands for planned maintenance: member can-stop, leader move.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "proto/base/address.h"
#include "proto/leader_move.h"
#include "server/state/path.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/members/held_locks.h"
#include "tools/ctl/members/maintenance.h"
#include "tools/ctl/members/operator_login.h"

namespace topod::ctl {

namespace {

// ---- member can-stop ---------------------------------------------------------------------------

struct CanStopOptions {
  std::vector<uint32_t> servers;
  double wait_s = 0;
  bool trusts_unknown = false;
};

void declare_can_stop(CLI::App& app, CanStopOptions& options) {
  app.add_option("server", options.servers, "server ids (default: the member on this machine)")
      ->type_name("ID");
  app.add_option("--wait", options.wait_s, "seconds to wait for the answer to become yes")
      ->type_name("S")
      ->transform(duration_in_seconds());
  app.add_flag("--trust-unknown", options.trusts_unknown,
               "count the voters whose state `status` shows as unknown");
}

// The servers that the command is about; empty: the local one has not told its id.
std::set<uint32_t> servers_to_stop(const CanStopOptions& options, const Servers& servers,
                                   const std::vector<MemberReport>& reports) {
  if (!options.servers.empty()) return {options.servers.begin(), options.servers.end()};
  const auto local =
      std::ranges::find(reports, servers.addresses.front().text(), &MemberReport::endpoint);
  if (local == reports.end() || !local->id) return {};
  return {*local->id};
}

Result<int> run_can_stop(const Target& target, const CanStopOptions& options) {
  const auto servers = TRY(find_servers(target));
  const client::Address& first = servers.addresses.front();
  const bool is_one_local =
      servers.asking.local != nullptr ||
      (servers.addresses.size() == 1 && (first.is_local() || is_loopback(first.host)));
  if (options.servers.empty() && !is_one_local) {
    return failure(ExitCode::kUsage,
                   "topoctl is not connected to a single server on this machine, so give the id "
                   "of the member: topoctl member can-stop ID");
  }
  const auto why_not = [&](const std::vector<MemberReport>& reports) -> std::string {
    const std::set<uint32_t> ids = servers_to_stop(options, servers, reports);
    std::string why = why_not_stop(reports, ids,
                                   options.trusts_unknown ? QuorumCheck::Unknown::kHealthy
                                                          : QuorumCheck::Unknown::kUnavailable);
    return why.empty() && ids.empty() ? "it has not told its id, so give that" : why;
  };
  const auto reports = poll_members(
      servers, options.wait_s, [&](const auto& latest) { return why_not(latest).empty(); },
      Answers::kFresh);
  if (nobody_runs(reports)) {
    return failure(ExitCode::kUnreachable,
                   reports.front().address + ": " + reports.front().unreachable);
  }
  const std::set<uint32_t> ids = servers_to_stop(options, servers, reports);
  const MemberEntries members = members_in(reports);
  for (const uint32_t id : ids) {
    const bool is_member = std::ranges::count(members, id, &status::Member::id) > 0;
    if (is_member || members.empty() || options.servers.empty()) continue;
    return failure(ExitCode::kNotFound,
                   fmt::format("server {} is not a member: see `topoctl member list`", id));
  }
  for (const MemberReport& report : reports) {
    if (!report.id || !ids.contains(*report.id)) continue;
    const bool may_ask_here = report.config().restart_error().empty() && report.is_local;
    const std::string error =
        may_ask_here ? servers.asking.local->address_error() : report.config().restart_error();
    if (!error.empty()) target.console().warn(name_of(report) + " would not start again: " + error);
  }
  const std::string why = why_not(reports);
  const std::string name = ids.empty() ? "the local server" : servers_text(ids);
  Json json = {{"servers", ids}, {"canStop", why.empty()}};
  if (!why.empty()) json["why"] = why;
  if (why.empty()) {
    for (const auto& [path, holder] : locks_held_on(target, ids, servers, reports)) {
      target.console().warn(fmt::format(
          "ZooKeeper client {} holds the lock of {}. If that is Vitess without topoctl proxy, wait "
          "until it is released, because stopping its server can give the lock two holders",
          holder, path));
      json["locks"].push_back({{"path", path}, {"client", holder}});
    }
  }
  target.console().print_done(why.empty() ? name + " can be stopped: the others keep a quorum"
                                          : name + " must not be stopped now: " + why,
                              json);
  return why.empty() ? kDone : kFound;
}

// ---- leader move -------------------------------------------------------------------------------

// A leader gives up a transfer after one second. The rest is for the way there and back.
constexpr auto kTransferFailedAfter = std::chrono::seconds(3);
constexpr auto kAskLeaderAgainAfter = std::chrono::milliseconds(20);
// A member that hangs must not delay the move for the whole request timeout.
constexpr int64_t kAskLagTimeoutMs = 1'000;

struct LeaderMoveOptions {
  int64_t successor = -1;
};

void declare_leader_move(CLI::App& app, LeaderMoveOptions& options) {
  app.add_option("server", options.successor,
                 "id of the new leader (default: the follower nearest to the current one)")
      ->type_name("ID")
      ->check(CLI::Range(int64_t{0}, int64_t{UINT32_MAX}).description(""));
}

client::Result<client::Reply> send_leader_move(Znodes& znodes, const LeaderMoveRequest& move) {
  client::Request request{.op = OpCode::kReconfig};
  JuteWriter writer(request.body);
  move.write(writer);
  return znodes.client().call(std::move(request));
}

Result<LeaderMoveReply> read_leader_move(const client::Result<client::Reply>& reply) {
  if (!reply && reply.error().failure != client::Failure::kRefused) {
    return tl::unexpected(Failure(reply.error()));
  }
  LeaderMoveReply answer;
  JuteReader reader(reply ? std::string_view(reply->body) : std::string_view());
  answer.read(reader);
  if (reader.ok()) return answer;
  return failure(ExitCode::kFailed,
                 "this server cannot move the leader, because it is Apache ZooKeeper or an older "
                 "topod. Nothing was changed. Restart the leader to cause an election");
}

Result<std::optional<ServerId>> current_leader(Znodes& znodes) {
  return TRY(read_leader_move(send_leader_move(znodes, {.is_query = true}))).leader;
}

Result<LeaderMoveReply> request_transfer(const Target& target, Znodes& znodes,
                                         const LeaderMoveRequest& move) {
  auto reply = send_leader_move(znodes, move);
  const auto is_denied = [&] { return !reply && reply.error().is(ErrorCode::kNoAuth); };
  if (is_denied() && TRY(log_in_as_operator(znodes, target.options().topod_config))) {
    reply = send_leader_move(znodes, move);
  }
  if (!is_denied()) return read_leader_move(reply);
  return failure(ExitCode::kForbidden,
                 "moving the leader requires the superuser, or write permission on " +
                     std::string(state::kConfigPath) +
                     ". On a member's machine, give its configuration file with --topod-config; "
                     "elsewhere, use an admin certificate or --auth-file");
}

// The leader once it is no longer `previous`; `previous` if the transfer was given up.
Result<ServerId> await_new_leader(const Target& target, Znodes& znodes, ServerId previous) {
  using std::chrono::steady_clock;
  const auto failed_at = steady_clock::now() + kTransferFailedAfter;
  const auto deadline = failed_at + std::chrono::milliseconds(target.timeout_ms());
  while (true) {
    // A sync is answered only by a leader that has a quorum.
    const auto leader =
        znodes.sync() ? current_leader(znodes).value_or(std::nullopt) : std::nullopt;
    const auto now = steady_clock::now();
    if (leader && (*leader != previous || now >= failed_at)) return *leader;
    if (now >= deadline) {
      return failure(ExitCode::kUnreachable,
                     "the transfer was requested, but no leader has responded since: run "
                     "`topoctl status`");
    }
    std::this_thread::sleep_for(kAskLeaderAgainAfter);
  }
}

Result<std::vector<MemberReport>> lagging_members(const Target& target) {
  auto servers = TRY(find_servers(target));
  servers.asking.timeout_ms = std::min(servers.asking.timeout_ms, kAskLagTimeoutMs);
  auto reports = poll_members(servers, 0, [](const auto&) { return true; });
  // The link on which a member lags can also delay its answer beyond that short timeout.
  const auto leader = std::ranges::find(reports, status::LEADER, &MemberReport::mode);
  for (MemberReport& member : reports) {
    if (leader == reports.end() || !member.is_timed_out()) continue;
    if (const auto* learner = leader->learner(member.id)) member.lag_ms = learner->lag_ms();
  }
  std::erase_if(reports, [](const MemberReport& one) { return !one.lags(); });
  return reports;
}

Result<int> run_leader_move(const Target& target, const LeaderMoveOptions& options) {
  LeaderMoveRequest move;
  if (options.successor >= 0) move.successor = ServerId(static_cast<uint32_t>(options.successor));
  const auto znodes = TRY(target.znodes());
  // Tells a server without the extension from one that denies the permission.
  TRY(current_leader(*znodes));
  const auto lagging = TRY(lagging_members(target));
  for (const MemberReport& member : lagging) {
    if (member.id != options.successor) continue;
    return failure(ExitCode::kFailed, "the leader was not moved: " + lag_text(member));
  }
  const LeaderMoveReply reply = TRY(request_transfer(target, *znodes, move));
  if (!reply.refusal.empty() || !reply.leader) {
    return failure(ExitCode::kFailed, "the leader was not moved: " + reply.refusal);
  }
  const uint32_t previous = reply.leader->value();
  if (reply.leader == move.successor) {
    target.console().print_done(fmt::format("server {} is already the leader", previous),
                                {{"leader", previous}, {"previous", previous}});
    return kDone;
  }
  for (const MemberReport& member : lagging) {
    target.console().warn(lag_text(member) +
                          ", so its clients must use other members until it has caught up");
  }
  const uint32_t leader = TRY(await_new_leader(target, *znodes, *reply.leader)).value();
  if (leader == previous) {
    return failure(ExitCode::kFailed,
                   fmt::format("server {} is still the leader, because {} could not take over "
                               "within a second: `topoctl status` shows members that are down or "
                               "lagging",
                               previous,
                               move.successor ? fmt::format("server {}", options.successor)
                                              : std::string("a follower")));
  }
  if (move.successor && leader != move.successor->value()) {
    return failure(ExitCode::kFailed,
                   fmt::format("server {} was elected instead of server {}: run the command again",
                               leader, options.successor));
  }
  target.console().print_done(
      fmt::format("server {} is now the leader, in place of server {}", leader, previous),
      {{"leader", leader}, {"previous", previous}});
  return kDone;
}

}  // namespace

std::vector<Command> maintenance_commands() {
  return {
      {"member can-stop", group::kMembers,
       "check that members can be stopped without losing quorum",
       "Considers weights and groups. A voter does not count if it is down, cannot be asked, lags\n"
       "by over 1 s, does not vote yet, or has under 256 MiB free. One of the others must be\n"
       "connected to a quorum of them. The exit code is 0 for yes, and 7 for no.\n\n"
       "A warning names each Vitess lock that a ZooKeeper client of these members holds, because\n"
       "the zk2 plug-in loses its locks with its connection. That does not change the exit code.",
       "topoctl member can-stop && reboot\n"
       "topoctl member can-stop 4 5 --wait 300",
       with_options(declare_can_stop, run_can_stop), kOnMembers},
      {"leader move", group::kMembers, "transfer the leadership to another member",
       "Returns when the new leader serves. Clients keep their connections and sessions. If the\n"
       "successor lags or cannot take over within 1 s, the leader stays and the exit code is 1.\n"
       "Requires the superuser, or write permission on /zookeeper/config. On a member's machine,\n"
       "any user who can read its peerSecretFile is the superuser.",
       "topoctl leader move\n"
       "topoctl leader move 3",
       with_options(declare_leader_move, run_leader_move), kOnMembers},
  };
}

}  // namespace topod::ctl
