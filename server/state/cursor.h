// A position in a table that is listed one piece per turn. The table may change between two pieces,
// so a listing does not show one instant. A plain value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

namespace topod::state {

// A piece ends after this many rows, or after the row that reaches this many bytes.
inline constexpr size_t kPieceRows = 1'000;
inline constexpr size_t kPieceBytes = size_t{256} * 1024;

struct Cursor {
  std::optional<int64_t> last;  // the key of the last row; nothing before the first one
  size_t visited = 0;           // rows that the last piece has looked at, listed or not
  bool is_at_end = false;
};

}  // namespace topod::state
