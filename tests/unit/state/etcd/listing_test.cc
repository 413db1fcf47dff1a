// Listings of etcd's API that are made in pieces, beside those that are made at once, and both
// beside a walk over all znodes.
#include "server/state/etcd/listing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "tests/unit/state/etcd/driver.h"

namespace topod::state {
namespace {

class ChangingTree {
 public:
  explicit ChangingTree(uint32_t seed) : random_(seed) {
    if (seed % 2 == 1) driver_.state.tree.set_index_options({2 + seed % 3, 1 + seed % 24});
    for (int i = 0; i < 30; ++i) change();
  }

  [[nodiscard]] uint32_t pick(uint32_t below) {
    return std::uniform_int_distribution<uint32_t>(0, below - 1)(random_);
  }
  // Puts or removes a key, and tells the listing if there is one.
  void change(EtcdListing* listing = nullptr) {
    std::string key;
    for (uint32_t depth = 1 + pick(3); depth > 0; --depth) {
      constexpr std::array kNames{"a", "a-b", "a0", "b", "b c", "c"};
      key += std::string("/") + kNames.at(pick(kNames.size()));
    }
    const bool existed = find_key(driver_.state, key) != kNoNode;
    // Both: a multi of ZooKeeper's may delete a key and make it again.
    const uint32_t what = pick(6);
    if (what < 3) driver_.remove_range(key);
    if (what > 1) driver_.put(key, std::string(pick(200), 'x'));
    const bool exists = find_key(driver_.state, key) != kNoNode;
    if (listing == nullptr) return;
    listing->tree_changed();
    if (!existed && !exists) return;
    if (!listing->changed({}, key, !existed, !exists)) {
      *listing = EtcdListing(driver_.state, listing->request());
    }
  }
  // All keys are looked at, and sorted.
  [[nodiscard]] std::vector<std::string> keys_in(const KeyRange& range) const {
    const Tree& tree = driver_.state.tree;
    std::vector<std::string> keys;
    tree.for_each_in_subtree(tree.root(), [&](NodeSlot slot) {
      const std::string path = tree.path(slot);
      if (tree.data(slot) && may_be_key(path) && range.contains(path)) keys.push_back(path);
      return true;
    });
    std::sort(keys.begin(), keys.end());
    return keys;
  }
  [[nodiscard]] const EtcdDriver& driver() const { return driver_; }

 private:
  std::mt19937 random_;
  EtcdDriver driver_;
};

const std::vector<etcd::RangeRequest>& requests() {
  static const std::vector<etcd::RangeRequest> kRequests = [] {
    const std::string to_the_end(1, '\0');
    std::vector<etcd::RangeRequest> ranges{range_of("/", "0"),         range_of("/a", "/b"),
                                           range_of("/a/", "/a0"),     range_of("/a-b", "/b/a"),
                                           range_of("/b", to_the_end), range_of("/a")};
    std::vector<etcd::RangeRequest> requests = ranges;
    for (etcd::RangeRequest request : ranges) {
      request.set_limit(3);
      requests.push_back(request);
      request.set_sort_target(etcd::RangeRequest::MOD);
      request.set_sort_order(etcd::RangeRequest::DESCEND);
      requests.push_back(request);
      request.set_min_mod_revision(20);
      requests.push_back(request);
      request.set_count_only(true);
      requests.push_back(request);
    }
    return requests;
  }();
  return kRequests;
}

TEST(EtcdListing, HasTheKeysOfItsRangeInTheOrderOfTheirBytes) {
  for (uint32_t seed = 0; seed < 100; ++seed) {
    const ChangingTree tree(seed);
    for (const etcd::RangeRequest& request : requests()) {
      const std::vector<std::string> keys =
          tree.keys_in(KeyRange(request.key(), request.range_end()));
      EXPECT_EQ(tree.driver().range(request).count(), static_cast<int64_t>(keys.size())) << seed;
      if (request.limit() != 0) continue;
      EXPECT_EQ(tree.driver().keys(request), keys) << seed;
    }
  }
}

TEST(EtcdListing, ShowsTheStateOfItsEndWhateverHappensWhileItIsMade) {
  for (uint32_t seed = 0; seed < 20; ++seed) {
    for (const etcd::RangeRequest& request : requests()) {
      ChangingTree tree(seed);
      EtcdListing listing(tree.driver().state, request);
      // Some have to begin anew, for ever if the changes never ended.
      for (int changes = 0; !listing.step({}, 1).value();) {
        if (tree.pick(4) == 0 && ++changes < 20) tree.change(&listing);
      }
      etcd::RangeResponse response;
      for (const std::string& piece : listing.take()) response.MergeFromString(piece);
      etcd::RangeResponse expected = tree.driver().range(request);
      expected.clear_header();
      ASSERT_EQ(response.SerializeAsString(), expected.SerializeAsString())
          << seed << ' ' << request.ShortDebugString() << '\n'
          << response.ShortDebugString() << '\n'
          << expected.ShortDebugString();
    }
  }
}

}  // namespace
}  // namespace topod::state
