// Entries of feature levels 3 and 4 lie in the logs of released servers, and must always give the
// same state.
#include <gtest/gtest.h>

#include <array>
#include <random>
#include <string>
#include <vector>

#include "tests/unit/state/etcd/driver.h"

namespace topod::state {
namespace {

// With all that later levels permit or do otherwise.
TEST(EtcdReplay, ALogOfLevel3GivesTheStateThatItAlwaysGave) {
  EtcdDriver driver;
  driver.state.feature_level = kEtcdLevel;
  driver.session = driver.open_session(ConnectionId(1));
  std::mt19937 random(3);
  std::vector<int64_t> leases = {driver.grant()};
  const std::vector<std::string> keys = {"/a", "/a/b", "/a/b/c", "/a/d", "/e", "/e/locks/", "f/g"};
  for (int i = 0; i < 20'000; ++i) {
    int64_t& lease = leases[random() % leases.size()];
    std::string key = keys[random() % keys.size()];
    if (key.ends_with('/')) key += std::to_string(lease);
    const bool is_rare = random() % 3 == 0;
    switch (random() % 9) {
      case 0: driver.put(key, "leased", lease); break;
      case 1: driver.put(key, std::to_string(i)); break;
      case 2: driver.remove_range(key, is_rare ? end_of_prefix(key) : ""); break;
      case 3: driver.write(create(key, std::nullopt, {.flags = is_rare ? 1 : 0})); break;
      case 4: driver.write(is_rare ? set_data(key, std::nullopt) : remove(key)); break;
      case 5:
        if (!is_rare) break;
        driver.revoke(lease);
        lease = driver.grant(i % 2 == 0 ? 30 : 100'000'000);
        if (leases.size() < 3) leases.push_back(driver.grant());
        break;
      default: {
        etcd::TxnRequest txn = create_of(key, "new", is_rare ? lease : 0);
        etcd::RangeRequest range = range_of(keys[random() % 5], is_rare ? "/z" : "");
        range.set_revision(driver.next_zxid + 1 - static_cast<int64_t>(random() % 8));
        *txn.add_failure()->mutable_request_range() = range;
        *txn.add_failure()->mutable_request_put() = put_of("/counted", std::to_string(i));
        driver.txn(txn);
      }
    }
    // The digest at the end shall depend on each state on the way.
    driver.put("/sum", std::to_string(driver.state.digest.low()));
  }
  EXPECT_EQ(driver.state.digest.low(), 4383040923786262627U);
}

// With all that level 5 changes: lock names, the start of the list of deletions, and long txns.
TEST(EtcdReplay, ALogOfLevel4GivesTheStateThatItAlwaysGave) {
  EtcdDriver driver;
  driver.state.feature_level = kWholeEtcdLevel;
  driver.write_etcd<etcd::PutResponse>(EtcdWrite::kListDeletions, etcd::PutRequest());
  std::mt19937 random(4);
  const std::vector<std::string> queues = {"/a/locks", "/elections/n/locks", "b/locks", "/c"};
  const std::vector<std::string> names = {"/2748", "/abc", "/ABC", "/aBc", "/65", "/101"};
  const auto some_key = [&] {
    const std::string& queue = queues[random() % queues.size()];
    return queue + names[random() % names.size()];
  };
  for (int i = 0; i < 20'000; ++i) {
    const int64_t lease = std::array{0xabc, 0x65, 65}[random() % 3];
    const std::string key = some_key();
    switch (random() % 10) {
      case 0: driver.revoke(lease); break;
      case 1:
      case 2: driver.grant(30, lease); break;
      case 3: driver.remove_range(key); break;
      case 4: driver.remove_range(key, some_key()); break;
      case 5: {
        etcd::LockRequest lock;
        lock.set_name(key.substr(0, key.rfind('/')));
        lock.set_lease(lease);
        driver.write_etcd<etcd::LockResponse>(EtcdWrite::kLock, lock);
        break;
      }
      case 6: {
        etcd::TxnRequest txn = create_of(key, "txn", lease);
        txn.add_success()->mutable_request_delete_range()->set_key(some_key());
        *txn.add_success()->mutable_request_txn() = create_of(some_key(), "nested");
        for (int left = i % 50 == 0 ? 122 + i % 3 + i % 4 : 0; left > 0; --left) {
          *txn.add_success()->mutable_request_range() = range_of(key);
        }
        driver.txn(txn);
        break;
      }
      default: driver.put(key, std::to_string(i), lease);
    }
    driver.put("/sum", std::to_string(driver.state.digest.low()));
  }
  EXPECT_EQ(driver.state.digest.low(), 6927013128026862750U);
}

}  // namespace
}  // namespace topod::state
