#include "server/loop/event_loop.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include <functional>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "proto/etcd.pb.h"
#include "proto/frame.h"
#include "proto/records.h"
#include "server/loop/memory_monitor.h"
#include "server/monitor/administration.h"
#include "server/system/clock.h"
#include "server/system/entropy.h"
#include "server/system/logging.h"
#include "tests/unit/loop/surroundings.h"
#include "tests/unit/proto/replies.h"

namespace topod::loop {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class FixedClock final : public system::Clock {
 public:
  [[nodiscard]] Moment now() const override { return {monotonic_us, 1'700'000'000'000}; }

  int64_t monotonic_us = 5'000'000;
};

class CountingEntropy final : public system::Entropy {
 public:
  void fill(std::span<uint8_t> bytes) override {
    for (uint8_t& byte : bytes) byte = ++last_;
  }

 private:
  uint8_t last_ = 0;
};

class RecordingTree final : public TreeStore {
 public:
  void collect(const state::State&, const state::Changes& changes) override {
    nodes += changes.nodes.size();
    ++collections;
  }
  void switch_generation(uint64_t, ReplacedTree) override {}
  [[nodiscard]] std::string path() const override { return place; }
  [[nodiscard]] size_t gathered_bytes() const override { return gathered; }
  [[nodiscard]] Histogram checkpoint_durations_us() const override { return {}; }
  [[nodiscard]] std::optional<StoredCheckpoint> last_checkpoint() const override { return {}; }

  size_t gathered = 0;
  size_t nodes = 0;
  int collections = 0;
  std::string place;
};

replica::ReplicaConfig replica_config() {
  replica::ReplicaConfig config;
  config.self = ServerId(1);
  config.instance = {1};
  config.fresh_ensemble = EnsembleId(1);
  return config;
}

class EventLoopTest : public ::testing::Test {
 protected:
  explicit EventLoopTest(LoopLimits limits = {.max_outstanding_per_connection = 3,
                                              .max_outstanding_total = 4})
      : loop_(limits, replica_, net_, log_, tree_, clock_, entropy_) {
    replica_.prepare({});
    replica_.start(clock_.now());
    for (int turn = 0; turn < 10 && !replica_.serving(); ++turn) end_turn_and_flush();
    EXPECT_TRUE(replica_.serving());
  }

  void end_turn_and_flush() {
    loop_.end_turn();
    loop_.log_durable(log_.added);
    loop_.end_turn();
  }

