// Commands on the data directories of servers: backup, restore.
#include <fmt/format.h>

#include "proto/base/address.h"
#include "server/state/server_lines.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/transfer/backup.h"
#include "tools/ctl/transfer/from_zookeeper.h"
#include "tools/ctl/transfer/restore.h"

namespace topod::ctl {

namespace {

struct BackupOptions {
  std::string backup;
  std::string data_dir;
  std::string log_dir;
  bool discard_damaged = false;
};

// A script with a variable that is not set gives an empty name.
CLI::Option* takes_folder(CLI::Option* option) {
  return option->type_name(kDirectoryType)->check([](const std::string& name) -> std::string {
    return name.empty() ? "a folder's name is expected, and this one is empty" : "";
  });
}

void declare_backup(CLI::App& app, BackupOptions& options) {
  takes_folder(app.add_option("backup", options.backup, "the folder to make"))->required();
  takes_folder(
      app.add_option("--data-dir", options.data_dir, "dataDir of a server on this machine"))
      ->required();
  takes_folder(app.add_option("--data-log-dir", options.log_dir,
                              "its dataLogDir, if the data directory does not know it any more"));
  app.add_flag("--discard-damaged", options.discard_damaged,
               "of a stopped server whose log is damaged or lost: without what is");
}

std::string manifest_text(const Manifest& manifest) {
  return fmt::format("{} znodes, {} of data, as of zxid {}", manifest.znodes,
                     size_text(manifest.data_bytes), hex_number(manifest.zxid.value()));
}

Result<int> run_backup(Context& context, const BackupOptions& options) {
  // Its unfinished form bears its name with an end of its own.
  const std::string folder = without_slash(options.backup);
  const auto manifest =
      TRY(make_backup(options.data_dir, folder, options.discard_damaged, options.log_dir));
  context.out().print_done(folder + ": " + manifest_text(manifest), to_json(manifest));
  return kDone;
}

struct RestoreOptions {
  std::string backup;
  std::string data_dir;
  std::string log_dir;
  std::optional<uint32_t> server_id;
  bool check = false;
  bool from_zookeeper = false;
  std::string zookeeper_log_dir;
  std::string revocations_from;
  bool discard_damaged = false;
};

void declare_restore(CLI::App& app, RestoreOptions& options) {
  takes_folder(app.add_option("backup", options.backup,
                              "what backup made, or what --from-zookeeper is to read"))
      ->required();
  auto* check = app.add_flag("--check", options.check, "only examine it");
  takes_folder(app.add_option("--data-dir", options.data_dir, "the data directory to make"))
      ->excludes(check);
  takes_folder(
      app.add_option("--data-log-dir", options.log_dir, "dataLogDir, if the configuration has one"))
      ->excludes(check);
  app.add_option("--server-id", options.server_id, "whose it is: as the file myid there says, or 1")
      ->type_name("N")
      ->check(CLI::Range(0U, state::kServerIdMax).description(""))
      ->excludes(check);
  auto* from_zookeeper =
      app.add_flag("--from-zookeeper", options.from_zookeeper,
                   "it is no backup, but dataDir of a stopped ZooKeeper server, or a snapshot");
  takes_folder(app.add_option("--zookeeper-log-dir", options.zookeeper_log_dir,
                              "dataLogDir of that server, if it has one"))
      ->needs(from_zookeeper);
  app.add_flag("--discard-damaged", options.discard_damaged,
               "of a ZooKeeper server whose files are damaged or lost: without what is")
      ->needs(from_zookeeper);
  takes_folder(app.add_option("--revocations-from", options.revocations_from, kRevocationsHelp))
      ->excludes(check, from_zookeeper);
}

std::string text_of(const ZookeeperData& data) {
  return fmt::format("{} znodes, {} of data, {} sessions with {} ephemerals, as of zxid {}",
                     data.znodes, size_text(data.data_bytes), data.sessions, data.ephemerals,
                     hex_number(data.zxid.value()));
}

Result<int> run_from_zookeeper(Context& context, const RestoreOptions& options) {
  const zookeeper::Source source{without_slash(options.backup),
                                 without_slash(options.zookeeper_log_dir), options.discard_damaged};
  const zookeeper::Report report = [&](const std::string& what) { context.warn(what); };
  const auto data = TRY(
      options.check ? check_zookeeper(source, report)
                    : restore_zookeeper(
                          source, {options.data_dir, options.log_dir, options.server_id}, report));
  const std::string what =
      options.check ? options.backup + " can be restored" : options.data_dir + " restored";
  context.out().print_done(what + ": " + text_of(data), to_json(data));
  return kDone;
}

Result<int> run_restore(Context& context, const RestoreOptions& options) {
  if (options.data_dir.empty() && !options.check) {
    return failure(ExitCode::kUsage,
                   "--data-dir says where to; --check examines only. To bring a "
                   "backup into servers that run, use import");
  }
  if (options.from_zookeeper) return run_from_zookeeper(context, options);
  if (options.check) {
    const auto manifest = TRY(check_backup(options.backup));
    context.out().print_done(options.backup + " is intact: " + manifest_text(manifest),
                             to_json(manifest));
    return kDone;
  }
  const auto report = TRY(restore_backup({options.backup, options.revocations_from},
                                         {options.data_dir, options.log_dir, options.server_id}));
  context.out().print_done(
      fmt::format("{} restored: {}; {} sessions and leases expired", options.data_dir,
                  manifest_text(report.manifest), report.manifest.sessions),
      to_json(report));
  warn_of_revocations(context, report);
  return kDone;
}

}  // namespace

std::vector<Command> backup_commands() {
  return {
      {"backup", group::kServers, "a hot, consistent copy of a server's data, at one zxid",
       "Run it on the machine (in the container) of any member, as the user that may write its\n"
       "data directory; the server runs on. The copy is of its last checkpoint, about a second\n"
       "old, whatever is written meanwhile, with ACLs, versions, times and sessions; of a server\n"
       "that is stopped it holds everything. Every row is compared with its hash. It takes as\n"
       "much space as the stored tree. Over the network, of a subtree: `topoctl export`.",
       "topoctl backup --data-dir /var/lib/topod /backup/$(date +%F)\n"
       "topoctl restore --check /backup/2026-11-23",
       with_options(declare_backup, run_backup)},
      {"restore", group::kServers, "a new data directory from a backup",
       "Znodes get the data, ACLs, versions and times of the backup. All sessions and leases\n"
       "expire, and etcd watches are cancelled as compacted. Stop the holders of locks first.\n"
       "For an ensemble, restore the same backup for each voter, into a directory that holds its\n"
       "myid or with --server-id; give it to the user that topod runs as (chown -R), and start\n"
       "them all. Observers start with empty directories. For an ensemble that topoctl init made,\n"
       "use topoctl init --from-backup. To copy a backup into running servers, use import.\n"
       "\n"
       "--from-zookeeper moves a ZooKeeper server (3.4 to 3.9) here. Its snapshots and logs are\n"
       "read and stay as they are. Znodes keep data, ACLs, versions, times and zxids, and "
       "sessions\n"
       "their ephemerals: clients that find topod at the old addresses go on with their sessions;\n"
       "those that do not come back expire. Stop all old servers first. Of an ensemble take the\n"
       "directory with the greatest zxid, as --check tells it, and restore a copy of that one for\n"
       "each voter. A single snapshot works too, under any name; it may lack the last writes, so\n"
       "all sessions expire, as they do with --discard-damaged.\n"
       "What is lost or cannot be read is said, with file and place.",
       "topoctl restore /backup/2026-11-23 --data-dir /var/lib/topod\n"
       "topoctl restore /backup/2026-11-23 --data-dir /var/lib/topod --server-id 2\n"
       "topoctl restore --from-zookeeper /var/lib/zookeeper --check\n"
       "topoctl restore --from-zookeeper /var/lib/zookeeper --data-dir /var/lib/topod\n"
       "topoctl import /backup/2026-11-23 / --dry-run\n"
       "topoctl diff file:/backup/2026-11-23 production:/",
       with_options(declare_restore, run_restore)},
  };
}

}  // namespace topod::ctl
