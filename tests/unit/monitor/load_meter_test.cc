#include "server/monitor/load_meter.h"

#include <gmock/gmock.h>

#include "proto/base/path_prefix.h"
#include "proto/etcd.pb.h"
#include "proto/jute.h"
#include "server/monitor/request_path.h"
#include "server/replica/client_stats.h"
#include "server/replica/etcd/calls.h"
#include "tests/unit/state/state_driver.h"

namespace topod::monitor {
namespace {

std::string frame_of(OpCode op, std::string_view path) {
  std::string frame;
  JuteWriter out(frame);
  out.write_int(1);
  out.write_int(static_cast<int32_t>(op));
  out.write_string(path);
  out.write_bool(false);
  return frame;
}

uint64_t requests_of(const BoundedLabels<LoadMeter::Load>& labels, std::string_view name) {
  for (const auto& slot : labels.slots()) {
    if (slot.name == name) return slot.stats.requests;
  }
  return 0;
}

TEST(PathPrefix, IsTheFirstComponents) {
  EXPECT_EQ(first_components("/vitess/zone1/tablets/zone1-100", 3), "/vitess/zone1/tablets");
  EXPECT_EQ(first_components("/vitess/zone1", 3), "/vitess/zone1");
  EXPECT_EQ(first_components("", 3), "/");  // the parent of what lies in the root
  EXPECT_EQ(first_components("/a/b/c", 2), "/a/b");
  EXPECT_EQ(first_components("/", 2), "/");
}

TEST(LoadMeter, WhatAConnectionHasUsedCountsForItsAddress) {
  LoadMeter meter(2, 1);
  for (const uint64_t id : {1U, 2U}) {
    meter.opened(ConnectionId(id), "10.0.0.1", 0);
    meter.used(ConnectionId(id), 3, 100);
  }
  meter.closed(ConnectionId(2));
  meter.used(ConnectionId(2), 3, 100);  // of nobody any more
  EXPECT_EQ(requests_of(meter.addresses(), "10.0.0.1"), 6U);
}

TEST(LoadMeter, ARequestCountsForTheParentOfItsPathAndIsTakenOnce) {
  LoadMeter meter(2, 1);
  meter.request(frame_of(OpCode::kGetData, "/a/b/c"), 0);
  meter.request(frame_of(OpCode::kGetChildren2, "/a/b"), 0);
  meter.request(frame_of(OpCode::kDelete, "/a/x"), 0);
  uint64_t taken = 0;
  for (int i = 0; i < 2; ++i) {
    meter.take_paths([&](std::string_view, uint64_t requests, uint64_t) { taken += requests; });
  }
  EXPECT_EQ(taken, 3U);
  EXPECT_EQ(requests_of(meter.prefixes(), "/a/b"), 2U);  // a directory counts for itself
  EXPECT_EQ(requests_of(meter.prefixes(), "/a"), 1U);
}

TEST(LoadMeter, BytesReadAndWrittenCountForTheNamespace) {
  LoadMeter meter(2, 1);
  const std::string get = frame_of(OpCode::kGetData, "/a/b/c");
  const std::string remove = frame_of(OpCode::kDelete, "/a/x");
  meter.request(get, 0, 1'000);
  meter.request(get, 0);  // answered later
  meter.request(remove, 0);
  const admin::NamespaceMetrics traffic = meter.traffic().at("a");
  EXPECT_EQ(traffic.read_bytes.count(), 1U);
  EXPECT_EQ(traffic.read_bytes.sum(), 1'000);
  EXPECT_EQ(traffic.written_bytes.sum(), static_cast<int64_t>(remove.size()) - 8);
}

TEST(LoadMeter, ATopLevelZnodeIsItsOwnNamespace) {
  LoadMeter meter(2, 1);
  for (const char* path : {"/top", "/top/child", "/", "/caf\xe9"}) {
    meter.request(frame_of(OpCode::kGetData, path), 0, 10);
    meter.request(frame_of(OpCode::kSetData, path), 0);
  }
  const LoadMeter::Traffic traffic = meter.traffic();
  EXPECT_THAT(traffic, testing::ElementsAre(testing::Key("other"), testing::Key("top")));
  EXPECT_EQ(traffic.at("top").read_bytes.count(), 2U);
  EXPECT_EQ(traffic.at("top").written_bytes.count(), 2U);
}

TEST(RequestPath, TheKeyOfAnEtcdRequestIsFoundOnceAllOfItHasArrived) {
  const auto check = [](replica::EtcdMethod method, const std::string& body) {
    const int32_t op = replica::Usage::kEtcdOps + static_cast<int32_t>(method);
    const size_t key_end = body.find("/key") + 4;
    for (size_t size = 0; size <= body.size(); ++size) {
      EXPECT_EQ(path_in_body(op, std::string_view(body).substr(0, size)),
                size < key_end ? "" : "/key");
    }
  };
  etcd::TxnRequest txn;
  etcd::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key("/key");
  put.set_value(std::string(200, 'v'));
  check(replica::EtcdMethod::kPut, put.SerializeAsString());
  check(replica::EtcdMethod::kTxn, txn.SerializeAsString());
  put.set_key("/other");
  etcd::Compare& compare = *txn.add_compare();
  compare.set_target(etcd::Compare::MOD);
  compare.set_key("/key");
  check(replica::EtcdMethod::kTxn, txn.SerializeAsString());
}

// It becomes a label of Prometheus, which must be UTF-8.
TEST(LoadMeter, WhatNoZnodeCanBeCalledIsNoPrefix) {
  LoadMeter meter(2, 1);
  meter.request(frame_of(OpCode::kExists, "/caf\xe9/x"), 0);
  EXPECT_EQ(requests_of(meter.prefixes(), "/caf\xe9"), 0U);
}

TEST(LoadMeter, OneInSoManyIsLookedAtAndCountsForAll) {
  LoadMeter meter(1);
  constexpr int kRequests = 160'000;
  int taken = 0;
  // Two kinds in turn, which looking at every 16th would not tell apart.
  for (int i = 0; i < kRequests; i += 1 + static_cast<int>(meter.next_gap())) {
    ++taken;
    meter.request(frame_of(OpCode::kGetData, i % 2 == 0 ? "/a/x" : "/b/x"), i);
  }
  EXPECT_NEAR(taken, kRequests / 16.0, 500);
  EXPECT_NEAR(static_cast<double>(requests_of(meter.prefixes(), "/a")), kRequests / 2.0, 5'000);
  EXPECT_NEAR(static_cast<double>(requests_of(meter.prefixes(), "/b")), kRequests / 2.0, 5'000);
}

TEST(LoadMeter, EveryRequestIsLookedAtIfThatIsAsked) {
  LoadMeter meter(1, 1);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(meter.next_gap(), 0U);
}

TEST(LoadMeter, AMultiCountsForItsFirstPart) {
  const state::Request request = state::multi({state::remove("/m/x"), state::remove("/n/y")});
  std::string frame;
  JuteWriter out(frame);
  out.write_int(1);
  out.write_int(static_cast<int32_t>(OpCode::kMulti));
  out.write_raw(request.body);
  EXPECT_EQ(path_in_request(frame), "/m/x");
}

TEST(LoadMeter, WhatIsNoRequestAboutAPathHasNone) {
  EXPECT_EQ(path_in_request(""), "");
  EXPECT_EQ(path_in_request(frame_of(OpCode::kPing, "/a")), "");
  EXPECT_EQ(path_in_request(frame_of(OpCode::kGetData, "a")), "");
  EXPECT_EQ(path_in_request(frame_of(OpCode::kGetData, "")), "");
  // Every way to cut one short, and a length that lies.
  const std::string whole = frame_of(OpCode::kGetData, "/abc").substr(0, 16);
  for (size_t size = 0; size < whole.size(); ++size) {
    EXPECT_EQ(path_in_request(std::string_view(whole).substr(0, size)), "") << size;
  }
  EXPECT_EQ(path_in_request(whole), "/abc");
  std::string lies = whole;
  lies[8] = '\x7f';
  EXPECT_EQ(path_in_request(lies), "");
  lies[8] = '\xff';
  EXPECT_EQ(path_in_request(lies), "");
}

TEST(BoundedLabels, ManyNamesShareAPlaceAndTheSumStaysRight) {
  LoadMeter meter(1, 1);
  constexpr int kPaths = 1'000;
  for (int i = 0; i < kPaths; ++i) {
    meter.request(frame_of(OpCode::kGetData, "/" + std::to_string(i) + "/x"), i);
  }
  const auto& slots = meter.prefixes().slots();
  ASSERT_EQ(slots.size(), LoadMeter::kPrefixesMax + 1);
  EXPECT_EQ(slots[0].name, "other");
  uint64_t sum = 0;
  for (const auto& slot : slots) sum += slot.stats.requests;
  EXPECT_EQ(sum, uint64_t{kPaths});
  EXPECT_EQ(slots[0].stats.requests, kPaths - LoadMeter::kPrefixesMax);
}

TEST(BoundedLabels, AnIdleNameGivesItsPlaceToANewcomerUnlessItIsHeld) {
  using Labels = BoundedLabels<LoadMeter::Load>;
  Labels labels(2);
  const size_t held = labels.place_of("held", 0);
  labels.hold(held);
  labels[labels.place_of("idle", 0)].requests = 7;
  EXPECT_EQ(labels.place_of("new", Labels::kIdleMs - 1), Labels::kOther);
  const size_t place = labels.place_of("new", Labels::kIdleMs + 1'000);
  EXPECT_EQ(labels.slots()[place].name, "new");
  EXPECT_EQ(labels[place].requests, 0U);
  // A counter that leapt by what is long past would be a rate that never was.
  EXPECT_EQ(labels[Labels::kOther].requests, 0U);
  EXPECT_EQ(labels.place_of("held", 9 * Labels::kIdleMs), held);
}

}  // namespace
}  // namespace topod::monitor
