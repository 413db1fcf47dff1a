// Fills half-empty leaf pages of the tree again, so that others come free. LMDB joins neighbours
// only when less than a quarter of each is used: after deletes here and there it holds half of the
// rows in as many pages as before.
//
// One thread, the one that writes the tree.
#pragma once

#include <cstddef>
#include <string>

#include "proto/base/error.h"
#include "storage/lmdb/lmdb.h"
#include "storage/row_writer.h"
#include "storage/tree_schema.h"

namespace topod::storage {

class LeafPacker {
 public:
  // A checkpoint has put or removed so many rows.
  void note_changes(size_t rows) { changed_rows_ += rows; }
  // False: all leaves were looked at, and little has changed since.
  [[nodiscard]] bool is_due(const Totals& totals) const;

  // Looks at the next leaves, 64 at most, and puts their rows into fewer if that frees more than an
  // eighth of them. It takes no more pages than it looks at, and a few above them. Must come before
  // all other changes of the transaction. False: there is nothing to commit.
  Result<bool> pack_next(lmdb::Transaction& transaction, const TableHandles& tables,
                         size_t page_bytes);

 private:
  size_t table_ = 0;
  std::string next_key_;  // empty: the first of the table
  bool at_end_ = false;
  size_t changed_rows_ = 0;  // since the first leaf was looked at
};

}  // namespace topod::storage
