#include "server/loop/reloader.h"

#include <atomic>
#include <fstream>
#include <utility>

#include <gtest/gtest.h>
#include <asio/executor_work_guard.hpp>

#include "tests/unit/storage/temporary_folder.h"

namespace topod::loop {
namespace {

class ReloaderTest : public testing::Test {
 protected:
  using Events = std::vector<std::string>;

  ReloaderTest() {
    write("old");
    reloader_.add({config::marks_of({path_}), [this] { return is_due_.exchange(false); },
                   [this] { return load(); },
                   [this](const std::string& why) { events_.push_back(why); }});
    // This source is applied last in every check.
    const auto last = [this]() -> Reloader::Apply { return [this](bool) { io_.stop(); }; };
    reloader_.add({.is_due = [] { return true; }, .load = last});
  }

  void write(const std::string& text) const { std::ofstream(path_) << text; }

  Result<Reloader::Apply> load() {
    if (fails_) return failure("no descriptors");
    const std::string text = config::read_small_file(path_).value();
    if (text == "half") write("complete");
    return [this, text](bool is_changed) { events_.push_back(is_changed ? text : "same " + text); };
  }

  Events check(void (Reloader::*start)() = &Reloader::reload_changed) {
    const auto work = asio::make_work_guard(io_);
    io_.restart();
    (reloader_.*start)();
    io_.run();
    return std::exchange(events_, {});
  }

  storage::TemporaryFolder folder_;
  const std::string path_ = folder_ / "file";
  std::atomic<bool> fails_ = false;
  std::atomic<bool> is_due_ = false;
  Events events_;
  asio::io_context io_;
  Reloader reloader_{io_, "reloader"};
};

TEST_F(ReloaderTest, LoadsOnlyWhatHasChangedOrIsDue) {
  EXPECT_EQ(check(), Events{});
  write("newer");
  EXPECT_EQ(check(), Events{"newer"});
  EXPECT_EQ(check(), Events{});
  is_due_ = true;
  EXPECT_EQ(check(), Events{"newer"});
}

TEST_F(ReloaderTest, AFailedLoadIsReportedOnceAndRetriedWithoutAnotherChange) {
  fails_ = true;
  write("newer");
  EXPECT_EQ(check(), Events{"no descriptors"});
  EXPECT_EQ(check(), Events{});
  fails_ = false;
  EXPECT_EQ(check(), Events{"newer"});
  EXPECT_EQ(check(), Events{});
}

TEST_F(ReloaderTest, AForcedReloadIgnoresMarksAndIsRetriedIfItFails) {
  EXPECT_EQ(check(&Reloader::reload_all), Events{"same old"});
  fails_ = true;
  EXPECT_EQ(check(&Reloader::reload_all), Events{"no descriptors"});
  fails_ = false;
  EXPECT_EQ(check(), Events{"old"});
}

TEST_F(ReloaderTest, AChangeDuringALoadCausesAnotherLoad) {
  write("half");
  EXPECT_EQ(check(), Events{"half"});
  EXPECT_EQ(check(), Events{"complete"});
}

}  // namespace
}  // namespace topod::loop
