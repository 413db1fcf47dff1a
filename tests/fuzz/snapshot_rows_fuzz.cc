// The rows of a snapshot as they come from another server: whatever the bytes are, they are
// refused or understood without reading beyond them. What is understood are the same bytes again.
//
// Input: a piece as in storage/snapshot_stream.h; it is read as it is, and once more with the
// right hash in each row.
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "storage/snapshot_stream.h"
#include "tests/fuzz/sealed_rows.h"
#include "tests/fuzz/target.h"

namespace topod::storage::snapshot_rows_fuzz {

// Returns the number of bytes that were understood.
size_t read_rows(std::string_view piece) {
  StreamedRows rows(piece);
  size_t at = 0;
  while (const auto row = rows.next()) {
    CHECK(row_is_intact(row->table, row->key, row->value));
    CHECK(static_cast<size_t>(row->table) == static_cast<uint8_t>(piece[at]));
    CHECK(row->key == piece.substr(at + 4, row->key.size()));
    at += 4 + row->key.size() + row->value.size();
    CHECK(at <= piece.size());
  }
  CHECK(rows.malformed() == (at < piece.size()));
  return at;
}

void test_input(const uint8_t* data, size_t size) {
  const std::string piece(reinterpret_cast<const char*>(data), size);
  read_rows(piece);
  const std::string sealed = with_right_hashes(piece);
  const size_t understood = read_rows(sealed);
  CHECK(understood <= sealed.size());
}

const fuzz::Target kTarget("snapshot_rows_fuzz", test_input);

}  // namespace topod::storage::snapshot_rows_fuzz
