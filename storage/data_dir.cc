#include "storage/data_dir.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>

#include "storage/atomic_file.h"
#include "storage/foreign_data.h"
#include "storage/lost_identity.h"
#include "storage/store.h"
#include "storage/tree_schema.h"
#include "storage/wal/log_segment.h"

#include "proto/base/text.h"

namespace topod::storage {

namespace {

constexpr std::string_view kLockName = "lock";
// Not "lock": the log may lie in the data directory itself.
constexpr std::string_view kLogLockName = "log-lock";
constexpr std::string_view kTreePrefix = "tree.";

std::optional<uint64_t> generation_of(std::string_view name) {
  uint64_t generation = 0;
  if (!name.starts_with(kTreePrefix)) return std::nullopt;
  const std::string_view digits = name.substr(kTreePrefix.size());
  if (!parse_integer(digits, generation)) return std::nullopt;
  return generation;
}

// Where two names cannot change places at once, a crash may have come when a damaged tree was in
// its damaged-<n>/ already and the one that replaces it was still there, too.
Result<> finish_replacement(FileSystem& files, const std::string& data_dir) {
  const auto names = TRY(files.list(data_dir));
  for (const std::string& name : names) {
    if (!name.starts_with(kDamagedPrefix)) continue;
    const std::string aside = data_dir + "/" + name;
    const auto kept = files.list(aside);
    if (!kept) continue;  // an operator may do with it what he likes
    for (const std::string& tree : *kept) {
      const std::string moving = tree + std::string(kMovingSuffix);
      if (!generation_of(tree) || !std::binary_search(kept->begin(), kept->end(), moving) ||
          std::binary_search(names.begin(), names.end(), tree)) {
        continue;
      }
      TRY(files.rename(aside + "/" + moving, data_dir + "/" + tree));
      for (const std::string& changed : {data_dir, aside}) TRY(files.sync_dir(changed));
      return {};
    }
  }
  return {};
}

// That of a file, which names the process, and that of its folder: a file can be deleted while it
// is in use, and what cleans up old files leaves a folder alone that somebody has locked.
class FolderLock final : public FileLock {
 public:
  FolderLock(std::unique_ptr<FileLock> file, std::unique_ptr<FileLock> folder)
      : file_(std::move(file)), folder_(std::move(folder)) {}

