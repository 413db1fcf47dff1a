// Requests that take much longer than others: their answers are long, or they set very many
// watches. `Clients::step` carries them out in turn, so that nobody else has to wait for long.
#pragma once

#include <cstddef>
#include <string_view>

#include "proto/codes.h"
#include "server/state/tree.h"

namespace topod::replica {

// Of an operation and its id.
inline constexpr size_t kRequestHeaderBytes = 8;

// A longer setWatches is carried out in parts. Java's clients send several shorter ones.
inline constexpr size_t kLongSetWatchesBytes = size_t{192} * 1024;
[[nodiscard]] inline bool is_long_set_watches(OpCode op, std::string_view body) {
  return body.size() > kLongSetWatchesBytes &&
         (op == OpCode::kSetWatches || op == OpCode::kSetWatches2);
}

// Whether the answer to a read is likely to be longer than `bytes`, or takes as long.
[[nodiscard]] bool is_long(const state::Tree& tree, OpCode op, std::string_view body, size_t bytes);

}  // namespace topod::replica
