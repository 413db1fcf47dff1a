#include "server/loop/space_budget.h"

#include <gtest/gtest.h>

namespace topod::loop {
namespace {

constexpr size_t kMiB = size_t{1024} * 1024;
constexpr auto kShort = zab::DiskSpace::kReserve;

// A tree of 400 MB, whose reserve is 8 MiB.
storage::StoreSpace with_room(size_t room_mib, bool is_full, size_t expected_mib = 0) {
  return {.is_full = is_full,
          .room_bytes = room_mib * kMiB,
          .expected_bytes = expected_mib * kMiB,
          .pages = {.data = 0, .leaf = 100'000, .branch = 100},
          .page_bytes = 4096};
}

struct SpaceCase {
  const char* name;
  storage::StoreSpace space;
  CheckpointBacklog backlog;
  SpaceBudget expected;
};

TEST(SpaceBudget, DecidesEachCase) {
  const SpaceCase cases[] = {
      {"an idle server with space", with_room(1000, false), {}, {}},
      {"outstanding writes that fit",
       with_room(100, false),
       {.outstanding_requests = 10, .outstanding_bytes = 40 * kMiB},
       {}},
      {"the same writes wait for a commit in progress",
       with_room(100, false, 20),
       {.outstanding_requests = 10, .outstanding_bytes = 40 * kMiB, .is_committing = true},
       {.has_room = false}},
      {"a full disk with room in the file", with_room(20, true), {}, {.is_full = true}},
      {"requests wait until clients are told",
       with_room(15, true),
       {},
       {.disk_space = kShort, .is_full = true, .has_room = false}},
      {"a few deletes use the reserve",
       with_room(15, true),
       {.outstanding_requests = 1, .outstanding_bytes = 3'200, .refuses_writes = true},
       {.disk_space = kShort, .is_full = true}},
      {"deletes take at most half of the room",
       with_room(15, true),
       {.outstanding_requests = 1, .outstanding_bytes = 64'000, .refuses_writes = true},
       {.disk_space = kShort, .is_full = true, .has_room = false}},
      {"writes of other members reach the reserve",
       with_room(20, true),
       {.entries = 10, .bytes = 9 * kMiB, .refuses_writes = true},
       {.disk_space = kShort, .is_full = true, .is_overrun = true}},
      {"no client waits for a refused checkpoint",
       with_room(1, false),
       {.entries = 100'000, .was_refused = true, .refuses_writes = true},
       {.disk_space = kShort}},
      {"no client waits for a mapped write",
       with_room(1, false),
       {.entries = 100'000, .mapped_write_waits = true, .refuses_writes = true},
       {.disk_space = kShort, .is_full = true}},
      {"the store thread reports no space",
       with_room(1000, false),
       {.commit_lacks_space = true},
       {.disk_space = kShort, .has_room = false}},
  };
  for (const SpaceCase& one : cases) {
    EXPECT_EQ(space_budget(one.space, one.backlog), one.expected) << one.name;
  }
}

}  // namespace
}  // namespace topod::loop
