#include "tools/zookeeper/directories.h"

#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "storage/atomic_file.h"
#include "storage/data_dir.h"
#include "tools/zookeeper/export.h"
#include "tools/zookeeper/files.h"

namespace topod::zookeeper {

namespace {

// A staged export gets the second name once ZooKeeper's files are out of its way.
constexpr const char* kStagedName = "/from-topod.new";
constexpr const char* kInstallingName = "/from-topod.ready";
constexpr const char* kAsideName = "/before-topod";

// While it lives, this thread accesses files as this user. Root thus creates files that ZooKeeper
// owns, and follows no link to a place where that user may not write.
class ActingUser {
 public:
  explicit ActingUser(const storage::FileOwner& owner) {
    setfsgid(owner.group);
    setfsuid(owner.user);
  }
  ~ActingUser() {
    setfsuid(geteuid());
    setfsgid(getegid());
  }
  ActingUser(const ActingUser&) = delete;
  ActingUser& operator=(const ActingUser&) = delete;
};

storage::FileSystem& disk() { return storage::posix_file_system(); }

Result<> remove_if_there(const std::string& path) {
  return TRY(disk().exists(path)) ? disk().remove(path) : Result<>();
}

// Moves all files but the fence. `to` is created for the first one.
Result<> move_files(const std::string& from, const std::string& to) {
  const auto names = TRY(disk().list(from));
  bool has_moved = false;
  for (const std::string& name : names) {
    std::error_code ignored;
    const std::string path = from + "/" + name;
    if (name == kFenceName || std::filesystem::is_directory(path, ignored)) continue;
    if (!std::exchange(has_moved, true)) TRY(disk().make_dir(to));
    TRY(disk().rename(path, to + "/" + name));
  }
  if (has_moved) TRY(disk().sync_dir(to));
  return disk().sync_dir(from);
}

}  // namespace

Directories::Directories(const std::string& data_dir, const std::string& log_dir)
    : snapshots_(data_dir + "/" + std::string(kVersionFolder)),
      logs_((log_dir.empty() ? data_dir : log_dir) + "/" + std::string(kVersionFolder)),
      owner_{geteuid(), getegid(), 0644} {
  struct stat found{};
  if (stat(snapshots_.c_str(), &found) != 0 && stat(data_dir.c_str(), &found) != 0) return;
  owner_.mode = found.st_mode & 0666;
  if (geteuid() == 0) owner_ = {found.st_uid, found.st_gid, owner_.mode};
}

Result<> Directories::create() const {
  TRY(storage::make_dirs(disk(), snapshots_));
  return storage::make_dirs(disk(), logs_);
}

std::string Directories::fence_path() const { return logs_ + "/" + std::string(kFenceName); }

std::optional<std::string> Directories::fence() const {
  const auto text = storage::read_small_file(disk(), fence_path());
  return text ? std::optional(*text) : std::nullopt;
}

Result<> Directories::set_fence(std::string_view text) const {
  const ActingUser user(owner_);
  TRY(create());
  return storage::write_whole_file(disk(), fence_path(), text, {.owner = owner_});
}

Result<> Directories::lift_fence() const {
  const ActingUser user(owner_);
  TRY(create());
  // ZooKeeper would also take the draft of an interrupted write for a log.
  TRY(remove_if_there(fence_path() + std::string(storage::kDraftSuffix)));
  TRY(remove_if_there(fence_path()));
  return disk().sync_dir(logs_);
}

Result<> Directories::stage(const state::State& state, const zab::Promises& promises) const {
  TRY(discard_staged());
  const ActingUser user(owner_);
  TRY(storage::make_dirs(disk(), snapshots_ + kStagedName));
  return write_export(state, promises, snapshots_ + kStagedName, owner_);
}

Result<> Directories::discard_staged() const {
  const ActingUser user(owner_);
  for (const char* name : {kStagedName, kInstallingName}) {
    if (!TRY(disk().exists(snapshots_ + name))) continue;
    TRY(storage::remove_folder(disk(), snapshots_ + name));
    TRY(disk().sync_dir(snapshots_));
  }
  return {};
}

Result<> Directories::move_aside() const {
  for (const std::string& directory : std::set{snapshots_, logs_}) {
    const std::string draft = directory + kAsideName + std::string(storage::kDraftSuffix);
    TRY(move_files(directory, draft));
    if (!TRY(disk().exists(draft))) continue;
    const auto numbered = [&](int n) { return directory + kAsideName + "-" + std::to_string(n); };
    int number = 1;
    while (TRY(disk().exists(numbered(number)))) ++number;
    TRY(disk().rename(draft, numbered(number)));
    TRY(disk().sync_dir(directory));
  }
  return {};
}

Result<> Directories::install_staged() const {
  const ActingUser user(owner_);
  const std::string installing = snapshots_ + kInstallingName;
  if (TRY(disk().exists(snapshots_ + kStagedName))) {
    TRY(create());
    TRY(move_aside());
    TRY(disk().rename(snapshots_ + kStagedName, installing));
    TRY(disk().sync_dir(snapshots_));
  }
  if (!TRY(disk().exists(installing))) return {};
  TRY(move_files(installing, snapshots_));
  TRY(storage::remove_folder(disk(), installing));
  return disk().sync_dir(snapshots_);
}

Result<> Directories::raise_accepted_epoch(const zab::Promises& promises) const {
  const ActingUser user(owner_);
  const uint32_t accepted = TRY(read_epoch(snapshots_, kAcceptedEpochName));
  const uint32_t wanted = exported_accepted_epoch(promises);
  // A standalone server has no epochs.
  if (accepted == 0 || accepted >= wanted) return {};
  return write_epoch(snapshots_, kAcceptedEpochName, wanted, owner_);
}

}  // namespace topod::zookeeper
