#include "server/loop/heap_trimmer.h"

#include <gtest/gtest.h>

#include <string>

namespace topod::loop {
namespace {

class HeapTrimmerTest : public testing::Test {
 protected:
  HeapTrimmerTest() { root_ = insert(state::kNoNode, ""); }

  state::NodeSlot insert(state::NodeSlot parent, const std::string& name) {
    state::NodeFields fields;
    fields.id = NodeId(++ids_);
    return tree_.insert(parent, name, std::string_view{}, fields);
  }

  state::Tree tree_;
  state::NodeSlot root_;
  uint64_t ids_ = 0;
  HeapTrimmer trimmer_;
};

TEST_F(HeapTrimmerTest, ActsWheneverMuchHasBeenDeletedHoweverSlowly) {
  constexpr int kZnodes = 400'000;
  for (int i = 0; i < kZnodes; ++i) {
    insert(root_, std::to_string(i));
    ASSERT_FALSE(trimmer_.tick(tree_));
  }
  int times = 0;
  while (tree_.size() > 1) {
    tree_.remove(tree_.first_child(root_));
    if (trimmer_.tick(tree_)) ++times;
  }
  EXPECT_EQ(times, 2);  // 40 MB and the names
  EXPECT_FALSE(trimmer_.tick(tree_));
}

TEST_F(HeapTrimmerTest, CountsDataToo) {
  const std::string data(HeapTrimmer::kBytes, 'x');
  const state::NodeSlot slot = insert(root_, "large");
  tree_.set_data(slot, data);
  EXPECT_FALSE(trimmer_.tick(tree_));
  tree_.set_data(slot, std::string_view{});
  EXPECT_TRUE(trimmer_.tick(tree_));
}

TEST_F(HeapTrimmerTest, ActsWhenManyClientsWithTlsHaveLeft) {
  EXPECT_FALSE(trimmer_.tick(tree_, 1'000));
  EXPECT_FALSE(trimmer_.tick(tree_, 900));
  EXPECT_TRUE(trimmer_.tick(tree_, 100));
  EXPECT_FALSE(trimmer_.tick(tree_, 0));
}

TEST(UncountedMemory, IsTrimmedWhenItGrowsAndSlowlyWhileWritesAreRefused) {
  HeapTrimmer trimmer;
  EXPECT_FALSE(trimmer.is_due_for_uncounted(0, true, 20'000));
  EXPECT_TRUE(trimmer.is_due_for_uncounted(2'000'000, false, 20'000));
  EXPECT_FALSE(trimmer.is_due_for_uncounted(4'000'000, true, 20'999));
  EXPECT_TRUE(trimmer.is_due_for_uncounted(4'000'000, true, 21'000));
  EXPECT_FALSE(trimmer.is_due_for_uncounted(4'000'000, true, 30'999));
  EXPECT_FALSE(trimmer.is_due_for_uncounted(4'000'000, false, 31'000));
  EXPECT_TRUE(trimmer.is_due_for_uncounted(4'000'000, true, 31'000));
}

}  // namespace
}  // namespace topod::loop
