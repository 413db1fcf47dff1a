// Commands on the data directories of servers: backup, restore.
#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <span>

#include "proto/base/address.h"
#include "server/config/config.h"
#include "server/state/server_lines.h"
#include "storage/backup.h"
#include "tools/ctl/archive/backup.h"
#include "tools/ctl/archive/past.h"
#include "tools/ctl/archive/temporary_files.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/transfer/backup_download.h"
#include "tools/ctl/transfer/from_zookeeper.h"
#include "tools/ctl/transfer/restore.h"
#include "tools/ctl/transfer/to_zookeeper.h"

namespace topod::ctl {

namespace {

struct BackupOptions {
  std::string backup;
  std::string data_dir;
  std::string log_dir;
  bool discard_damaged = false;
  bool require_quorum = false;
  bool cells = false;
  PastOptions past;
};

// A script with a variable that is not set gives an empty name.
CLI::Option* takes_folder(CLI::Option* option) {
  return option->type_name(kDirectoryType)->check([](const std::string& name) -> std::string {
    return name.empty() ? "the directory name is empty" : "";
  });
}

void declare_backup(CLI::App& app, BackupOptions& options) {
  takes_folder(app.add_option("backup", options.backup,
                              "file to create, such as NAME.topod, or - for a pipe"))
      ->type_name(kFileType)
      ->required();
  takes_folder(app.add_option("--data-dir", options.data_dir,
                              "data directory to read (default: that of this machine's server)"));
  takes_folder(
      app.add_option("--data-log-dir", options.log_dir,
                     "the server's dataLogDir (default: as recorded in its data directory)"));
  app.add_flag("--discard-damaged", options.discard_damaged,
               "skip corrupt or missing log entries (the server must be stopped)");
  add_past_options(app, options.past);
  app.add_flag("--require-quorum", options.require_quorum,
               "fail if the member is stopped or has no quorum (for scheduled backups)")
      ->excludes("--at", "--from");
  app.add_flag("--cells", options.cells,
               "back up the global ensemble and all cells, into the directory that FILE names")
      ->excludes("--at", "--from", "--data-dir", "--data-log-dir", "--discard-damaged");
}

std::string manifest_text(const Manifest& manifest) {
  const std::string of = manifest.cluster.empty() ? "" : " of " + manifest.cluster.full_name();
  return fmt::format("{} znodes{}, {} of data, as of zxid {}", manifest.znodes, of,
                     size_text(manifest.data_bytes), hex_number(manifest.zxid.value()));
}

// The servers that the command line, the environment or the configuration file name; empty if the
// server of this machine is meant.
Result<std::string> remote_servers(const Target& target) {
  std::string addresses = TRY(target.addresses());
  const GlobalOptions& given = target.options();
  const bool is_usual = addresses == kDefaultServers || target.local_server() != nullptr;
  if (is_usual && given.servers.empty() && given.tls.ca.empty() && given.cell.empty())
    addresses.clear();
  return addresses;
}

Result<Manifest> take_backup(const Target& target, const BackupOptions& options) {
  // With --data-dir, the released versions wrote a directory.
  const BackupTarget destination{without_slash(options.backup),
                                 options.backup.ends_with(kBackupFileSuffix) ||
                                     (options.data_dir.empty() && !options.backup.ends_with('/'))};
  if (!target.cell().empty() && !(options.past.from.empty() && options.data_dir.empty())) {
    return failure(ExitCode::kUsage, "--from and --data-dir read local files: remove --cell");
  }
  if (options.past.is_set()) {
    PastOptions wanted = options.past;
    wanted.data_dir = options.data_dir;
    const auto past = TRY(load_past(target, wanted));
    return write_backup(past.tree, past.time_ms, destination);
  }
  std::string data_dir = options.data_dir;
  if (data_dir.empty()) {
    const std::string servers = TRY(remote_servers(target));
    if (!servers.empty()) {
      if (!destination.is_file || options.discard_damaged || !options.log_dir.empty()) {
        return failure(ExitCode::kUsage,
                       "a backup over the network is one file, and takes neither --data-log-dir "
                       "nor --discard-damaged. To read a data directory, give --data-dir");
      }
      return download_backup(target, servers, destination.path);
    }
    data_dir = TRY(local_data_dir(target));
  }
  const auto made = make_backup(
      {data_dir, options.log_dir, options.discard_damaged, options.require_quorum}, destination);
  // Scheduled backups require a quorum, and nobody reads their output.
  if (!made && options.require_quorum) {
    const auto noted = storage::note_failed_backup(data_dir, made.error().what);
    if (!noted)
      target.console().warn("the failure cannot be recorded for monitoring: " + noted.error().what);
  }
  const LocalBackup backup = TRY(made);
  if (backup.may_be_stale) {
    target.console().warn(
        "the server of " + data_dir +
        " is stopped or has no quorum, so this backup may lack writes made after " +
        backup.manifest.time +
        ". Prefer a member with a quorum, or else the backup with the highest zxid");
  }
  if (backup.missing_room_bytes > 0) {
    target.console().warn(
        "the backup is complete, but it includes the database's free pages, which may "
        "hold deleted values. Dropping them needs another " +
        size_text(backup.missing_room_bytes) + " on the disk of " + destination.path +
        ". Repeat the backup with more free space, or back up to a " + kBackupFileSuffix + " file");
  }
  if (!backup.recording_error.empty()) {
    target.console().warn(
        "the backup is complete, but its time cannot be recorded: " + backup.recording_error +
        ". Monitoring counts only the backups of a user who can write the data directory");
  }
  return backup.manifest;
}

// The servers that can send the backup for a pipe, which then needs no temporary copy; else empty.
Result<std::string> servers_for_pipe(const Target& target, const BackupOptions& options) {
  if (options.past.is_set() || !options.data_dir.empty() || !options.log_dir.empty() ||
      options.discard_damaged) {
    return "";
  }
  std::string servers = TRY(remote_servers(target));
  const LocalServer* local = target.local_server();
  if (!servers.empty() || local == nullptr) return servers;
  const client::Address socket{local->address};
  const bool serves = socket.is_local() && !storage::lacks_quorum(local->settings->data_dir) &&
                      !cluster_id_at({socket, nullptr, target.timeout_ms()}).empty();
  return serves ? local->address : "";
}

// Makes the backup in a temporary directory, which is removed before the pipe can block.
Result<Zxid> copy_backup(const Target& target, BackupOptions options, const ByteSink& sink) {
  std::string directory = temporary_directory() + "/topoctl-XXXXXX";
  if (::mkdtemp(directory.data()) == nullptr) {
    return tl::unexpected(Failure(storage::io_failure("mkdir", directory).value()));
  }
  options.backup = directory + "/backup" + kBackupFileSuffix;
  const auto manifest = take_backup(target, options);
  const auto file = storage::posix_file_system().open(options.backup, {});
  std::error_code ignored;
  std::filesystem::remove_all(directory, ignored);
  TRY(manifest);
  if (!file) return tl::unexpected(Failure(file.error()));
  std::string piece(size_t{1} << 20, '\0');
  for (uint64_t offset = 0; offset < manifest->file_bytes; offset += piece.size()) {
    const size_t count = TRY((*file)->read(offset, std::as_writable_bytes(std::span(piece))));
    TRY(sink({piece.data(), count}));
  }
  return manifest->zxid;
}

Result<int> back_up_to_pipe(const Target& target, const BackupOptions& options) {
  const bool is_standard = is_standard_output(options.backup);
  if (is_standard && isatty(STDOUT_FILENO) == 1) {
    return failure(ExitCode::kUsage, "a backup is not written to a terminal: redirect the output");
  }
  std::ofstream named;
  if (!is_standard) named.open(options.backup, std::ios::binary);
  std::ostream& pipe = is_standard ? std::cout : named;
  const ByteSink sink = [&](std::string_view bytes) -> Result<void> {
    if (pipe.write(bytes.data(), std::ssize(bytes)).flush()) return {};
    return failure(ExitCode::kFailed, "the backup could not be written to " +
                                          (is_standard ? "standard output" : options.backup));
  };
  const std::string servers = TRY(servers_for_pipe(target, options));
  const Zxid zxid = TRY(servers.empty() ? copy_backup(target, options, sink)
                                        : stream_backup(target, servers, sink));
  target.console().note("the backup is complete" +
                        (zxid == Zxid() ? "" : ", as of zxid " + hex_number(zxid.value())));
  return kDone;
}

// One after the other, because the downloads share a link and a disk.
Result<int> back_up_cells(const Target& target, const std::string& directory) {
  auto clusters = TRY(find_clusters(target));
  std::string time = time_text(wall_ms() / 1'000);
  std::erase(time, ':');
  Table table({"ENSEMBLE", "FILE", "RESULT"});
  Json json = Json::array();
  std::vector<int> codes;
  for (Cluster& cluster : clusters) {
    // Any client may have written the name of an unregistered cell.
    std::string name = cluster.identity.empty() ? cluster.name : cluster.identity.full_name();
    std::ranges::replace(name, '/', '-');
    const std::string path = fmt::format("{}/{}-{}{}", directory, name, time, kBackupFileSuffix);
    const auto manifest = cluster.target.addresses().and_then(
        [&](const std::string& servers) { return download_backup(cluster.target, servers, path); });
    codes.push_back(manifest ? kDone : static_cast<int>(manifest.error().code));
    if (manifest) {
      table.add({cluster.name, path, manifest_text(*manifest)});
      json.push_back(to_json(*manifest));
      json.back()["file"] = path;
    } else {
      table.add({cluster.name, "", Cell("no backup", Colour::kBad)});
      json.push_back({{"error", manifest.error().what}});
      target.console().warn(cluster.name + " was not backed up: " + manifest.error().what);
    }
    json.back()["ensemble"] = cluster.name;
  }
  target.console().print(table, json);
  return code_of_all(target.console(), clusters, codes);
}

Result<int> run_backup(const Target& given, const BackupOptions& options) {
  const bool is_piped = is_standard_output(options.backup) || is_pipe(options.backup);
  if (options.cells && is_piped) {
    return failure(ExitCode::kUsage, "--cells writes several files: name a directory for them");
  }
  if (options.cells) return back_up_cells(given, without_slash(options.backup));
  const Target target = given.preferring_local_server(true);
  if (is_piped) return back_up_to_pipe(target, options);
  const auto manifest = TRY(take_backup(target, options));
  target.console().print_done(without_slash(options.backup) + ": " + manifest_text(manifest),
                              to_json(manifest));
  return kDone;
}

struct RestoreOptions {
  std::string backup;
  std::string data_dir;
  std::string log_dir;
  std::optional<uint32_t> server_id;
  bool check = false;
  bool from_zookeeper = false;
  bool to_zookeeper = false;
  std::string zookeeper_log_dir;
  std::string revocations_from;
  bool discard_damaged = false;
};

void declare_restore(CLI::App& app, RestoreOptions& options) {
  takes_folder(app.add_option("backup", options.backup,
                              "backup file or directory, - for a pipe, or the data to convert"))
      ->type_name(kFileType)
      ->required();
  auto* check = app.add_flag("--check", options.check, "only verify the backup");
  takes_folder(app.add_option("--data-dir", options.data_dir, "data directory to create"))
      ->excludes(check);
  takes_folder(
      app.add_option("--data-log-dir", options.log_dir, "dataLogDir, if the configuration has one"))
      ->excludes(check);
  app.add_option("--server-id", options.server_id,
                 "id of the restored server (default: from myid there or in the source, or 1)")
      ->type_name("N")
      ->check(CLI::Range(0U, state::kServerIdMax).description(""))
      ->excludes(check);
  auto* from_zookeeper =
      app.add_flag("--from-zookeeper", options.from_zookeeper,
                   "read the dataDir of a stopped ZooKeeper server, or one snapshot file");
  takes_folder(app.add_option("--zookeeper-log-dir", options.zookeeper_log_dir,
                              "dataLogDir of the ZooKeeper server, if it has one"))
      ->needs(from_zookeeper);
  app.add_flag("--discard-damaged", options.discard_damaged,
               "skip corrupt or missing parts of the ZooKeeper files")
      ->needs(from_zookeeper);
  auto* to_zookeeper =
      app.add_flag("--to-zookeeper", options.to_zookeeper,
                   "write ZooKeeper's files, from a stopped topod's data directory or a backup")
          ->excludes(from_zookeeper);
  takes_folder(app.add_option("--revocations-from", options.revocations_from, kRevocationsHelp))
      ->excludes(check, from_zookeeper, to_zookeeper);
}

std::string text_of(const ZookeeperData& data) {
  return fmt::format("{} znodes, {} of data, {} sessions with {} ephemerals, as of zxid {}",
                     data.znodes, size_text(data.data_bytes), data.sessions, data.ephemerals,
                     hex_number(data.zxid.value()));
}

Result<int> run_from_zookeeper(const Target& target, const RestoreOptions& options) {
  TRY(refuse_etcd_data(options.backup));
  const zookeeper::Source source{without_slash(options.backup),
                                 without_slash(options.zookeeper_log_dir), options.discard_damaged};
  const zookeeper::Report report = [&](const std::string& what) { target.console().warn(what); };
  auto converted =
      TRY(options.check ? read_zookeeper(source, report) : read_stopped_zookeeper(source, report));
  const ZookeeperData data = converted.data;
  if (options.check) {
    target.console().print_done(options.backup + " can be restored: " + text_of(data),
                                to_json(data));
    return kDone;
  }
  TRY(store_converted(std::move(converted), {options.data_dir, options.log_dir, options.server_id,
                                             id_of_zookeeper(source)}));
  Json json = to_json(data);
  json["serverId"] = TRY(read_my_id(options.data_dir)).value_or(1);
  target.console().print_done(options.data_dir + " restored: " + text_of(data), json);
  target.console().note(
      fmt::format("The directory belongs to server {}.", json["serverId"].dump()));
  return kDone;
}

Result<int> run_to_zookeeper(const Target& target, const RestoreOptions& options) {
  const ExportSource source = TRY(read_export_source(without_slash(options.backup)));
  const auto summary = zookeeper::summarize_export(source.state, limits::kMaxFrameBytes);
  for (const std::string& loss : summary.losses) target.console().warn(loss);
  if (!summary.first_ttl_node.empty()) {
    target.console().warn(
        "ZooKeeper needs extendedTypesEnabled=true, because there are TTL nodes such as " +
        summary.first_ttl_node);
  }
  if (!options.check) {
    TRY(install_export(source, {options.data_dir, options.log_dir, options.server_id}));
  }
  const std::string zxid =
      hex_number(zookeeper::exported_zxid(source.state, source.promises).value());
  target.console().print_done(
      fmt::format("{} {}: {} znodes, {} sessions, as of zxid {}",
                  options.check ? options.backup : options.data_dir,
                  options.check ? "can be converted" : "written for ZooKeeper", summary.znodes,
                  summary.sessions, zxid),
      {{"zxid", zxid},
       {"znodes", summary.znodes},
       {"sessions", summary.sessions},
       {"losses", summary.losses}});
  return kDone;
}

Result<int> run_restore(const Target& target, const RestoreOptions& options) {
  if (options.data_dir.empty() && !options.check) {
    return failure(ExitCode::kUsage,
                   "give the destination with --data-dir, or use --check to verify only. To load a "
                   "backup into running servers, use import");
  }
  if (options.from_zookeeper) return run_from_zookeeper(target, options);
  if (options.to_zookeeper) return run_to_zookeeper(target, options);
  if (options.check) {
    const auto manifest = TRY(check_backup(options.backup));
    target.console().print_done(options.backup + " is intact: " + manifest_text(manifest),
                                to_json(manifest));
    return kDone;
  }
  const auto report = TRY(restore_backup({options.backup, options.revocations_from},
                                         {options.data_dir, options.log_dir, options.server_id}));
  target.console().print_done(
      fmt::format("{} restored: {}; {} sessions and leases expired", options.data_dir,
                  manifest_text(report.manifest), report.manifest.sessions),
      to_json(report));
  print_restore_notes(target.console(), report);
  return kDone;
}

}  // namespace

std::vector<Command> backup_commands() {
  return {
      {"backup", group::kRecovery, "take a consistent online backup of a server's data",
       "A backup holds the tree at one zxid, with ACLs, versions, timestamps and sessions, and\n"
       "every row is verified. Any member with a quorum is enough, and it keeps running.\n\n"
       "By default the data directory of this machine's server is read, which needs write access\n"
       "to it. The backup of a running server is about a second old; that of a stopped server\n"
       "holds its whole log. With --servers, --context, --cell or --cells, the backup is taken\n"
       "over the network, with a certificate from `topoctl client NAME --backup` or --admin.\n\n"
       "The result is one compressed file. With --data-dir, a name that does not end in .topod\n"
       "gets a directory instead, which older versions can restore too.",
       "topoctl backup /backup/$(date +%F).topod\n"
       "topoctl --context production backup production.topod\n"
       "topoctl backup --cells backups\n"
       "topoctl backup before.topod --at 10m\n"
       "topoctl backup - | topoctl restore --check -\n"
       "topoctl restore --check /backup/2026-11-23.topod",
       with_options(declare_backup, run_backup)},
      {"restore", group::kRecovery,
       "create a data directory from a backup, or from or for ZooKeeper",
       "Znodes get the data, ACLs, versions and timestamps of the backup. All sessions and leases\n"
       "expire, and etcd watches are cancelled as compacted. Stop lock holders first. For an\n"
       "ensemble, restore the same backup for each voter, into a directory that holds its myid or\n"
       "with --server-id. Then give the directory to the user that topod runs as (chown -R), and\n"
       "start all voters. Observers start with empty directories. For an ensemble made by topoctl\n"
       "init, use topoctl init --from-backup. To load a backup into running servers, use "
       "import.\n\n"
       "--from-zookeeper converts the files of a stopped ZooKeeper server (3.4 to 3.9), and does "
       "not\n"
       "modify them. Znodes keep their data, ACLs, versions, timestamps and zxids, and clients "
       "that\n"
       "find topod at the old addresses resume their sessions. To replace a running ensemble, use\n"
       "topoctl takeover. By hand, stop all servers, and run --check on each whole dataDir: the\n"
       "zxid that it prints includes the server's epoch, so the highest one marks the newest "
       "state.\n"
       "Restore a copy of that directory for each voter, with --server-id. A single snapshot file\n"
       "works too. It may lack the last writes, so all sessions expire, as with "
       "--discard-damaged.\n\n"
       "--to-zookeeper is the inverse. Stop all members, and convert each voter's own data\n"
       "directory: ZooKeeper's election then chooses the newest. Files that --data-dir already "
       "has\n"
       "move to version-2/before-topod-N. From a backup, all sessions expire.",
       "topoctl restore /backup/2026-11-23.topod --data-dir /var/lib/topod\n"
       "topoctl restore /backup/2026-11-23.topod --data-dir /var/lib/topod --server-id 2\n"
       "topoctl restore --from-zookeeper /var/lib/zookeeper --check\n"
       "topoctl restore --from-zookeeper /var/lib/zookeeper --data-dir /var/lib/topod\n"
       "topoctl restore --to-zookeeper /var/lib/topod --data-dir /var/lib/zookeeper\n"
       "topoctl import /backup/2026-11-23.topod / --dry-run\n"
       "topoctl diff file:/backup/2026-11-23.topod production:/",
       with_options(declare_restore, run_restore), kWithoutCell},
  };
}

}  // namespace topod::ctl
