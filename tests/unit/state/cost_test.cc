// What the state costs: memory is counted, and allocations instead of time. A program of its own,
// since it replaces the operator new.
#include <gtest/gtest.h>

#include <malloc.h>

#include <cstdlib>
#include <new>
#include <string>
#include <vector>

#include "server/state/quota.h"
#include "tests/unit/state/state_driver.h"

namespace {
uint64_t allocations = 0;
size_t allocated_bytes = 0;  // and not yet freed
}  // namespace

void* operator new(size_t bytes) {
  ++allocations;
  void* const memory = std::malloc(bytes);
  if (memory == nullptr) std::abort();
  allocated_bytes += malloc_usable_size(memory);
  return memory;
}
void operator delete(void* memory) noexcept {
  allocated_bytes -= malloc_usable_size(memory);
  std::free(memory);
}
void operator delete(void* memory, size_t) noexcept { operator delete(memory); }

namespace topod::state {
namespace {

TEST(TreeCost, MemoryIsGivenBackWhenZnodesAreDeleted) {
  constexpr uint64_t kZnodes = 100'000;
  Tree tree;
  const auto insert = [&](NodeSlot parent, uint64_t id) {
    NodeFields fields;
    fields.id = NodeId(id);
    return tree.insert(parent, parent == kNoNode ? "" : std::to_string(id), std::nullopt, fields);
  };
  const NodeSlot root = insert(kNoNode, 1);
  const size_t before = allocated_bytes;
  for (int round = 0; round < 2; ++round) {
    for (uint64_t id = 2; id <= kZnodes; ++id) insert(root, id);
    EXPECT_GT(allocated_bytes, before + 80 * kZnodes);
    for (uint64_t id = 2; id <= kZnodes; ++id) {
      ASSERT_EQ(tree.child(root, std::to_string(id)), tree.by_id(NodeId(id)));
      tree.remove(tree.by_id(NodeId(id)));
    }
    EXPECT_EQ(tree.size(), 1u);
    EXPECT_LT(allocated_bytes, before + kZnodes);
  }
}

class QuotaCost : public testing::Test, protected StateDriver {
 protected:
  // Allocations that the creation of the limits node alone takes.
  uint64_t add_quota(const std::string& name) {
    const std::string directory = "/zookeeper/quota/" + name;
    EXPECT_EQ(write(create("/" + name)), ErrorCode::kOk);
    EXPECT_EQ(write(create(directory)), ErrorCode::kOk);
    const uint64_t before = allocations;
    EXPECT_EQ(write(create(directory + "/zookeeper_limits", "count=5")), ErrorCode::kOk);
    return allocations - before;
  }
  uint64_t rebuild() {
    Quotas rebuilt;
    const uint64_t before = allocations;
    rebuilt.rebuild(state.tree);
    EXPECT_EQ(rebuilt, state.quotas);
    return allocations - before;
  }
  void add_quotas(int from, int to) {
    for (int i = from; i < to; ++i) add_quota("t" + std::to_string(i));
  }
};

TEST_F(QuotaCost, ANewQuotaDoesNotLookAtTheOthers) {
  const uint64_t first = add_quota("first");
  add_quotas(0, 500);
  EXPECT_LT(add_quota("last"), first + 100);
}

// To measure the usage takes an allocation for each quota further down, which shows how often that
// is done.
TEST_F(QuotaCost, AQuotaThatComesAndGoesIsMeasuredOnce) {
  constexpr uint64_t kInner = 1'000;
  constexpr uint64_t kRounds = 100;
  add_quota("q");
  for (uint64_t i = 0; i < kInner; ++i) add_quota("q/" + std::to_string(i));
  const std::string limits = "/zookeeper/quota/q/zookeeper_limits";
  std::vector<Request> operations;
  for (uint64_t i = 0; i < kRounds; ++i) {
    operations.push_back(remove(limits));
    operations.push_back(create(limits));
  }
  const auto cost_of = [&](const Request& request) {
    const uint64_t before = allocations;
    EXPECT_EQ(write(request), ErrorCode::kOk);
    return allocations - before;
  };
  EXPECT_LT(cost_of(multi(operations)), kRounds * kInner / 2);
  operations.push_back(check("/", 99));
  EXPECT_LT(cost_of(multi(operations)), kRounds * kInner / 2);
}

TEST_F(QuotaCost, AQuotaOnANewZnodeDoesNotLookAtQuotasWithoutOne) {
  const uint64_t first = add_quota("first");
  EXPECT_EQ(write(create("/zookeeper/quota/q")), ErrorCode::kOk);
  for (int i = 0; i < 1'000; ++i) {
    const std::string directory = "/zookeeper/quota/q/" + std::to_string(i);
    EXPECT_EQ(write(multi({create(directory), create(directory + "/zookeeper_limits")})),
              ErrorCode::kOk);
  }
  EXPECT_EQ(write(create("/q")), ErrorCode::kOk);
  const uint64_t before = allocations;
  EXPECT_EQ(write(create("/zookeeper/quota/q/zookeeper_limits")), ErrorCode::kOk);
  EXPECT_LT(allocations - before, first + 100);
}

TEST_F(QuotaCost, FindingAllQuotasOfATreeLooksAtEachOnce) {
  add_quotas(0, 100);
  const uint64_t hundred = rebuild();
  add_quotas(100, 1'000);
  EXPECT_LT(rebuild(), 20 * hundred);
}

}  // namespace
}  // namespace topod::state
