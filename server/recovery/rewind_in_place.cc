#include "server/recovery/rewind_in_place.h"

#include <algorithm>
#include <string>

#include "server/recovery/founding_zxid.h"
#include "server/recovery/lost_data.h"
#include "server/recovery/rewind.h"
#include "server/recovery/stopped_tree.h"
#include "server/system/clock.h"
#include "server/system/logging.h"
#include "storage/atomic_file.h"

namespace topod::recovery {

namespace {

constexpr const char* kRewindFileName = "rewind";

Result<> rewind_state(OpenedData& data) {
  state::State& state = *data.state;
  TRY(apply_whole_log(*data.log_files, data.log_dir, data.log_identity, data.log->recovered(),
                      data.replay_from, state));
  if (state.feature_level > data.feature_level) {
    return failure(too_new("the log", state.feature_level, data.feature_level));
  }
  Epoch used = data.promises.accepted_epoch;
  if (state.applied == Zxid()) {
    // Nothing is left, so the clock is the only bound on the old zxids, and the tree is a new one.
    used = std::max(used, epoch_of(founding_zxid(system::SystemClock().now().wall_ms)));
    state.feature_level = data.feature_level;
  }
  const size_t sessions = state.sessions.size();
  rewind(state, used);
  data.promises.accepted_epoch = data.promises.current_epoch = epoch_of(state.applied);
  system::log_warn("start",
                   "acknowledged writes may have been discarded, so all sessions and leases are "
                   "expired and etcd watches start over",
                   {{"sessions", sessions}, {"zxid", system::hex(state.applied.value())}});
  return {};
}

// The tree is replaced first. After a crash the log lags behind the tree, and the next start
// rewinds once more.
Result<> store_rewound_state(const storage::Store::Options& options, OpenedData& data) {
  const auto meta_at = [&](storage::LogPosition position) {
    return checkpoint_meta(*data.state, data.promises, data.identity, position);
  };
  storage::FileSystem& files = *options.files;
  const std::string tree = data.dir.tree_path(data.generation);
  const std::string fresh = tree + std::string(storage::kUnfinishedSuffix);
  TRY(remove_unfinished(files, fresh));
  TRY(create_stored_tree(fresh, options, *data.state,
                         meta_at(data.replay_from.value_or(storage::LogPosition{}))));
  data.store.reset();
  TRY(storage::exchange(fresh, tree));
  TRY(files.sync_dir(data.dir.path()));
  TRY(remove_unfinished(files, fresh));
  data.store = TRY(storage::Store::open(tree, options));

  storage::RecordBatch batch;
  batch.add(LogRecordKind::kSnapshot, data.state->applied, data.generation,
            system::hex(static_cast<int64_t>(data.state->digest.low())));
  batch.add(LogRecordKind::kAcceptedEpoch, Zxid(), data.promises.accepted_epoch.value(), {});
  batch.add(LogRecordKind::kCurrentEpoch, Zxid(), data.promises.current_epoch.value(), {});
  if (!data.log->has_room(batch.bytes().size())) TRY(data.log->begin_segment());
  const std::string_view piece = batch.bytes();
  data.replay_from = TRY(data.log->append({&piece, 1}));
  return data.store->commit({}, meta_at(*data.replay_from));
}

}  // namespace

Result<> schedule_rewind(const storage::DataDir& dir) {
  return storage::replace_small_file(storage::posix_file_system(), dir.path(), kRewindFileName,
                                     "The next start of topod expires all sessions.\n");
}

Result<bool> rewind_if_scheduled(const config::Config& config,
                                 const storage::Store::Options& options, OpenedData& data) {
  storage::FileSystem& files = storage::posix_file_system();
  const std::string path = data.dir.path() + "/" + kRewindFileName;
  const bool is_scheduled = TRY(files.exists(path));
  if (!is_scheduled) return false;
  // An older binary ignores the file, and other voters may have joined while it ran.
  const bool is_due = !others_have_data(config, *data.log_files, data.dir);
  if (is_due) {
    TRY(rewind_state(data));
    TRY(store_rewound_state(options, data));
  }
  TRY(files.remove(path));
  TRY(files.sync_dir(data.dir.path()));
  return is_due;
}

}  // namespace topod::recovery
