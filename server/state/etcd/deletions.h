// The keys that were deleted last. Of the others the tree knows when they changed, so with this
// list a watch can go on from wherever it was, also at a server that has just started.
//
// It is part of the tree, so every member has the same, and snapshots and backups hold it. The
// children of /zookeeper/deleted are numbered blocks, which only super identities may read, with a
// line for each key:
//
//   ZXID PATH           the zxid in hexadecimal, and the key as a path (names.h)
//   ZXID PATH<tab>ACL   not everybody could read it: its list, in hexadecimal too
//
// The mzxid of a block is that of its last line, and that of the directory says after which entry
// nothing is missing. No watch fires for any of this. A list that a client has changed is none, and
// is begun anew. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "server/state/acl.h"
#include "server/state/etcd/keys.h"
#include "server/state/evaluate.h"
#include "server/state/state.h"

namespace topod::state {

// Of all lines: those of some 100,000 keys.
inline constexpr size_t kDeletionsBytesMax = size_t{8} * 1024 * 1024;

[[nodiscard]] bool lists_deletions(const State& state);
// No deletion after this revision is missing from the list.
[[nodiscard]] Zxid deletions_listed_after(const State& state);
// Does nothing if the list exists, or below feature level 4. From kListRevisionLevel on, `zxid`
// becomes the revision, so that a watch may start at the first revision that a client sees: the
// entry before this one may have deleted keys that are not listed.
void begin_listing_deletions(State& state, Zxid zxid, int64_t time_ms);
// Of the entry that has just been evaluated.
void list_deletions(State& state, int64_t time_ms, const Effects& effects);

struct Deletion {
  Zxid zxid;
  std::string key;
  Acl acl = {};  // who may know of it; empty: everybody
};
struct Deletions {
  Zxid known_after;  // earlier ones, and those of this entry, may be missing
  std::vector<Deletion> found = {};
  size_t read_bytes = 0;
};
// Those of a range from one revision to another, both included, in no order.
[[nodiscard]] Deletions find_deletions(const State& state, const KeyRange& range, Zxid from,
                                       Zxid until);

}  // namespace topod::state
