#include "server/loop/memory_budget.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace topod::loop {
namespace {

using zab::MemorySpace;

constexpr size_t kPercent = 1'000'000;
constexpr size_t kUsableBytes = 100 * kPercent;
constexpr size_t kAnyWatches = SIZE_MAX;

struct MemoryCase {
  const char* name;
  MemoryUse use;
  MemorySpace space;
  size_t watch_bytes;
  MemorySpace before = MemorySpace::kEnough;
  size_t connections = 10;
};

TEST(MemoryBudget, DecidesByTheCountedShare) {
  const MemoryCase cases[] = {
      {"empty", {}, MemorySpace::kEnough, kAnyWatches},
      {"below the limit", {.znodes = 80 * kPercent - 1}, MemorySpace::kEnough, kAnyWatches},
      {"at the limit", {.znodes = 80 * kPercent}, MemorySpace::kReserve, 1'024},
      {"all kinds count",
       {10 * kPercent, 10 * kPercent, 10 * kPercent, 10 * kPercent, 10 * kPercent, 10 * kPercent,
        10 * kPercent, 10 * kPercent},
       MemorySpace::kReserve,
       1'024},
      {"not enough was deleted",
       {.znodes = 75 * kPercent},
       MemorySpace::kReserve,
       1'024,
       MemorySpace::kReserve},
      {"enough was deleted",
       {.znodes = 75 * kPercent - 1},
       MemorySpace::kEnough,
       kAnyWatches,
       MemorySpace::kNone},
      {"leases have used the reserve",
       {.znodes = 74 * kPercent, .sessions = 10 * kPercent},
       MemorySpace::kSessionsOnly,
       0},
      {"sessions have used the rest",
       {.znodes = 80 * kPercent, .sessions = 2 * kPercent, .connections = 3 * kPercent},
       MemorySpace::kNoSessions,
       0},
      {"some sessions have ended",
       {.znodes = 70 * kPercent, .sessions = 14 * kPercent - 1},
       MemorySpace::kSessionsOnly,
       0,
       MemorySpace::kNone},
      {"a cap below the data locks nobody out",
       {.znodes = 300 * kPercent},
       MemorySpace::kSessionsOnly,
       0},
      {"few connections share the watches",
       {.watches = 20 * kPercent},
       MemorySpace::kEnough,
       20 * kPercent / 100},
      {"many connections share the watches",
       {.watches = 20 * kPercent},
       MemorySpace::kEnough,
       20 * kPercent / 1'000,
       MemorySpace::kEnough,
       1'000},
      {"watches alone never stop the writers", {.watches = 30 * kPercent}, MemorySpace::kEnough, 0},
  };
  for (const MemoryCase& one : cases) {
    const auto allowance =
        memory_budget(kUsableBytes, one.use, one.connections, one.before).allowance;
    EXPECT_EQ(allowance.space, one.space) << one.name;
    EXPECT_EQ(allowance.watch_bytes, one.watch_bytes) << one.name;
  }
}

TEST(MemoryBudget, GivesCheckpointsAndDeletesWhatIsFreeAndNeverNothing) {
  const auto budget = [](size_t znodes) {
    return memory_budget(kUsableBytes, {.znodes = znodes}, 1, MemorySpace::kEnough);
  };
  EXPECT_EQ(budget(40 * kPercent).allowance.scratch_bytes, 60 * kPercent);
  EXPECT_EQ(budget(40 * kPercent).checkpoint_bytes, 20 * kPercent);
  EXPECT_EQ(budget(300 * kPercent).allowance.scratch_bytes, 5 * kPercent);
  EXPECT_EQ(budget(300 * kPercent).checkpoint_bytes, 5 * kPercent);
}

TEST(MemoryBudget, FollowsResidentMemoryThatTheCountDoesNotExplain) {
  MemorySpace space = MemorySpace::kEnough;
  const auto space_at = [&](size_t resident_percent, MemoryUse use = {.znodes = kPercent}) {
    use.set_resident((size_t{32} << 20) + resident_percent * kPercent, kUsableBytes);
    return space = memory_budget(kUsableBytes, use, 1, space).allowance.space;
  };
  EXPECT_EQ(space_at(89), MemorySpace::kEnough);
  EXPECT_EQ(space_at(90), MemorySpace::kReserve);
  EXPECT_EQ(space_at(94), MemorySpace::kSessionsOnly);
  EXPECT_EQ(space_at(98), MemorySpace::kDeletesOnly);
  EXPECT_EQ(space_at(98, {.sessions = 5 * kPercent}), MemorySpace::kNone);
  EXPECT_EQ(space_at(89), MemorySpace::kReserve);
  EXPECT_EQ(space_at(88), MemorySpace::kEnough);
  // Deletes end the refusals even if the allocator returns nothing to the system.
  EXPECT_EQ(space_at(80, {.znodes = 80 * kPercent}), MemorySpace::kReserve);
  EXPECT_EQ(space_at(88, {.znodes = 74 * kPercent}), MemorySpace::kEnough);
}

TEST(MemoryBudget, ShrinksCheckpointsAsResidentMemoryNearsTheLimit) {
  const auto bytes = [](size_t resident) {
    return memory_budget(kUsableBytes, {.resident = resident}, 1, MemorySpace::kEnough)
        .checkpoint_bytes;
  };
  EXPECT_EQ(bytes(60 * kPercent), 5 * kPercent);
  EXPECT_EQ(bytes(90 * kPercent), 2 * kPercent);
}

TEST(MemoryBudget, AllowsEverythingWithoutACap) {
  EXPECT_EQ(memory_budget(0, {.znodes = SIZE_MAX / 2}, 1, MemorySpace::kNone), MemoryBudget{});
}

}  // namespace
}  // namespace topod::loop
