// Lets mutated rows of a snapshot stream pass their hash check.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "storage/tree_schema.h"

namespace topod::storage {

inline std::string with_right_hashes(std::string piece) {
  size_t at = 0;
  while (at + 4 <= piece.size()) {
    const auto key_bytes = static_cast<uint8_t>(piece[at + 1]);
    uint16_t value_bytes = 0;
    std::memcpy(&value_bytes, &piece[at + 2], sizeof value_bytes);
    const size_t value_at = at + 4 + key_bytes;
    if (static_cast<uint8_t>(piece[at]) >= kCountedTables || key_bytes > RowKey::kBytesMax ||
        value_bytes < kHashBytes || value_bytes > kRowBytesMax ||
        value_at + value_bytes > piece.size()) {
      break;
    }
    seal_row(static_cast<Table>(piece[at]), std::string_view(piece).substr(at + 4, key_bytes),
             &piece[value_at], value_bytes);
    at = value_at + value_bytes;
  }
  return piece;
}

}  // namespace topod::storage
