#include "server/recovery/feature_level.h"

#include <algorithm>

#include "proto/entry.pb.h"
#include "storage/wal/log_reader.h"

namespace topod::recovery {

namespace {

// A server that was killed may have raised the level after its last checkpoint.
Result<uint32_t> level_in_log(const OpenedData& data) {
  const storage::LogScan& scan = data.log->recovered();
  uint32_t level = 0;
  if (scan.batches == 0) return level;
  storage::LogReader reader(*data.log_files, data.log_dir, data.log_identity, scan,
                            data.replay_from.value_or(scan.begin));
  entry::Entry entry;
  while (const storage::LogRecordView* record = TRY(reader.next())) {
    // What cannot be decoded is reported by the replay.
    if (!entry.ParseFromArray(record->payload.data(), static_cast<int>(record->payload.size()))) {
      continue;
    }
    level = std::max(level, entry.raise_feature_level().level());
  }
  return level;
}

}  // namespace

Result<uint32_t> feature_level_of(const OpenedData& data) {
  const uint32_t stored = data.state->feature_level;
  if (stored == state::kFeatureLevel) return stored;
  const bool is_new = data.state->applied == Zxid() && data.log->contents().last_zxid() == Zxid();
  if (is_new) return state::kFeatureLevel;
  // A new ensemble may have ended before it had risen.
  const uint32_t founded = data.promises.founding.level();
  const uint32_t logged = std::max(TRY(level_in_log(data)), founded);
  // One that this topod does not know is refused by the replay.
  return std::clamp(logged, stored, state::kFeatureLevel);
}

}  // namespace topod::recovery