 private:
  std::unique_ptr<FileLock> file_;
  std::unique_ptr<FileLock> folder_;  // not on every file system
};

Result<std::unique_ptr<FileLock>> lock_both(FileSystem& files, const std::string& folder,
                                            const std::string& path) {
  auto file = TRY(files.lock(path));
  auto whole = files.lock(folder);
  if (!whole && whole.error().code == EWOULDBLOCK) return whole;
  return std::make_unique<FolderLock>(std::move(file), whole ? std::move(*whole) : nullptr);
}

// Held by this process, whose number it names. `has_folder`: it holds the folder's already.
Result<std::unique_ptr<FileLock>> lock_folder(FileSystem& files, const std::string& folder,
                                              std::string_view name, bool has_folder = false) {
  const std::string path = folder + "/" + std::string(name);
  auto lock = has_folder ? files.lock(path) : lock_both(files, folder, path);
  if (!lock) {
    if (lock.error().code != EWOULDBLOCK) return lock;
    const auto holder = read_small_file(files, path);
    const std::string pid = holder ? holder->substr(0, holder->find_first_of(" \n")) : "";
    return failure(Error::kLocked,
                   folder + " is in use by process " + (pid.empty() ? "(unknown)" : pid));
  }
  // A disk that fails may have become read-only: what it holds can still be examined and copied.
  const auto file = files.open(path, {.write = true});
  if (!file && file.error().code == EROFS) return std::move(*lock);
  // Fixed length, to overwrite all of a longer number.
  char text[24];
  std::snprintf(text, sizeof text, "%-20d\n", static_cast<int>(::getpid()));
  const auto written = file.and_then([&](const std::unique_ptr<File>& opened) -> Result<> {
    TRY(opened->write(0, std::as_bytes(std::span(text, std::strlen(text)))));
    return opened->sync();
  });
  if (!written && written.error().kind != Error::kNoSpace) return tl::unexpected(written.error());
  // The number is only for messages, and on a full btrfs even an overwrite fails. No number is
  // better than that of an earlier process.
  if (!written && file) (*file)->truncate(0);
  return std::move(*lock);
}

}  // namespace

std::string tree_path(const std::string& data_dir, uint64_t generation) {
  return data_dir + "/" + std::string(kTreePrefix) + std::to_string(generation);
}

std::string absolute_path(const std::string& path) {
  std::string full = std::filesystem::absolute(path).lexically_normal().string();
  if (full.size() > 1 && full.ends_with('/')) full.pop_back();
  return full;
}

Result<> remove_folder(FileSystem& files, const std::string& path) {
  const auto names = TRY(files.list(path));
  for (const std::string& name : names) TRY(files.remove(path + "/" + name));
  return files.remove(path);
}

Result<bool> DataDir::is_new(FileSystem& files, const std::string& path) {
  for (const std::string& part : {path, path + "/" + std::string(kIdentityName)}) {
    const auto exists = TRY(files.exists(part));
    if (part == path && !exists) return true;
    if (part != path && exists) return false;
  }
  const auto remains = TRY(holds_remains(files, path));
  return !remains;
}

Result<DataDir> DataDir::open_or_create(FileSystem& files, const std::string& path,
                                        const DirectoryIdentity& if_new, const LogPlace& log) {
  TRY(make_dirs(files, path));
  const auto is_new = TRY(DataDir::is_new(files, path));
  if (is_new) TRY(refuse_foreign(files, path));
  DataDir dir(files, path);
  TRY(dir.take_lock());
  // Another process may have made it meanwhile.
  const auto is_still_new = TRY(DataDir::is_new(files, path));
  if (is_still_new) {
    TRY(dir.replace_identity(if_new));
    dir.was_created_ = true;
    return dir;
  }
  TRY(dir.identify(log, if_new));
  if (dir.identity_.server != if_new.server) {
    return failure(Error::kForeign, path + " holds the data of server " +
                                        std::to_string(dir.identity_.server.value()) +
                                        ", this is server " +
                                        std::to_string(if_new.server.value()));
  }
  TRY(finish_replacement(files, path));
  return dir;
}

Result<DataDir> DataDir::open_existing(FileSystem& files, const std::string& path,
                                       const std::string& log_dir) {
  const auto is_new = TRY(DataDir::is_new(files, path));
  if (is_new) {
    return failure(
        Error::kMissing,
        path + " is not a topod data directory: it has no file \"identity\" and no data");
  }
  DataDir dir(files, path);
  TRY(dir.take_lock());
  TRY(dir.identify({&files, log_dir}, {}));
  return dir;
}

Result<> DataDir::identify(const LogPlace& log, const DirectoryIdentity& if_unknown) {
  const auto whole = read_identity(*files_, path_);
  if (!whole && whole.error().kind != Error::kDamaged) return tl::unexpected(whole.error());
  if (whole && whole->has_value()) {
    identity_ = **whole;
    return {};
  }
  identity_damage_ =
      whole ? path_ + "/" + std::string(kIdentityName) + " is missing" : whole.error().what;
  const auto noted = TRY(log_path());
  std::vector<std::string> folders = {noted, wal_path()};
  if (!log.folder.empty()) folders.insert(folders.begin(), log.folder);
  FileSystem& log_files = log.files == nullptr ? *files_ : *log.files;
  const auto found = find_identity(*files_, path_, log_files, folders);
  is_identified_ = found.has_value();
  identity_ = found.value_or(if_unknown);
  return {};
}

Result<> DataDir::mend_identity() {
  return identity_damage_.empty() ? Result<>() : replace_identity(identity_);
}

Result<> DataDir::take_lock() {
  return lock_folder(*files_, path_, kLockName).map([this](std::unique_ptr<FileLock>&& lock) {
    lock_ = std::move(lock);
  });
}

Result<> DataDir::lock_log(FileSystem& log_files, const std::string& log_dir) {
  if (log_lock_ != nullptr) return {};
  TRY(log_files.make_dir(log_dir));
  const bool has_folder = absolute_path(log_dir) == absolute_path(path_);
  return lock_folder(log_files, log_dir, kLogLockName, has_folder)
      .map([this](std::unique_ptr<FileLock>&& lock) { log_lock_ = std::move(lock); });
}

// Within the data directory the place is noted relative to it, so that both can move.
Result<std::string> log_path(FileSystem& files, const std::string& data_dir) {
  const std::string file = data_dir + "/" + std::string(kLogLocationName);
  const auto exists = TRY(files.exists(file));
  if (!exists) return absolute_path(data_dir + "/wal");
  const auto text = read_small_file(files, file);
  if (!text && text.error().code != EIO) return text;
  const std::string noted = text ? text->substr(0, text->find('\n')) : std::string();
  if (noted.empty()) return absolute_path(data_dir + "/wal");  // the note is lost
  return absolute_path(noted.starts_with('/') ? noted : data_dir + "/" + noted);
}

Result<std::string> DataDir::find_log(const std::string& log_dir) const {
  auto noted = TRY(log_path());
  for (const std::string& folder : {log_dir, noted, wal_path()}) {
    if (folder.empty()) continue;
    const auto segments = list_segments(*files_, folder);
    if (segments && !segments->empty()) return folder;
  }
  return noted;
}

Result<> DataDir::note_log_path(const std::string& log_dir) const {
  const auto noted = TRY(log_path());
  const std::string path = absolute_path(log_dir);
  if (path == noted) return {};
  if (path == absolute_path(wal_path())) {
    const std::string file = path_ + "/" + std::string(kLogLocationName);
    TRY(files_->remove(file));
    return files_->sync_dir(path_);
  }
  const std::string inside = absolute_path(path_) + "/";
  const std::string text = path.starts_with(inside) ? path.substr(inside.size()) : path;
  return replace_small_file(*files_, path_, kLogLocationName, text + "\n");
}

Result<> DataDir::replace_identity(const DirectoryIdentity& identity) {
  TRY(write_identity(*files_, path_, identity));
  identity_ = identity;
  identity_damage_.clear();
  is_identified_ = true;
  return {};
}

Result<> check_owner(FileSystem& files, const std::string& folder,
                     const DirectoryIdentity& identity) {
  const auto exists = TRY(files.exists(folder));
  if (!exists) return {};
  const auto owner = read_identity(files, folder);
  if (!owner && owner.error().kind == Error::kDamaged) return {};
  if (!owner) return tl::unexpected(owner.error());
  if (!owner->has_value() || **owner == identity) return {};
  const auto name = [](const DirectoryIdentity& of) {
    return "server " + std::to_string(of.server.value()) + " (instance " +
           hex_of({reinterpret_cast<const char*>(of.instance.data()), of.instance.size()}) + ")";
  };
  const bool same_server = (*owner)->server == identity.server;
  return failure(same_server ? Error::kDamaged : Error::kForeign,
                 folder + " belongs to the data directory of " + name(**owner) +
                     ", this one is of " + name(identity));
}

Result<> name_owner(FileSystem& files, const std::string& folder,
                    const DirectoryIdentity& identity) {
  const auto owner = read_identity(files, folder);
  if (owner && owner->has_value() && **owner == identity) return {};
  return write_identity(files, folder, identity);
}

Result<std::vector<uint64_t>> generations(FileSystem& files, const std::string& data_dir) {
  const auto names = TRY(files.list(data_dir));
  std::vector<uint64_t> found;
  for (const std::string& name : names) {
    if (const auto generation = generation_of(name)) found.push_back(*generation);
  }
  std::sort(found.begin(), found.end());
  return found;
}

Result<> DataDir::keep_only_generation(std::optional<uint64_t> current) {
  const auto names = TRY(files_->list(path_));
  bool changed = false;
  for (const std::string& name : names) {
    const auto generation = generation_of(name);
    const bool is_unfinished = name.starts_with(kTreePrefix) && name.ends_with(kUnfinishedSuffix);
    if (!is_unfinished && (!generation || generation == current)) continue;
    TRY(remove_folder(*files_, path_ + "/" + name));
    changed = true;
  }
  if (!changed) return {};
  return files_->sync_dir(path_);
}

Result<std::string> make_damaged_folder(FileSystem& files, const std::string& parent) {
  std::string aside;
  for (uint64_t number = 1;; ++number) {
    aside = parent + "/" + std::string(kDamagedPrefix) + std::to_string(number);
    const auto exists = TRY(files.exists(aside));
    if (!exists) break;
  }
  TRY(files.make_dir(aside));
  // Before anything moves in: a crash could otherwise keep the move and lose the folder.
  TRY(files.sync_dir(parent));
  return aside;
}

Result<std::string> set_aside(FileSystem& files, const std::string& folder,
                              const std::string& name) {
  const auto aside = TRY(make_damaged_folder(files, folder));
  TRY(files.rename(folder + "/" + name, aside + "/" + name));
  for (const std::string& changed : {aside, folder}) TRY(files.sync_dir(changed));
  return aside;
}

}  // namespace topod::storage
