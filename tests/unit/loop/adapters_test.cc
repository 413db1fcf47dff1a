// What the adapters to the disk do for peers: history from the log, which is kept meanwhile, and
// the switch to a received tree. Real files and threads.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>

#include "server/loop/log_adapter.h"
#include "server/loop/tree_adapter.h"
#include "server/recovery/stored_tree.h"
#include "storage/wal/log_segment.h"
#include "tests/unit/storage/fillable_disk.h"
#include "tests/unit/storage/rot.h"
#include "tests/unit/storage/temporary_folder.h"

namespace topod::loop {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;

class LoopTest : public ::testing::Test {
 protected:
  void run_until(const std::function<bool()>& holds) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!holds()) {
      ASSERT_LT(std::chrono::steady_clock::now(), deadline);
      io_.run_one_for(std::chrono::milliseconds(50));
    }
  }

  storage::TemporaryFolder folder_;
  asio::io_context io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_ = asio::make_work_guard(io_);
};

class LogAdapterTest : public LoopTest {
 protected:
  LogAdapterTest() {
    auto log = storage::Log::open(storage::posix_file_system(), dir_, {{1}, ServerId(1)},
                                  {.segment_bytes = 65'536, .retain_bytes = 0}, std::nullopt);
    CHECK(log.has_value());
    adapter_ = std::make_unique<LogAdapter>(
        io_, std::move(*log),
        LogAdapter::Events{
            .durable = [this](const storage::LogDurable& d) { durable_ = d.last_sequence; },
            .fatal = [](const Error& error) { FAIL() << error.what; },
            .history_read =
                [this](LinkId link, std::vector<zab::HistoryEntry> entries, bool gone) {
                  EXPECT_EQ(link, LinkId(3));
                  entries_ = std::move(entries);
                  gone_ = gone;
                }},
        1'000);
    adapter_->start_positions({});
  }
  ~LogAdapterTest() override { adapter_->stop(); }

  // Transactions up to this one, each in its own flush.
  void log_through(int64_t last) {
    const std::string payload(2'000, 'x');
    for (int64_t zxid = last_ + 1; zxid <= last; ++zxid) {
      adapter_->add(
          {LogRecordKind::kTransaction, Zxid(zxid), static_cast<uint64_t>(zxid - 1), payload});
      adapter_->submit();
      ++records_;
      run_until([&] { return durable_ == records_; });
    }
    last_ = last;
  }
  void read(int64_t after, size_t max_bytes) {
    gone_.reset();
    adapter_->read_history({LinkId(3), Zxid(after), Zxid(last_), max_bytes});
    run_until([&] { return gone_.has_value(); });
  }
  [[nodiscard]] bool has_segment(uint64_t number) const {
    return fs::exists(storage::segment_path(dir_, number));
  }
  // The trimming is done when the next records are on disk.
  void trim_to_end() {
    adapter_->trim(adapter_->restart_position(Zxid(last_)));
    log_through(last_ + 1);
    log_through(last_ + 1);
  }

  const std::string dir_ = folder_ / "wal";
  std::unique_ptr<LogAdapter> adapter_;
  int64_t last_ = 0;
  uint64_t records_ = 0;
  uint64_t durable_ = 0;
  std::vector<zab::HistoryEntry> entries_;
  std::optional<bool> gone_;
};

TEST_F(LogAdapterTest, HistoryComesBackOnTheLoopWithItsPredecessors) {
  log_through(10);
  read(4, 1 << 20);
  EXPECT_FALSE(*gone_);
  ASSERT_EQ(entries_.size(), 6U);
  EXPECT_EQ(entries_.front().zxid, Zxid(5));
  EXPECT_EQ(entries_.front().predecessor, Zxid(4));
  EXPECT_EQ(entries_.front().bytes, std::string(2'000, 'x'));
  EXPECT_EQ(entries_.back().zxid, Zxid(10));
}

TEST_F(LogAdapterTest, TheLogIsKeptForAReaderAndGivenUpWhenItHasAll) {
  log_through(60);
  read(0, 1'000);
  ASSERT_EQ(entries_.size(), 1U);
  trim_to_end();
  EXPECT_TRUE(has_segment(1)) << "the reader has not gone further";
  // First what was there when reading began, then the rest.
  for (int64_t read_through = 1; read_through < last_;) {
    read(read_through, size_t{1} << 30);
    ASSERT_FALSE(*gone_);
    read_through = entries_.back().zxid.value();
  }
  trim_to_end();
  EXPECT_FALSE(has_segment(1));
  read(1, 1'000);
  EXPECT_TRUE(*gone_);
}

TEST_F(LogAdapterTest, TheLogIsKeptWhileATreeIsStreamed) {
  log_through(60);
  adapter_->hold(LinkId(3), {1, 0});
  trim_to_end();
  EXPECT_TRUE(has_segment(1));
  adapter_->end_hold(LinkId(3));
  trim_to_end();
  EXPECT_TRUE(has_segment(1)) << "the peer asks for what follows in a moment";
  read(last_ - 1, 1'000);
  trim_to_end();
  EXPECT_FALSE(has_segment(1));
}

TEST_F(LogAdapterTest, WhatHasBeenCutIsNotReadWhateverWasReadBefore) {
  log_through(10);
  read(0, 5'000);
  ASSERT_EQ(entries_.size(), 3U);
  adapter_->add({LogRecordKind::kTruncate, Zxid(6), 0, {}});
  adapter_->add({LogRecordKind::kTransaction, Zxid(20), 6, "other"});
  adapter_->submit();
  records_ += 2;
  run_until([&] { return durable_ == records_; });
  last_ = 20;
  read(3, 1 << 20);
  std::vector<int64_t> zxids;
  for (const zab::HistoryEntry& entry : entries_) zxids.push_back(entry.zxid.value());
  EXPECT_THAT(zxids, ElementsAre(4, 5, 6, 20));
}

TEST_F(LogAdapterTest, AnInstalledTreeIsKnownOnceItIsLogged) {
  EXPECT_EQ(adapter_->logged_generation(), 0U);
  adapter_->add({LogRecordKind::kSnapshot, Zxid(50), 4, "digest"});
  adapter_->submit();
  EXPECT_EQ(adapter_->logged_generation(), 4U);
}

class TreeAdapterTest : public LoopTest {
 protected:
  TreeAdapterTest() {
    config_.data_dir = folder_ / "data";
    config_.map_bytes = size_t{1} << 30;
    config_.checkpoint_interval_ms = 0;
    config_.scrub_period_ms = 1'000;
    fs::create_directories(config_.data_dir);
    adapter_ = std::make_unique<TreeAdapter>(
        io_, make_tree(1), 1, config_, storage::DirectoryIdentity{},
        TreeAdapter::Events{
            .log_trimmable = [this](storage::LogPosition keep) { trimmable_ = keep; },
            .fatal = [](const std::string& why) { FAIL() << why; }},
        disk_);
  }
  storage::Store make_tree(uint64_t generation) {
    const state::State state = state::State::initial();
    auto store = recovery::create_stored_tree(
        storage::tree_path(config_.data_dir, generation),
        {.map_bytes = config_.map_bytes, .extend_bytes = config_.tree_extend_bytes}, state,
        recovery::checkpoint_meta(state, {}, {}, {}));
    CHECK(store.has_value());
    return std::move(*store);
  }
  // As in every turn, until a replacement of the tree has ended.
  void settle(const replica::Replica& replica, int64_t now_ms) {
    run_until([&] {
      adapter_->checkpoint_if_due(replica, now_ms);
      return !adapter_->is_replacing();
    });
  }
  void switch_to(uint64_t generation) {
    adapter_->switch_generation(generation, ReplacedTree::kRemoved);
    replica::ReplicaConfig replica_config;
    replica_config.self = ServerId(1);
    settle(replica::Replica(replica_config, state::State::initial(), Incarnation(1)), 0);
  }
  static void rot_first_row(const std::string& tree) {
    storage::rot(tree + "/data.mdb", "zookeeper");
  }
  [[nodiscard]] bool has_tree(uint64_t generation) const {
    return fs::exists(storage::tree_path(config_.data_dir, generation));
  }

  // What lies in the data directory.
  [[nodiscard]] std::vector<std::string> names() const {
    return storage::posix_file_system().list(config_.data_dir).value();
  }

  config::Config config_;
  storage::FillableDisk disk_;
  std::unique_ptr<TreeAdapter> adapter_;
  std::optional<storage::LogPosition> trimmable_;
};

TEST_F(TreeAdapterTest, AfterASwitchTheOldTreeGoesAndCheckpointsGoToTheNewOne) {
  static_cast<void>(make_tree(2));
  const std::shared_ptr<const storage::Store> old = adapter_->store();
  const auto frozen = old->snapshot();
  ASSERT_TRUE(frozen.has_value());

  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  adapter_->switch_generation(2, ReplacedTree::kRemoved);
  EXPECT_EQ(adapter_->generation(), 2U);
  EXPECT_EQ(adapter_->path(), storage::tree_path(config_.data_dir, 2));
  EXPECT_TRUE(frozen->meta().has_value()) << "what was being streamed can still be read";

  adapter_->collect(replica.state(), replica.changes());
  adapter_->set_position({5, 4'096});
  EXPECT_TRUE(adapter_->is_replacing()) << "another thread opens the new tree";
  settle(replica, 10);
  run_until([&] { return adapter_->checkpoint_durations_us().count() == 1; });
  EXPECT_EQ(trimmable_, std::nullopt) << "the log before the switch covers the first checkpoint";
  adapter_->stop(replica);
  adapter_.reset();
  EXPECT_FALSE(has_tree(1));
  const auto tree = recovery::load_stored_tree(storage::tree_path(config_.data_dir, 2));
  ASSERT_TRUE(tree.has_value()) << tree.error().what;
  EXPECT_EQ(tree->meta.log_segment, 5U);
}

// What is in memory is whole, so it takes the place of what has rotted on the disk.
TEST_F(TreeAdapterTest, ADamagedTreeIsReplacedFromMemoryAndKept) {
  const state::State initial = state::State::initial();
  const std::string tree = storage::tree_path(config_.data_dir, 1);
  const std::shared_ptr<const storage::Store> old = adapter_->store();
  rot_first_row(tree);
  fs::create_directory(tree + ".new");  // from an attempt that did not come to its end
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  adapter_->collect(replica.state(), replica.changes());
  adapter_->set_position({5, 4'096});
  adapter_->checkpoint_if_due(replica, 10);  // meets it
  run_until([&] {
    adapter_->checkpoint_if_due(replica, 20);
    return adapter_->store() != old;
  });
  EXPECT_EQ(adapter_->generation(), 1U);
  EXPECT_FALSE(recovery::load_stored_tree(config_.data_dir + "/damaged-1/tree.1").has_value());

  adapter_->collect(replica.state(), initial.changes);
  adapter_->set_position({6, 4'096});
  adapter_->checkpoint_if_due(replica, 10'000);
  run_until([&] { return adapter_->checkpoint_durations_us().count() == 1; });
  EXPECT_EQ(trimmable_, (storage::LogPosition{5, 4'096}));
  adapter_->stop(replica);
  const auto whole = recovery::load_stored_tree(tree);
  ASSERT_TRUE(whole.has_value()) << whole.error().what;
  EXPECT_EQ(whole->meta.log_segment, 6U);
}

TEST_F(TreeAdapterTest, DamageThatAReaderHasFoundIsRepairedAtOnceAndOnlyOnce) {
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  const Error damage{Error::kDamaged, "a row"};
  const std::shared_ptr<const storage::Store> old = adapter_->store();
  adapter_->note_damage(*old, damage);
  settle(replica, 10);
  const std::shared_ptr<const storage::Store> whole = adapter_->store();
  EXPECT_NE(whole, old);
  adapter_->note_damage(*old, damage);  // by one who still reads it
  settle(replica, 20);
  EXPECT_EQ(adapter_->store(), whole);
}

TEST_F(TreeAdapterTest, ChangesDuringTheReplacementOfADamagedTreeReachTheNewOne) {
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  const std::shared_ptr<const storage::Store> old = adapter_->store();
  adapter_->note_damage(*old, {Error::kDamaged, "a row"});
  entry::Entry entry;
  entry.mutable_create_session()->set_timeout_ms(10'000);
  entry.mutable_create_session()->set_secret(std::string(kPasswordBytes, 's'));
  entry.mutable_origin()->set_server(1);
  entry.mutable_origin()->set_incarnation(1);
  entry::Entry up = entry;
  up.mutable_server_up();
  int64_t zxid = 0;
  ASSERT_TRUE(replica.replay(Zxid(++zxid), up.SerializeAsString()));
  run_until([&] {
    entry.mutable_origin()->set_forward_number(static_cast<uint64_t>(zxid));
    EXPECT_TRUE(replica.replay(Zxid(++zxid), entry.SerializeAsString()));
    adapter_->collect(replica.state(), replica.changes());
    replica.changes().clear();
    adapter_->checkpoint_if_due(replica, 10);
    return adapter_->store() != old;
  });
  adapter_->stop(replica);
  const auto whole = recovery::load_stored_tree(storage::tree_path(config_.data_dir, 1));
  ASSERT_TRUE(whole.has_value()) << whole.error().what;
  EXPECT_GE(whole->state.sessions.size(), 3U);
  EXPECT_EQ(whole->state.digest, replica.state().digest);
}

TEST_F(TreeAdapterTest, ATreeThatWasOnceLargerIsReplacedInTheSpaceThatItNeedsNow) {
  {
    storage::Store store = make_tree(2);
    const std::string data(size_t{8} << 20, 'x');
    storage::NodeRow row;
    row.id = NodeId(1'000);
    row.data = data;
    storage::Checkpoint larger;
    larger.put_node(row);
    storage::Checkpoint as_before;
    as_before.remove_node(row.id);
    const auto meta = recovery::checkpoint_meta(state::State::initial(), {}, {}, {});
    ASSERT_TRUE(store.commit(larger, meta));
    ASSERT_TRUE(store.commit(as_before, meta));
  }
  switch_to(2);
  const std::shared_ptr<const storage::Store> old = adapter_->store();
  disk_.free = old->used_bytes() / 4;
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  adapter_->note_damage(*old, {Error::kDamaged, "a row"});
  settle(replica, 10);
  EXPECT_NE(adapter_->store(), old);
}

TEST_F(TreeAdapterTest, WithoutSpaceToReplaceATreeInWhichARowHasRottenItIsWrittenOn) {
  disk_.full = true;
  rot_first_row(storage::tree_path(config_.data_dir, 1));
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  run_until([&] {
    settle(replica, 10);
    return disk_.questions > 0;  // the scrub has found it
  });
  EXPECT_FALSE(adapter_->lacks_space());
  disk_.full = false;
  state::Changes changes;
  changes.add(AclId(1));
  adapter_->collect(replica.state(), changes);
  adapter_->checkpoint_if_due(replica, 60'000);
  run_until([&] { return adapter_->checkpoint_durations_us().count() == 1; });
  EXPECT_EQ(disk_.questions, 1) << "it is not tried all the time";
  EXPECT_THAT(names(), ElementsAre("tree.1"));
  settle(replica, 24 * 3'600'000);
  EXPECT_THAT(names(), ElementsAre("damaged-1", "tree.1"));
}

TEST_F(TreeAdapterTest, WithoutSpaceToReplaceATreeThatCannotBeWrittenWritesAreRefused) {
  disk_.full = true;  // from the first: the scrub may find it before the checkpoint does
  rot_first_row(storage::tree_path(config_.data_dir, 1));
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  adapter_->collect(replica.state(), replica.changes());
  adapter_->checkpoint_if_due(replica, 10);  // meets it
  int64_t now_ms = 10;
  run_until([&] {
    settle(replica, now_ms += 10'000);
    return adapter_->lacks_space();
  });
  disk_.full = false;
  settle(replica, now_ms + 10'000);
  EXPECT_FALSE(adapter_->lacks_space());
}

TEST_F(TreeAdapterTest, AReplacementForWhichThereIsNoSpaceLeavesNothingBehind) {
  disk_.unsyncable_dir = config_.data_dir + "/tree.1.new.new";
  const auto replaced = recovery::replace_damaged_tree(
      config_.data_dir, 1, {.map_bytes = config_.map_bytes, .files = &disk_},
      recovery::whole_checkpoint(state::State::initial()), {});
  ASSERT_FALSE(replaced.has_value());
  EXPECT_EQ(replaced.error().kind, Error::kNoSpace);
  EXPECT_THAT(names(), ElementsAre("tree.1"));
}

TEST_F(TreeAdapterTest, DamageThatTheLastCheckpointMeetsIsRepairedBeforeTheEnd) {
  const std::string tree = storage::tree_path(config_.data_dir, 1);
  rot_first_row(tree);
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  adapter_->collect(replica.state(), replica.changes());
  adapter_->stop(replica);
  const auto whole = recovery::load_stored_tree(tree);
  EXPECT_TRUE(whole.has_value()) << whole.error().what;
}

TEST_F(TreeAdapterTest, WritesWaitUnlessTheDiskHasRoomForACheckpointWithThem) {
  constexpr size_t kManyBytes = size_t{100} << 20;
  disk_.free = limits::kSegmentBytes;  // which the log may take
  static_cast<void>(make_tree(2));
  switch_to(2);
  state::Changes changes;
  changes.add(AclId(1));
  adapter_->collect(state::State::initial(), changes);
  run_until([&] { return adapter_->has_room_for(1, 1'000); });
  EXPECT_FALSE(adapter_->budget().is_full);
  EXPECT_FALSE(adapter_->has_room_for(1, kManyBytes));
  EXPECT_EQ(adapter_->budget().disk_space, zab::DiskSpace::kEnough);
  disk_.free = size_t{1} << 40;
  run_until([&] { return adapter_->has_room_for(1, kManyBytes); });
}

TEST_F(TreeAdapterTest, WithoutRoomWritesWaitUntilClientsKnowAndThenDeletesGoOn) {
  config_.tree_extend_bytes = 4'096;
  disk_.full = true;
  static_cast<void>(make_tree(2));
  switch_to(2);
  run_until([&] { return adapter_->budget().is_full; });
  EXPECT_EQ(adapter_->budget().disk_space, zab::DiskSpace::kReserve);
  EXPECT_FALSE(adapter_->has_room_for(0, 0)) << "the log may give way";
  adapter_->set_refuses_writes(true);
  EXPECT_TRUE(adapter_->has_room_for(0, 0));
}

TEST_F(TreeAdapterTest, TheTreeOfAStateThatHadDivergedIsKept) {
  static_cast<void>(make_tree(2));
  replica::ReplicaConfig replica_config;
  replica_config.self = ServerId(1);
  replica::Replica replica(replica_config, state::State::initial(), Incarnation(1));
  adapter_->switch_generation(2, ReplacedTree::kPutAside);
  adapter_->stop(replica);
  adapter_.reset();
  EXPECT_FALSE(has_tree(1));
  const auto kept = recovery::load_stored_tree(config_.data_dir + "/damaged-1/tree.1");
  EXPECT_TRUE(kept.has_value()) << kept.error().what;
}

}  // namespace
}  // namespace topod::loop
