// The index of a large directory, against a sorted set.
#include "server/state/child_index.h"

#include <gtest/gtest.h>

#include <random>
#include <set>
#include <string>
#include <vector>

#include "proto/jute.h"
#include "server/state/tree.h"

namespace topod::state {
namespace {

std::string random_name(std::mt19937& random) {
  std::string name(random() % 50 == 0 ? 3'000 : 0, 'a');
  for (size_t left = 1 + random() % 4; left > 0; --left) name += "a-b\xc3"[random() % 4];
  return name;
}

std::string listing_of(const std::set<std::string>& names) {
  std::string bytes;
  for (const std::string& name : names) JuteWriter(bytes).write_string(name);
  return bytes;
}

std::string listing_of(const ChildIndex::Blocks& blocks) {
  std::string bytes;
  for (const auto& [key, block] : blocks) bytes += *block;
  return bytes;
}

TEST(ChildIndex, EqualsASortedSetAndNeverChangesASharedBlock) {
  for (const uint32_t block_bytes : {1U, 16U, 100U, 2'048U}) {
    SCOPED_TRACE(block_bytes);  // also the seed
    std::mt19937 random(block_bytes);
    ChildIndex index(block_bytes);
    std::set<std::string> model;
    ChildIndex::Blocks shared;
    std::string shared_listing;
    for (int step = 0; step < 4'000; ++step) {
      const std::string name = random_name(random);
      const bool grows = step / 1'000 % 2 == 0;
      if (model.erase(name) == 1) {
        index.remove(name);
      } else if (grows) {
        model.insert(name);
        index.insert(name);
      }
      if (step % 20 != 0) continue;
      ASSERT_EQ(listing_of(shared), shared_listing);
      shared = index.blocks();
      shared_listing = listing_of(model);
      ASSERT_EQ(listing_of(shared), shared_listing);
      ASSERT_EQ(index.encoded_bytes(), shared_listing.size());
      std::vector<std::string_view> names;
      for (std::string_view from = name; !from.empty();) from = index.names_from(from, names);
      ASSERT_EQ(names, std::vector<std::string_view>(model.lower_bound(name), model.end()));
    }
    for (const std::string& name : model) index.remove(name);
    EXPECT_EQ(index.blocks().size(), 1U);
    EXPECT_LT(index.memory_bytes(), 10'000U);
  }
}

TEST(ChildIndex, TakesAtMost27BytesForANameOf15) {
  constexpr uint64_t kNames = 20'000;
  for (const uint64_t stride : {uint64_t{1}, uint64_t{7'919}}) {
    ChildIndex index(IndexOptions().block_bytes);
    for (uint64_t i = 0; i < kNames; ++i) {
      index.insert("node-" + std::to_string(1'000'000'000 + i * stride % kNames));
    }
    EXPECT_LE(index.memory_bytes(), 27 * kNames) << stride;
  }
}

class IndexedTree : public testing::Test {
 protected:
  NodeSlot add(NodeSlot parent, std::string_view name) {
    NodeFields fields;
    fields.id = NodeId(++last_id_);
    return tree_.insert(parent, name, "", fields);
  }

  Tree tree_;
  uint64_t last_id_ = 0;
  NodeSlot root_ = add(kNoNode, "");
};

TEST_F(IndexedTree, ADirectoryHasAnIndexWhileItIsLarge) {
  const uint32_t threshold = IndexOptions().min_children;
  for (uint32_t i = 0; i < threshold; ++i) {
    ASSERT_EQ(tree_.index(root_), nullptr);
    add(root_, std::to_string(i));
  }
  while (tree_.child_count(root_) >= threshold / 2) {
    ASSERT_NE(tree_.index(root_), nullptr);
    tree_.remove(tree_.first_child(root_));
  }
  EXPECT_EQ(tree_.index(root_), nullptr);
  add(root_, std::string(1'025, 'x'));
  EXPECT_NE(tree_.index(root_), nullptr) << "a long name";
}

TEST_F(IndexedTree, ItsMemoryIncludesTheIndices) {
  for (int i = 0; i < 100; ++i) add(root_, std::to_string(i));
  const size_t without = tree_.memory_bytes();
  tree_.set_index_options({.min_children = 2, .block_bytes = 16});
  add(root_, "10a");
  tree_.remove(tree_.child(root_, "55"));
  EXPECT_EQ(tree_.memory_bytes(), without + tree_.index(root_)->memory_bytes());
}

TEST_F(IndexedTree, ARemovedZnodeHandsOverItsContentWithoutACopy) {
  const NodeSlot slot = add(root_, "a");
  const std::string data(100'000, 'x');
  tree_.set_data(slot, data);
  const char* const stored = tree_.data(slot).value_or("").data();
  const size_t before = tree_.memory_bytes();
  {
    const NodeContent content = tree_.remove(slot);
    EXPECT_EQ(content.name(), "a");
    EXPECT_EQ(content.data(), data);
    EXPECT_EQ(static_cast<const void*>(content.data().value_or("").data()), stored);
  }
  EXPECT_LE(tree_.memory_bytes(), before - data.size());
}

}  // namespace
}  // namespace topod::state
