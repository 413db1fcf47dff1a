// Starts of a member that had received a whole tree from another one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "server/recovery/state_rows.h"
#include "server/recovery/stopped_tree.h"
#include "tests/unit/recovery/member_start.h"
#include "tests/unit/state/state_driver.h"

namespace topod::recovery {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// A second tree, as a stream from a peer leaves it: whole, and without a place in the log.
class InstalledTree : public MemberStart {
 protected:
  void make_two_trees() {
    start();
    write_log();
    make_checkpoint();
    instance_ = data_->identity.instance;
    state::State newer = state::State::initial();
    newer.applied = kZxid;
    const auto meta = checkpoint_meta(newer, {}, data_->identity, {});
    const auto made =
        create_stored_tree(data_->dir.tree_path(2), {.map_bytes = size_t{1} << 30}, newer, meta);
    ASSERT_TRUE(made.has_value()) << made.error().what;
  }
  void expect_generation(uint64_t generation, Zxid applied) {
    EXPECT_EQ(data_->generation, generation);
    EXPECT_EQ(data_->state->applied, applied);
    EXPECT_EQ(data_->identity.instance, instance_) << "nothing was lost";
    std::vector<std::string> trees;
    for (const auto& entry : fs::directory_iterator(config_.data_dir)) {
      const std::string name = entry.path().filename();
      if (name.starts_with("tree.")) trees.push_back(name);
    }
    EXPECT_THAT(trees, ElementsAre("tree." + std::to_string(generation)));
  }
  static constexpr Zxid kZxid = make_zxid(Epoch(1), 40);
};

TEST_F(InstalledTree, OneThatTheLogDoesNotNameIsRemoved) {
  make_two_trees();
  start();
  expect_generation(1, Zxid());
}

TEST_F(InstalledTree, OneWhoseEpochIsMissingIsRemoved) {
  make_two_trees();
  append({{LogRecordKind::kSnapshot, kZxid, 2, "digest"}, transaction(41, 40)});
  start();
  expect_generation(1, Zxid());
  EXPECT_EQ(replay().uncommitted, 2U) << "the log before it holds";
}

TEST_F(InstalledTree, OneThatTookEffectTakesThePlaceOfTheOther) {
  make_two_trees();
  append({{LogRecordKind::kSnapshot, kZxid, 2, "digest"},
          transaction(41, 40),
          {LogRecordKind::kCurrentEpoch, {}, 2, {}}});
  start();
  expect_generation(2, kZxid);
  const Replayed replayed = replay();
  EXPECT_EQ(replayed.transactions, 0U);
  EXPECT_EQ(replayed.uncommitted, 1U);
  EXPECT_EQ(last_logged_, make_zxid(Epoch(1), 41));
}

TEST_F(MemberStart, AStateThatHasDivergedIsNotServedAfterARestart) {
  make_history();
  start();
  append({{LogRecordKind::kDiverged, make_zxid(Epoch(1), 3), 0, {}}});
  start();
  replay();
  EXPECT_TRUE(diverged_);
}

TEST_F(InstalledTree, OneThatTookThePlaceOfADivergedOneLeavesThatForSomebodyToLookAt) {
  make_two_trees();
  append({{LogRecordKind::kDiverged, make_zxid(Epoch(1), 3), 0, {}},
          {LogRecordKind::kSnapshot, kZxid, 2, "digest"},
          {LogRecordKind::kCurrentEpoch, {}, 2, {}}});
  start();
  expect_generation(2, kZxid);
  EXPECT_THAT(put_aside(), ElementsAre("damaged-1"));
  EXPECT_TRUE(fs::exists(config_.data_dir + "/damaged-1/tree.1"));
  replay();
  EXPECT_FALSE(diverged_);
}

TEST_F(InstalledTree, WithoutOneThatTookEffectItIsABlankLearner) {
  make_two_trees();
  append(
      {{LogRecordKind::kSnapshot, kZxid, 2, "digest"}, {LogRecordKind::kCurrentEpoch, {}, 2, {}}});
  data_.reset();
  fs::remove_all(config_.data_dir + "/tree.2");
  start();
  expect_blank_learner();
}

// Of a member that has installed a received tree, and lost power before its first checkpoint there.
class BackupAfterInstallation : public MemberStart {
 protected:
  BackupAfterInstallation() {
    start();
    write_log();
    make_checkpoint();
    const Zxid installed = make_zxid(Epoch(1), 9);
    state::StateDriver driver;
    driver.open_session(ConnectionId(1));
    CHECK(driver.write(state::create("/installed", "")) == ErrorCode::kOk);
    driver.state.applied = installed;
    CHECK(create_stored_tree(data_->dir.tree_path(2), {}, driver.state,
                             checkpoint_meta(driver.state, {}, data_->identity, {})));
    append({{LogRecordKind::kSnapshot, installed, 2, "digest"},
            {LogRecordKind::kCurrentEpoch, {}, 1, {}},
            transaction(10, 9)});
    data_.reset();
  }
  Result<StoredTree> back_up() {
    auto dir = storage::DataDir::open_existing(storage::posix_file_system(), config_.data_dir);
    CHECK(dir.has_value());
    const auto written = write_stopped_tree(std::move(*dir), folder_ / "backup");
    if (!written) return tl::unexpected(written.error());
    return load_stored_tree(folder_ / "backup");
  }
};

TEST_F(BackupAfterInstallation, HoldsTheInstalledTreeAndWhatFollowed) {
  const auto backup = back_up();
  ASSERT_TRUE(backup.has_value()) << backup.error().what;
  EXPECT_EQ(backup->meta.zxid, make_zxid(Epoch(1), 10));
  EXPECT_NE(backup->state.tree.find("/installed"), state::kNoNode);
}

TEST_F(BackupAfterInstallation, IsRefusedIfTheLogDoesNotGoOnFromTheTree) {
  fs::remove_all(config_.data_dir + "/tree.2");
  const auto backup = back_up();
  ASSERT_FALSE(backup.has_value());
  EXPECT_THAT(backup.error().what, HasSubstr("the data before it ends at 0x0"));
}

// Nobody looks for it while the rows are loaded.
TEST_F(MemberStart, ANameThatIsThereTwiceShowsInTheDigest) {
  state::StateDriver driver;
  driver.open_session(ConnectionId(1));
  ASSERT_EQ(driver.write(state::create("/a", "")), ErrorCode::kOk);
  ASSERT_EQ(driver.write(state::create("/b", "")), ErrorCode::kOk);
  storage::Checkpoint rows = whole_checkpoint(driver.state);
  storage::NodeRow twin = row_of(driver.state.tree, driver.state.tree.find("/b"));
  twin.name = "a";
  rows.put_node(twin);
  const std::string path = folder_ / "twins";
  ASSERT_TRUE(storage::Store::create(path, {}, rows, checkpoint_meta(driver.state, {}, {}, {})));
  const auto tree = load_stored_tree(path);
  ASSERT_FALSE(tree.has_value());
  EXPECT_EQ(tree.error().kind, Error::kDamaged);
  EXPECT_THAT(tree.error().what, HasSubstr("do not add up to the digest"));
}

}  // namespace
}  // namespace topod::recovery
