#include "tools/ctl/transfer/to_zookeeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "proto/instance.h"
#include "server/recovery/rewind.h"
#include "server/state/configuration.h"
#include "storage/atomic_file.h"
#include "tools/ctl/archive/backup.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/transfer/zookeeper_process.h"
#include "tools/zookeeper/directories.h"

namespace topod::ctl {

namespace {

constexpr std::string_view kRestoreFence =
    "topoctl restore --to-zookeeper was interrupted. Repeat it, and it removes this file.\n";

bool votes(const recovery::StoppedData& data, const storage::DirectoryIdentity& identity) {
  const state::Configuration members = state::configuration_of(data.tree.state);
  if (!members.members.empty()) {
    const auto own = members.directories.find(identity.server);
    return own != members.directories.end() && own->second == identity.instance;
  }
  const auto admitted = data.tree.state.members.find(identity.server);
  if (admitted != data.tree.state.members.end() && admitted->second.instance != InstanceId{}) {
    return admitted->second.instance == identity.instance;
  }
  const auto& founders = data.promises.founding.voters();
  // A restored directory has no founders before its first start.
  if (founders.empty()) return data.tree.state.applied != Zxid();
  return std::ranges::any_of(founders, [&](const entry::Founding::Voter& founder) {
    return to_instance(founder.instance()) == identity.instance;
  });
}

Result<ExportSource> read_backup_for_export(const std::string& path) {
  LoadedBackup backup = TRY(open_backup(path));
  ExportSource source{std::move(backup.tree.state), {}, {}};
  recovery::rewind(source.state, backup.tree.meta.accepted_epoch);
  const auto time = parse_time(backup.manifest.time);
  const Epoch rewound = epoch_of(source.state.applied);
  source.promises.current_epoch = source.promises.accepted_epoch = Epoch(
      std::min(rewound.value() + epochs_since(time ? time->seconds * 1'000 : 0), kEpochMax - 1));
  return source;
}

}  // namespace

std::string why_not_exported(const recovery::StoppedData& data,
                             const storage::DirectoryIdentity& identity) {
  if (data.has_diverged) return "its state differs from that of the other members";
  if (data.promises.founding.given_up()) return "another ensemble has replaced its own";
  if (!votes(data, identity)) return "it does not vote, so it may lack acknowledged writes";
  return "";
}

Result<ExportSource> read_export_source(const std::string& path) {
  if (is_pipe(path) || is_backup(path)) return read_backup_for_export(path);
  const auto directory = TRY(storage::DataDir::open_existing(storage::posix_file_system(), path));
  auto data = TRY(recovery::read_stopped(directory));
  if (const std::string why = why_not_exported(data, directory.identity()); !why.empty()) {
    return failure(
        ExitCode::kConflict,
        fmt::format("the member of {} cannot be converted: {}. Convert the other voters, "
                    "and start this ZooKeeper server once they serve",
                    path, why));
  }
  return ExportSource{std::move(data.tree.state), std::move(data.promises),
                      directory.identity().server.value()};
}

Result<void> install_export(const ExportSource& source, const RestoreTarget& target) {
  storage::FileSystem& files = storage::posix_file_system();
  if (!TRY(storage::DataDir::is_new(files, target.data_dir))) {
    return failure(ExitCode::kConflict,
                   target.data_dir + " holds data of topod: give ZooKeeper's dataDir");
  }
  TRY(refuse_running_zookeeper(target.data_dir));
  const zookeeper::Directories directories(target.data_dir, target.log_dir);
  if (directories.fence().value_or(std::string(kRestoreFence)) != kRestoreFence) {
    return failure(ExitCode::kConflict, "topoctl takeover has fenced " + target.data_dir +
                                            ": use topoctl takeover back");
  }
  const auto named = read_my_id(target.data_dir).value_or(std::nullopt);
  if (named && target.server_id && named != target.server_id) {
    return failure(ExitCode::kConflict, fmt::format("{}/myid names server {}, not {}",
                                                    target.data_dir, *named, *target.server_id));
  }
  TRY(directories.stage(source.state, source.promises));
  TRY(directories.set_fence(kRestoreFence));
  TRY(directories.install_staged());
  const std::string my_id = target.data_dir + "/myid";
  if (const auto id = target.server_id ? target.server_id : source.server_id;
      id && !TRY(files.exists(my_id))) {
    TRY(storage::write_whole_file(files, my_id, std::to_string(*id) + "\n",
                                  {.owner = storage::FileOwner{.mode = 0644}}));
  }
  TRY(directories.lift_fence());
  return {};
}

}  // namespace topod::ctl
