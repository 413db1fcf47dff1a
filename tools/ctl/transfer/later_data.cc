#include "tools/ctl/transfer/later_data.h"

#include <fmt/format.h>

#include <filesystem>

#include "server/join/invitations.h"
#include "server/recovery/stopped_tree.h"
#include "storage/backup.h"
#include "tools/ctl/base/files.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

// A note expires, so that regular rehearsals do not raise the zxids without end.
constexpr int64_t kRestoreNoteMs = int64_t{7} * 86'400'000;
constexpr uint32_t kElectionsAfterRestore = 100;

// The state of a backup, or of a data directory whose server is stopped or running.
Result<recovery::StoredTree> load_old_tree(const std::string& directory) {
  if (is_backup(directory) || is_pipe(directory)) return load_backup(directory);
  const auto stopped = storage::DataDir::open_existing(storage::posix_file_system(), directory);
  if (stopped) {
    auto data = TRY(recovery::read_stopped(*stopped, true));
    data.tree.meta.accepted_epoch = data.promises.accepted_epoch;
    return std::move(data.tree);
  }
  if (stopped.error().kind != Error::kLocked) return tl::unexpected(stopped.error());
  const std::string tree = TRY(storage::current_tree(directory));
  return TRY(recovery::load_stored_tree(tree));
}

// Returns a name that the trees of one ensemble share, or an empty text. A standalone server has no
// ensemble id, so the creation of its oldest znode names it.
std::string lineage_of(const recovery::StoredTree& stored) {
  const state::Tree& tree = stored.state.tree;
  if (const auto cluster = ClusterIdentity::of(stored.state); !cluster.empty()) return cluster.id;
  state::NodeSlot witness = tree.find(join::kInvitationsPath);
  if (witness == state::kNoNode) {
    if (stored.meta.ensemble != EnsembleId()) return std::to_string(stored.meta.ensemble.value());
    tree.for_each_in_subtree(tree.root(), [&](state::NodeSlot slot) {
      const Zxid created = tree.fields(slot).czxid;
      const bool is_older = witness == state::kNoNode || created < tree.fields(witness).czxid;
      if (created != Zxid() && is_older) witness = slot;
      return true;
    });
  }
  if (witness == state::kNoNode) return "";
  return fmt::format("{}@{}", tree.fields(witness).czxid.value(), tree.fields(witness).ctime_ms);
}

LaterData later_data_in(const recovery::StoredTree& stored, const std::string& path,
                        const std::string& root) {
  const state::State& state = stored.state;
  LaterData later{join::ClientList::parse(data_at(state, join::kClientsPath)),
                  std::max(stored.meta.accepted_epoch, epoch_of(state.applied)),
                  {},
                  path};
  const state::NodeSlot registry = state.tree.find(kRegistryPath);
  if (registry == state::kNoNode) return later;
  later.registry.zxid = state.tree.fields(registry).mzxid.value();
  later.registry.cells = parse_registry(data_at(state, kRegistryPath));
  for (const auto& [cell, entry] : later.registry.cells) {
    const std::string_view record = data_at(state, cell_info_path(root, cell));
    if (!record.empty()) later.registry.records[cell] = record;
  }
  return later;
}

}  // namespace

Result<LaterData> read_later_data(const std::string& path, const recovery::StoredTree& backup,
                                  const std::string& root) {
  const recovery::StoredTree old = TRY(load_old_tree(path));
  const ClusterIdentity of_old = ClusterIdentity::of(old.state);
  const ClusterIdentity of_backup = ClusterIdentity::of(backup.state);
  if (!of_old.empty() && !of_backup.empty() && of_old.id != of_backup.id) {
    return failure(
        ExitCode::kConflict,
        fmt::format("nothing was restored: the backup is of {}, but {} is of {}",
                    name_beside(of_backup, of_old), path, name_beside(of_old, of_backup)));
  }
  if (old.state.applied < backup.state.applied) {
    return failure(ExitCode::kUsage,
                   fmt::format("--revocations-from {} is older than the backup (zxid {} against "
                               "{}). Name the old data directory or a newer backup",
                               path, hex_number(old.state.applied.value()),
                               hex_number(backup.state.applied.value())));
  }
  return later_data_in(old, path, root);
}

LaterData find_later_data(const std::string& data_dir, const recovery::StoredTree& backup,
                          const std::string& root) {
  const std::string lineage = lineage_of(backup);
  LaterData later;
  std::string unreadable;
  for (const char* suffix : {"/old", ".old"}) {
    const std::string path = without_slash(data_dir) + suffix;
    const auto old = load_old_tree(path);
    if (!old) {
      std::error_code error;
      const bool is_absent =
          std::filesystem::is_empty(path, error) || error == std::errc::no_such_file_or_directory;
      if (!is_absent) unreadable = path + " cannot be read (" + old.error().what + ")";
      continue;
    }
    const bool continues_backup = !lineage.empty() && lineage_of(*old) == lineage &&
                                  old->state.applied >= backup.state.applied;
    later = later_data_in(*old, path, root);
    if (!continues_backup) later = {{}, later.epoch, {}};
    break;
  }
  later.unreadable = unreadable;
  return later;
}

RestoreNote::RestoreNote(const recovery::StoredTree& backup) : first_restore_ms_(wall_ms()) {
  const std::string lineage = lineage_of(backup);
  if (!lineage.empty()) path_ = cache_file("restore", lineage);
  const auto lines = split<std::string>(read_file(path_).value_or(""), '\n');
  int64_t first_ms = 0;
  uint32_t epoch = 0;
  if (lines.size() < 2 || !parse_integer(lines[0], first_ms) || !parse_integer(lines[1], epoch) ||
      first_ms < first_restore_ms_ - kRestoreNoteMs || epoch >= kEpochMax) {
    return;
  }
  first_restore_ms_ = first_ms;
  next_epoch_ = epoch + kElectionsAfterRestore;
}

void RestoreNote::record(uint32_t epoch) const {
  if (path_.empty()) return;
  std::error_code ignored;
  std::filesystem::create_directories(std::filesystem::path(path_).parent_path(), ignored);
  static_cast<void>(write_file(path_, fmt::format("{}\n{}\n", first_restore_ms_, epoch)));
}

}  // namespace topod::ctl
