// Reads and checks a stored tree at start: every row, hash, the order, the chunks, the totals. If
// no fault is found, it is exactly what the last checkpoint wrote.
//
// The folder is opened read-only and nothing is changed in it; the caller's lock on the data
// directory keeps everybody else away. The visitor is called on the calling thread, while another
// one reads and checks the znodes that come next.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "proto/base/error.h"
#include "storage/tree_schema.h"

namespace topod::storage {

// Receives the rows: access control lists first, then znodes in order of their ids (so a parent
// comes before its children), then sessions, then members. Views die with the call. False ends
// the loading: the row makes no sense, and `why` says so.
class LoadVisitor {
 public:
  virtual ~LoadVisitor() = default;
  // How many znodes will come, before the first of them.
  virtual void expect_nodes(uint64_t /*count*/) {}
  virtual bool acl(const AclRow& /*row*/, std::string& /*why*/) { return true; }
  virtual bool node(const NodeRow& /*row*/, std::string& /*why*/) { return true; }
  virtual bool session(const SessionRow& /*row*/, std::string& /*why*/) { return true; }
  virtual bool member(const MemberRow& /*row*/, std::string& /*why*/) { return true; }
};

struct Loaded {
  CheckpointMeta meta;
  Totals totals;
  uint64_t acls = 0;
  uint64_t nodes = 0;
  uint64_t sessions = 0;
  uint64_t members = 0;
  uint64_t bytes = 0;  // of all rows
};

// kMissing: no tree there. kNewerVersion: of a newer topod. kDamaged: what and where.
[[nodiscard]] Result<Loaded> load_tree(const std::string& tree_dir, LoadVisitor& visitor);

// The values of a tree's two meta rows, and the pieces of its snapshot stream.
struct StreamedTree {
  std::string checkpoint;
  std::string totals;
  using Pieces = std::function<Result<std::optional<std::string_view>>()>;  // nothing at the end
  Pieces next_piece;
  // Returns the same pieces again, from the first.
  std::function<Result<Pieces>()> reopen;
};
// The same checks and errors. `where` names the tree in them. The stream is never held in memory.
// Without a visitor, only the hash of each row and the totals are checked.
[[nodiscard]] Result<Loaded> load_streamed_tree(const StreamedTree& tree, const std::string& where,
                                                LoadVisitor* visitor);

// Receives what is left of a damaged tree: access control lists, sessions, members, then znodes in
// order of their ids. What the functions of LoadVisitor return is ignored.
class SalvageVisitor : public LoadVisitor {
 public:
  virtual void begin(const CheckpointMeta& /*meta*/) {}
  // In its place among the others. `parent` and `name` are what the row seems to say: 0 and empty
  // if it says nothing, and not to be relied on.
  virtual void lost_node(NodeId id, NodeId parent, std::string_view name) = 0;
};

// Reads the rows whose own hashes are right. Rows may be missing or outdated all the same, so a
// parent may be missing. kDamaged: the pages or the checkpoint's own row cannot be used, and
// nothing can be saved.
[[nodiscard]] Result<CheckpointMeta> salvage_tree(const std::string& tree_dir,
                                                  SalvageVisitor& visitor);

// Only the meta row of the last checkpoint; the tables are not read.
[[nodiscard]] Result<CheckpointMeta> read_checkpoint(const std::string& tree_dir);

}  // namespace topod::storage
