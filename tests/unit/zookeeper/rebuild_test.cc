#include "tools/zookeeper/rebuild.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/zookeeper/written_files.h"

namespace topod::zookeeper {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int64_t kSecondEpoch = int64_t{2} << 32;

// A create of /ZXID.
std::string sample_create(int64_t zxid) {
  return record_of(zxid, kTypeCreate,
                   body_of(WrittenCreate{"/" + std::to_string(zxid), static_cast<int32_t>(zxid)}));
}

class Rebuild : public ::testing::Test {
 protected:
  void write_snapshot(const std::string& name, const std::vector<int64_t>& zxids) {
    WrittenSnapshot snapshot;
    for (const int64_t zxid : zxids) snapshot.nodes.push_back({"/" + std::to_string(zxid), zxid});
    write_bytes(folder_ / "version-2" + "/" + name, bytes_of(snapshot));
  }
  void write_log(const std::string& name, const std::vector<int64_t>& zxids) {
    std::vector<std::string> records;
    for (const int64_t zxid : zxids) records.push_back(sample_create(zxid));
    write_bytes(folder_ / "version-2" + "/" + name, padded(log_of(records)));
  }

  // Names of the znodes below the root, or what is wrong.
  std::vector<std::string> rebuilt(bool without_lost = false) {
    said_.clear();
    const auto found = rebuild({data_dir_, log_dir_, without_lost},
                               [&](const std::string& what) { said_.push_back(what); });
    if (!found) return {found.error().what};
    zxid_ = found->zxid;
    std::vector<std::string_view> names;
    found->tree.tree.children(found->tree.tree.root(), names);
    std::vector<std::string> result(names.begin(), names.end());
    std::erase(result, "zookeeper");
    return result;
  }

  const storage::TemporaryFolder folder_;
  std::string data_dir_ = folder_.path();
  std::string log_dir_;
  std::vector<std::string> said_;
  Zxid zxid_;
};

TEST_F(Rebuild, TheNewestSnapshotAndAllThatWasLoggedAfterIt) {
  write_snapshot("snapshot.2", {1, 2});
  write_snapshot("snapshot.a", {1, 2, 10});
  write_snapshot("snapshot.b.tmp", {99});
  write_log("log.1", {1, 2, 3});
  write_log("log.9", {9, 10, 11});
  write_log("log.c", {12, kSecondEpoch + 1});
  EXPECT_THAT(rebuilt(), ElementsAre("1", "10", "11", "12", "2", "8589934593"));
  EXPECT_EQ(zxid_, Zxid(kSecondEpoch + 1));
  EXPECT_THAT(said_, IsEmpty());
}

TEST_F(Rebuild, AnEpochWithoutWritesRaisesTheZxid) {
  write_snapshot("snapshot.2", {1, 2});
  write_log("log.1", {1, 2, 3});
  write_bytes(folder_ / "version-2" + "/currentEpoch", "2");
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2", "3"));
  EXPECT_EQ(zxid_, Zxid(kSecondEpoch));
}

TEST_F(Rebuild, ASnapshotThatCannotBeReadGivesWayToTheOneBefore) {
  write_snapshot("snapshot.1", {1});
  write_bytes(folder_ / "version-2/snapshot.2", "");
  write_log("log.1", {1, 2, 3});
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2", "3"));
  EXPECT_THAT(said_, ElementsAre(HasSubstr("snapshot.2 is left out: at byte 0")));
}

TEST_F(Rebuild, ASnapshotThatIsLaterThanTheLogAndCannotBeReadIsALossThatIsSaid) {
  write_snapshot("snapshot.1", {1});
  write_bytes(folder_ / "version-2/snapshot.9", "");
  write_log("log.1", {1, 2, 3});
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2", "3"));
  EXPECT_THAT(said_, Contains(HasSubstr("snapshot.9 could not be used, and the log ends at 0x3")));
}

TEST_F(Rebuild, ASnapshotThatShowsMoreThanTheLogHasGivesWayToTheOneBefore) {
  write_snapshot("snapshot.1", {1});
  write_snapshot("snapshot.2", {1, 2, 9});
  write_log("log.1", {1, 2, 3});
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2", "3"));
  EXPECT_THAT(said_, ElementsAre(HasSubstr("up to zxid 0x9, but the log ends at 0x3")));
}

TEST_F(Rebuild, TheNewestSnapshotOfARunningServerMayBeUnfinishedOrAheadOfTheLog) {
  const auto expect_no_loss = [this] {
    const auto found = rebuild({.data_dir = data_dir_, .log_dir = data_dir_, .is_running = true},
                               [](const std::string& what) { ADD_FAILURE() << what; });
    ASSERT_TRUE(found) << found.error().what;
    EXPECT_FALSE(found->may_lack_writes);
    EXPECT_EQ(found->zxid, Zxid(3));
  };
  write_snapshot("snapshot.1", {1});
  write_log("log.1", {1, 2, 3});
  write_snapshot("snapshot.5", {1, 2, 3, 4, 5, 6});
  expect_no_loss();
  write_bytes(folder_ / "version-2/snapshot.5", "");
  expect_no_loss();
}

TEST_F(Rebuild, WithoutACompleteOneAMixtureIsTakenOnRequestOnly) {
  write_snapshot("snapshot.2", {1, 2, 9});
  write_log("log.2", {2, 3});
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("all of them are fuzzy")));
  EXPECT_THAT(rebuilt(true), ElementsAre("1", "2", "3", "9"));
  EXPECT_EQ(zxid_, Zxid(9));
  EXPECT_THAT(said_, Contains(HasSubstr("is used as it is")));
}

