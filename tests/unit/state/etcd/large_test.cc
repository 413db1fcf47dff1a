// Large directories and large entries: the index changes no result, and the counted work is
// bounded.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "proto/limits.h"
#include "server/state/etcd/changes.h"
#include "server/state/etcd/listing.h"
#include "server/state/etcd/size_check.h"
#include "tests/unit/state/etcd/driver.h"

namespace topod::state {
namespace {

class LargeDriver : public EtcdDriver {
 public:
  LargeDriver() {
    entry::Entry entry;
    entry.mutable_raise_feature_level()->set_level(kWholeEtcdLevel);
    evaluate(entry);
    write_etcd<etcd::PutResponse>(EtcdWrite::kListDeletions, etcd::PutRequest());
  }
  // The keys are `prefix` and a number from 100000 on, created out of order.
  void fill(const std::string& prefix, size_t keys, const std::string& value = "v",
            int64_t lease = 0) {
    etcd::TxnRequest request;
    for (size_t i = 0; i < keys; ++i) {
      const std::string key = prefix + std::to_string(100'000 + i * 7'919 % keys);
      *request.add_success()->mutable_request_put() = put_of(key, value, lease);
      if (request.success_size() < kEtcdOperationsMax && i + 1 < keys) continue;
      txn(request);
      ASSERT_EQ(error(), "");
      request.Clear();
    }
  }
  template <class Action>
  uint64_t work_of(Action action) {
    const uint64_t before = state.work.total();
    action();
    return state.work.total() - before;
  }
  // Without a walk: every znode is looked at.
  [[nodiscard]] std::vector<std::string> model_keys(const KeyRange& range) const {
    std::vector<std::string> found;
    state.tree.for_each_in_subtree(state.tree.root(), [&](NodeSlot slot) {
      const std::string path = state.tree.path(slot);
      if (is_hidden(path) || !state.tree.data(slot)) return true;
      std::string key = key_of(state, slot, path);
      if (!key.empty() && range.contains(key)) found.push_back(std::move(key));
      return true;
    });
    std::sort(found.begin(), found.end());
    return found;
  }
};

std::string awkward_key(std::mt19937& random) {
  constexpr std::array kNames{"a", "a-b", "a-b-c", "a b",  "a0",    "b",        "#",
                              "",  "%%x", "\x01",  "\xff", "locks", "elections"};
  std::string key = random() % 4 == 0 ? "" : "/";
  for (size_t depth = 1 + random() % 3; depth > 0; --depth) {
    key += kNames.at(random() % kNames.size());
    if (depth > 1) key += '/';
  }
  return key.empty() ? "k" : key;
}

KeyRange awkward_range(std::mt19937& random, etcd::RangeRequest& request) {
  const std::string key = awkward_key(random);
  const std::array ends{awkward_key(random), end_of_prefix(key), std::string(1, '\0')};
  request = range_of(key, ends.at(random() % ends.size()));
  return {request.key(), request.range_end()};
}

// Puts a key or a lock, or deletes a few keys.
void change_awkwardly(LargeDriver& driver, uint32_t seed) {
  std::mt19937 random(seed);
  const std::string key = awkward_key(random);
  const auto what = random() % 12;
  if (what == 0) {
    driver.remove_range(key, key + "/b");
  } else if (what < 3) {
    const int64_t lease = driver.grant(30, 100'000'000'000 - static_cast<int64_t>(seed));
    const std::array queues{"/a/locks/", "/elections/a/locks/", "a/locks/"};
    driver.put(queues.at(random() % queues.size()) + std::to_string(lease), "", lease);
  } else {
    driver.put(key, "v");
  }
}

TEST(EtcdIndex, ChangesNoResultAndNoDigest) {
  for (uint32_t seed = 0; seed < 24; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    LargeDriver plain;
    LargeDriver indexed;
    indexed.state.tree.set_index_options(
        {.min_children = 2 + seed % 3, .block_bytes = 1 + seed * 2});
    for (uint32_t step = 0; step < 150; ++step) {
      change_awkwardly(plain, seed * 1'000 + step);
      change_awkwardly(indexed, seed * 1'000 + step);
      ASSERT_EQ(indexed.effects.body, plain.effects.body);
      ASSERT_EQ(indexed.state.digest, plain.state.digest);
      etcd::RangeRequest request;
      const KeyRange range = awkward_range(random, request);
      const std::vector<std::string> expected = plain.model_keys(range);
      ASSERT_EQ(plain.keys(request), expected) << request.ShortDebugString();
      ASSERT_EQ(indexed.keys(request), expected) << request.ShortDebugString();
    }
  }
}

TEST(EtcdIndex, AListingInPiecesHearsOfEveryChange) {
  for (uint32_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    LargeDriver driver;
    driver.state.tree.set_index_options(
        {.min_children = 2 + seed % 4, .block_bytes = 1 + seed * 3});
    uint32_t changes = seed * 100'000;
    for (int i = 0; i < 80; ++i) change_awkwardly(driver, ++changes);
    for (int round = 0; round < 15; ++round) {
      etcd::RangeRequest request;
      const KeyRange range = awkward_range(random, request);
      EtcdListing listing(driver.state, request);
      while (!listing.step({}, 1).value()) {
        if (random() % 24 != 0) continue;
        change_awkwardly(driver, ++changes);
        listing.tree_changed();
        for_each_key_change(driver.state, driver.effects, [&](KeyChange&& change) {
          EXPECT_TRUE(listing.changed({}, change.key, change.is_new, change.slot == kNoNode));
          return true;
        });
      }
      const auto response = response_in<etcd::RangeResponse>(listing.take());
      std::vector<std::string> keys;
      for (const etcd::KeyValue& one : response.kvs()) keys.push_back(one.key());
      ASSERT_EQ(keys, driver.model_keys(range)) << request.ShortDebugString();
      ASSERT_EQ(response.count(), response.kvs_size());
    }
  }
}

TEST(EtcdWork, APieceOfARangeAndARangeOfTenKeysDoNotGrowWithTheDirectory) {
  for (const std::string prefix : {"/d/k-", "k-", "/d/%%"}) {
    for (const size_t keys : {size_t{600}, size_t{6'000}}) {
      SCOPED_TRACE(prefix + std::to_string(keys));
      LargeDriver driver;
      driver.fill(prefix, keys);
      for (const auto order : {etcd::RangeRequest::NONE, etcd::RangeRequest::DESCEND}) {
        etcd::RangeRequest request = range_of(prefix, end_of_prefix(prefix));
        request.set_sort_order(order);
        std::optional<EtcdListing> listing;
        EXPECT_LT(driver.work_of([&] { listing.emplace(driver.state, request); }), 500U);
        for (bool is_complete = false; !is_complete;) {
          ASSERT_LT(driver.work_of([&] { is_complete = listing->step({}, 4'096).value(); }), 500U);
        }
        EXPECT_EQ(response_in<etcd::RangeResponse>(listing->take()).kvs_size(),
                  static_cast<int>(keys));
      }
      if (prefix.ends_with('%')) continue;  // all escaped names of a directory are read
      const etcd::RangeRequest ten = range_of(prefix + "100500", prefix + "100510");
      EXPECT_LT(driver.work_of([&] { EXPECT_EQ(driver.range(ten).count(), 10); }), 1'500U);
    }
  }
}

// At least one unit for each key, so that the listener is called, and no more than a few.
TEST(EtcdWork, AnEntryReportsLinearWork) {
  for (const size_t keys : {size_t{200}, size_t{2'000}}) {
    SCOPED_TRACE(keys);
    LargeDriver driver;
    uint64_t calls = 0;
    driver.state.work.set_listener([&] { ++calls; });
    const int64_t lease = driver.grant();
    driver.fill("/leased/", keys, "v", lease);
    driver.fill("/plain/", keys);
    etcd::TxnRequest count;
    *count.add_success()->mutable_request_range() = range_of("/plain/", "/plain0");
    std::string deep;
    for (size_t i = 0; i < keys; ++i) deep += "/d";
    for (const uint64_t work : {driver.work_of([&] { driver.txn(count); }),
                                driver.work_of([&] { driver.remove_range("/plain/", "/plain0"); }),
                                driver.work_of([&] { driver.revoke(lease); }),
                                driver.work_of([&] { driver.put(deep, "v"); }),
                                driver.work_of([&] { driver.remove_range(deep); })}) {
      EXPECT_GE(work, keys);
      EXPECT_LE(work, 10 * keys);
    }
    EXPECT_EQ(driver.effects.event_paths, deep) << "the directories share the path of the key";
    EXPECT_FALSE(driver.exists("/d"));
    EXPECT_EQ(calls, driver.state.work.total() / WorkMeter::kUnitsPerCall);
  }
}

TEST(EtcdSorting, ALimitKeepsTheFirstKeysOfTheWholeOrder) {
  LargeDriver driver;
  for (int i = 0; i < 60; ++i) driver.put("/" + std::to_string(i * 7 % 25), std::to_string(i % 4));
  for (const auto target :
       {etcd::RangeRequest::KEY, etcd::RangeRequest::VERSION, etcd::RangeRequest::CREATE,
        etcd::RangeRequest::MOD, etcd::RangeRequest::VALUE}) {
    const auto rank = [&](const etcd::KeyValue& one) {
      const std::array<int64_t, 5> numbers{0, one.version(), one.create_revision(),
                                           one.mod_revision(), 0};
      const std::array<std::string, 5> texts{one.key(), "", "", "", one.value()};
      return std::pair(numbers.at(static_cast<size_t>(target)),
                       texts.at(static_cast<size_t>(target)));
    };
    for (const bool descends : {false, true}) {
      etcd::RangeRequest request = range_of("/", "0");
      const etcd::RangeResponse all = driver.range(request);
      std::vector<etcd::KeyValue> sorted(all.kvs().begin(), all.kvs().end());
      std::stable_sort(sorted.begin(), sorted.end(), [&](const auto& a, const auto& b) {
        return descends ? rank(b) < rank(a) : rank(a) < rank(b);
      });
      request.set_sort_target(target);
      request.set_sort_order(descends ? etcd::RangeRequest::DESCEND : etcd::RangeRequest::ASCEND);
      request.set_keys_only(true);
      std::vector<std::string> expected;
      for (const etcd::KeyValue& next : sorted) {
        expected.push_back(next.key());
        request.set_limit(static_cast<int64_t>(expected.size()));
        ASSERT_EQ(driver.keys(request), expected) << request.ShortDebugString();
      }
    }
  }
}

TEST(EtcdSorting, ALimitOverTooManyBytesIsAnsweredExceptInALogEntry) {
  LargeDriver driver;
  const std::string value(kEtcdAnswerBytesMax / 4, 'v');
  for (const char* key : {"/a", "/c", "/d", "/b"}) driver.put(key, value);
  etcd::RangeRequest request = range_of("/", "0");
  request.set_sort_target(etcd::RangeRequest::MOD);
  request.set_sort_order(etcd::RangeRequest::DESCEND);
  EXPECT_EQ(read_range(driver.state, {}, request).error().text, etcd::kAnswerTooLong.text);
  request.set_limit(1);
  EXPECT_EQ(driver.keys(request), std::vector<std::string>{"/b"});
  etcd::TxnRequest txn = create_of("/new", "v");
  *txn.add_success()->mutable_request_range() = request;
  driver.txn(txn);
  EXPECT_EQ(driver.error(), etcd::kAnswerTooLong.status().text) << "as released versions do";
}

TEST(EtcdOldValues, BeyondTheHistoryOnlyThoseAreKeptThatAWatchWants) {
  LargeDriver driver;
  driver.fill("/d/", 12, std::string(limits::kEtcdHistoryBytes / 8, 'v'));
  driver.effects.keeps_past = true;
  driver.effects.needs_past = [](std::string_view key) { return key == "/d/100001"; };
  EXPECT_EQ(driver.remove_range("/d/", "/d0"), 12);
  EXPECT_FALSE(driver.effects.has_whole_past());
  EXPECT_EQ(driver.effects.past.size(), 7U + 1U);
}

class EtcdSize : public testing::Test {
 protected:
  EtcdSize() { driver_.fill("/d/", 1'000); }
  // The text of the refusal; empty: none.
  template <class Request>
  std::string_view verdict(const Request& request) {
    EtcdSizeCheck check(driver_.state, request, {.deleted = 500, .txn = 2'500});
    EtcdResult<bool> result = false;
    for (steps_ = 0; result == false; ++steps_) {
      EXPECT_LT(driver_.work_of([&] { result = check.step(4'096); }), 500U);
    }
    return result ? std::string_view() : result.error().text;
  }

  LargeDriver driver_;
  int steps_ = 0;
};

TEST_F(EtcdSize, ADeletionIsChargedThePagesOfTheStore) {
  etcd::DeleteRangeRequest request;
  request.set_key("/d/");
  request.set_range_end("/d/100010");
  const auto fits = [&](uint64_t page_bytes) {
    EtcdSizeCheck check(driver_.state, request,
                        {.memory_bytes = 100'000, .page_bytes = page_bytes});
    return check.step(SIZE_MAX).has_value();
  };
  EXPECT_TRUE(fits(4'096));
  EXPECT_FALSE(fits(32'768));
}

TEST_F(EtcdSize, ADeleteRangeIsCountedInPieces) {
  etcd::DeleteRangeRequest request;
  request.set_key("/d/");
  request.set_range_end("/d/100500");
  EXPECT_EQ(verdict(request), "");
  EXPECT_GT(steps_, 5);
  request.set_range_end("/d/100501");
  EXPECT_EQ(verdict(request), etcd::kTooManyDeleted.text);
  etcd::TxnRequest txn;
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_delete_range() =
      request;
  EXPECT_EQ(verdict(txn), etcd::kTooManyDeleted.text);
}

TEST_F(EtcdSize, TheRangesAndComparisonsOfATxnCountTogether) {
  etcd::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = range_of("/d/", "/d0");
  *txn.add_failure()->mutable_request_range() = range_of("/d/", "/d0");
  EXPECT_EQ(driver_.work_of([&] { EXPECT_EQ(verdict(txn), ""); }), 0U) << "subtree sizes decide";
  etcd::Compare& compare = *txn.add_compare();
  compare.set_key("/d/");
  compare.set_range_end("/d/100500");
  EXPECT_EQ(verdict(txn), "");
  compare.set_range_end("/d/100501");
  EXPECT_EQ(verdict(txn), kTooManyTxnKeys.text);
}

}  // namespace
}  // namespace topod::state
