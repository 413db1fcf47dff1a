// How a member of an ensemble starts: what it applies, what it restores, and what it does when
// something of its own is lost.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <string>

#include "server/recovery/lost_data.h"
#include "server/recovery/replica_config.h"
#include "server/state/configuration.h"
#include "server/state/evaluate.h"
#include "storage/wal/log_segment.h"
#include "tests/unit/recovery/member_start.h"
#include "tests/unit/state/state_driver.h"

namespace topod::recovery {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST_F(MemberStart, WhatIsNotKnownToBeCommittedIsRestoredAndNotApplied) {
  make_history();
  start();
  EXPECT_FALSE(data_->is_alone);
  EXPECT_EQ(data_->promises.founding.ensemble(), 77U);
  EXPECT_EQ(data_->promises.current_epoch, Epoch(1));
  const Replayed replayed = replay();
  EXPECT_EQ(replayed.transactions, 3U);
  EXPECT_EQ(replayed.uncommitted, 2U);
  EXPECT_EQ(applied_, make_zxid(Epoch(1), 3));
  EXPECT_EQ(last_logged_, make_zxid(Epoch(1), 5));
}

TEST_F(MemberStart, AQuorumOfOneHasCommittedWhatItHasLogged) {
  set_voters(0);
  start();
  append({{LogRecordKind::kAcceptedEpoch, {}, 1, {}}, {LogRecordKind::kCurrentEpoch, {}, 1, {}}});
  append({transaction(1, 0), transaction(2, 1)});
  start();
  EXPECT_TRUE(data_->is_alone);
  const Replayed replayed = replay();
  EXPECT_EQ(replayed.transactions, 2U);
  EXPECT_EQ(replayed.uncommitted, 0U);
}

// It may have been cut off from them, and they may have gone on without it.
TEST_F(MemberStart, AQuorumOfOneIsNoneFromWhereOthersVote) {
  set_voters(0);
  start();
  append({{LogRecordKind::kAcceptedEpoch, {}, 1, {}}, {LogRecordKind::kCurrentEpoch, {}, 1, {}}});
  LogRecord change = transaction(2, 1);
  entry::Entry entry;
  for (const uint32_t id : {2U, 3U}) {
    entry.mutable_configuration()->add_voters()->set_server(id);
  }
  change.payload = entry.SerializeAsString();
  append({transaction(1, 0), change, transaction(3, 2)});
  start();
  const Replayed replayed = replay();
  EXPECT_EQ(replayed.transactions, 1U);
  EXPECT_EQ(replayed.uncommitted, 2U);
}

TEST_F(MemberStart, ALoneConfigurationDoesNotCommitWhatThreeHaveLogged) {
  make_history();
  set_voters(0);
  start();
  EXPECT_FALSE(data_->is_alone);
  EXPECT_EQ(replay().uncommitted, 2U);
}

// Members change, and their files may stay as they were.
TEST_F(MemberStart, TheOnlyVoterKeepsItsDamagedDataThoughItsFileNamesOthers) {
  feature_level_ = state::kConfigurationLevel;
  set_voters(0);
  make_history();
  set_voters(3);
  flip(segment(), 3 * 4'096 + 80);  // behind FOUNDING
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_EQ(started.error().kind, Error::kDamaged);
  EXPECT_THAT(put_aside(), IsEmpty());
}

// History 34 of members that change: one of three is left alone, and its file still names three.
TEST_F(MemberStart, WhoWasLeftAloneKeepsItsDamagedTreeThoughItsFileNamesOthers) {
  feature_level_ = state::kConfigurationLevel;
  start();
  write_log();
  append({{LogRecordKind::kFounding,
           {},
           0,
           founding_alone(data_->identity, EnsembleId(77)).SerializeAsString()}});
  data_.reset();
  const std::string tree = config_.data_dir + "/tree.1/data.mdb";
  flip_each_page(tree);
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_EQ(started.error().kind, Error::kDamaged);
  EXPECT_THAT(put_aside(), IsEmpty());
}

TEST_F(MemberStart, WhoWasLeftAloneBehindTheDamageKeepsItsData) {
  feature_level_ = state::kConfigurationLevel;
  start();
  write_log();
  const entry::Founding alone = founding_alone(data_->identity, EnsembleId(77));
  append({{LogRecordKind::kFounding, {}, 0, alone.SerializeAsString()}});
  data_.reset();
  flip(segment(), 3 * 4'096 + 80);  // between the two FOUNDINGs
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_EQ(started.error().kind, Error::kDamaged);
  EXPECT_THAT(put_aside(), IsEmpty());
}

TEST_F(MemberStart, WhoGotCompanyBehindTheDamageGetsItsDataFromThem) {
  feature_level_ = state::kConfigurationLevel;
  list_itself_alone();
  start();
  write_log();
  entry::Founding grown = founding_alone(data_->identity, EnsembleId(77));
  grown.add_voters()->set_server(3);
  append({{LogRecordKind::kFounding, {}, 0, grown.SerializeAsString()}});
  instance_ = data_->identity.instance;
  data_.reset();
  flip(segment(), 3 * 4'096 + 80);  // between the two FOUNDINGs
  start();
  expect_blank_learner();
}

TEST_F(MemberStart, OneOfThreeGetsItsDamagedDataFromTheOthersThoughItsFileNamesItAlone) {
  feature_level_ = state::kConfigurationLevel;
  make_history();
  list_itself_alone();
  flip(segment(), 3 * 4'096 + 80);  // behind FOUNDING
  start();
  expect_blank_learner();
  EXPECT_FALSE(data_->is_alone);
}

// Nobody could bring them, for nobody would know where it is.
TEST_F(MemberStart, OneOfThreeKeepsItsDamagedDataWhileItsFileHasNoAddressForIt) {
  feature_level_ = state::kConfigurationLevel;
  make_history();
  set_voters(0);
  flip(segment(), 3 * 4'096 + 80);  // behind FOUNDING
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_THAT(started.error().what, HasSubstr("its server.2 entry"));
  EXPECT_THAT(put_aside(), IsEmpty());
}

TEST_F(MemberStart, WithoutItsLogOneWhoseTreeNamesOtherVotersIsABlankLearnerByOrder) {
  feature_level_ = state::kConfigurationLevel;
  list_itself_alone();
  config_.log_dir = folder_ / "log";
  make_history();
  start();
  state::State grown = state::State::initial();
  grown.feature_level = state::kConfigurationLevel;
  const auto wanted = state::parse_configuration(
      "server.1=10.0.0.1:1:2:participant\nserver.2=10.0.0.2:1:2:participant");
  ASSERT_TRUE(wanted.has_value()) << wanted.error();
  entry::Entry entry;
  *entry.mutable_configuration() = state::to_entry(*wanted);
  state::Effects effects;
  state::evaluate(grown, make_zxid(Epoch(1), 1), entry, effects);
  ASSERT_EQ(state::configuration_of(grown).members.size(), 2U);
  const auto meta = checkpoint_meta(grown, data_->promises, data_->identity, {1, 0});
  const std::string tree = data_->dir.tree_path(1);
  data_.reset();
  fs::remove_all(tree);
  ASSERT_TRUE(create_stored_tree(tree, {}, grown, meta));
  fs::remove_all(config_.log_dir);
  ASSERT_FALSE(try_start().has_value());
  const auto started = try_start(true);
  ASSERT_TRUE(started.has_value()) << started.error().what;
  expect_blank_learner();
  EXPECT_FALSE(data_->is_alone);
}

// History 33 of members that change: the news that others vote may have stood behind the damage.
TEST_F(MemberStart, WhoGoesOnAloneWithoutWhatWasDamagedIsAnotherEnsemble) {
  feature_level_ = state::kConfigurationLevel;
  set_voters(0);
  make_history();
  flip(segment(), 3 * 4'096 + 80);
  const auto started = try_start(true);
  ASSERT_TRUE(started.has_value()) << started.error().what;
  EXPECT_TRUE(data_->is_alone);
  const uint64_t ensemble = data_->promises.founding.ensemble();
  EXPECT_NE(ensemble, 77U);
  ASSERT_EQ(data_->promises.founding.voters_size(), 1);
  EXPECT_EQ(data_->promises.founding.voters(0).server(), config_.server_id.value());
  start();
  EXPECT_EQ(data_->promises.founding.ensemble(), ensemble) << "it stays that one";
}

TEST_F(MemberStart, AfterADamagedLogItIsABlankLearner) {
  make_history();
  flip(segment(), 4'096 + 200);
  const InstanceId before = instance_;
  start();
  expect_blank_learner();
  // It stays the one it has become.
  instance_ = {};
  const InstanceId now = data_->identity.instance;
  start();
  EXPECT_EQ(data_->identity.instance, now);
  EXPECT_TRUE(data_->identity.replaces_lost);
  expect_blank_learner();
  // What it was is whole in its place.
  ASSERT_THAT(put_aside(), ElementsAre("damaged-1"));
  const std::string kept = config_.data_dir + "/damaged-1";
  EXPECT_TRUE(fs::exists(kept + "/tree.1"));
  EXPECT_TRUE(fs::exists(storage::segment_path(kept + "/wal", 1)));
  const auto dir = storage::DataDir::open_existing(storage::posix_file_system(), kept);
  ASSERT_TRUE(dir.has_value());
  EXPECT_EQ(dir->identity().instance, before);
  set_voters(0);
  start();
  EXPECT_FALSE(data_->is_alone) << "it does not begin without its data on its own either";
}

TEST_F(MemberStart, AfterADamagedTreeItIsABlankLearner) {
  make_history();
  const std::string tree = config_.data_dir + "/tree.1/data.mdb";
  flip_each_page(tree);
  start();
  expect_blank_learner();
}

// Perhaps a disk is not mounted, and perhaps not on any member.
TEST_F(MemberStart, WithoutAnyLogItRefusesAndIsABlankLearnerOnlyByOrder) {
  config_.log_dir = folder_ / "log";
  for (const bool has_checkpoint : {false, true}) {
    start();
    has_checkpoint ? make_checkpoint() : write_log();
    instance_ = data_->identity.instance;
    data_.reset();
    const std::string disk = folder_ / "disk";
    fs::rename(config_.log_dir, disk);
    fs::create_directory(config_.log_dir);
    const auto started = try_start();
    ASSERT_FALSE(started.has_value());
    EXPECT_EQ(started.error().kind, Error::kDamaged);
    for (const std::string& folder : {config_.data_dir, config_.log_dir}) {
      EXPECT_THAT(started.error().what, HasSubstr(folder));
    }
    EXPECT_THAT(put_aside(), IsEmpty());
    EXPECT_TRUE(fs::is_empty(config_.log_dir));
    fs::remove(config_.log_dir);
    fs::rename(disk, config_.log_dir);
    start();
    EXPECT_EQ(data_->identity.instance, instance_);
    EXPECT_EQ(replay().uncommitted, 2U);
  }
  data_.reset();
  fs::remove_all(config_.log_dir);
  const auto started = try_start(true);
  ASSERT_TRUE(started.has_value()) << started.error().what;
  expect_blank_learner();
  EXPECT_TRUE(data_->identity.replaces_lost);
}

TEST_F(MemberStart, WithNothingButItsNameItIsABlankLearner) {
  make_history();
  fs::remove_all(config_.data_dir + "/tree.1");
  fs::remove_all(config_.data_dir + "/wal");
  start();
  expect_blank_learner();
}

TEST_F(MemberStart, WhereTheFileForbidsAnEmptyTreeABlankServerOnlyJoins) {
  config_.begins_empty = false;
  list_itself_alone();
  start();
  EXPECT_TRUE(replica_config(config_, data_->identity).only_joins);
}

// Neither its file nor its tree names anybody else, and the log that did is damaged.
TEST_F(MemberStart, ANewcomerThatLosesItsLogBeforeItHasATreeGoesOnWaiting) {
  config_.begins_empty = false;
  for (const bool discards : {false, true}) {
    set_voters(3);
    make_history();
    list_itself_alone();
    flip(segment(), 4'096 + 60);
    const auto started = try_start(discards);
    ASSERT_TRUE(started.has_value()) << started.error().what;
    expect_blank_learner();
    EXPECT_TRUE(replica_config(config_, data_->identity).only_joins);
  }
}

TEST_F(MemberStart, WhatLiesBesideADamagedLogStaysWhereItIs) {
  config_.log_dir = config_.data_dir;
  make_history();
  const std::string myid = config_.data_dir + "/myid";
  std::ofstream(myid) << "2\n";
  flip(storage::segment_path(config_.log_dir, 1), 4'096 + 200);
  start();
  expect_blank_learner();
  EXPECT_TRUE(fs::exists(myid));
  EXPECT_TRUE(fs::exists(config_.data_dir + "/lock"));
  const InstanceId now = data_->identity.instance;
  start();
  EXPECT_EQ(data_->identity.instance, now);
}

class BeginningAnew : public MemberStart {
 protected:
  struct Gone {
    bool tree;
    bool log;
  };
  // The identity is replaced first; then tree and log go, in this order.
  void expect_blank_learner_after_crashes(std::initializer_list<Gone> moments) {
    const std::string before = folder_ / "before";
    fs::copy(config_.data_dir, before, fs::copy_options::recursive);
    start();
    const storage::DirectoryIdentity became = data_->identity;
    for (const Gone& gone : moments) {
      data_.reset();
      fs::remove_all(config_.data_dir);
      fs::copy(before, config_.data_dir, fs::copy_options::recursive);
      {
        auto dir = storage::DataDir::open_existing(storage::posix_file_system(), config_.data_dir);
        ASSERT_TRUE(dir && dir->replace_identity(became));
      }
      if (gone.tree) fs::remove_all(config_.data_dir + "/tree.1");
      if (gone.log) fs::remove(segment());
      start();
      expect_blank_learner();
      EXPECT_TRUE(data_->identity.replaces_lost);
    }
  }
};

TEST_F(BeginningAnew, WhereverACrashEndsItItIsNeverTheOneItWas) {
  make_history();
  flip(segment(), 4'096 + 200);
  expect_blank_learner_after_crashes({{false, false}, {true, false}, {true, true}});
}

// Its file is as old as the ensemble that has grown since. While the tree is there, that tells.
TEST_F(BeginningAnew, OfAFounderEndsAsABlankLearnerWhereverItCrashes) {
  feature_level_ = state::kConfigurationLevel;
  make_history();
  list_itself_alone();
  flip(segment(), 3 * 4'096 + 80);  // behind FOUNDING
  expect_blank_learner_after_crashes({{true, false}, {true, true}});
}

TEST_F(MemberStart, AFirstStartThatWasInterruptedIsTakenUpAgain) {
  set_voters(0);
  for (const char* log : {"", "log", "data"}) {
    data_.reset();
    fs::remove_all(config_.data_dir);
    config_.log_dir = *log == 0 ? "" : folder_ / log;
    ASSERT_TRUE(storage::DataDir::open_or_create(storage::posix_file_system(), config_.data_dir,
                                                 fresh_identity(config_.server_id, entropy_),
                                                 {&storage::posix_file_system(), config_.log_dir}));
    start();
  }
}

TEST_F(MemberStart, ASingleServerWithADamagedLogRefuses) {
  set_voters(0);
  make_history();
  flip(segment(), 4'096 + 200);
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_EQ(started.error().kind, Error::kDamaged);
}

TEST_F(MemberStart, ALogOfAnotherMemberIsRefusedAndBothAreNamed) {
  config_.log_dir = folder_ / "log";
  start();
  write_log();
  data_.reset();
  config_.data_dir = folder_ / "other";
  config_.server_id = ServerId(3);
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_NE(started.error().kind, Error::kDamaged);
  EXPECT_THAT(started.error().what, HasSubstr("of server 2"));
  EXPECT_THAT(started.error().what, HasSubstr("of server 3"));
  EXPECT_TRUE(fs::exists(storage::segment_path(config_.log_dir, 1)));
}

TEST_F(MemberStart, ADataDirectoryOfAnotherMemberIsRefusedAndBothAreNamed) {
  make_history();
  config_.server_id = ServerId(3);
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_THAT(started.error().what, HasSubstr("server 2"));
  EXPECT_THAT(started.error().what, HasSubstr("server 3"));
}

TEST_F(MemberStart, ATreeOfAnotherMemberIsRefusedAndBothAreNamed) {
  make_history();
  const std::string copied = folder_ / "copied";
  fs::rename(config_.data_dir + "/tree.1", copied);
  config_.data_dir = folder_ / "other";
  config_.server_id = ServerId(3);
  start();
  data_.reset();
  fs::remove_all(config_.data_dir + "/tree.1");
  fs::rename(copied, config_.data_dir + "/tree.1");
  const auto started = try_start();
  ASSERT_FALSE(started.has_value());
  EXPECT_NE(started.error().kind, Error::kDamaged);
  EXPECT_THAT(started.error().what, HasSubstr("server 2"));
  EXPECT_THAT(started.error().what, HasSubstr("server 3"));
}

}  // namespace
}  // namespace topod::recovery
