#include "server/recovery/stopped_tree.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/entry.pb.h"
#include "server/state/configuration.h"
#include "server/state/evaluate.h"
#include "storage/backup.h"
#include "storage/wal/log_reader.h"

namespace topod::recovery {

namespace {

// What the log holds beyond the stored tree. The promises become the latest ones.
Result<> apply_log(const storage::DataDir& dir, StoppedData& data, bool without_damaged) {
  StoredTree& tree = data.tree;
  zab::Promises& promises = data.promises;
  const std::string& log_dir = data.log_dir;
  storage::FileSystem& files = storage::posix_file_system();
  const storage::LogIdentity identity{dir.identity().instance, dir.identity().server};
  std::optional<storage::LogPosition> from;
  if (tree.meta.log_segment > 0) from = {tree.meta.log_segment, tree.meta.log_offset_bytes};
  storage::LogScan scan;
  const auto has_folder = TRY(files.exists(log_dir));
  if (has_folder) scan = TRY(storage::scan_log(files, log_dir, identity, from));
  if (scan.segments.empty() && !without_damaged) {
    return damaged("there is no transaction log in " + log_dir +
                   ". If it is elsewhere, give its directory to topoctl backup with "
                   "--data-log-dir; if it is lost, use topoctl backup --discard-damaged");
  }
  if (scan.damage && !without_damaged) {
    return damaged(scan.damage->describe(tree.state.applied));
  }
  promises.accepted_epoch = std::max(tree.meta.accepted_epoch, scan.contents.accepted_epoch());
  promises.current_epoch = std::max(tree.meta.current_epoch, scan.contents.current_epoch());
  if (!promises.founding.ParseFromString(scan.contents.founding())) promises.founding.Clear();
  data.has_diverged = scan.contents.diverged().has_value();
  data.has_undecided_change =
      TRY(apply_whole_log(files, log_dir, identity, scan, from, tree.state));
  return {};
}

}  // namespace

Result<bool> apply_whole_log(storage::FileSystem& files, const std::string& log_dir,
                             const storage::LogIdentity& identity, const storage::LogScan& scan,
                             std::optional<storage::LogPosition> from, state::State& state) {
  bool has_undecided_change = false;
  if (scan.batches == 0) return has_undecided_change;
  storage::LogReader reader(files, log_dir, identity, scan, from.value_or(scan.begin));
  entry::Entry entry;
  state::Effects effects;
  while (const storage::LogRecordView* record = TRY(reader.next())) {
    if (record->zxid <= state.applied) continue;
    TRY(check_follows(*record, state.applied));
    if (!entry.ParseFromArray(record->payload.data(), static_cast<int>(record->payload.size()))) {
      return damaged("a log entry cannot be decoded");
    }
    const bool is_undecided = entry.has_configuration() && record->zxid > scan.contents.committed();
    const Zxid before = is_undecided ? state::configuration_of(state).version : Zxid();
    state::evaluate(state, record->zxid, entry, effects);
    state.changes.clear();
    has_undecided_change |= is_undecided && state::configuration_of(state).version != before;
  }
  return has_undecided_change;
}

Result<StoppedData> read_stopped(const storage::DataDir& stopped, bool without_damaged,
                                 const std::string& said_log_dir) {
  StoppedData data;
  data.log_dir = TRY(stopped.find_log(said_log_dir));
  const auto generation =
      TRY(current_generation(stopped, storage::posix_file_system(), data.log_dir));
  if (!generation) {
    return failure(stopped.path() + " holds no on-disk database");
  }
  data.tree = TRY(load_stored_tree(stopped.tree_path(*generation)));
  TRY(apply_log(stopped, data, without_damaged));
  return data;
}

bool is_only_voter(ServerId self, const state::State& state, const entry::Founding& founding) {
  const std::vector<state::ConfiguredMember> members = state::configuration_of(state).members;
  if (!members.empty()) {
    return std::ranges::all_of(members, [&](const state::ConfiguredMember& member) {
      return member.id == self || member.role == state::MemberRole::kObserver;
    });
  }
  return std::all_of(founding.voters().begin(), founding.voters().end(),
                     [&](const auto& voter) { return voter.server() == self.value(); });
}

Result<bool> write_stopped_tree(storage::DataDir stopped, const std::string& to,
                                bool without_damaged, const std::string& said_log_dir) {
  const auto data = TRY(read_stopped(stopped, without_damaged, said_log_dir));
  const auto meta = checkpoint_meta(data.tree.state, data.promises, stopped.identity(), {});
  {
    const storage::DataDir released = std::move(stopped);
  }
  TRY(create_stored_tree(to, {.map_bytes = storage::kToolMapBytes}, data.tree.state, meta));
  return is_only_voter(meta.server, data.tree.state, data.promises.founding);
}

}  // namespace topod::recovery
