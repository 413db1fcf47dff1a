// Writes of the log that the loop makes itself. Real files, threads and AIO.
#include "server/loop/lone_writer.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <cerrno>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>

#include "server/loop/log_adapter.h"
#include "tests/unit/storage/simulated_file.h"
#include "tests/unit/storage/temporary_folder.h"

namespace topod::loop {
namespace {

using namespace std::chrono_literals;

TEST(StandIn, TakesTurnsWhileTheLoopIsKeptAndOnlyThen) {
  asio::io_context io;
  const auto work = asio::make_work_guard(io);
  int turns = 0;  // of the loop: the thread sanitizer sees if two have it
  StandIn stand_in(io, [&] {
    io.run_one();
    ++turns;
  });
  for (int round = 0; round < 3; ++round) {
    stand_in.cover([] {});  // the alarm is set for another call than the one that hangs
    const int before = turns;
    std::promise<void> served;
    stand_in.cover([&] {
      asio::post(io, [&] { served.set_value(); });
      ASSERT_EQ(served.get_future().wait_for(60s), std::future_status::ready);
    });
    EXPECT_GT(turns, before);
    std::thread::id runner;
    asio::post(io, [&] { runner = std::this_thread::get_id(); });
    io.poll();
    EXPECT_EQ(runner, std::this_thread::get_id());
  }
}

TEST(LoneWriter, RestsOnceTheLoopWasKeptThreeTimesInARow) {
  LoneWriter::Patience patience;
  for (const auto kept : {14'000us, 14'000us, 50us, 14'000us, 14'000us}) {
    EXPECT_EQ(patience.rest_after(kept), 0s);
  }
  EXPECT_EQ(patience.rest_after(14ms), 1'400ms);
  EXPECT_EQ(patience.rest_after(1h), 10min);
  EXPECT_EQ(patience.rest_after(50us), 0s);
}

class LoneWriterTest : public testing::Test {
 protected:
  void SetUp() override {
    if (system::Aio::open() == nullptr) GTEST_SKIP() << "this kernel refuses AIO";
    file_ = storage::posix_file_system()
                .open(folder_ / "file", {.write = true, .create = true, .durable = true})
                .value();
  }
  Result<> write(storage::File& file, uint64_t offset) {
    writer_.begin({&file, "the path", offset, std::as_bytes(std::span(text_))});
    while (!ended_) io_.run_one();
    EXPECT_FALSE(writer_.is_writing());
    return *ended_;
  }
  std::string read(uint64_t offset) {
    std::string text(text_.size(), '\0');
    EXPECT_TRUE(file_->read(offset, std::as_writable_bytes(std::span(text))));
    return text;
  }

  storage::TemporaryFolder folder_;
  std::unique_ptr<storage::File> file_;
  const std::string text_ = "a lone record";
  asio::io_context io_;
  std::optional<Result<>> ended_;
  LoneWriter writer_{io_, [this] { io_.run_one(); },
                     [this](const Result<>& written) { ended_ = written; }};
};

TEST_F(LoneWriterTest, WritesAtItsPlace) {
  EXPECT_TRUE(write(*file_, 4'096));
  EXPECT_EQ(read(4'096), text_);
}

TEST_F(LoneWriterTest, EndsItsWriteWhenAioIsForbiddenAndWritesAgainWhenItIsAllowed) {
  // A stand-in that took real turns might end the write before the test does.
  LoneWriter writer(io_, [] { std::this_thread::yield(); }, {});
  writer.begin({file_.get(), "the path", 0, std::as_bytes(std::span(text_))});
  writer.allow_aio(false);
  EXPECT_FALSE(writer.is_willing());
  EXPECT_TRUE(writer.finish());
  writer.allow_aio(false);
  writer.allow_aio(true);
  writer.begin({file_.get(), "the path", 4'096, std::as_bytes(std::span(text_))});
  EXPECT_TRUE(writer.finish());
  EXPECT_EQ(read(0), text_);
  EXPECT_EQ(read(4'096), text_);
}

TEST_F(LoneWriterTest, AShortRestDoesNotEndALongOne) {
  writer_.rest({});
  EXPECT_TRUE(writer_.is_willing());
  writer_.rest(std::chrono::hours(24));
  writer_.rest({});
  EXPECT_FALSE(writer_.is_willing());
}

TEST_F(LoneWriterTest, WhatIsWrittenInPartHasFailed) {
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit little = {.rlim_cur = 5, .rlim_max = before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &little), 0);
  const Result<> written = write(*file_, 0);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().what, "write the path: Input/output error");
}

TEST_F(LoneWriterTest, TellsTheErrorOfTheDisk) {
  const auto full = storage::posix_file_system().open("/dev/full", {.write = true});
  ASSERT_TRUE(full);
  const Result<> written = write(**full, 0);
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code, ENOSPC);
}

TEST_F(LoneWriterTest, WhatTheKernelRefusesIsWrittenInTheUsualWayAndThenItRests) {
  storage::SimulatedFileSystem disk;  // its files have no descriptors
  const auto file = disk.open("/file", {.write = true, .create = true, .durable = true}).value();
  EXPECT_TRUE(write(*file, 0));
  EXPECT_EQ(disk.contents("/file"), text_);
  EXPECT_FALSE(writer_.is_willing());
}

class LoneLogTest : public testing::Test {
 protected:
  void SetUp() override {
    if (system::Aio::open() == nullptr) GTEST_SKIP() << "this kernel refuses AIO";
    adapter_.emplace(io_, open_log(),
                     LogAdapter::Events{.durable =
                                            [this](const storage::LogDurable& done) {
                                              EXPECT_GT(done.last_sequence, durable_);
                                              durable_ = done.last_sequence;
                                            },
                                        .fatal = [](const Error& error) { FAIL() << error.what; },
                                        .history_read = {},
                                        .turn = [this] { turn(); }},
                     1'000);
    adapter_->start_positions({});
  }
  std::unique_ptr<storage::Log> open_log() {
    return storage::Log::open(storage::posix_file_system(), folder_ / "wal", {{1}, ServerId(1)},
                              {.segment_bytes = 1 << 20, .retain_bytes = 0}, std::nullopt)
        .value();
  }
  void turn() {
    io_.run_one();
    adapter_->end_turn();
  }
  void add(size_t bytes) {
    const std::string payload(bytes, 'x');
    adapter_->add(
        {LogRecordKind::kTransaction, Zxid(last_ + 1), static_cast<uint64_t>(last_), payload});
    ++last_;
    adapter_->submit();
    adapter_->end_turn();
  }
  void await_durable() {
    while (durable_ < static_cast<uint64_t>(last_)) turn();
  }

  storage::TemporaryFolder folder_;
  asio::io_context io_;
  std::optional<LogAdapter> adapter_;
  int64_t last_ = 0;
  uint64_t durable_ = 0;
};

TEST_F(LoneLogTest, EachFlushIsCountedWhoeverMakesIt) {
  for (int count = 0; count < 300; ++count) {
    add(count % 50 == 0 ? 100'000 : 100);
    await_durable();
  }
  EXPECT_EQ(adapter_->flushes().records.count(), 300U);
  EXPECT_EQ(adapter_->flushes().duration_us.count(), 300U);
  EXPECT_EQ(adapter_->queued_bytes(), 0U);
}

TEST_F(LoneLogTest, AStopLeavesAllOnTheDiskInItsOrder) {
  for (int count = 0; count < 300; ++count) {
    add(count % 7 == 0 ? 70'000 : 100);
    if (count % 5 == 0) await_durable();
  }
  adapter_->stop();
  EXPECT_EQ(adapter_->queued_bytes(), 0U);
  adapter_.reset();
  const auto log = open_log();
  EXPECT_EQ(log->contents().last_zxid(), Zxid(last_));
  EXPECT_TRUE(log->recovered().sealed);
}

TEST_F(LoneLogTest, WhatTheThreadTellsLateDoesNotTurnTheBookBack) {
  adapter_.reset();
  LogBook book(*open_log());
  EXPECT_TRUE(book.durable(2, {1, 8'192}));
  EXPECT_FALSE(book.durable(1, {1, 4'096}));
  EXPECT_EQ(book.request({}).end.offset, 8'192U);
}

}  // namespace
}  // namespace topod::loop
