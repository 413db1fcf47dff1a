// Finds what an ensemble did after one of its backups. A restore uses that to keep revocations and
// cells, and to begin above the zxids of an earlier restore. The clock alone cannot guarantee the
// latter, because only 8,192 epochs lie below 2^53 (server/recovery/rewind.h).
#pragma once

#include <optional>
#include <string>

#include "server/join/client_list.h"
#include "tools/ctl/archive/backup.h"
#include "tools/ctl/cli/registry_copy.h"

namespace topod::ctl {

struct LaterData {
  std::optional<join::ClientList> clients;
  Epoch epoch;  // The highest epoch that the ensemble is known to have used.
  RegistryCopy registry;
  std::string path = {};        // The data that continues the backup, if any.
  std::string unreadable = {};  // Names old data that exists but cannot be read, and says why.
};

// Reads the data directory or backup that the operator has named. `root` is that of the global
// topology. Data of another ensemble, or from before the backup, is an error.
[[nodiscard]] Result<LaterData> read_later_data(const std::string& path,
                                                const recovery::StoredTree& backup,
                                                const std::string& root);
// Reads DATA_DIR.old or DATA_DIR/old, where the manual keeps the old data. Data that is not known
// to continue the backup gives only its epoch.
[[nodiscard]] LaterData find_later_data(const std::string& data_dir,
                                        const recovery::StoredTree& backup,
                                        const std::string& root);

// A file in the user's cache directory that outlives the data of a restore. It serves the operator
// who deletes that data and tries another backup. A file that cannot be written is ignored.
class RestoreNote {
 public:
  explicit RestoreNote(const recovery::StoredTree& backup);

  // Returns an epoch above the recorded one and its elections, or 0 if none is recorded.
  [[nodiscard]] uint32_t next_epoch() const { return next_epoch_; }
  void record(uint32_t epoch) const;

 private:
  std::string path_;
  int64_t first_restore_ms_;
  uint32_t next_epoch_ = 0;
};

}  // namespace topod::ctl
