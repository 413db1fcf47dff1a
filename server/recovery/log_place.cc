#include "server/recovery/log_place.h"

#include <optional>

#include "storage/wal/log_recovery.h"
#include "storage/wal/log_segment.h"

namespace topod::recovery {

namespace {

// Nothing: there is no log of this data directory.
std::optional<storage::LogPosition> end_of_log(storage::FileSystem& files, const std::string& dir,
                                               const storage::DirectoryIdentity& identity) {
  const auto exists = files.exists(dir);
  if (!exists || !*exists) return std::nullopt;
  const auto scan = storage::scan_log(files, dir, {identity.instance, identity.server}, {});
  if (!scan || scan->batches == 0) return std::nullopt;
  return scan->end;
}

}  // namespace

std::string log_folder(const config::Config& config) {
  return config.log_dir.empty() ? config.data_dir + "/wal" : config.log_dir;
}

Result<bool> holds_log(storage::FileSystem& files, const std::string& folder) {
  const auto exists = TRY(files.exists(folder));
  if (!exists) return false;
  const auto segments = TRY(storage::list_segments(files, folder));
  return !segments.empty();
}

Result<> check_log_place(const config::Config& config, storage::FileSystem& log_files,
                         const storage::DataDir& dir, bool may_lose_log) {
  const auto noted = TRY(dir.log_path());
  const auto wal = storage::absolute_path(dir.wal_path());
  const std::string configured = storage::absolute_path(log_folder(config));
  if (configured == noted) return {};
  const auto old_end = end_of_log(log_files, noted, dir.identity());
  const auto new_end = end_of_log(log_files, configured, dir.identity());
  // A copy that was made earlier ends earlier.
  if (new_end && (!old_end || *new_end >= *old_end)) return {};
  // A directory without a note may be older than the notes.
  if (!old_end && (may_lose_log || noted == wal)) return {};
  std::string what = "the transaction log of this data directory is in " + noted;
  what += noted == wal ? " (no dataLogDir)" : " (dataLogDir)";
  what += ", but the configuration says " + configured;
  if (!old_end) {
    what += ". Neither has a log: if its disk is not mounted, mount it; if it is lost, " +
            std::string("start once with --discard-damaged to continue without it");
  } else if (new_end) {
    what += ", where there is an older copy";
  }
  return failure(what);
}

Result<bool> has_lost_log(const config::Config& config, storage::FileSystem& log_files,
                          const storage::DataDir& dir, bool may_lose_log) {
  const auto generations = TRY(dir.generations());
  if (generations.empty()) return false;
  const std::string log_dir = log_folder(config);
  const auto has_log = TRY(holds_log(log_files, log_dir));
  if (has_log || may_lose_log) return !has_log;
  return damaged("the on-disk database is in " + dir.path() +
                 ", but its transaction log is missing from " + log_dir +
                 ". If a disk is not mounted, mount it. If the log is lost, start once with "
                 "--discard-damaged: a standalone server continues from its last checkpoint, and "
                 "an ensemble member syncs from the others");
}

Result<> check_log_owner(storage::FileSystem& log_files, const std::string& log_dir,
                         const storage::DirectoryIdentity& identity, bool may_lose_log) {
  const auto has_log = TRY(holds_log(log_files, log_dir));
  if (!has_log) return {};  // there is nothing to own
  const auto owner = storage::check_owner(log_files, log_dir, identity);
  const bool damaged = !owner && owner.error().kind == Error::kDamaged;
  if (!owner && !(damaged && may_lose_log)) return owner;
  return {};
}

Result<> take_log_folder(storage::DataDir& dir, storage::FileSystem& log_files,
                         const std::string& log_dir, bool discard_damaged) {
  TRY(check_log_owner(log_files, log_dir, dir.identity(), discard_damaged));
  return dir.lock_log(log_files, log_dir);
}

}  // namespace topod::recovery
