#include "tools/zookeeper/stored_copy.h"

#include <utility>

#include "proto/limits.h"
#include "server/recovery/state_rows.h"
#include "server/recovery/stored_tree.h"
#include "storage/backup.h"
#include "storage/checkpoint.h"
#include "storage/store.h"

namespace topod::zookeeper {

namespace {

class PieceWriter {
 public:
  PieceWriter(storage::Store& store, const storage::CheckpointMeta& meta)
      : store_(store), meta_(meta) {}

  // What is to be written next.
  [[nodiscard]] storage::Checkpoint& piece() { return piece_; }

  // Once it is long enough.
  Result<> write_full() {
    const bool is_full = piece_.entries() >= limits::kCheckpointMaxEntries ||
                         piece_.bytes() >= limits::kCheckpointMaxBytes;
    return is_full ? write() : Result<>();
  }
  Result<> write() { return store_.commit(std::exchange(piece_, {}), meta_); }

 private:
  storage::Store& store_;
  const storage::CheckpointMeta& meta_;
  storage::Checkpoint piece_;
};

}  // namespace

Result<> write_state(const state::State& state, const std::string& folder) {
  const auto meta = recovery::checkpoint_meta(state, {}, {}, {});
  auto store = TRY(storage::Store::create(folder, {.map_bytes = storage::kToolMapBytes}, {}, meta));
  PieceWriter writer(store, meta);
  Result<> written;
  state.acls.for_each([&](AclId id, const state::Acl& acl) {
    const std::string bytes = state::serialize_acl(acl);
    writer.piece().put_acl({id, bytes});
    if (written) written = writer.write_full();
  });
  TRY(std::move(written));
  for (const auto& [id, session] : state.sessions) {
    writer.piece().put_session(recovery::row_of(session));
    TRY(writer.write_full());
  }
  // In the order of their ids each page is written once.
  for (uint64_t id = 1; id < state.tree.next_node_id(); ++id) {
    const state::NodeSlot slot = state.tree.by_id(NodeId(id));
    if (slot == state::kNoNode) continue;
    writer.piece().put_node(recovery::row_of(state.tree, slot));
    TRY(writer.write_full());
  }
  return writer.write();
}

}  // namespace topod::zookeeper
