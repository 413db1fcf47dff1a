// `topoctl member recover`: a majority is gone for good, and one of the others goes on alone.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>

#include <asio/connect.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "server/recovery/forced_recovery.h"
#include "server/system/entropy.h"
#include "server/zab/quorum.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

struct RecoverOptions {
  std::string data_dir;
  std::vector<uint32_t> lost;
  bool show = false;
  bool yes = false;
};

void declare_recover(CLI::App& app, RecoverOptions& options) {
  app.add_option("--data-dir", options.data_dir, "dataDir of a stopped server on this machine")
      ->type_name(kDirectoryType)
      ->required();
  auto* show = app.add_flag("--show", options.show, "only what this server has, to compare");
  app.add_option("--lost", options.lost, "the numbers of those that are gone for good: 1,3")
      ->type_name("N,...")
      ->delimiter(',')
      ->excludes(show);
  app.add_flag("-y,--yes", options.yes, "without a question");
}

bool names(const std::vector<uint32_t>& ids, ServerId id) {
  return std::find(ids.begin(), ids.end(), id.value()) != ids.end();
}

std::string text_of_ids(const std::vector<uint32_t>& ids) {
  return fmt::format("{}", fmt::join(ids, ", "));
}

Result<int> show(Context& context, const recovery::ForcedRecovery& survivor) {
  Json json;
  json["id"] = survivor.server.value();
  json["epoch"] = survivor.epoch.value();
  json["zxid"] = hex_number(survivor.last.value());
  json["members"] = Json::array();
  std::string ids;
  for (const state::ConfiguredMember& member : survivor.agreed.members) {
    json["members"].push_back(member.id.value());
    ids += (ids.empty() ? "" : ", ") + std::to_string(member.id.value());
  }
  json["hasUndecidedChange"] = survivor.has_undecided_change;
  context.out().print_done(
      fmt::format("server {}: epoch {}, zxid {}, members {}{}", survivor.server.value(),
                  survivor.epoch.value(), hex_number(survivor.last.value()), ids,
                  survivor.has_undecided_change ? ", of which the last change is undecided" : ""),
      json);
  return kDone;
}

// Those who are left could go on by themselves.
bool is_quorum_left(const state::Configuration& agreed, const std::vector<uint32_t>& lost) {
  std::vector<zab::Voter> voters;
  for (const state::ConfiguredMember& member : agreed.members) {
    if (member.role != state::MemberRole::kParticipant) continue;
    voters.push_back({.id = member.id, .weight = member.weight, .group = member.group.value_or(0)});
  }
  return zab::Quorum(std::move(voters)).reached([&](ServerId id) { return !names(lost, id); });
}

bool answers(const state::PeerAddress& address) {
  constexpr auto kPatience = std::chrono::seconds(2);
  asio::io_context io;
  asio::ip::tcp::resolver resolver(io);
  asio::ip::tcp::socket socket(io);
  bool is_connected = false;
  resolver.async_resolve(address.host, std::to_string(address.quorum_port),
                         [&](const asio::error_code& unknown, const auto& found) {
                           if (unknown) return;
                           asio::async_connect(socket, found,
                                               [&](const asio::error_code& error, const auto&) {
                                                 is_connected = !error;
                                               });
                         });
  io.run_for(kPatience);
  return is_connected;
}

Result<void> check(const recovery::ForcedRecovery& survivor, const std::vector<uint32_t>& lost) {
  const std::vector<state::ConfiguredMember>& members = survivor.agreed.members;
  if (members.empty()) {
    return failure(ExitCode::kUsage,
                   "this ensemble had not agreed on its members: restore it with topoctl backup "
                   "and topoctl restore");
  }
  for (const uint32_t id : lost) {
    const bool is_member = std::any_of(members.begin(), members.end(),
                                       [&](const auto& one) { return one.id == ServerId(id); });
    if (!is_member) return failure(ExitCode::kUsage, fmt::format("server {} is no member", id));
  }
  if (names(lost, survivor.server)) {
    return failure(ExitCode::kUsage,
                   fmt::format("these are the data of server {}", survivor.server.value()));
  }
  if (is_quorum_left(survivor.agreed, lost)) {
    return failure(ExitCode::kUsage,
                   "the others are a majority: start them, and they go on by themselves. Then take "
                   "the lost ones out with topoctl member remove");
  }
  for (const state::ConfiguredMember& member : members) {
    if (member.id == survivor.server) continue;
    for (const state::PeerAddress& address : member.addresses) {
      if (!answers(address)) continue;
      return failure(
          ExitCode::kConflict,
          fmt::format("server {} answers at {}: stop it, or do without recover", member.id.value(),
                      to_string(HostPort{address.host, address.quorum_port})));
    }
  }
  return {};
}

// What root has made belongs to whom the directory belongs to.
void give_to_owner(const std::string& folder) {
  struct stat owner {};
  if (geteuid() != 0 || stat(folder.c_str(), &owner) != 0) return;
  std::error_code error;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder, error)) {
    if (lchown(entry.path().c_str(), owner.st_uid, owner.st_gid) != 0) return;
  }
}

Result<int> run_recover(Context& context, const RecoverOptions& options) {
  const auto survivor = TRY(recovery::plan_forced_recovery(options.data_dir));
  if (options.show) return show(context, survivor);
  if (options.lost.empty()) {
    return failure(ExitCode::kUsage,
                   "--lost names the servers that are gone for good; --show only examines");
  }
  TRY(check(survivor, options.lost));
  const std::string id = std::to_string(survivor.server.value());
  TRY(accept_cost("what only servers " + text_of_ids(options.lost) + " had is lost, and server " +
                      id +
                      " goes on alone; all sessions and leases expire. Its epoch and zxid must be "
                      "the greatest (--show)",
                  options.yes));
  system::SystemEntropy entropy;
  const auto kept = TRY(recovery::force_recovery(options.data_dir, wall_ms(), entropy));
  give_to_owner(options.data_dir);
  give_to_owner(survivor.log_dir);
  Json json;
  json["id"] = survivor.server.value();
  json["kept"] = kept;
  context.out().print_done("server " + id + " is the only member now; its old data are in " + kept,
                           json);
  context.out().note(
      "Start it. Then start the others with empty data directories, and topoctl member add them. "
      "Give new machines new numbers: then the lost ones hear of it if they come back.");
  return kDone;
}

}  // namespace

Command recover_command() {
  return {
      "member recover",
      group::kServers,
      "go on alone when a majority is gone for good",
      "Stop the servers that are left, and compare what --show says on each. On the one with\n"
      "the greatest epoch, and of these the greatest zxid, name the lost ones. What nobody else\n"
      "had is lost with them; if they come back, they hear it from this one and serve no more.\n"
      "All sessions and leases expire, as after a restore. Stop the holders of locks first.",
      "topoctl member recover --data-dir /var/lib/topod --show\n"
      "topoctl member recover --data-dir /var/lib/topod --lost 1,3 --yes",
      with_options(declare_recover, run_recover)};
}

}  // namespace topod::ctl
