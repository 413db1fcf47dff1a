// Whatever small file of a data directory is missing or broken, the data in the large ones are
// served and saved.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "server/recovery/stopped_tree.h"
#include "storage/loader.h"
#include "storage/verify.h"
#include "tests/unit/recovery/member_start.h"

namespace topod::recovery {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

struct Harm {
  const char* name;
  std::function<std::string(std::string)> to;  // nothing: the file is removed
};

const std::vector<Harm> kHarms = {
    {"missing", {}},
    {"empty", [](const std::string&) { return std::string(); }},
    {"cut off", [](const std::string& text) { return text.substr(0, text.size() / 2); }},
    {"a flipped bit",
     [](std::string text) {
       if (!text.empty()) text[text.size() / 2] = static_cast<char>(text[text.size() / 2] ^ 4);
       return text;
     }},
    {"garbage", [](const std::string&) { return std::string("\0\xff/ \n%s", 7); }}};

std::string text_of(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return (std::ostringstream() << in.rdbuf()).str();
}

class SmallFiles : public MemberStart {
 protected:
  // A server that was killed: nothing but its log holds the transactions 1 to 5.
  void make_server(uint32_t voters, bool has_log_dir) {
    set_voters(voters);
    config_.log_dir = has_log_dir ? folder_ / "log" : "";
    make_history();
    fs::create_directory(folder_ / "whole");
    for (const char* name : {"data", "log"}) {
      if (!fs::exists(folder_ / name)) continue;
      fs::copy(folder_ / name, folder_ / "whole/" + name, fs::copy_options::recursive);
    }
  }
  void put_back() {
    data_.reset();
    for (const char* name : {"data", "log", "backup"}) fs::remove_all(folder_ / name);
    fs::copy(folder_ / "whole", folder_.path(), fs::copy_options::recursive);
  }
  [[nodiscard]] std::string log_dir() const {
    return config_.log_dir.empty() ? config_.data_dir + "/wal" : config_.log_dir;
  }
  static void harm(const Harm& how, const std::string& path) {
    if (!how.to) {
      fs::remove(path);
      return;
    }
    const std::string text = how.to(text_of(path));
    std::ofstream(path, std::ios::binary | std::ios::trunc) << text;
  }
  void expect_all_is_saved() {
    const auto report = storage::verify(config_.data_dir, config_.log_dir);
    EXPECT_TRUE(report.intact) << ::testing::PrintToString(report.lines);
    auto dir = storage::DataDir::open_existing(storage::posix_file_system(), config_.data_dir,
                                               config_.log_dir);
    ASSERT_TRUE(dir.has_value()) << dir.error().what;
    const std::string backup = folder_ / "backup";
    const auto written = write_stopped_tree(std::move(*dir), backup, false, config_.log_dir);
    ASSERT_TRUE(written.has_value()) << written.error().what;
    EXPECT_EQ(storage::read_checkpoint(backup)->zxid, make_zxid(Epoch(1), 5));
  }
  void expect_all_is_served() {
    start();
    ASSERT_TRUE(data_.has_value());
    EXPECT_EQ(data_->identity.instance, instance_) << "nothing was lost";
    EXPECT_EQ(data_->promises.accepted_epoch, Epoch(1));
    replay();
    EXPECT_EQ(last_logged_, make_zxid(Epoch(1), 5));
    data_.reset();
    // It is whole again, and no other file is needed to know it.
    fs::remove(log_dir() + "/identity");
    const auto dir = storage::DataDir::open_existing(storage::posix_file_system(), config_.data_dir,
                                                     config_.log_dir);
    ASSERT_TRUE(dir.has_value()) << dir.error().what;
    EXPECT_EQ(dir->identity_damage(), "");
    EXPECT_EQ(dir->identity().instance, instance_);
  }
  void harm_each(const std::vector<std::vector<std::string>>& files) {
    for (const std::vector<std::string>& some : files) {
      for (const Harm& one : kHarms) {
        SCOPED_TRACE(::testing::PrintToString(some) + ": " + one.name);
        put_back();
        for (const std::string& file : some) harm(one, folder_ / file);
        expect_all_is_saved();
        expect_all_is_served();
      }
    }
  }
};

TEST_F(SmallFiles, OfALoneServerDecideAboutNothing) {
  make_server(0, false);
  harm_each({{"data/identity"},
             {"data/wal/identity"},
             {"data/identity", "data/wal/identity"},
             {"data/lock"},
             {"data/wal/log-lock"},
             {"data/log-location"},
             {"data/tree.1/lock.mdb"}});
}

TEST_F(SmallFiles, OfAMemberDecideAboutNothing) {
  make_server(3, false);
  harm_each({{"data/identity"}, {"data/wal/identity"}, {"data/identity", "data/wal/identity"}});
}

TEST_F(SmallFiles, BesideALogElsewhereDecideAboutNothing) {
  make_server(0, true);
  harm_each({{"data/identity"},
             {"log/identity"},
             {"data/log-location"},
             {"data/identity", "log/identity", "data/log-location"}});
}

// What reads the log is not taken from anywhere else.
TEST_F(SmallFiles, OfAnotherDataDirectoryAreNotTakenForLostOnes) {
  make_server(0, false);
  const std::string other = folder_ / "other";
  storage::DirectoryIdentity stranger;
  stranger.server = config_.server_id;
  fs::create_directory(other);
  ASSERT_TRUE(storage::write_identity(storage::posix_file_system(), other, stranger));
  put_back();
  fs::remove(config_.data_dir + "/identity");
  fs::copy_file(other + "/identity", log_dir() + "/identity", fs::copy_options::overwrite_existing);
  const auto dir = storage::DataDir::open_existing(storage::posix_file_system(), config_.data_dir);
  ASSERT_TRUE(dir.has_value()) << dir.error().what;
  EXPECT_EQ(dir->identity().instance, instance_);
}

// Nobody knows any more what reads the log.
class NamelessServer : public SmallFiles {
 protected:
  void make_nameless(uint32_t voters) {
    set_voters(voters);
    start();
    make_checkpoint();
    append({{LogRecordKind::kAcceptedEpoch, {}, 1, {}}, {LogRecordKind::kCurrentEpoch, {}, 1, {}}});
    append({transaction(1, 0)});
    instance_ = data_->identity.instance;
    data_.reset();
    fs::remove(config_.data_dir + "/identity");
    fs::remove(log_dir() + "/identity");
  }
};

TEST_F(NamelessServer, AloneIsRefusedAndByOrderGoesOnWithItsTree) {
  make_nameless(0);
  const auto refused = try_start();
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().kind, Error::kDamaged);
  EXPECT_THAT(refused.error().text(), HasSubstr("--discard-damaged"));
  EXPECT_FALSE(fs::exists(config_.data_dir + "/identity"));
  const auto ordered = try_start(true);
  ASSERT_TRUE(ordered.has_value()) << ordered.error().what;
  EXPECT_TRUE(data_->is_alone);
  EXPECT_TRUE(fs::exists(config_.data_dir + "/damaged-1"));
  start();
}

TEST_F(NamelessServer, AmongOthersIsABlankLearnerThatFoundsNothing) {
  make_nameless(3);
  start();
  expect_blank_learner();
  EXPECT_TRUE(data_->identity.replaces_lost);
  EXPECT_TRUE(fs::exists(config_.data_dir + "/damaged-1/tree.1"));
}

}  // namespace
}  // namespace topod::recovery
