// Starts of a member of an ensemble, or of a lone server, with what it has stored itself.
#pragma once

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/entry.pb.h"
#include "server/recovery/replay.h"
#include "server/recovery/startup.h"
#include "server/system/entropy.h"
#include "storage/wal/log_segment.h"
#include "tests/unit/storage/temporary_folder.h"

namespace topod::recovery {

class MemberStart : public ::testing::Test {
 protected:
  MemberStart() {
    config_.data_dir = folder_ / "data";
    config_.server_id = ServerId(2);
    config_.map_bytes = size_t{1} << 30;
    set_voters(3);
  }
  void set_voters(uint32_t count) {
    config_.members.clear();
    for (uint32_t id = 1; id <= count; ++id) {
      state::ConfiguredMember member;
      member.id = ServerId(id);
      config_.members.push_back(member);
    }
  }

  void list_itself_alone() {
    config_.members.resize(1);
    config_.members.front().id = config_.server_id;
  }

  Result<> try_start(bool discard_damaged = false) {
    data_.reset();
    auto opened = open_data(config_,
                            {.discard_damaged = discard_damaged,
                             .segment_bytes = 65'536,
                             .feature_level = feature_level_},
                            entropy_);
    if (!opened) return tl::unexpected(opened.error());
    data_.emplace(std::move(*opened));
    return {};
  }
  void start() {
    const auto started = try_start();
    ASSERT_TRUE(started.has_value()) << started.error().what;
  }
  // What the log on the way to the replica amounts to.
  Replayed replay() {
    replica::ReplicaConfig replica_config;
    replica_config.self = config_.server_id;
    replica::Replica replica(replica_config, std::move(*data_->state), Incarnation(1));
    const auto replayed =
        replay_log(*data_, replica, [](const state::State&, const state::Changes&) {});
    EXPECT_TRUE(replayed.has_value()) << replayed.error().what;
    applied_ = replica.state().applied;
    last_logged_ = replica.zab().history().last_zxid();
    diverged_ = replica.zab().diverged();
    return replayed.value_or(Replayed{});
  }
  void append(const std::vector<LogRecord>& records) {
    storage::RecordBatch batch;
    for (const LogRecord& record : records) {
      batch.add(record.kind, record.zxid, record.number, record.payload);
    }
    const std::string_view piece = batch.bytes();
    while (!data_->log->has_room(piece.size())) ASSERT_TRUE(data_->log->prepare_spare(1 << 20));
    ASSERT_TRUE(data_->log->append({&piece, 1}));
  }
  static LogRecord transaction(int64_t counter, int64_t before) {
    const auto zxid = [](int64_t number) {
      return number == 0 ? Zxid() : make_zxid(Epoch(1), number);
    };
    entry::Entry entry;
    entry.set_time_ms(1'000);
    entry.mutable_origin()->set_server(2);
    entry.mutable_origin()->set_incarnation(7);
    entry.mutable_server_up();
    return {LogRecordKind::kTransaction, zxid(counter), static_cast<uint64_t>(zxid(before).value()),
            entry.SerializeAsString()};
  }
  // Founded, epoch 1, transactions 1 to 5, of which 3 are known to be committed.
  void write_log() {
    entry::Founding founding;
    founding.set_ensemble(77);
    const InstanceId& instance = data_->identity.instance;
    for (const state::ConfiguredMember& member : config_.members)
      founding.add_voters()->set_server(member.id.value());
    if (config_.members.empty()) founding.add_voters()->set_server(config_.server_id.value());
    for (entry::Founding::Voter& voter : *founding.mutable_voters()) {
      if (voter.server() != config_.server_id.value()) continue;
      voter.set_instance(std::string(instance.begin(), instance.end()));
    }
    append({{LogRecordKind::kFounding, {}, 0, founding.SerializeAsString()},
            {LogRecordKind::kAcceptedEpoch, {}, 1, {}},
            {LogRecordKind::kCurrentEpoch, {}, 1, {}}});
    for (int64_t counter = 1; counter <= 5; ++counter) {
      append({transaction(counter, counter - 1)});
      if (counter == 3) append({{LogRecordKind::kCommitted, make_zxid(Epoch(1), 3), 0, {}}});
    }
  }
  // A server with a history, that does not run.
  void make_history() {
    start();
    write_log();
    instance_ = data_->identity.instance;
    data_.reset();
  }
  // The stored tree holds nothing yet, and says where the log begins.
  void make_checkpoint() {
    const auto meta = checkpoint_meta(*data_->state, data_->promises, data_->identity, {1, 0});
    ASSERT_TRUE(data_->store->commit({}, meta));
  }
  void expect_blank_learner() {
    EXPECT_NE(data_->identity.instance, instance_) << "it must not vote as the one it was";
    EXPECT_EQ(data_->state->applied, Zxid());
    EXPECT_EQ(data_->promises.accepted_epoch, Epoch());
    EXPECT_EQ(data_->promises.founding.ensemble(), 0U);
    EXPECT_EQ(data_->log->recovered().batches, 0U);
  }
  [[nodiscard]] std::vector<std::string> put_aside() const {
    std::vector<std::string> names;
    for (const auto& entry : std::filesystem::directory_iterator(config_.data_dir)) {
      const std::string name = entry.path().filename();
      if (name.starts_with("damaged-")) names.push_back(name);
    }
    return names;
  }
  [[nodiscard]] std::string segment() const {
    return storage::segment_path(config_.data_dir + "/wal", 1);
  }
  static void flip(const std::string& path, std::streamoff at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(at);
    const auto byte = static_cast<char>(file.get() ^ 1);
    file.seekp(at);
    file.put(byte);
    ASSERT_TRUE(file.flush());
  }
  // The two meta pages stay intact.
  static void flip_each_page(const std::string& tree) {
    const auto bytes = static_cast<std::streamoff>(std::filesystem::file_size(tree));
    for (std::streamoff page = 2; page * 4'096 < bytes; ++page) flip(tree, page * 4'096 + 20);
  }

  storage::TemporaryFolder folder_;
  system::SystemEntropy entropy_;
  config::Config config_;
  uint32_t feature_level_ = state::kFeatureLevel;
  std::optional<OpenedData> data_;
  InstanceId instance_{};
  Zxid applied_;
  Zxid last_logged_;
  bool diverged_ = false;
};

}  // namespace topod::recovery
