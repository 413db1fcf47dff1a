// Rewrites a stored tree without its empty space, which LMDB never returns to the disk.
//
// The rows are copied into a new file, which then takes the place of the old one by a rename. A
// crash or a full disk leaves one of the two, and both hold the same checkpoint. Only the thread
// that commits may compact.
#pragma once

#include <cstddef>
#include <functional>

#include "proto/base/error.h"
#include "storage/store.h"

namespace topod::storage {

// True if a copy would take clearly less than half of the used pages. Updates that keep the size of
// the values never lead to that.
[[nodiscard]] bool is_mostly_free(const Store& store);
// True if a compaction would shorten the file noticeably.
[[nodiscard]] bool is_worth_compacting(const Store& store);
// Returns the free space that a compaction needs: for the copy, and for the log meanwhile.
[[nodiscard]] size_t bytes_to_compact(const Store& store);
[[nodiscard]] bool has_space_to_compact(const Store& store);

// Returns the size of the pages that were dropped. After an error, and if it is cancelled, the
// store is used as before. `is_cancelled` is called before each piece is copied.
Result<size_t> compact(Store& store, const std::function<bool()>& is_cancelled = {});

}  // namespace topod::storage
