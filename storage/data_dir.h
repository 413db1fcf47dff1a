// The data directory of one server: who owns it, and what lies where.
//
//   lock               held while a server or a tool uses the directory; names the process
//   identity           text: whose data this is (see identity.h)
//   wal/               the log, with a copy of identity
//   log-location       text: the folder of the log, if that is not wal/
//   tree.<generation>/ the stored tree; the next generation is a snapshot being installed
//   history/           past trees and entries (see archive.h); not needed for a start
//   restored.new/      the tree of a restore that is under way or was interrupted
//   damaged-<n>/       what was put aside, by an operator's order or because the ensemble has
//                      something better; no server goes on from it, topoctl backup may read it
//
// A directory that is not ours, or not yet known to be ours, is left exactly as it is. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/error.h"
#include "storage/file.h"
#include "storage/identity.h"

namespace topod::storage {

// Named in `identity`.
inline constexpr uint32_t kDirectoryFormatVersion = 1;

inline constexpr std::string_view kHistoryName = "history";
inline constexpr std::string_view kLogLocationName = "log-location";
// Not named as the tree that a first start makes: a server must not begin empty where a restore was
// interrupted.
inline constexpr std::string_view kRestoredDraftName = "restored.new";

inline constexpr std::string_view kDamagedPrefix = "damaged-";
// A fresh damaged-<n>/ in this folder, durable; its path.
[[nodiscard]] Result<std::string> make_damaged_folder(FileSystem& files, const std::string& parent);

// Moves an entry of this folder ("tree.1", "wal") into a fresh damaged-<n>/ of it; its path.
Result<std::string> set_aside(FileSystem& files, const std::string& folder,
                              const std::string& name);

// Without "." and "..", so that two can be compared.
[[nodiscard]] std::string absolute_path(const std::string& path);
[[nodiscard]] std::string tree_path(const std::string& data_dir, uint64_t generation);
// The directory that held the log when the server last ran; wal/ if no other was noted.
[[nodiscard]] Result<std::string> log_path(FileSystem& files, const std::string& data_dir);
// Of the finished trees, in ascending order.
[[nodiscard]] Result<std::vector<uint64_t>> generations(FileSystem& files,
                                                        const std::string& data_dir);
// With the plain files in it; not durable before the parent is synced.
Result<> remove_folder(FileSystem& files, const std::string& path);

// The log may lie outside the data directory; its folder then holds a copy of `identity`, which is
// compared. kForeign: of another server; kDamaged: of another directory of this server. No copy, or
// a damaged one, is no error: the log's own hashes tell whose it is.
[[nodiscard]] Result<> check_owner(FileSystem& files, const std::string& folder,
                                   const DirectoryIdentity& identity);
// Writes the copy durably, unless it is there.
Result<> name_owner(FileSystem& files, const std::string& folder,
                    const DirectoryIdentity& identity);

// A folder on a disk of its own.
struct LogPlace {
  FileSystem* files = nullptr;
  std::string folder;
};

class DataDir {
 public:
  // Opens the directory, or makes it with its parents. An existing one must belong to
  // `if_new.server`; its own ensemble and instance are kept. If its file `identity` is missing or
  // damaged, the log tells whose it is; if that does not either, it is opened as `if_new`.
  // `log`: where the log is said to be; nothing: where the directory says. kForeign: of another
  // server or another program; kNewerVersion; kDamaged; kLocked: in use, with the process that uses
  // it.
  static Result<DataDir> open_or_create(FileSystem& files, const std::string& path,
                                        const DirectoryIdentity& if_new, const LogPlace& log = {});
  // An existing one of any server. Changes nothing but the process number in the lock file.
  static Result<DataDir> open_existing(FileSystem& files, const std::string& path,
                                       const std::string& log_dir = {});
  // Nothing is there that topod has written.
  [[nodiscard]] static Result<bool> is_new(FileSystem& files, const std::string& path);

  [[nodiscard]] const DirectoryIdentity& identity() const { return identity_; }
  [[nodiscard]] bool was_created() const { return was_created_; }
  // What is wrong with the file `identity`; empty: nothing.
  [[nodiscard]] const std::string& identity_damage() const { return identity_damage_; }
  // All the same it is known whose data these are.
  [[nodiscard]] bool is_identified() const { return is_identified_; }
  // Writes the file if something is wrong with it.
  Result<> mend_identity();
  // Durable when it returns.
  Result<> replace_identity(const DirectoryIdentity& identity);

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::string wal_path() const { return path_ + "/wal"; }
  [[nodiscard]] std::string tree_path(uint64_t generation) const {
    return storage::tree_path(path_, generation);
  }
  [[nodiscard]] Result<std::vector<uint64_t>> generations() const {
    return storage::generations(*files_, path_);
  }

  [[nodiscard]] Result<std::string> log_path() const { return storage::log_path(*files_, path_); }
  // The first of these that holds a log: `log_dir`, the noted one, wal/. Without any, the noted
  // one.
  [[nodiscard]] Result<std::string> find_log(const std::string& log_dir = {}) const;
  // Durable when it returns.
  Result<> note_log_path(const std::string& log_dir) const;
  // Keeps all others from the folder of the log, which a copy of this directory would use as well;
  // as long as this object lives. kLocked: with the process that uses it.
  Result<> lock_log(FileSystem& log_files, const std::string& log_dir);

  // Removes every other generation and every unfinished one. To be called at start, with the
  // generation that the log says is current (nullopt: there is none).
  Result<> keep_only_generation(std::optional<uint64_t> current);

  Result<std::string> set_aside(const std::string& name) {
    return storage::set_aside(*files_, path_, name);
  }

 private:
  DataDir(FileSystem& files, std::string path) : files_(&files), path_(std::move(path)) {}
  Result<> take_lock();
  Result<> identify(const LogPlace& log, const DirectoryIdentity& if_unknown);

  FileSystem* files_;
  std::string path_;
  std::unique_ptr<FileLock> lock_;
  std::unique_ptr<FileLock> log_lock_;
  DirectoryIdentity identity_;
  std::string identity_damage_;
  bool is_identified_ = true;
  bool was_created_ = false;
};

}  // namespace topod::storage
