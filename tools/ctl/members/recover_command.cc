// `topoctl member recover`: a majority is gone for good, and one of the others goes on alone.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>

#include "server/config/config.h"
#include "server/recovery/forced_recovery.h"
#include "server/system/entropy.h"
#include "server/zab/quorum.h"
#include "tools/client/blocking_connection.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"

namespace topod::ctl {

namespace {

struct RecoverOptions {
  std::string data_dir;
  std::vector<uint32_t> lost;
  bool show = false;
  bool yes = false;
};

void declare_recover(CLI::App& app, RecoverOptions& options) {
  app.add_option("--data-dir", options.data_dir,
                 "dataDir of a stopped server (default: this machine's)")
      ->type_name(kDirectoryType);
  auto* show =
      app.add_flag("--show", options.show, "only print this server's epoch, zxid and members");
  app.add_option("--lost", options.lost, "ids of the permanently lost servers, such as 1,3")
      ->type_name("N,...")
      ->delimiter(',')
      ->excludes(show);
  app.add_flag("-y,--yes", options.yes, "do not ask for confirmation");
}

bool names(const std::vector<uint32_t>& ids, ServerId id) {
  return std::find(ids.begin(), ids.end(), id.value()) != ids.end();
}

std::string text_of_ids(const std::vector<uint32_t>& ids) {
  return fmt::format("{}", fmt::join(ids, ", "));
}

Result<int> show(Console& console, const recovery::ForcedRecovery& survivor) {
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
  console.print_done(
      fmt::format(
          "server {}: epoch {}, zxid {}, members {}{}", survivor.server.value(),
          survivor.epoch.value(), hex_number(survivor.last.value()), ids,
          survivor.has_undecided_change ? " (the last membership change is undecided)" : ""),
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
  constexpr auto kProbeTimeout = std::chrono::seconds(2);
  return client::BlockingConnection(kProbeTimeout)
      .connect({address.host, std::to_string(address.quorum_port)})
      .has_value();
}

Result<void> check(const recovery::ForcedRecovery& survivor, const std::vector<uint32_t>& lost) {
  const std::vector<state::ConfiguredMember>& members = survivor.agreed.members;
  if (members.empty()) {
    return failure(ExitCode::kUsage,
                   "this ensemble never committed a membership: restore it with topoctl backup and "
                   "topoctl restore");
  }
  for (const uint32_t id : lost) {
    const bool is_member = std::any_of(members.begin(), members.end(),
                                       [&](const auto& one) { return one.id == ServerId(id); });
    if (!is_member) return failure(ExitCode::kUsage, fmt::format("server {} is not a member", id));
  }
  if (names(lost, survivor.server)) {
    return failure(
        ExitCode::kUsage,
        fmt::format("this data directory belongs to server {}, so --lost cannot include it",
                    survivor.server.value()));
  }
  if (is_quorum_left(survivor.agreed, lost)) {
    return failure(ExitCode::kUsage,
                   "the remaining servers are a majority: start them, and they recover on their "
                   "own. Then remove the lost ones with topoctl member remove");
  }
  for (const state::ConfiguredMember& member : members) {
    if (member.id == survivor.server) continue;
    for (const state::PeerAddress& address : member.addresses) {
      if (!answers(address)) continue;
      return failure(
          ExitCode::kConflict,
          fmt::format("server {} still responds at {}: stop it, or do not use recover",
                      member.id.value(), to_string(HostPort{address.host, address.quorum_port})));
    }
  }
  return {};
}

// What root has made belongs to whom the directory belongs to.
void give_to_owner(const std::string& folder) {
  struct stat owner{};
  if (geteuid() != 0 || stat(folder.c_str(), &owner) != 0) return;
  std::error_code error;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder, error)) {
    if (lchown(entry.path().c_str(), owner.st_uid, owner.st_gid) != 0) return;
  }
}

Result<std::string> data_dir_to_recover(const Target& target, const RecoverOptions& options) {
  if (!options.data_dir.empty()) return options.data_dir;
  const std::string& named = target.options().topod_config;
  const auto loaded = config::load_config(named.empty() ? usual_topod_config() : named, {},
                                          {.requires_client_port = false});
  if (loaded) return loaded->config.data_dir;
  return failure(ExitCode::kUsage, "--data-dir is required: " + to_string(loaded.error().front()));
}

Result<int> run_recover(const Target& target, const RecoverOptions& options) {
  const std::string data_dir = TRY(data_dir_to_recover(target, options));
  const auto survivor = TRY(recovery::plan_forced_recovery(data_dir));
  if (options.show) return show(target.console(), survivor);
  if (options.lost.empty()) {
    return failure(
        ExitCode::kUsage,
        "give the permanently lost servers with --lost, or use --show to inspect the data");
  }
  TRY(check(survivor, options.lost));
  const std::string id = std::to_string(survivor.server.value());
  TRY(accept_cost("writes that only servers " + text_of_ids(options.lost) +
                      " had will be lost, and server " + id +
                      " continues alone; all sessions and leases expire. It must have the highest "
                      "epoch and zxid (--show)",
                  options.yes));
  system::SystemEntropy entropy;
  const auto kept = TRY(recovery::force_recovery(data_dir, wall_ms(), entropy));
  give_to_owner(data_dir);
  give_to_owner(survivor.log_dir);
  Json json;
  json["id"] = survivor.server.value();
  json["kept"] = kept;
  target.console().print_done(
      "server " + id + " is now the only member; its old data is in " + kept, json);
  target.console().note(
      "Start it. Then start the others with empty data directories, and add them with topoctl "
      "member add. Give new machines new ids, so that the lost servers learn of the recovery if "
      "they come back.");
  return kDone;
}

}  // namespace

Command recover_command() {
  return {
      "member recover",
      group::kMembers,
      "recover from the permanent loss of a majority",
      "Stop the surviving servers, and compare the output of --show on each. Run --lost on the\n"
      "one with the highest epoch and, among those, the highest zxid. Warning: writes that only\n"
      "the lost servers had are lost. If those servers come back, they learn of the recovery and\n"
      "stop serving. All sessions and leases expire, as after a restore, so stop lock holders\n"
      "first.",
      "topoctl member recover --show\n"
      "topoctl member recover --data-dir /var/lib/topod --lost 1,3 --yes",
      with_options(declare_recover, run_recover),
      kOnMembers};
}

}  // namespace topod::ctl
