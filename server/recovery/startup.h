// From a data directory to a state in memory: lock, identity, stored tree, log. Runs before the
// loop.
//
// Foreign data or data of a newer version end the start with a sentence that says what and where,
// and nothing is changed. So does damage if there is only one voter, unless the operator has
// ordered to discard what is damaged. A member of a larger ensemble puts damaged data aside and
// begins as a blank learner: the others have all of it, and let it vote again once it has caught
// up. A log that is missing altogether is no damage: nobody begins without it unasked.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "proto/base/error.h"
#include "server/config/config.h"
#include "server/recovery/stored_tree.h"
#include "server/replica/replica.h"
#include "server/system/entropy.h"
#include "storage/data_dir.h"
#include "storage/store.h"
#include "storage/wal/log.h"

namespace topod::recovery {

struct StartOptions {
  // Put damaged files aside and go on without them; the log says what is lost.
  bool discard_damaged = false;
  // Disk of the log and size of its files; changed only by tests.
  storage::FileSystem* log_files = &storage::posix_file_system();
  size_t segment_bytes = 0;  // 0: as the configuration needs them
  // What this server knows; changed only by tests, which upgrade it.
  uint32_t feature_level = state::kFeatureLevel;
};

// What a data directory holds, opened for use.
struct OpenedData {
  explicit OpenedData(storage::DataDir opened) : dir(std::move(opened)), identity(dir.identity()) {}

  storage::DataDir dir;
  storage::DirectoryIdentity identity;
  uint64_t generation = 1;  // of the tree
  storage::FileSystem* log_files = nullptr;
  std::string log_dir;
  storage::LogIdentity log_identity;
  std::unique_ptr<storage::Log> log;
  std::optional<storage::LogPosition> replay_from;
  std::optional<storage::Store> store;
  std::optional<state::State> state;  // the checkpoint's
  zab::Promises promises;
  bool is_alone = true;  // a quorum of one: whatever is logged is committed
  uint32_t feature_level = state::kFeatureLevel;  // that this server knows
  // For the summary of the start.
  int64_t load_ms = 0;
  bool created = false;
};

// Tree and log are both checked before anything is changed. After a crash at any point the next
// start either goes on or reports the same damage.
[[nodiscard]] Result<OpenedData> open_data(const config::Config& config,
                                           const StartOptions& options, system::Entropy& entropy);

// An ordinary start needs no free space. If a repair of an existing directory finds the
// disk full, this logs the reason and tries again every second.
[[nodiscard]] Result<OpenedData> open_data_once_there_is_space(const config::Config& config,
                                                               const StartOptions& options,
                                                               system::Entropy& entropy);

}  // namespace topod::recovery
