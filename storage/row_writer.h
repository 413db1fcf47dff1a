// Puts rows into a write transaction: adds their hashes, cuts long ones into chunks, and keeps the
// totals (tree_schema.h) that the loader will compare. One thread, for one transaction, which the
// caller commits.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/error.h"
#include "storage/checkpoint.h"
#include "storage/lmdb/lmdb.h"
#include "storage/tree_schema.h"

namespace topod::storage {

using TableHandles = std::array<MDB_dbi, kTableCount>;

[[nodiscard]] Result<TableHandles> open_tables(lmdb::Transaction& transaction, bool create);

class RowWriter {
 public:
  // `totals`: those of the transaction's beginning.
  RowWriter(lmdb::Transaction& transaction, const TableHandles& tables, const Totals& totals)
      : transaction_(transaction), tables_(tables), totals_(totals) {}

  Result<> write(const Checkpoint& checkpoint);
  // To be called last: writes the checkpoint and the totals.
  Result<> finish(const CheckpointMeta& meta);
  [[nodiscard]] const Totals& totals() const { return totals_; }

 private:
  Result<> write_node(NodeId id, const Checkpoint::Image& image);
  Result<> write_acl(AclId id, const Checkpoint::Image& image);
  Result<> write_fixed(Table table, const RowKey& key, const Checkpoint::Image& image);
  Result<> put(Table table, std::string_view key, std::string_view header,
               std::string_view content);
  // `before`: the existing row.
  Result<> replace(Table table, std::string_view key, std::string_view header,
                   std::string_view content, std::string_view before);
  Result<> erase(Table table, std::string_view key);
  // The row as it is, empty if there is none. A damaged one is an error (MDB_CORRUPTED): with its
  // replacement the evidence would be gone and the totals wrong.
  Result<std::string_view> existing(Table table, std::string_view key);
  Result<> find_last_keys();
  [[nodiscard]] MDB_dbi handle(Table table) const { return tables_[static_cast<size_t>(table)]; }

  lmdb::Transaction& transaction_;
  const TableHandles& tables_;
  Totals totals_;
  // Greatest key of each table so far: greater ones are new and can be appended.
  std::array<std::string, kCountedTables> last_keys_;
};

}  // namespace topod::storage
