#include "tools/ctl/transfer/backup.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <memory>
#include <unordered_map>
#include <utility>

#include "server/recovery/stopped_tree.h"
#include "server/state/acl.h"
#include "storage/backup.h"
#include "storage/data_dir.h"
#include "storage/loader.h"
#include "storage/store.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

namespace fs = std::filesystem;

constexpr const char* kBackupFormat = "topod backup 1";
constexpr const char* kBackupManifest = "manifest.json";
constexpr const char* kTree = "tree";

std::string tree_of(const std::string& backup) { return (fs::path(backup) / kTree).string(); }
std::string file_of(const std::string& backup) {
  return tree_of(backup) + "/" + std::string(storage::kTreeFileName);
}

Result<std::string> sha256_of(const std::string& path) {
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_DigestInit_ex(hash.get(), EVP_sha256(), nullptr);
  std::ifstream file(path, std::ios::binary);
  std::vector<char> chunk(size_t{1} << 20);
  while (file) {
    file.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
    EVP_DigestUpdate(hash.get(), chunk.data(), static_cast<size_t>(file.gcount()));
  }
  if (!file.eof()) return failure(ExitCode::kFailed, path + " cannot be read");
  std::array<unsigned char, EVP_MAX_MD_SIZE> bytes{};
  unsigned length = 0;
  EVP_DigestFinal_ex(hash.get(), bytes.data(), &length);
  return to_hex({reinterpret_cast<const char*>(bytes.data()), length});
}

// What the copied tree is, once all of it has been read and found intact.
Result<Manifest> describe(const std::string& backup) {
  storage::LoadVisitor hashes_only;
  const auto loaded = TRY(storage::load_tree(tree_of(backup), hashes_only));
  auto sha256 = TRY(sha256_of(file_of(backup)));
  return Manifest{
      .zxid = loaded.meta.zxid,
      .znodes = loaded.nodes,
      .sessions = loaded.sessions,
      .data_bytes = loaded.meta.data_bytes,
      .file_bytes = fs::file_size(file_of(backup)),
      .digest = fmt::format("{:016x}{:016x}", loaded.meta.digest_high, loaded.meta.digest_low),
      .sha256 = std::move(sha256),
      .time = time_text(wall_ms() / 1'000)};
}

// Of a server that runs: its last checkpoint. Of one that is stopped: also what its log holds.
topod::Result<> copy_data(const std::string& data_dir, const std::string& log_dir,
                          const std::string& to, bool without_damaged) {
  auto stopped = storage::DataDir::open_existing(storage::posix_file_system(), data_dir, log_dir);
  if (stopped) {
    const auto written =
        recovery::write_stopped_tree(std::move(*stopped), to, without_damaged, log_dir);
    if (!written) return topod::failure(written.error().what);
    return {};
  }
  if (stopped.error().kind != Error::kLocked) return tl::unexpected(stopped.error());
  const std::string tree = TRY(storage::current_tree(data_dir));
  return storage::copy_tree(tree, to);
}

// Rows become znodes with paths: parents come before their children.
class Reader : public storage::LoadVisitor {
 public:
  explicit Reader(Exported& into) : into_(into) {}

  bool acl(const storage::AclRow& row, std::string& why) override {
    const auto acl = state::parse_acl(row.serialized);
    if (!acl) {
      why = "an ACL cannot be decoded";
      return false;
    }
    Acls& acls = acls_[row.id.value()];
    for (const auto& entry : *acl) acls.push_back({entry.perms, entry.scheme, entry.id});
    return true;
  }
  bool node(const storage::NodeRow& row, std::string& why) override {
    std::string path;
    if (row.parent.value() != 0) {
      const auto parent = paths_.find(row.parent.value());
      if (parent == paths_.end()) {
        why = "its parent is missing";
        return false;
      }
      path = parent->second + "/" + std::string(row.name);
    }
    paths_[row.id.value()] = path;
    if (path == "/zookeeper" || is_below(path, "/zookeeper")) return true;
    const auto acls = acls_.find(row.acl.value());
    ExportedNode node;
    if (!row.data_is_null) node.data = std::string(row.data);
    node.acls = acls == acls_.end() ? client::open_acls() : acls->second;
    node.is_ephemeral = row.kind == storage::StoredKind::kEphemeral;
    node.is_container = row.kind == storage::StoredKind::kContainer;
    if (row.kind == storage::StoredKind::kTtl) node.ttl_ms = row.owner_or_ttl_ms;
    node.children_created = row.children_created;
    node.stat.version = row.version;
    node.stat.aversion = row.aversion;
    node.stat.czxid = row.czxid.value();
    node.stat.mzxid = row.mzxid.value();
    node.stat.pzxid = row.pzxid.value();
    node.stat.ctime_ms = row.ctime_ms;
    node.stat.mtime_ms = row.mtime_ms;
    node.stat.data_length = static_cast<int32_t>(row.data.size());
    into_.nodes.emplace(std::move(path), std::move(node));
    return true;
  }

 private:
  Exported& into_;
  std::unordered_map<uint32_t, Acls> acls_;
  std::unordered_map<uint64_t, std::string> paths_;
};

}  // namespace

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
  return json;
}

