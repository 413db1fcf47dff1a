#include "server/recovery/stored_tree.h"

#include <algorithm>
#include <vector>

#include "server/recovery/state_rows.h"
#include "server/system/logging.h"
#include "storage/archive_format.h"
#include "storage/loader.h"
#include "storage/wal/log_recovery.h"

namespace topod::recovery {

namespace {

// Rows into the state, in the loader's order.
class StateLoader final : public storage::LoadVisitor {
 public:
  explicit StateLoader(state::State& state) : state_(state) {}
  void expect_nodes(uint64_t count) override { state_.tree.reserve(count); }
  bool acl(const storage::AclRow& row, std::string& why) override {
    return load_row(state_, row, why);
  }
  bool node(const storage::NodeRow& row, std::string& why) override {
    return load_row(state_, row, why, state::Rows::kSummed);
  }
  bool session(const storage::SessionRow& row, std::string&) override {
    load_row(state_, row);
    return true;
  }
  bool member(const storage::MemberRow& row, std::string&) override {
    load_row(state_, row);
    return true;
  }

 private:
  state::State& state_;
};

}  // namespace

storage::Checkpoint whole_checkpoint(const state::State& state) {
  storage::Checkpoint checkpoint;
  std::vector<state::NodeSlot> todo = {state.tree.root()};
  while (!todo.empty()) {
    const state::NodeSlot slot = todo.back();
    todo.pop_back();
    state.work.add(1);
    checkpoint.put_node(row_of(state.tree, slot));
    for (state::NodeSlot child = state.tree.first_child(slot); child != state::kNoNode;
         child = state.tree.next_sibling(child)) {
      todo.push_back(child);
    }
  }
  state.acls.for_each([&](AclId id, const state::Acl& acl) {
    const std::string bytes = state::serialize_acl(acl);
    checkpoint.put_acl({id, bytes});
  });
  for (const auto& [id, session] : state.sessions) checkpoint.put_session(row_of(session));
  for (const auto& [id, member] : state.members) checkpoint.put_member(row_of(member));
  return checkpoint;
}

std::string too_new(const std::string& what, uint32_t needed, uint32_t present) {
  std::string why = what + " was written by a newer topod (feature level " +
                    std::to_string(needed) + ", this one is limited to " + std::to_string(present) +
                    ")";
  if (needed <= state::kFeatureLevel) {
    why += ", or by one with a higher limit: set featureLevelMax=" + std::to_string(needed);
  }
  return why;
}

namespace {

// Completes a tree whose rows have been loaded.
Result<StoredTree> verified_tree(StoredTree tree, const std::string& path, uint32_t feature_level) {
  const storage::CheckpointMeta& meta = tree.meta;
  if (meta.feature_level > feature_level) {
    return failure(too_new(path, meta.feature_level, feature_level));
  }
  std::string why;
  if (!tree.state.finish_loading(meta.zxid, meta.next_node_id, meta.acl_counter, meta.feature_level,
                                 why)) {
    return damaged(path + ": " + why);
  }
  if (tree.state.digest != state::Digest(meta.digest_low, meta.digest_high)) {
    return damaged(path + ": the rows do not add up to the digest of their checkpoint at zxid " +
                   system::hex(meta.zxid.value()));
  }
  return tree;
}

}  // namespace

Result<StoredTree> load_stored_tree(const std::string& path, uint32_t feature_level) {
  StoredTree tree;
  StateLoader loader(tree.state);
  const auto loaded = TRY(storage::load_tree(path, loader));
  tree.meta = loaded.meta;
  return verified_tree(std::move(tree), path, feature_level);
}

Result<StoredTree> load_base_tree(const std::string& path, storage::FileSystem& files,
                                  int64_t* time_ms) {
  StoredTree tree;
  StateLoader loader(tree.state);
  const auto loaded = TRY(storage::load_base(files, path, loader));
  tree.meta = loaded.tree.meta;
  if (time_ms != nullptr) *time_ms = loaded.time_ms;
  return verified_tree(std::move(tree), path, state::kFeatureLevel);
}

Result<std::optional<uint64_t>> current_generation(const storage::DataDir& dir,
                                                   storage::FileSystem& log_files,
                                                   const std::string& log_dir) {
  const auto generations = TRY(dir.generations());
  if (generations.empty()) return std::nullopt;
  if (generations.size() == 1) return generations.front();
  const storage::LogIdentity identity{dir.identity().instance, dir.identity().server};
  const auto scan = TRY(storage::scan_log(log_files, log_dir, identity, std::nullopt));
  const auto& installed = scan.contents.snapshot();
  if (installed &&
      std::binary_search(generations.begin(), generations.end(), installed->generation)) {
    return installed->generation;
  }
  // A received tree that was not installed has no place in the log yet.
  for (auto it = generations.rbegin(); it != generations.rend(); ++it) {
    const auto meta = storage::read_checkpoint(dir.tree_path(*it));
    if (meta && meta->log_segment > 0) return *it;
  }
  return generations.front();
}

Result<> check_follows(const storage::LogRecordView& record, Zxid last) {
  const auto predecessor = static_cast<int64_t>(record.number);
  if (Zxid(predecessor) == last) return {};
  return damaged("the transaction log continues at zxid " + system::hex(record.zxid.value()) +
                 " after " + system::hex(predecessor) + ", but the data before it ends at " +
                 system::hex(last.value()) + ". Restore both from the same backup");
}

Result<> remove_unfinished(storage::FileSystem& files, const std::string& fresh) {
  for (const std::string& rest : {fresh, fresh + std::string(storage::kUnfinishedSuffix)}) {
    const auto exists = TRY(files.exists(rest));
    if (!exists) continue;
    TRY(storage::remove_folder(files, rest));
  }
  return {};
}

Result<storage::Store> create_stored_tree(const std::string& path,
                                          const storage::Store::Options& options,
                                          const state::State& state,
                                          const storage::CheckpointMeta& meta) {
  return storage::Store::create(path, options, whole_checkpoint(state), meta);
}

namespace {

Result<ReplacedStore> replace_tree(const std::string& data_dir, const std::string& tree,
                                   const std::string& fresh, const storage::Store::Options& options,
                                   const storage::Checkpoint& rows,
                                   const storage::CheckpointMeta& meta) {
  storage::FileSystem& files = *options.files;
  {
    // Closed at once: one process may not hold it open twice.
    TRY(storage::Store::create(fresh, options, rows, meta));
  }
  const auto aside = TRY(storage::make_damaged_folder(files, data_dir));
  const std::string kept = aside + tree.substr(data_dir.size());
  if (auto done = files.rename(fresh, kept); !done) {
    static_cast<void>(files.remove(aside));
    return tl::unexpected(done.error());
  }
  TRY(storage::exchange(kept, tree));
  for (const std::string& changed : {aside, data_dir}) TRY(files.sync_dir(changed));
  auto store = TRY(storage::Store::open(tree, options));
  return ReplacedStore{std::move(store), aside};
}

}  // namespace

Result<ReplacedStore> replace_damaged_tree(const std::string& data_dir, uint64_t generation,
                                           const storage::Store::Options& options,
                                           const storage::Checkpoint& rows,
                                           const storage::CheckpointMeta& meta) {
  const std::string tree = storage::tree_path(data_dir, generation);
  // The next start removes what has this suffix.
  const std::string fresh = tree + std::string(storage::kUnfinishedSuffix);
  TRY(remove_unfinished(*options.files, fresh));
  auto replaced = replace_tree(data_dir, tree, fresh, options, rows, meta);
  // It may have filled the disk. What cannot be removed now is removed by the next attempt.
  if (!replaced) static_cast<void>(remove_unfinished(*options.files, fresh));
  return replaced;
}

Result<> put_aside_diverged_tree(const std::string& data_dir, uint64_t generation) {
  const auto aside = TRY(storage::set_aside(storage::posix_file_system(), data_dir,
                                            "tree." + std::to_string(generation)));
  system::log_warn(
      "store", "the database that diverged from the ensemble was kept; inspect it, then remove it",
      {{"kept", aside}});
  return {};
}

storage::CheckpointMeta checkpoint_meta(const state::State& state, const zab::Promises& promises,
                                        const storage::DirectoryIdentity& identity,
                                        storage::LogPosition position) {
  storage::CheckpointMeta meta;
  meta.feature_level = state.feature_level;
  meta.server = identity.server;
  meta.ensemble = EnsembleId(promises.founding.ensemble());
  meta.acl_counter = state.acls.counter();
  meta.zxid = state.applied;
  meta.accepted_epoch = promises.accepted_epoch;
  meta.current_epoch = promises.current_epoch;
  meta.log_segment = position.segment;
  meta.log_offset_bytes = position.offset;
  meta.digest_low = state.digest.low();
  meta.digest_high = state.digest.high();
  meta.znode_count = state.tree.size();
  meta.data_bytes = state.tree.data_bytes();
  meta.next_node_id = state.tree.next_node_id();
  return meta;
}

}  // namespace topod::recovery
