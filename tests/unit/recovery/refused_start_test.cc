// A start that is refused leaves everything as it is, so that what was wrong can be put right.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tests/unit/recovery/member_start.h"

namespace topod::recovery {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

struct Refusal {
  const char* why;  // a part of the sentence
  std::function<void(config::Config&)> cause;
};

class RefusedStart : public MemberStart {
 protected:
  // Names, and when each was last written; of the locks only the names, for they name the last
  // process.
  [[nodiscard]] std::map<std::string, fs::file_time_type> everything() const {
    std::map<std::string, fs::file_time_type> found;
    for (const auto& entry : fs::recursive_directory_iterator(folder_.path())) {
      const bool is_lock = entry.path().filename().string().ends_with("lock");
      found[entry.path()] = is_lock ? fs::file_time_type() : entry.last_write_time();
    }
    return found;
  }
  void expect_refused(uint32_t voters, const std::vector<Refusal>& refusals) {
    set_voters(voters);
    make_history();
    const config::Config before = config_;
    fs::rename(config_.data_dir, folder_ / "whole");
    for (const Refusal& refusal : refusals) {
      SCOPED_TRACE(refusal.why);
      config_ = before;
      fs::copy(folder_ / "whole", config_.data_dir, fs::copy_options::recursive);
      refusal.cause(config_);
      const auto contents = everything();
      const auto started = try_start();
      ASSERT_FALSE(started.has_value());
      EXPECT_THAT(started.error().what, HasSubstr(refusal.why));
      EXPECT_EQ(everything(), contents);
      data_.reset();
      fs::remove_all(before.data_dir);
    }
  }
  static void write(const std::string& path, const std::string& text) {
    std::ofstream(path, std::ios::binary | std::ios::trunc) << text;
  }
  static void lose_log(config::Config& config) { fs::remove_all(config.data_dir + "/wal"); }
  static void lose_tree_and_log(config::Config& config) {
    fs::remove_all(config.data_dir + "/tree.1");
    const std::string log = config.data_dir + "/wal";
    const auto segments = storage::list_segments(storage::posix_file_system(), log);
    for (const uint64_t segment : *segments) fs::remove(storage::segment_path(log, segment));
  }
  static void change_server(config::Config& config) { config.server_id = ServerId(3); }
  static void change_log_dir(config::Config& config) {
    config.log_dir = config.data_dir + "/../log";
  }
  static void keep_only_log(config::Config& config) {
    config.log_dir = config.data_dir + "/wal";
    config.data_dir += "/../new";
  }
  static void interrupt_restore(config::Config& config) {
    fs::create_directory(config.data_dir + "/restored.new");
  }
};

TEST_F(RefusedStart, OfALoneServerChangesNothing) {
  expect_refused(
      0, {{"its transaction log is missing", lose_log},
          {"this is server 3", change_server},
          {"the configuration says", change_log_dir},
          {"recover was interrupted", interrupt_restore},
          {"is new, but", keep_only_log},
          {"this server had data", lose_tree_and_log},
          {"the transaction log is corrupt",
           [](config::Config& config) {
             flip(storage::segment_path(config.data_dir + "/wal", 1), 4'300);
           }},
          {"data.mdb",
           [](config::Config& config) { write(config.data_dir + "/tree.1/data.mdb", "rot"); }},
          {"looks like the data of an Apache ZooKeeper",
           [](config::Config& config) {
             fs::remove_all(config.data_dir);
             fs::create_directories(config.data_dir + "/version-2");
           }},
          {"datadir.autocreate", [](config::Config& config) {
             config.create_data_dir = false;
             fs::remove_all(config.data_dir);
           }}});
}

TEST_F(RefusedStart, OfAMemberChangesNothing) {
  expect_refused(3, {{"its transaction log is missing", lose_log},
                     {"this is server 3", change_server},
                     {"the configuration says", change_log_dir},
                     {"recover was interrupted", interrupt_restore},
                     {"belongs to the data directory of server 2", [](config::Config& config) {
                        keep_only_log(config);
                        change_server(config);
                      }}});
}

// The missing log is moved back with `mv`, which would put it into a folder that is there.
TEST_F(RefusedStart, WithoutItsLogMakesNoFolderInItsPlace) {
  set_voters(0);
  make_history();
  fs::rename(config_.data_dir + "/wal", folder_ / "elsewhere");
  ASSERT_FALSE(try_start().has_value());
  EXPECT_FALSE(fs::exists(config_.data_dir + "/wal"));
  fs::rename(folder_ / "elsewhere", config_.data_dir + "/wal");
  start();
  EXPECT_EQ(replay().transactions, 5U);
}

TEST_F(RefusedStart, WithoutItsDataDirectoryGoesOnByOrderFromAWholeLog) {
  set_voters(0);
  config_.log_dir = folder_ / "log";
  make_history();
  fs::remove_all(config_.data_dir);
  ASSERT_FALSE(try_start().has_value());
  EXPECT_FALSE(fs::exists(config_.data_dir));
  const auto ordered = try_start(true);
  ASSERT_TRUE(ordered.has_value()) << ordered.error().what;
  EXPECT_EQ(replay().transactions, 5U);
}

}  // namespace
}  // namespace topod::recovery
