#include "server/record/sketch.h"

#include <algorithm>
#include <random>

#include <gmock/gmock.h>

namespace topod::record {
namespace {

constexpr int kCrowd = 20'000;

TEST(Sketch, AHundredNamesAreCountedExactly) {
  Sketch sketch;
  for (int round = 0; round < 3; ++round) {
    for (uint64_t name = 1; name <= Sketch::kCounters; ++name)
      sketch.add(std::to_string(name), name);
  }
  EXPECT_EQ(sketch.find("1")->told, 3U);
  ASSERT_EQ(sketch.first(2).size(), 2U);
  EXPECT_EQ(sketch.first(2)[0]->told, 300U);
  EXPECT_EQ(sketch.first(2)[1]->name, "99");
  EXPECT_EQ(sketch.find("nobody"), nullptr);
}

TEST(Sketch, NobodyOfACrowdThatDoesTheSameIsAccused) {
  Sketch sketch;
  for (int name = 0; name < kCrowd; ++name) sketch.add(std::to_string(name), 7);
  EXPECT_EQ(sketch.total(), 7U * kCrowd);
  EXPECT_EQ(sketch.first(1)[0]->told, 7U);
}

TEST(Sketch, OneWithAFiftiethIsFirstInAnyOrderAndAtMostAHundredthOff) {
  constexpr uint64_t kOwn = kCrowd / 49;
  std::vector<std::string> names(kOwn, "busy");
  for (int name = 0; name < kCrowd; ++name) names.push_back(std::to_string(name));
  for (unsigned seed = 0; seed < 12; ++seed) {
    if (seed == 1) std::ranges::reverse(names);
    if (seed > 1) std::ranges::shuffle(names, std::mt19937(seed));
    Sketch sketch;
    for (const std::string& name : names) sketch.add(name, 1);
    const Sketch::Counter& first = *sketch.first(1)[0];
    EXPECT_EQ(first.name, "busy") << "seed " << seed;
    EXPECT_LE(first.told, kOwn) << "seed " << seed;
    EXPECT_GE(first.told, kOwn - sketch.total() / 100) << "seed " << seed;
  }
}

TEST(Sketch, TheSumOfTwoHasTheTotalOfBoth) {
  Sketch sum;
  for (int part = 0; part < 2; ++part) {
    Sketch sketch;
    sketch.add("busy", 1'000);
    for (int name = 0; name < 500; ++name) sketch.add(std::to_string(name), 1);
    sum += sketch;
  }
  EXPECT_EQ(sum.total(), 3'000U);
  EXPECT_EQ(sum.find("busy")->told, 2'000U);
}

TEST(Sketch, TheTagIsThatOfMostOfTheWeight) {
  Sketch sketch;
  for (const auto& [weight, tag] : {std::pair{3U, 1}, {10U, 2}, {4U, 3}, {1U, 1}}) {
    sketch.add("one", weight, tag);
  }
  EXPECT_EQ(sketch.find("one")->tag, 2);
}

}  // namespace
}  // namespace topod::record
