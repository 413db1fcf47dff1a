// A backup holds the stored tree of a server at one zxid, with ACLs, versions, times and sessions.
// It is one file (a base, see storage/archive_format.h), or a directory:
//
//   OUT/manifest.json   what it is: zxid, counts, digest, and the hash of tree/data.mdb
//   OUT/tree/data.mdb   the tree as topod stores it
//
// It is copied from the data directory of a server on this machine, which may be running: LMDB
// shows the copier one checkpoint, however much is written meanwhile. Of a server that is stopped,
// what its log holds beyond the checkpoint is included. Every row is checked against its hash
// before the backup gets its name, and again before anything is restored.
#pragma once

#include <string>
#include <string_view>

#include "server/recovery/stored_tree.h"
#include "server/state/cluster_identity.h"
#include "tools/ctl/base/json.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

// Returns an empty text if the znode does not exist.
[[nodiscard]] std::string_view data_at(const state::State& state, std::string_view path);

struct Manifest {
  Zxid zxid;
  uint64_t znodes = 0;
  uint64_t sessions = 0;
  uint64_t data_bytes = 0;  // of the znodes
  uint64_t file_bytes = 0;
  std::string digest;  // of the state, as the word `hash` has its lower half
  std::string sha256;  // of the file
  std::string time;
  state::ClusterIdentity cluster = {};  // empty outside a deployment
};
[[nodiscard]] Json to_json(const Manifest& manifest);

inline constexpr const char* kBackupFileSuffix = ".topod";

struct BackupTarget {
  std::string path;  // must not exist
  bool is_file = true;
};

struct BackupSource {
  std::string data_dir;
  std::string log_dir;           // of a stopped server, if its data directory no longer names it
  bool discard_damaged = false;  // a stopped server's log is read up to any damage
  bool require_quorum = false;   // a backup that may be stale is an error
};

struct LocalBackup {
  Manifest manifest;
  // The member is stopped or has no quorum, so others may have later writes. Such a backup is dated
  // by its last change, and is not noted in `backup-times`.
  bool may_be_stale = false;
  std::string recording_error;  // why `backup-times` could not be written; empty if it was
  // The free disk space that a compaction of the backup needed and did not find; otherwise 0.
  uint64_t missing_room_bytes = 0;
};

// Takes the space of the stored tree; for a file, only until that is written.
[[nodiscard]] Result<LocalBackup> make_backup(const BackupSource& source,
                                              const BackupTarget& target);
// The backup of a tree in memory, which is dated `time_ms`.
[[nodiscard]] Result<Manifest> write_backup(const recovery::StoredTree& tree, int64_t time_ms,
                                            const BackupTarget& target);

// "-", which means standard input or output, or a named pipe or the like.
[[nodiscard]] bool is_pipe(const std::string& path);
// Whether a file that starts with these bytes may be a backup.
[[nodiscard]] bool starts_like_backup(std::string_view start);

// The functions that read a backup also take a pipe, and keep its bytes in a temporary file.
// Verifies the file, every row, the counts and, for a directory, the manifest.
[[nodiscard]] Result<Manifest> check_backup(const std::string& backup);
// Verifies the hashes and counts of a backup file, in constant memory. Leaves `cluster` empty.
[[nodiscard]] Result<Manifest> check_backup_hashes(const std::string& file);

struct LoadedBackup {
  Manifest manifest;
  recovery::StoredTree tree;
};
// Verifies like `check_backup`, and loads the whole tree.
[[nodiscard]] Result<LoadedBackup> open_backup(const std::string& backup);
[[nodiscard]] Result<recovery::StoredTree> load_backup(const std::string& backup);
// The same for the bytes of a backup file, which errors call `name`.
[[nodiscard]] Result<recovery::StoredTree> load_backup(const std::string& name, std::string bytes);

// Whether the path looks like a backup of either form.
[[nodiscard]] bool is_backup(const std::string& path);
// Fails, and explains the migration, if the path is a snapshot or a data directory of etcd.
[[nodiscard]] Result<void> refuse_etcd_data(const std::string& path);

}  // namespace topod::ctl
