// A backup: a folder with the stored tree of a server as it was at one zxid, and a manifest.
//
//   OUT/manifest.json   what it is: zxid, counts, digest, and the hash of tree/data.mdb
//   OUT/tree/data.mdb   the tree as topod stores it, with ACLs, versions, times, sessions
//
// It is copied from the data directory of a server on this machine, which may be running: LMDB
// shows the copier one checkpoint, however much is written meanwhile. Of a server that is stopped,
// what its log holds beyond the checkpoint is included. Every row is checked against its hash
// before the manifest is written, and again before anything is restored.
#pragma once

#include <string>

#include "server/recovery/stored_tree.h"
#include "tools/ctl/cli/json.h"
#include "tools/ctl/cli/result.h"
#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

struct Manifest {
  Zxid zxid;
  uint64_t znodes = 0;
  uint64_t sessions = 0;
  uint64_t data_bytes = 0;  // of the znodes
  uint64_t file_bytes = 0;
  std::string digest;  // of the state, as the word `hash` has its lower half
  std::string sha256;  // of the file
  std::string time;
};
[[nodiscard]] Json to_json(const Manifest& manifest);

// `out` must not exist. Takes the space of the stored tree. `without_damaged`: also if the log of a
// stopped server is damaged or missing, with what stands before the damage. `log_dir`: where a
// stopped server has its log, if its data directory does not say so any more.
[[nodiscard]] Result<Manifest> make_backup(const std::string& data_dir, const std::string& out,
                                           bool without_damaged = false,
                                           const std::string& log_dir = {});

// Reads the manifest and compares file, rows, counts and digest with it.
[[nodiscard]] Result<Manifest> check_backup(const std::string& backup);

// The whole tree of a backup, in memory.
[[nodiscard]] Result<recovery::StoredTree> load_backup(const std::string& backup);

// Whether that is the folder of a backup.
[[nodiscard]] bool is_backup(const std::string& path);
// Its znodes, for diff and import.
[[nodiscard]] Result<Exported> read_backup(const std::string& path);

}  // namespace topod::ctl
