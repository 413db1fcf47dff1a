#include "tools/ctl/archive/backup.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <memory>
#include <thread>
#include <utility>

#include "server/recovery/stopped_tree.h"
#include "storage/archive_format.h"
#include "storage/backup.h"
#include "storage/compaction.h"
#include "storage/data_dir.h"
#include "storage/loader.h"
#include "storage/store.h"
#include "tools/ctl/archive/temporary_files.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

namespace {

namespace fs = std::filesystem;

constexpr const char* kBackupFormat = "topod backup 1";
constexpr const char* kBackupManifest = "manifest.json";
constexpr const char* kTree = "tree";
constexpr std::string_view kGzipMagic = "\x1f\x8b";
constexpr size_t kCopyBytes = size_t{1} << 20;
constexpr const char* kOtherSourcesAdvice =
    "ZooKeeper's files need `topoctl restore --from-zookeeper`, and an export `topoctl import`";
// A local backup waits this long for an election to end.
constexpr std::chrono::milliseconds kQuorumWait{3'000};
constexpr std::chrono::milliseconds kQuorumPoll{50};

std::string tree_of(const std::string& backup) { return (fs::path(backup) / kTree).string(); }
std::string file_of(const std::string& backup) {
  return tree_of(backup) + "/" + std::string(storage::kTreeFileName);
}

Result<std::string> sha256_of(storage::File& file) {
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_DigestInit_ex(hash.get(), EVP_sha256(), nullptr);
  std::vector<std::byte> chunk(kCopyBytes);
  for (uint64_t offset = 0;; offset += chunk.size()) {
    const size_t count = TRY(file.read(offset, chunk));
    EVP_DigestUpdate(hash.get(), chunk.data(), count);
    if (count < chunk.size()) break;
  }
  std::array<unsigned char, EVP_MAX_MD_SIZE> bytes{};
  unsigned length = 0;
  EVP_DigestFinal_ex(hash.get(), bytes.data(), &length);
  return to_hex({reinterpret_cast<const char*>(bytes.data()), length});
}

Result<Manifest> manifest_of(const storage::CheckpointMeta& meta, uint64_t sessions,
                             const std::string& path, int64_t time_ms,
                             state::ClusterIdentity cluster,
                             storage::FileSystem& files = storage::posix_file_system()) {
  const auto file = TRY(files.open(path, {}));
  auto sha256 = TRY(sha256_of(*file));
  return Manifest{.zxid = meta.zxid,
                  .znodes = meta.znode_count,
                  .sessions = sessions,
                  .data_bytes = meta.data_bytes,
                  .file_bytes = file->size().value_or(0),
                  .digest = fmt::format("{:016x}{:016x}", meta.digest_high, meta.digest_low),
                  .sha256 = std::move(sha256),
                  .time = time_text(time_ms / 1'000),
                  .cluster = std::move(cluster)};
}

// Finds the identity of the cluster among the rows, which come after their parents.
struct ClusterFinder : storage::LoadVisitor {
  bool node(const storage::NodeRow& row, std::string& /*why*/) override {
    if (depth == path.size() || row.parent != parent || row.name != path[depth]) return true;
    parent = row.id;
    if (++depth == path.size()) cluster = state::ClusterIdentity::parse(row.data);
    return true;
  }
  std::vector<std::string> path =
      split<std::string>(state::kClusterPath, '/');  // the root's name is empty
  size_t depth = 0;
  NodeId parent;
  state::ClusterIdentity cluster;
};

bool is_plain_file(const std::string& path) {
  std::error_code error;
  return fs::is_regular_file(path, error);
}

// A pipe is not read, because its bytes would be gone.
bool has_magic(const std::string& path, std::streamoff offset, std::string_view magic) {
  if (!is_plain_file(path)) return false;
  std::string found(magic.size(), '\0');
  std::ifstream(path, std::ios::binary).seekg(offset).read(found.data(), std::ssize(found));
  return found == magic;
}

tl::unexpected<Failure> backup_file_failure(const std::string& path, const Error& error) {
  if (error.kind != Error::kForeign) return tl::unexpected(Failure(error));
  return failure(ExitCode::kUsage, path + " is not a topod backup, or its beginning is corrupt. " +
                                       kOtherSourcesAdvice);
}

// A backup file that can be read more than once.
struct BackupFile {
  std::string name;
  std::unique_ptr<TemporaryFiles> received = nullptr;  // from a pipe

  [[nodiscard]] storage::FileSystem& files() const {
    return received ? *received : storage::posix_file_system();
  }
};

Result<BackupFile> receive_backup(const std::string& path) {
  if (!is_pipe(path)) return BackupFile{path};
  BackupFile file{path == "-" ? "standard input" : path, std::make_unique<TemporaryFiles>()};
  if (path == "-" && isatty(STDIN_FILENO) == 1) {
    return failure(ExitCode::kUsage, "standard input is a terminal: pipe a backup into it");
  }
  std::ifstream named;
  if (path != "-") named.open(path, std::ios::binary);
  std::istream& input = path == "-" ? std::cin : named;
  std::string piece(kCopyBytes, '\0');
  for (bool is_first = true; is_first || input; is_first = false) {
    const auto count = static_cast<size_t>(input.read(piece.data(), std::ssize(piece)).gcount());
    if (is_first && !starts_like_backup({piece.data(), count})) {
      return backup_file_failure(file.name, {Error::kForeign, {}});
    }
    TRY(file.received->append(file.name, {piece.data(), count}));
  }
  return file;
}

Result<LoadedBackup> open_backup_file(const BackupFile& file) {
  int64_t time_ms = 0;
  auto tree = recovery::load_base_tree(file.name, file.files(), &time_ms);
  if (!tree) return backup_file_failure(file.name, tree.error());
  auto manifest = TRY(manifest_of(tree->meta, tree->state.sessions.size(), file.name, time_ms,
                                  state::ClusterIdentity::of(tree->state), file.files()));
  return LoadedBackup{std::move(manifest), std::move(*tree)};
}

// Says why the copy of a running server's tree could not be made, or is corrupt.
Error explain_failed_copy(Error error, const std::string& tree) {
  const bool is_read_only = access((tree + "/lock.mdb").c_str(), W_OK) != 0 && errno == EROFS;
  std::error_code ignored;
  if (is_read_only && error.kind == Error::kDamaged) {
    error.what = "the server's writes overtook the backup, which cannot register as a reader of " +
                 tree + " on a read-only mount. Mount the data directory read-write, or back up " +
                 "over the network (" + error.what + ")";
  } else if (error.code == MDB_MAP_RESIZED || !fs::exists(tree, ignored)) {
    error.what =
        "the server overtook the backup: it has enlarged or replaced its database "
        "meanwhile. Repeat the backup (" +
        error.what + ")";
  }
  return error;
}

// A verified tree, and the date of its backup.
struct DatedTree {
  storage::Loaded tree;
  int64_t time_ms = 0;
  state::ClusterIdentity cluster;
};

topod::Result<DatedTree> verify_and_date(const std::string& tree_dir, int64_t now_ms,
                                         bool may_be_stale) {
  struct LastChange final : ClusterFinder {
    bool node(const storage::NodeRow& row, std::string& why) override {
      if (row.mtime_ms <= limit_ms) time_ms = std::max(time_ms, row.mtime_ms);
      return ClusterFinder::node(row, why);
    }
    int64_t limit_ms = 0;
    int64_t time_ms = 0;
  } last;
  last.limit_ms = now_ms;
  const auto tree = TRY(storage::load_tree(tree_dir, last));
  return DatedTree{tree, may_be_stale && last.time_ms > 0 ? last.time_ms : now_ms, last.cluster};
}

bool await_quorum(const std::string& data_dir) {
  for (auto polls = kQuorumWait / kQuorumPoll; storage::lacks_quorum(data_dir); --polls) {
    if (polls == 0) return false;
    std::this_thread::sleep_for(kQuorumPoll);
  }
  return true;
}

// A backup needs neither the free pages of the server's file nor the deleted values in them.
// Without room for the second copy, a large backup is better than none.
topod::Result<> compact_copy(const std::string& tree_dir, LocalBackup& backup) {
  auto store = TRY(storage::Store::open(tree_dir, {.map_bytes = storage::kToolMapBytes}));
  const auto freed = storage::compact(store);
  if (!freed && freed.error().kind != Error::kNoSpace) return tl::unexpected(freed.error());
  if (!freed) backup.missing_room_bytes = storage::bytes_to_compact(store);
  return storage::posix_file_system().remove(tree_dir + "/" +
                                             std::string(storage::lmdb::kLockFileName));
}

// Copies the last checkpoint of a running server. For a stopped server it adds what the log holds.
topod::Result<DatedTree> copy_data(const BackupSource& source, const BackupTarget& target,
                                   const std::string& to, LocalBackup& backup) {
  const int64_t now_ms = wall_ms();
  const auto verify = [&] { return verify_and_date(to, now_ms, backup.may_be_stale); };
  auto stopped = storage::DataDir::open_existing(storage::posix_file_system(), source.data_dir,
                                                 source.log_dir);
  if (stopped) {
    const auto is_only_voter = recovery::write_stopped_tree(std::move(*stopped), to,
                                                            source.discard_damaged, source.log_dir);
    if (!is_only_voter) return topod::failure(is_only_voter.error().what);
    backup.may_be_stale = !*is_only_voter;
    return verify();
  }
  if (stopped.error().kind != Error::kLocked) return tl::unexpected(stopped.error());
  backup.may_be_stale = !await_quorum(source.data_dir);
  const std::string tree = TRY(storage::current_tree(source.data_dir));
  auto copied = storage::copy_tree(tree, to).and_then(verify);
  if (!copied) return tl::unexpected(explain_failed_copy(copied.error(), tree));
  if (!target.is_file) TRY(compact_copy(to, backup));
  return copied;
}

}  // namespace

std::string_view data_at(const state::State& state, std::string_view path) {
  const state::NodeSlot slot = state.tree.find(path);
  return slot == state::kNoNode ? "" : state.tree.data(slot).value_or("");
}

Json to_json(const Manifest& manifest) {
  Json json;
  json["format"] = kBackupFormat;
  json["zxid"] = hex_number(manifest.zxid.value());
  json["time"] = manifest.time;
  json["znodes"] = manifest.znodes;
  json["sessions"] = manifest.sessions;
  json["dataBytes"] = manifest.data_bytes;
  json["fileBytes"] = manifest.file_bytes;
  json["digest"] = manifest.digest;
  json["sha256"] = manifest.sha256;
  if (!manifest.cluster.empty()) {
    json["cluster"] = manifest.cluster.full_name();
    json["clusterId"] = manifest.cluster.id;
  }
  return json;
}

namespace {

// Only what an interrupted backup has left: any other folder may have this name, too.
Result<void> remove_unfinished(const std::string& folder) {
  std::error_code error;
  if (!fs::exists(folder, error)) return {};
  bool is_ours = fs::is_directory(folder, error);
  const std::string draft = kTree + std::string(storage::kUnfinishedSuffix);
  for (const auto& entry : fs::directory_iterator(folder, error)) {
    const std::string name = entry.path().filename();
    is_ours =
        is_ours && (name == kTree || name.starts_with(draft) || name.starts_with(kBackupManifest));
  }
  if (!is_ours || error) {
    return failure(ExitCode::kConflict,
                   folder + " is in the way, and is not left over from an interrupted backup");
  }
  fs::remove_all(folder, error);
  return {};
}

topod::Result<> pack_tree(const std::string& tree_dir, const std::string& file, int64_t time_ms) {
  const auto store = TRY(storage::Store::open(tree_dir, {.map_bytes = storage::kToolMapBytes}));
  auto snapshot = TRY(store.snapshot());
  const storage::Producer produce = TRY(storage::base_producer(std::move(snapshot), time_ms));
  // The next backup removes whatever an interruption leaves in the tree's directory.
  const std::string packed = tree_dir + "/packed";
  storage::FileSystem& files = storage::posix_file_system();
  TRY(storage::write_whole_file(files, packed, produce));
  TRY(files.rename(packed, file));
  return files.sync_dir(storage::parent_of(file));
}

// Writes a tree into the directory that it is given, and verifies it.
using TreeMaker = std::function<topod::Result<DatedTree>(const std::string& tree_dir)>;

// The backup gets its name when it is complete: what bears it is a whole backup.
Result<Manifest> assemble_backup(const BackupTarget& target, const TreeMaker& make_tree) {
  const std::string& out = target.path;
  std::error_code error;
  if (fs::exists(out, error)) return failure(ExitCode::kConflict, out + " already exists");
  const std::string unfinished = out + (target.is_file ? ".new-tree" : ".new");
  TRY(remove_unfinished(unfinished));
  storage::FileSystem& files = storage::posix_file_system();
  TRY(storage::make_dirs(files, unfinished));
  const auto made = make_tree(tree_of(unfinished));
  if (!made) {
    // A disk that hangs would hold us, too; the next backup of this name removes what is there.
    if (made.error().kind != Error::kHangs) fs::remove_all(unfinished, error);
    return tl::unexpected(made.error());
  }
  const auto& [tree, time_ms, cluster] = *made;
  if (target.is_file) {
    const auto packed = pack_tree(tree_of(unfinished), out, time_ms);
    fs::remove_all(unfinished, error);
    TRY(packed);
    return manifest_of(tree.meta, tree.sessions, out, time_ms, cluster);
  }
  auto manifest = TRY(manifest_of(tree.meta, tree.sessions, file_of(unfinished), time_ms, cluster));
  const std::string text = json_text(to_json(manifest)) + "\n";
  TRY(write_file((fs::path(unfinished) / kBackupManifest).string(), text));
  TRY(files.rename(unfinished, out));
  TRY(files.sync_dir(storage::parent_of(out)));
  return manifest;
}

Result<Manifest> check_backup_directory(const std::string& backup) {
  std::error_code error;
  if (fs::is_directory(backup, error) && !is_backup(backup)) {
    return failure(ExitCode::kNotFound, backup + " is not a topod backup: it has no " +
                                            kBackupManifest + ". " + kOtherSourcesAdvice);
  }
  if (!fs::exists(backup, error) && !error) {
    return failure(ExitCode::kNotFound, "there is no backup " + backup);
  }
  const auto text = TRY(read_file((fs::path(backup) / kBackupManifest).string(),
                                  {"is not the manifest of a backup"}));
  const Json written = Json::parse(text, nullptr, false);
  if (!written.is_object() || !written.contains("format") || written["format"] != kBackupFormat) {
    return failure(ExitCode::kUsage, backup + " is not a backup");
  }
  ClusterFinder finder;
  const auto loaded = TRY(storage::load_tree(tree_of(backup), finder));
  auto found =
      TRY(manifest_of(loaded.meta, loaded.sessions, file_of(backup), wall_ms(), finder.cluster));
  Json now = to_json(found);
  for (const char* key : {"sha256", "zxid", "znodes", "sessions", "dataBytes", "digest"}) {
    if (!written.contains(key) || written[key] != now[key]) {
      return failure(ExitCode::kFailed, backup + " is corrupt: its manifest has a different " +
                                            key + " than its data");
    }
  }
  if (written.contains("time") && written["time"].is_string()) found.time = written["time"];
  return found;
}

}  // namespace

Result<LocalBackup> make_backup(const BackupSource& source, const BackupTarget& target) {
  LocalBackup backup;
  const auto copy = [&](const std::string& to) -> topod::Result<DatedTree> {
    auto copied = copy_data(source, target, to, backup);
    if (!copied || !backup.may_be_stale) return copied;
    if (!source.require_quorum) {
      if (copied->tree.meta.zxid != Zxid()) return copied;
      // An operator who salvages an ensemble would take this for its data.
      return topod::failure("no backup was made: the member of " + source.data_dir +
                            " has no data. Back up another member");
    }
    return topod::failure("no backup was made: the server of " + source.data_dir +
                          " is stopped or has no quorum, so its data may be stale. Back up another "
                          "member, or omit --require-quorum to salvage these data");
  };
  backup.manifest = TRY(assemble_backup(target, copy));
  if (backup.may_be_stale) return backup;
  if (const auto noted = storage::note_backup(source.data_dir, wall_ms()); !noted) {
    backup.recording_error = noted.error().what;
  }
  return backup;
}

Result<Manifest> write_backup(const recovery::StoredTree& tree, int64_t time_ms,
                              const BackupTarget& target) {
  return assemble_backup(target, [&](const std::string& to) -> topod::Result<DatedTree> {
    TRY(recovery::create_stored_tree(to, {.map_bytes = storage::kToolMapBytes}, tree.state,
                                     tree.meta));
    return verify_and_date(to, time_ms, /*may_be_stale=*/false);
  });
}

Result<Manifest> check_backup(const std::string& backup) {
  TRY(refuse_etcd_data(backup));
  if (!is_plain_file(backup) && !is_pipe(backup)) return check_backup_directory(backup);
  const BackupFile file = TRY(receive_backup(backup));
  ClusterFinder finder;
  const auto base = storage::load_base(file.files(), file.name, finder);
  if (!base) return backup_file_failure(file.name, base.error());
  return manifest_of(base->tree.meta, base->tree.sessions, file.name, base->time_ms, finder.cluster,
                     file.files());
}

Result<Manifest> check_backup_hashes(const std::string& file) {
  const auto base = TRY(storage::verify_base(storage::posix_file_system(), file));
  return manifest_of(base.tree.meta, base.tree.sessions, file, base.time_ms, {});
}

Result<LoadedBackup> open_backup(const std::string& backup) {
  TRY(refuse_etcd_data(backup));
  if (!is_plain_file(backup) && !is_pipe(backup)) {
    auto manifest = TRY(check_backup_directory(backup));
    auto tree = TRY(recovery::load_stored_tree(tree_of(backup)));
    return LoadedBackup{std::move(manifest), std::move(tree)};
  }
  const BackupFile file = TRY(receive_backup(backup));
  return open_backup_file(file);
}

Result<recovery::StoredTree> load_backup(const std::string& backup) {
  auto loaded = TRY(open_backup(backup));
  return std::move(loaded.tree);
}

Result<recovery::StoredTree> load_backup(const std::string& name, std::string bytes) {
  const BackupFile file{name, std::make_unique<TemporaryFiles>()};
  TRY(file.received->append(name, std::exchange(bytes, {})));
  auto loaded = TRY(open_backup_file(file));
  return std::move(loaded.tree);
}

bool is_pipe(const std::string& path) {
  std::error_code error;
  return path == "-" || fs::is_fifo(path, error) || fs::is_socket(path, error);
}

bool starts_like_backup(std::string_view start) { return start.starts_with(kGzipMagic); }

bool is_backup(const std::string& path) {
  std::error_code error;
  return has_magic(path, 0, kGzipMagic) || fs::exists(fs::path(path) / kBackupManifest, error);
}

Result<void> refuse_etcd_data(const std::string& path) {
  constexpr std::string_view kBoltMagic = "\xed\xda\x0c\xed";
  constexpr std::streamoff kBoltMagicOffset = 16;
  for (const char* database : {"", "/member/snap/db", "/snap/db"}) {
    if (!has_magic(path + database, kBoltMagicOffset, kBoltMagic)) continue;
    return failure(ExitCode::kUsage,
                   path + " is " + (*database == '\0' ? "a snapshot" : "a data directory") +
                       " of etcd, whose files topod cannot read. Start an etcd on these data, run "
                       "`etcdctl get --prefix / -w json > keys.json`, and load the keys with "
                       "`topoctl import keys.json`");
  }
  return {};
}

}  // namespace topod::ctl
