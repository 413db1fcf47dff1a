#include "server/record/recorder_store.h"

#include <sys/stat.h>

#include <fstream>
#include <future>
#include <sstream>

#include <gmock/gmock.h>

#include "tests/unit/storage/fillable_disk.h"
#include "tests/unit/storage/temporary_folder.h"

namespace topod::record {
namespace {

constexpr auto kForEver = std::chrono::hours(1);

std::string event_at(int64_t ms) {
  return R"({"t":)" + std::to_string(ms) +
         R"(,"text":"x"})"
         "\n";
}

std::string minute_at(int64_t ms, const std::string& more = "") {
  return R"({"t":)" + std::to_string(ms) + R"(,"s":60.0)" + more + "}\n";
}

std::string since(const RecorderStore& record, int64_t ms) {
  std::string text;
  record.append_since(ms, text);
  return text;
}

class RecordTest : public testing::Test {
 protected:
  [[nodiscard]] std::string text_of(const char* name) const {
    return (std::stringstream() << std::ifstream(folder_ / name).rdbuf()).str();
  }

  storage::TemporaryFolder folder_;
};

TEST_F(RecordTest, WhatEndsAtATimeOrLaterIsTold) {
  RecorderStore record;
  record.add(event_at(10'000));
  record.add(event_at(50'000));
  record.set_minute(minute_at(0), true);
  record.set_minute(minute_at(60'000, R"(,"open":true)"), false);
  const std::string open = minute_at(60'000, R"(,"open":true)");
  EXPECT_EQ(since(record, 30'000), event_at(50'000) + minute_at(0) + open);
  EXPECT_EQ(since(record, 70'000), open);
  record.shift(3'600'000);
  EXPECT_EQ(since(record, 3'630'000), event_at(50'000) + minute_at(0) + open);
}

TEST_F(RecordTest, AWholeMinuteTakesThePlaceOfTheUnfinishedOne) {
  RecorderStore record;
  record.open(folder_.path());
  const std::string open = minute_at(0, R"(,"open":true,"long":"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa")");
  record.set_minute(open, false);
  record.flush(kForEver);
  EXPECT_EQ(text_of("record"), open);
  record.add(event_at(1));
  record.flush(kForEver);
  EXPECT_EQ(text_of("record"), event_at(1) + open);
  record.set_minute(minute_at(0), true);
  record.flush(kForEver);
  EXPECT_EQ(text_of("record"),
            event_at(1) + minute_at(0) + std::string(open.size() - minute_at(0).size(), ' '));
}

TEST_F(RecordTest, ItGoesOnBehindWhatACrashHasLeftAndSkipsWhatIsNoLine) {
  const std::string open = minute_at(0, R"(,"open":true)");
  const std::string left = event_at(1) + "a note\n\n" + std::string("{\"t\":2,\0\0}\n", 11) +
                           R"({"t":99999999999999999999})" + "\n   " + open;
  std::ofstream(folder_ / "record.old") << event_at(0) << "   ";
  std::ofstream(folder_ / "record") << left << R"({"t":5,"a":{})";
  {
    RecorderStore record;
    record.add(event_at(70'000));
    record.open(folder_.path());
    EXPECT_EQ(since(record, 0), event_at(0) + event_at(1) + open + event_at(70'000));
  }
  EXPECT_EQ(text_of("record"), left + event_at(70'000));
}

TEST_F(RecordTest, MemoryHasTheLastLinesAndAStartReadsThem) {
  const std::string filling = R"(,"x":")" + std::string(2'000, 'x') + "\"";
  std::string last;
  {
    RecorderStore record;
    record.open(folder_.path());
    for (int64_t minute = 0; minute < 3'000; ++minute) {
      record.set_minute(minute_at(minute * 60'000, filling), true);
    }
    last = since(record, 0);
    EXPECT_NEAR(static_cast<double>(last.size()), RecorderStore::kMemoryBytes - 1'100, 1'100);
  }
  RecorderStore record;
  record.open(folder_.path());
  EXPECT_TRUE(since(record, 0) == last);
}

TEST_F(RecordTest, AFullFileBecomesTheOldOneAndHasItsSpaceInAdvance) {
  constexpr uint64_t kBytes = 64 * 1024;
  RecordFile file(storage::posix_file_system(), folder_.path(), kBytes);
  std::string all;
  for (int64_t ms = 0; all.size() < 5 * kBytes / 2; ++ms) {
    ASSERT_TRUE(file.write(event_at(ms), minute_at(0, R"(,"open":true)")));
    all += event_at(ms);
  }
  ASSERT_TRUE(file.write("", ""));
  std::string both = text_of("record.old") + text_of("record");
  EXPECT_LE(text_of("record.old").size(), kBytes);
  std::erase(both, ' ');
  EXPECT_GT(both.size(), kBytes);
  EXPECT_TRUE(all.ends_with(both));
  struct stat status{};
  ASSERT_EQ(stat((folder_ / "record").c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0007, 0U);
  if (!storage::reserve(folder_ / "record.old", 1)) GTEST_SKIP() << "no space in advance here";
  EXPECT_GE(static_cast<uint64_t>(status.st_blocks) * 512, kBytes);
}

TEST_F(RecordTest, WhatCouldNotBeWrittenIsNotMissingAfterwards) {
  auto other_process = storage::posix_file_system().lock(folder_ / "record");
  RecorderStore record;
  record.open(folder_.path());
  record.add(event_at(1));
  record.flush(kForEver);
  EXPECT_EQ(text_of("record"), "");
  other_process->reset();
  record.add(event_at(2));
  record.flush(kForEver);
  EXPECT_EQ(text_of("record"), event_at(1) + event_at(2));
}

TEST_F(RecordTest, NobodyWaitsForADiskThatHangs) {
  struct Disk : storage::FillableDisk {
    Result<std::unique_ptr<storage::FileLock>> lock(const std::string& path) override {
      is_asked.set_value();
      answers.get_future().wait();
      return FillableDisk::lock(path);
    }
    std::promise<void> is_asked;
    std::promise<void> answers;
  } disk;
  RecorderStore record(disk);
  record.open(folder_.path());
  record.add(event_at(1));
  disk.is_asked.get_future().wait();
  record.add(event_at(2));
  record.set_minute(minute_at(0), true);
  record.flush(std::chrono::milliseconds(1));
  const std::string all = event_at(1) + event_at(2) + minute_at(0);
  EXPECT_EQ(since(record, 0), all);
  disk.answers.set_value();
  record.flush(kForEver);
  EXPECT_EQ(text_of("record"), all);
}

}  // namespace
}  // namespace topod::record