namespace {

// Only what an interrupted backup has left: any other folder may have this name, too.
Result<void> remove_unfinished(const std::string& folder) {
  std::error_code error;
  if (!fs::exists(folder, error)) return {};
  bool is_ours = fs::is_directory(folder, error);
  const std::string draft = kTree + std::string(storage::kUnfinishedSuffix);  // of a stopped server
  for (const auto& entry : fs::directory_iterator(folder, error)) {
    const std::string name = entry.path().filename();
    is_ours = is_ours && (name == kTree || name == draft || name.starts_with(kBackupManifest));
  }
  if (!is_ours || error) {
    return failure(ExitCode::kConflict,
                   folder + " is in the way, and is not left over from an interrupted backup");
  }
  fs::remove_all(folder, error);
  return {};
}

// The times of the last ones, which the server passes on: so doctor sees when a series ends. A
// directory that cannot be written to is none the worse for a backup.
void note_backup(const std::string& data_dir) {
  constexpr size_t kEarlierMax = 2;
  const std::string path = data_dir + "/backup-times";
  std::error_code ignored;
  const bool is_plain = fs::is_regular_file(fs::symlink_status(path, ignored));
  const auto earlier = split(trimmed(is_plain ? read_file(path).value_or("") : ""), ',');
  std::string text = std::to_string(wall_ms() / 1'000);
  for (size_t i = 0; i < std::min(earlier.size(), kEarlierMax) && parse_number(earlier[i]); ++i) {
    text += "," + earlier[i];
  }
  // This may be root in the server's folder: it follows no link, and the server can read it.
  const std::string draft = path + ".new";
  fs::remove(draft, ignored);
  std::FILE* file = std::fopen(draft.c_str(), "wx");
  if (file == nullptr) return;
  const bool is_written =
      fchmod(fileno(file), 0644) == 0 && std::fputs((text + "\n").c_str(), file) >= 0;
  if (std::fclose(file) == 0 && is_written) fs::rename(draft, path, ignored);
  fs::remove(draft, ignored);
}

}  // namespace

Result<Manifest> make_backup(const std::string& data_dir, const std::string& out,
                             bool without_damaged, const std::string& log_dir) {
  std::error_code error;
  if (fs::exists(out, error)) return failure(ExitCode::kConflict, out + " already exists");
  // It gets its name when it is complete: what bears it is a whole backup.
  const std::string unfinished = out + ".new";
  TRY(remove_unfinished(unfinished));
  storage::FileSystem& files = storage::posix_file_system();
  TRY(storage::make_dirs(files, unfinished));
  if (auto copied = copy_data(data_dir, log_dir, tree_of(unfinished), without_damaged); !copied) {
    // A disk that hangs would hold us, too; the next backup of this name removes what is there.
    if (copied.error().kind != Error::kHangs) fs::remove_all(unfinished, error);
    return tl::unexpected(copied.error());
  }
  auto manifest = TRY(describe(unfinished));
  const std::string text = json_text(to_json(manifest)) + "\n";
  TRY(write_file((fs::path(unfinished) / kBackupManifest).string(), text));
  TRY(files.rename(unfinished, out).and_then([&] {
    return files.sync_dir(storage::parent_of(out));
  }));
  note_backup(data_dir);
  return manifest;
}

Result<Manifest> check_backup(const std::string& backup) {
  const auto text = TRY(read_file((fs::path(backup) / kBackupManifest).string()));
  const Json written = Json::parse(text, nullptr, false);
  if (!written.is_object() || !written.contains("format") || written["format"] != kBackupFormat) {
    return failure(ExitCode::kUsage, backup + " is not a backup");
  }
  auto found = TRY(describe(backup));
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

Result<recovery::StoredTree> load_backup(const std::string& backup) {
  return TRY(recovery::load_stored_tree(tree_of(backup)));
}

bool is_backup(const std::string& path) {
  std::error_code error;
  return fs::exists(fs::path(path) / kBackupManifest, error);
}

Result<Exported> read_backup(const std::string& path) {
  Exported result;
  result.is_backup = true;
  result.root = "/";
  Reader reader(result);
  const auto loaded = TRY(storage::load_tree(tree_of(path), reader));
  result.zxid = loaded.meta.zxid;
  return result;
}

}  // namespace topod::ctl
