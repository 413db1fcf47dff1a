// Entries of feature level 3 lie in the logs of released servers, and mean for ever what they
// meant.
#include <gtest/gtest.h>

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

}  // namespace
}  // namespace topod::state