TEST_F(Rebuild, AGapIsNamedAndWhatFollowsItIsLeftOutOnRequest) {
  write_snapshot("snapshot.1", {1});
  write_log("log.1", {1, 2});
  write_log("log.4", {4, 5});
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("log.4, byte 16: zxid 0x4 comes after 0x2")));
  EXPECT_THAT(rebuilt(true), ElementsAre("1", "2"));
  EXPECT_THAT(said_, Contains(HasSubstr("is left out")));
}

TEST_F(Rebuild, WithoutSnapshotsTheLogMustBeginWithTheFirstChange) {
  write_log("log.1", {1, 2});
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2"));
  write_bytes(folder_ / "version-2/log.1", "");
  write_log("log.2", {2, 3});
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("does not begin with the first change")));
}

TEST_F(Rebuild, SnapshotsAloneAreTakenOnlyIfItIsSaidThatThereIsNoLog) {
  write_snapshot("snapshot.2", {1, 2});
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("dataLogDir")));
  log_dir_ = folder_.path();
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2"));
}

TEST_F(Rebuild, ASingleSnapshotIsEnoughWhateverItIsCalled) {
  write_snapshot("snapshot.2", {1, 2});
  write_snapshot("snapshot.3", {1, 2, 3, 4});
  write_snapshot("before-upgrade.bak", {1, 2});
  write_log("log.1", {1, 2, 3, 4, 5});
  const std::string folder = folder_ / "version-2";
  data_dir_ = folder + "/snapshot.2";
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2"));
  EXPECT_THAT(said_, IsEmpty());
  data_dir_ = folder + "/before-upgrade.bak";
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2"));
  EXPECT_EQ(zxid_, Zxid(2));
  EXPECT_THAT(said_, ElementsAre(HasSubstr("does not give its starting zxid")));
  log_dir_ = folder;
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("must have the name that ZooKeeper gave it")));
  // With changes of the time while it was written.
  data_dir_ = folder + "/snapshot.3";
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2", "3", "4", "5"));
  log_dir_.clear();
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("Give the directory that has its log")));
  EXPECT_THAT(rebuilt(true), ElementsAre("1", "2", "3", "4"));
  data_dir_ = folder + "/log.1";
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("log.1 is not a complete ZooKeeper snapshot")));
}

TEST_F(Rebuild, AFolderOfSomebodyElseIsNamed) {
  write_bytes(folder_ / "log", "something");
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("holds no snapshot and no log of ZooKeeper")));
}

TEST_F(Rebuild, ChangesThatOnlyTheDigestMissesAreALoss) {
  // The last change of the first epoch is missing: the numbers do not show it.
  RebuiltTree whole = RebuiltTree::blank();
  for (const int64_t zxid : {int64_t{1}, int64_t{2}, kSecondEpoch + 1}) {
    ASSERT_TRUE(apply_transaction(sample_create(zxid), whole));
  }
  std::string last = sample_create(kSecondEpoch + 1) + int_bytes(2);
  JuteWriter(last).write_long(static_cast<int64_t>(whole.digest()));
  write_bytes(folder_ / "version-2/log.1", log_of({sample_create(1), last}));
  EXPECT_THAT(rebuilt(), ElementsAre(HasSubstr("changes before it are missing")));
  EXPECT_THAT(rebuilt(true), ElementsAre("1", "8589934593"));
  write_bytes(folder_ / "version-2/log.1", log_of({sample_create(1), sample_create(2), last}));
  EXPECT_THAT(rebuilt(), ElementsAre("1", "2", "8589934593"));
}

}  // namespace
}  // namespace topod::zookeeper