  ConnectionId connect() {
    const ConnectionId id(++last_connection_);
    loop_.client_opened(id, "127.0.0.1", 40'000);
    ConnectRequest request;
    request.timeout_ms = 10'000;
    std::string bytes;
    JuteWriter out(bytes);
    request.write(out);
    loop_.client_frame(id, bytes);
    end_turn_and_flush();
    net_.sent.clear();
    net_.sends = 0;
    log_.submissions = 0;
    return id;
  }

  bool create(ConnectionId id, int32_t xid, std::string_view data = {}) {
    std::string bytes;
    JuteWriter out(bytes);
    RequestHeader{xid, static_cast<int32_t>(OpCode::kCreate)}.write(out);
    CreateRequest request;
    const std::string path = "/n" + std::to_string(xid);
    request.path = path;
    request.data = data;
    request.acl = {{kPermAll, "world", "anyone"}};
    request.write(out, false);
    return loop_.client_frame(id, bytes);
  }

  FixedClock clock_;
  CountingEntropy entropy_;
  RecordingNet net_;
  RecordingLog log_;
  RecordingTree tree_;
  replica::Replica replica_{replica_config(), state::State::initial(), Incarnation(1)};
  EventLoop loop_;
  uint64_t last_connection_ = 0;
};

TEST_F(EventLoopTest, ARefusedPeerMessageIsLoggedWithItsKindAndPhase) {
  const LinkId link(1);
  static_cast<PeerChannels&>(loop_.peer_channels()).connected(link);
  replica_.peer_connected(link, ServerId(2), {2}, clock_.now());
  peer::Message message;
  message.mutable_follower_info()->set_accepted_epoch(kEpochMax);
  std::stringstream logged;
  system::start_logging(system::LogLevel::kWarn, &logged);
  EXPECT_FALSE(loop_.peer_frame(link, message.SerializeAsString()));
  EXPECT_FALSE(loop_.peer_frame(link, "\xff"));
  system::start_logging(system::LogLevel::kError);
  EXPECT_THAT(logged.str(),
              HasSubstr(R"(kind=FollowerInfo phase="leading, awaiting FollowerInfo")"));
  EXPECT_THAT(logged.str(), HasSubstr("kind=unknown"));
}

TEST_F(EventLoopTest, ATurnHandsItsRecordsToTheLogAtOnce) {
  const ConnectionId client = connect();
  create(client, 1);
  create(client, 2);
  loop_.end_turn();
  EXPECT_EQ(log_.submissions, 1);
}

TEST_F(EventLoopTest, ATurnWritesEachSocketOnce) {
  const ConnectionId client = connect();
  create(client, 1);
  create(client, 2);
  loop_.end_turn();
  EXPECT_EQ(net_.sends, 0) << "nothing is durable yet";
  loop_.log_durable(log_.added);
  loop_.end_turn();
  EXPECT_EQ(net_.sends, 1);
}

TEST_F(EventLoopTest, AConnectionWithTooMuchOutstandingIsNotReadUntilItIsAnswered) {
  const ConnectionId client = connect();
  EXPECT_TRUE(create(client, 1));
  EXPECT_TRUE(create(client, 2));
  EXPECT_FALSE(create(client, 3));
  loop_.end_turn();
  EXPECT_THAT(net_.resumed, ElementsAre());
  loop_.log_durable(log_.added);
  loop_.end_turn();
  EXPECT_THAT(net_.resumed, ElementsAre(client));
}

TEST_F(EventLoopTest, OverTheLimitOfAllEachConnectionMayStillHaveOneRequest) {
  const ConnectionId first = connect();
  const ConnectionId second = connect();
  const ConnectionId third = connect();
  EXPECT_TRUE(create(first, 1));
  EXPECT_TRUE(create(first, 2));
  EXPECT_TRUE(create(second, 3));
  EXPECT_FALSE(create(second, 4));
  EXPECT_FALSE(create(third, 5)) << "it has one outstanding and the total is reached";
  loop_.end_turn();
  loop_.log_durable(log_.added);
  loop_.end_turn();
  EXPECT_THAT(net_.resumed, ElementsAre(second, third));
}

class IgnoringEtcdNet final : public EtcdNet {
 public:
  void answer_etcd(replica::EtcdAnswer /*answer*/) override {}
  void resume_etcd(ConnectionId /*id*/) override {}
};

TEST_F(EventLoopTest, TheLimitOfAllCountsClientsOfEtcdToo) {
  IgnoringEtcdNet net;
  loop_.set_etcd(net);
  while (replica_.state().feature_level < state::kEtcdLevel) {
    clock_.monotonic_us += 100'000;
    loop_.tick();
    end_turn_and_flush();
  }
  const ConnectionId of_etcd(100);
  loop_.etcd_opened(of_etcd, "127.0.0.1", 40'000, "http://127.0.0.1:2181");
  etcd::PutRequest put;
  put.set_key("/a");
  const auto write = [&](int32_t stream) {
    return loop_.etcd_message({of_etcd, stream}, replica::EtcdMethod::kPut,
                              put.SerializeAsString());
  };
  EXPECT_TRUE(write(1));
  end_turn_and_flush();
  const ConnectionId first = connect();
  const ConnectionId second = connect();
  EXPECT_TRUE(create(first, 1));
  EXPECT_TRUE(create(first, 2));
  EXPECT_TRUE(create(second, 3));
  EXPECT_FALSE(write(2)) << "the fourth that waits";
}

TEST_F(EventLoopTest, ClientsThatAreNeverDoneHaveTheirTurnsOneAfterAnother) {
  const std::vector<ConnectionId> clients = {connect(), connect(), connect()};
  int32_t xid = 0;
  // It takes all the time that there is for them, and goes on until it is paused again.
  const auto keep_busy = [&](ConnectionId client) {
    clock_.monotonic_us += limits::kFrameBudgetMs * 1'000;
    tree_.gathered = limits::kMaxGatheredBytes;
    EXPECT_FALSE(create(client, ++xid));
    tree_.gathered = 0;
  };
  for (const ConnectionId client : clients) keep_busy(client);
  net_.on_resume = keep_busy;
  while (net_.resumed.size() < clients.size()) end_turn_and_flush();
  net_.resumed.resize(clients.size());
  EXPECT_EQ(net_.resumed, clients);
}

// With the limits of a server.
class BusyClient : public EventLoopTest {
 protected:
  BusyClient() : EventLoopTest(LoopLimits{}) {}

  bool get_data(ConnectionId id, int32_t xid, const std::string& path) {
    std::string bytes;
    JuteWriter out(bytes);
    RequestHeader{xid, static_cast<int32_t>(OpCode::kGetData)}.write(out);
    PathWatchRequest{path, false}.write(out);
    return loop_.client_frame(id, bytes);
  }
  bool ping(ConnectionId id) {
    std::string bytes;
    JuteWriter out(bytes);
    RequestHeader{kXidPing, static_cast<int32_t>(OpCode::kPing)}.write(out);
    return loop_.client_frame(id, bytes);
  }
};

// Clients of both protocols that write whenever the loop reads them.
class Flood : public BusyClient, public EtcdNet {
 protected:
  static constexpr int kFlooders = 32;
  static constexpr int kPipelineMax = 10'000;

  Flood() {
    loop_.set_etcd(*this);
    while (replica_.state().feature_level < state::kFeatureLevel) {
      clock_.monotonic_us += 100'000;
      loop_.tick();
      end_turn_and_flush();
    }
  }
  void answer_etcd(replica::EtcdAnswer /*answer*/) override {}
  void resume_etcd(ConnectionId id) override {
    resumed_etcd_.push_back(id);
    if (id != quiet_) flood_etcd(id);
  }

  ConnectionId connect_etcd() {
    const ConnectionId id(++last_connection_);
    loop_.etcd_opened(id, "127.0.0.1", 40'000, "http://127.0.0.1:2181");
    return id;
  }
  template <class Request>
  bool call(ConnectionId id, replica::EtcdMethod method, const Request& request) {
    return loop_.etcd_message({id, ++xid_}, method, request.SerializeAsString());
  }
  bool put(ConnectionId id, const std::string& key) {
    etcd::PutRequest request;
    request.set_key(key);
    return call(id, replica::EtcdMethod::kPut, request);
  }
  void flood_etcd(ConnectionId id) {
    for (int i = 0; i < kPipelineMax && put(id, "/flood");) ++i;
  }
  void flood_zookeeper(ConnectionId id) {
    for (int i = 0; i < kPipelineMax && create(id, ++xid_);) ++i;
  }
  void begin_flood(bool by_etcd) {
    std::vector<ConnectionId> flooders;
    flooders.reserve(kFlooders);
    for (int i = 0; i < kFlooders; ++i) flooders.push_back(by_etcd ? connect_etcd() : connect());
    net_.on_resume = [this](ConnectionId id) {
      if (id != quiet_) flood_zookeeper(id);
    };
    for (const ConnectionId id : flooders) by_etcd ? flood_etcd(id) : flood_zookeeper(id);
    // The disk is slower than the clients.
    for (int turn = 0; turn < kPipelineMax && loop_.end_turn(); ++turn) continue;
  }
  [[nodiscard]] size_t outstanding() const {
    return replica_.clients().outstanding_total() + replica_.etcd().outstanding();
  }
  // The quiet client reads and then writes. Returns how many zxids lie between the two.
  int64_t distance_of_quiet_write(bool by_etcd) {
    const Zxid read = replica_.state().applied;
    const std::string path = "/n" + std::to_string(++xid_);
    if (by_etcd) {
      etcd::RangeRequest range;
      range.set_key(path);
      EXPECT_TRUE(call(quiet_, replica::EtcdMethod::kRange, range)) << "its write is read next";
      put(quiet_, path);
    } else {
      EXPECT_TRUE(get_data(quiet_, xid_, path)) << "its write is read next";
      create(quiet_, xid_);
    }
    const state::Tree& tree = replica_.state().tree;
    for (int turn = 0; turn < 100 && tree.find(path) == state::kNoNode; ++turn)
      end_turn_and_flush();
    return tree.fields(tree.find(path)).czxid.value() - read.value();
  }
  void expect_fairness(bool floods_by_etcd, bool is_quiet_by_etcd) {
    quiet_ = is_quiet_by_etcd ? connect_etcd() : connect();
    begin_flood(floods_by_etcd);
    EXPECT_GE(outstanding(), limits::kMaxOutstandingTotal) << "the flood has been read";
    EXPECT_LE(distance_of_quiet_write(is_quiet_by_etcd), limits::kMaxOutstandingTotal / 4);
    end_turn_and_flush();
    EXPECT_THAT(is_quiet_by_etcd ? resumed_etcd_ : net_.resumed, testing::Contains(quiet_));
  }

  ConnectionId quiet_;
  std::vector<ConnectionId> resumed_etcd_;
  int32_t xid_ = 0;
};

TEST_F(Flood, OfZooKeeperDelaysAQuietZooKeeperClientByOneWindow) { expect_fairness(false, false); }
TEST_F(Flood, OfZooKeeperDelaysAQuietEtcdClientByOneWindow) { expect_fairness(false, true); }
TEST_F(Flood, OfEtcdDelaysAQuietZooKeeperClientByOneWindow) { expect_fairness(true, false); }
TEST_F(Flood, OfEtcdDelaysAQuietEtcdClientByOneWindow) { expect_fairness(true, true); }

TEST_F(Flood, IsReadFurtherIfTheConfigurationSaysSo) {
  loop_.set_limits({.max_outstanding_total = 6'000});
  quiet_ = connect();
  begin_flood(false);
  EXPECT_GE(outstanding(), 6'000U);
}

// One client has many connections that never stop reading, and another client has one.
TEST_F(BusyClient, SharesTheTurnsEquallyWithAClientThatHasMoreConnections) {
  std::vector<ConnectionId> clients(20);
  for (ConnectionId& id : clients) id = connect();
  const ConnectionId single = clients.back();
  loop_.client_proved(single, {{"x509", "CN=single"}});
  std::map<bool, int> reads;
  net_.on_resume = [&](ConnectionId id) {
    while (get_data(id, 1, "/")) ++reads[id == single];
  };
  for (const ConnectionId id : clients) net_.on_resume(id);
  for (int turn = 0; turn < 200; ++turn) {
    const uint64_t before = replica_.clients().stats().received;
    EXPECT_TRUE(loop_.end_turn());
    EXPECT_LE(replica_.clients().stats().received - before, RequestIntake::kTurnUnits);
  }
  EXPECT_NEAR(static_cast<double>(reads[true]) / reads[false], 1, 0.05);
}

TEST_F(BusyClient, DoesNotKeepTheSocketOfAQuietConnectionUnreadForARound) {
  std::vector<ConnectionId> clients(20);
  for (ConnectionId& id : clients) id = connect();
  const ConnectionId quiet = connect();
  net_.on_resume = [&](ConnectionId id) {
    while (get_data(id, 1, "/")) continue;
  };
  for (const ConnectionId id : clients) net_.on_resume(id);
  for (int turn = 0; turn < 39; ++turn) loop_.end_turn();
  EXPECT_FALSE(loop_.may_read_socket(quiet));
  for (int turn = 0; turn < 2; ++turn) loop_.end_turn();
  EXPECT_THAT(net_.read_sockets, ElementsAre(quiet));
}

TEST_F(BusyClient, MayWriteMoreThanTheWholeByteWindowInOneRequest) {
  const ConnectionId client = connect();
  EXPECT_FALSE(create(client, 1, std::string(2 * limits::kMaxOutstandingBytes, 'x')));
  end_turn_and_flush();
  EXPECT_NE(replica_.state().tree.find("/n1"), state::kNoNode);
  EXPECT_THAT(net_.resumed, ElementsAre(client));
}

TEST_F(Flood, OfLargeWritesDoesNotPauseClientsThatHoldLittle) {
  const ConnectionId small = connect();
  const ConnectionId small_etcd = connect_etcd();
  const std::string share(limits::kMaxOutstandingBytes / 1'024, 'x');
  EXPECT_FALSE(create(connect(), 1, std::string(limits::kMaxOutstandingBytes, 'x')));
  EXPECT_TRUE(create(small, 2));
  EXPECT_TRUE(put(small_etcd, "/small"));
  EXPECT_FALSE(create(small, 3, share));
  EXPECT_FALSE(put(small_etcd, "/" + share));
}

// Compares the memory that the server counts with what malloc has handed out.
class CountedMemory : public Flood {
 protected:
  static size_t allocated_bytes() {
    const struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
  }
  template <class Add>
  void expect_count_near_allocator(int items, const Add& add) {
    const auto counted_bytes = [&] { return count_memory(replica_, {}, {}, 0).total(); };
    const auto add_some = [&](int from, int to) {
      for (int i = from; i < to; ++i) {
        add(i);
        if (i % 50 != 0 && i != to - 1) continue;
        for (int turn = 0; turn < 100 && (turn == 0 || !loop_.idle()); ++turn) end_turn_and_flush();
        net_.sent.clear();
        log_.records.clear();
      }
    };
    add_some(0, items / 10);  // buffers reach their size
    const size_t allocated = allocated_bytes();
    const size_t counted = counted_bytes();
    add_some(items / 10, items);
    if (allocated_bytes() == allocated) GTEST_SKIP() << "a sanitizer has replaced malloc";
    EXPECT_NEAR(static_cast<double>(counted_bytes() - counted) /
                    static_cast<double>(allocated_bytes() - allocated),
                1, 0.15);
  }
};

TEST_F(CountedMemory, OfZnodes) {
  const ConnectionId client = connect();
  expect_count_near_allocator(30'000, [&](int i) { create(client, i + 1, std::string(100, 'x')); });
}

TEST_F(CountedMemory, OfDeepKeys) {
  const ConnectionId client = connect_etcd();
  std::string tail;
  for (int i = 0; i < 100; ++i) tail += "/d";
  expect_count_near_allocator(1'000, [&](int i) { put(client, "/" + std::to_string(i) + tail); });
}

TEST_F(CountedMemory, OfWatches) {
  const ConnectionId client = connect();
  expect_count_near_allocator(30'000, [&](int i) {
    std::string bytes;
    JuteWriter out(bytes);
    RequestHeader{i + 1, static_cast<int32_t>(OpCode::kExists)}.write(out);
    const std::string path = "/a/watched/path/" + std::to_string(i);
    PathWatchRequest{path, true}.write(out);
    loop_.client_frame(client, bytes);
  });
}

TEST_F(CountedMemory, OfEtcdWatches) {
  const ConnectionId client = connect_etcd();
  expect_count_near_allocator(20'000, [&](int i) {
    etcd::WatchRequest request;
    request.mutable_create_request()->set_key("/a/watched/path/" + std::to_string(i));
    loop_.etcd_message({client, 1}, replica::EtcdMethod::kWatch, request.SerializeAsString());
  });
}

TEST_F(CountedMemory, OfSessions) {
  expect_count_near_allocator(10'000, [&](int /*i*/) { loop_.client_closed(connect(), {}); });
}

TEST_F(CountedMemory, OfLeases) {
  const ConnectionId client = connect_etcd();
  etcd::LeaseGrantRequest request;
  request.set_ttl(600);
  expect_count_near_allocator(
      20'000, [&](int /*i*/) { call(client, replica::EtcdMethod::kLeaseGrant, request); });
}

TEST_F(BusyClient, IsReadAndItsPingsAnsweredThoughManyReadsWaitForTheDisk) {
  const ConnectionId client = connect();
  ASSERT_TRUE(create(client, 1));
  for (int32_t xid = 2; xid < 500; ++xid) {
    ASSERT_TRUE(get_data(client, xid, "/n1"));
    if (xid % 50 == 0) loop_.end_turn();
  }
  EXPECT_TRUE(ping(client));
  loop_.end_turn();
  EXPECT_EQ(net_.sent[client].size(), kFrameHeaderBytes + 16);
}

TEST_F(BusyClient, WritesNoMoreWhileTooManyChangesWaitForACheckpoint) {
  const ConnectionId writer = connect();
  const ConnectionId reader = connect();
  ASSERT_TRUE(create(reader, 1));
  end_turn_and_flush();
  tree_.gathered = limits::kMaxGatheredBytes;
  EXPECT_TRUE(ping(reader)) << "its write was before";
  EXPECT_TRUE(get_data(reader, 2, "/n1"));
  for (const bool is_through : {true, false}) {
    net_.resumed.clear();
    EXPECT_FALSE(create(writer, is_through ? 3 : 4));
    end_turn_and_flush();
    EXPECT_GT(net_.sent[writer].size(), 0U);
    EXPECT_FALSE(loop_.end_turn());
    EXPECT_THAT(net_.resumed, ElementsAre()) << "it is answered, but the change still waits";
    if (is_through) {
      tree_.gathered = 0;
    } else {
      replica_.set_disk_space(zab::DiskSpace::kNone);  // writes are refused
    }
    loop_.end_turn();
    EXPECT_THAT(net_.resumed, ElementsAre(writer));
    tree_.gathered = limits::kMaxGatheredBytes;
  }
}

TEST_F(BusyClient, GetsLongAnswersAsItsSocketTakesThem) {
  constexpr size_t kLargeBytes = 600'000;
  constexpr int32_t kReads = 30;
  const ConnectionId client = connect();
  create(client, 1, std::string(kLargeBytes, 'x'));
  end_turn_and_flush();
  for (const bool takes_all : {true, false}) {
    net_.takes_all = takes_all;
    net_.sent.clear();
    create(client, takes_all ? 2 : 3);
    for (int32_t xid = 4; xid < 4 + kReads; ++xid) get_data(client, xid, "/n1");
    loop_.end_turn();
    loop_.log_durable(log_.added);
    int turns = 0;
    while (net_.sent[client].size() < kReads * kLargeBytes && ++turns < kReads) {
      const size_t before = net_.sent[client].size();
      const bool goes_on = loop_.end_turn();
      EXPECT_LE(net_.sent[client].size() - before, 10 * 2 * kLargeBytes) << "others have a turn";
      if (takes_all) {
        EXPECT_TRUE(goes_on || net_.sent[client].size() > kReads * kLargeBytes);
        continue;
      }
      EXPECT_FALSE(goes_on);
      EXPECT_EQ(loop_.idle(), net_.sent[client].size() > kReads * kLargeBytes);
      EXPECT_LE(net_.sent[client].size() - before, 3 * kLargeBytes);
      loop_.client_drained(client);
    }
    EXPECT_GT(net_.sent[client].size(), kReads * kLargeBytes);
  }
  EXPECT_THAT(net_.closed, ElementsAre());
}

TEST_F(BusyClient, IsNotAnsweredFurtherWhileItsSocketStillHoldsEarlierAnswers) {
  constexpr size_t kLargeBytes = 600'000;
  const ConnectionId client = connect();
  create(client, 1, std::string(kLargeBytes, 'x'));
  end_turn_and_flush();
  net_.takes_all = false;
  get_data(client, 2, "/n1");
  get_data(client, 3, "/n1");
  loop_.end_turn();
  net_.sent.clear();
  std::string sync;
  JuteWriter out(sync);
  RequestHeader{4, static_cast<int32_t>(OpCode::kSync)}.write(out);
  PathRequest{"/"}.write(out);
  loop_.client_frame(client, sync);
  get_data(client, 5, "/n1");
  end_turn_and_flush();
  EXPECT_EQ(net_.sent[client].size(), 0U);
  loop_.client_drained(client);
  end_turn_and_flush();
  EXPECT_GT(net_.sent[client].size(), kLargeBytes);
}

// What one turn of the loop does for those who ask for much.
class LongRequests : public BusyClient {
 protected:
  static constexpr size_t kLongBytes = 600'000;

  // Znodes of that length, /n1 and so on.
  void create_long(int32_t count) {
    const ConnectionId writer = connect();
    for (int32_t i = 1; i <= count; ++i) {
      create(writer, i, std::string(kLongBytes, 'x'));
      end_turn_and_flush();
    }
  }
  // Of all that the client was sent.
  std::vector<int32_t> xids_of(ConnectionId client) {
    std::vector<int32_t> xids;
    while (const auto frame = take_frame(net_.sent[client])) {
      xids.push_back(parse_reply(*frame).xid);
    }
    return xids;
  }
  std::vector<ConnectionId> connect_many(int32_t count) {
    std::vector<ConnectionId> clients;
    for (int32_t i = 0; i < count; ++i) clients.push_back(connect());
    return clients;
  }
  [[nodiscard]] uint64_t encoded_bytes() const {
    return replica_.clients().long_answers().encoded_bytes();
  }
  [[nodiscard]] size_t answered() const { return net_.sent.size(); }
  void set_watches(ConnectionId id, int32_t xid, const SetWatchesRequest& request) {
    std::string bytes;
    JuteWriter out(bytes);
    RequestHeader{xid, static_cast<int32_t>(OpCode::kSetWatches)}.write(out);
    request.write(out, false);
    EXPECT_TRUE(loop_.client_frame(id, bytes));
  }
};

TEST_F(LongRequests, ForTheSameZnodeAreAnsweredWithTheSameBytes) {
  create_long(1);
  const std::vector<ConnectionId> clients = connect_many(100);
  for (const ConnectionId client : clients) get_data(client, 1, "/n1");
  loop_.end_turn();
  EXPECT_EQ(answered(), clients.size());
  EXPECT_LT(encoded_bytes(), 2 * kLongBytes);
  EXPECT_EQ(net_.sent[clients[0]].substr(20, kLongBytes),
            net_.sent[clients[1]].substr(20, kLongBytes));
}

// All vtgates read the VSchema when it changes, and a small request may arrive behind them.
TEST_F(LongRequests, ForTheSameZnodeCostTheTurnOnlyOneEncoding) {
  create_long(1);
  const std::vector<ConnectionId> clients = connect_many(50);
  const ConnectionId other = connect();
  loop_.end_turn();
  get_data(clients.front(), 1, "/n1");
  EXPECT_FALSE(loop_.may_read_socket(other));
  for (int turn = 0; turn < 2; ++turn) loop_.end_turn();
  for (const ConnectionId client : clients) {
    ASSERT_TRUE(loop_.may_read_socket(client));
    get_data(client, 2, "/n1");
  }
  EXPECT_TRUE(loop_.may_read_socket(other));
}

TEST_F(LongRequests, ForManyZnodesTakeManyTurnsAndKeepNobodyElseWaiting) {
  constexpr int32_t kCount = 40;
  create_long(kCount);
  const std::vector<ConnectionId> clients = connect_many(kCount);
  const ConnectionId other = connect();
  for (size_t i = 0; i < kCount; ++i) get_data(clients[i], 1, "/n" + std::to_string(i + 1));
  get_data(other, 1, "/");
  bool goes_on = true;
  for (int turn = 0; answered() <= kCount; ++turn) {
    ASSERT_TRUE(goes_on);
    ASSERT_LT(turn, kCount);
    const uint64_t before = encoded_bytes();
    goes_on = loop_.end_turn();
    EXPECT_LE(encoded_bytes() - before, limits::kTurnWorkBytes + 2 * kLongBytes);
    EXPECT_GT(net_.sent.count(other), 0U);
  }
  for (const ConnectionId client : clients) EXPECT_GT(net_.sent[client].size(), kLongBytes);
}

TEST_F(LongRequests, AreAnsweredInTheirOrder) {
  create_long(3);
  const std::vector<ConnectionId> clients = connect_many(3);
  for (int32_t i = 1; i <= 3; ++i) {
    const ConnectionId client = clients[static_cast<size_t>(i - 1)];
    get_data(client, 1, "/n" + std::to_string(i));
    get_data(client, 2, "/");
    create(client, 100 + i);
  }
  for (int turn = 0; turn < 5; ++turn) end_turn_and_flush();
  for (const ConnectionId client : clients) {
    const int32_t created = 100 + static_cast<int32_t>(client.value() - clients[0].value()) + 1;
    EXPECT_THAT(xids_of(client), ElementsAre(1, 2, created));
  }
}

TEST_F(LongRequests, ToSetManyWatchesAreCarriedOutInPartsAndMissNoChange) {
  constexpr int32_t kPaths = 20'000;
  const ConnectionId writer = connect();
  create(writer, 1);
  end_turn_and_flush();
  std::vector<std::string> paths = {"/n2"};
  for (int32_t i = 0; i < kPaths; ++i) paths.push_back("/missing/" + std::to_string(i));
  paths.emplace_back("/n3");
  SetWatchesRequest request;
  request.relative_zxid = replica_.state().applied.value();
  request.exist = {paths.begin(), paths.end()};
  const ConnectionId client = connect();
  set_watches(client, 7, request);
  const state::Watches& watches = replica_.clients().watches();
  EXPECT_TRUE(loop_.end_turn());
  EXPECT_GT(watches.watch_count(), 0U);
  EXPECT_LT(watches.watch_count(), uint64_t{kPaths} / 4);
  // One is watched by now, the other is not yet.
  create(writer, 2);
  create(writer, 3);
  get_data(client, 8, "/n2");
  end_turn_and_flush();
  EXPECT_GT(net_.sent[writer].size(), 0U) << "others are served meanwhile";
  for (int turn = 0; turn < 100 && loop_.end_turn(); ++turn) continue;
  EXPECT_EQ(watches.watch_count(), static_cast<uint64_t>(kPaths));
  EXPECT_THAT(xids_of(client), ElementsAre(kXidNotification, kXidNotification, 7, 8));
}

TEST_F(EventLoopTest, WhatChangedReachesTheTreeStoreOncePerTurn) {
  const ConnectionId client = connect();
  create(client, 1);
  create(client, 2);
  loop_.end_turn();
  const int before = tree_.collections;
  loop_.log_durable(log_.added);
  loop_.end_turn();
  EXPECT_EQ(tree_.collections, before + 1);
  EXPECT_GE(tree_.nodes, 3U) << "two new znodes and their parent";
}

TEST_F(EventLoopTest, ASessionlessConnectionIsKnownAsSuch) {
  loop_.client_opened(ConnectionId(77), "127.0.0.1", 40'000);
  EXPECT_FALSE(loop_.has_session(ConnectionId(77)));
  EXPECT_TRUE(loop_.has_session(connect()));
}

TEST_F(EventLoopTest, AWordWithoutAdministratorIsNone) {
  EXPECT_EQ(loop_.four_letter_word("ruok", {}, {}).kind, WordAnswer::Kind::kNoWord);
}

TEST_F(EventLoopTest, ConfTellsWhereTheTreeLiesAfterItWasReplaced) {
  config::Config config;
  config.four_letter_words = {"conf"};
  monitor::Administration administration(config, {}, replica_, net_, log_, tree_, clock_);
  loop_.set_administrator(administration);
  for (const char* place : {"data/tree.1", "data/tree.2"}) {
    tree_.place = place;
    EXPECT_THAT(loop_.four_letter_word("conf", {}, {}).text, HasSubstr(place));
  }
}

}  // namespace
}  // namespace topod::loop
