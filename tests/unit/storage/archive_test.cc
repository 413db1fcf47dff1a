#include "storage/archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <random>

#include "tests/unit/storage/log_fixture.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/storage/tree_model.h"

namespace topod::storage {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// A WAL and a history on simulated disks of their own, and a real stored tree.
class ArchiveTest : public LogFixture {
 protected:
  static constexpr int64_t kHourMs = 3'600'000;
  static constexpr int64_t kDayMs = 24 * kHourMs;
  static constexpr int64_t kStartMs = 1'800'000'000'000;

  ArchiveTest() {
    open();
    auto store = Store::create(folder_ / "tree.1", small_store(), {}, meta());
    store_.emplace(std::move(store.value()));
    EXPECT_TRUE(history_->make_dir("/data").has_value());
    EXPECT_TRUE(history_->sync_dir("/").has_value());
    restart();
  }

  void restart() {
    archive_.emplace(ArchiveOptions{.data_dir = "/data",
                                    .log_dir = kTestDir,
                                    .identity = kTestIdentity,
                                    .retain_ms = retain_ms_,
                                    .max_bytes = max_bytes_,
                                    .scrub_period_ms = scrub_period_ms_,
                                    .files = history_.get(),
                                    .log_files = &disk_,
                                    .run =
                                        [this](const auto& job) {
                                          while_waiting_for_cpu_();
                                          return job();
                                        },
                                    .is_cancelled = [this] { return is_cancelled_; }});
  }
  CheckpointMeta meta() const {
    CheckpointMeta meta = model_.meta(zxid_);
    meta.log_segment = log_->end().segment;
    meta.log_offset_bytes = log_->end().offset;
    return meta;
  }
  void checkpoint(const Checkpoint& changes = {}) {
    ASSERT_TRUE(store_->commit(changes, meta()).has_value());
  }
  // Logs entries that cannot be compressed, and writes a checkpoint.
  void write(int entries) {
    for (int count = 0; count < entries; ++count, ++zxid_) {
      std::string payload(1'000, '\0');
      for (char& byte : payload) byte = static_cast<char>(random_());
      append(LogRecordKind::kTransaction, Zxid(zxid_ + 1), static_cast<uint64_t>(zxid_), payload);
    }
    checkpoint();
  }
  void fill_segment() {
    for (const uint64_t segment = log_->end().segment; log_->end().segment == segment;) write(1);
  }
  Result<> try_step(int64_t later_ms, bool is_disk_full = false) {
    now_ms_ += later_ms;
    return archive_->step(*store_, {log_->end(), log_->contents().last_zxid()}, is_disk_full,
                          now_ms_);
  }
  void step(int64_t later_ms = 1'000) {
    const auto done = try_step(later_ms);
    ASSERT_TRUE(done) << done.error().what;
  }

  Result<> read_log(const HistoryFile& file) {
    auto reader = TRY(ArchivedLogReader::open(*history_, file.path, file.after, file.through));
    for (int64_t zxid = file.after.value() + 1;; ++zxid) {
      const LogRecordView* record = TRY(reader.next());
      if (record == nullptr) break;
      EXPECT_EQ(record->zxid, Zxid(zxid));
    }
    EXPECT_EQ(reader.digest_low(), model_.meta(file.through.value()).digest_low);
    EXPECT_EQ(reader.digest_high(), model_.meta(file.through.value()).digest_high);
    return {};
  }
  Result<> read(const HistoryFile& file) {
    if (!file.is_base) return read_log(file);
    TreeModel loaded;
    const auto verified = verify_base(*history_, file.path);
    const auto base = TRY(load_base(*history_, file.path, loaded));
    EXPECT_EQ(verified.value().tree.sessions, base.tree.sessions);
    EXPECT_EQ(base.tree.meta.zxid, file.through);
    EXPECT_EQ(base.time_ms, file.time_ms);
    return {};
  }
  std::vector<HistoryFile> listed() { return list_history(*history_, "/data").value(); }
  // Reads every file, and names a base "@5" and a log "5-9".
  std::vector<std::string> files() {
    std::vector<std::string> names;
    for (const HistoryFile& file : listed()) {
      EXPECT_TRUE(verify_archive_file(*history_, file.path));
      const auto done = read(file);
      EXPECT_TRUE(done) << done.error().what;
      std::string name = file.is_base ? "@" : std::to_string(file.after.value()) + "-";
      names.push_back(name.append(std::to_string(file.through.value())));
    }
    return names;
  }

  TemporaryFolder folder_;
  TreeModel model_;
  int64_t zxid_ = 0;
  std::optional<Store> store_;
  std::unique_ptr<SimulatedFileSystem> history_ = std::make_unique<SimulatedFileSystem>(2);
  std::optional<Archive> archive_;
  int64_t retain_ms_ = 3 * kDayMs;
  uint64_t max_bytes_ = uint64_t{1} << 30;
  int64_t scrub_period_ms_ = 0;
  int64_t now_ms_ = kStartMs;
  std::function<void()> while_waiting_for_cpu_ = [] {};
  bool is_cancelled_ = false;
  std::mt19937_64 random_{1};
};

TEST_F(ArchiveTest, ABaseHoldsEveryRowOfTheTree) {
  Checkpoint changes;
  for (int count = 0; count < 300; ++count) model_.change_at_random(random_, 9'000, changes);
  checkpoint(changes);
  step();
  ASSERT_THAT(files(), ElementsAre("@0"));
  TreeModel loaded;
  const auto base = load_base(*history_, listed()[0].path, loaded);
  ASSERT_TRUE(base) << base.error().what;
  EXPECT_TRUE(loaded.equals(model_));
  EXPECT_EQ(base->tree.meta, meta());
  EXPECT_EQ(listed()[0].bytes % 512, 32U) << "etcdctl checks this";
  EXPECT_EQ(archive_->bytes(), listed()[0].bytes);
}

TEST_F(ArchiveTest, LogsAreWrittenHourlyAtAStartAndForEachSegment) {
  step();
  write(1);
  step();
  EXPECT_THAT(files(), ElementsAre("@0"));
  step(kHourMs);
  write(1);
  restart();
  step();
  fill_segment();
  step();
  EXPECT_THAT(files(), ElementsAre("@0", "0-1", "1-2", "2-" + std::to_string(zxid_)));
  EXPECT_EQ(archive_->begin_ms(), kStartMs + 1'000);
}

TEST_F(ArchiveTest, TruncatedAndUncommittedEntriesAreNotArchived) {
  step();
  append_transactions(1, 2, 7);
  append(LogRecordKind::kTruncate, Zxid(0), 0);
  write(1);
  append_transactions(2, 3, 7);
  step(kHourMs);
  ASSERT_THAT(files(), ElementsAre("@0", "0-1"));
  auto reader = ArchivedLogReader::open(*history_, listed()[1].path, Zxid(0), Zxid(1));
  EXPECT_EQ(reader.value().next().value()->payload.size(), 1'000U);
}

TEST_F(ArchiveTest, ACheckpointAheadOfTheDurableLogIsNoGap) {
  step();
  zxid_ = 2;
  checkpoint();
  step(kHourMs);
  append_transactions(1, 2);
  step();
  EXPECT_THAT(files(), ElementsAre("@0", "0-2"));
}

TEST_F(ArchiveTest, TheWindowIsThreeToSixDaysAcrossRestarts) {
  step(0);
  for (int hours = 6; hours <= 20 * 24; hours += 6) {
    write(1);
    if (hours % 5 == 0) restart();
    step(6 * kHourMs);
    const int64_t window_ms = now_ms_ - archive_->begin_ms();
    EXPECT_GE(window_ms, std::min(3 * kDayMs, now_ms_ - kStartMs));
    EXPECT_LE(window_ms, 6 * kDayMs);
    EXPECT_EQ(listed().front().time_ms, archive_->begin_ms());
  }
}

TEST_F(ArchiveTest, AQuietServerKeepsOneBaseAndForgetsItsLastWrite) {
  step();
  write(1);
  step(3 * kDayMs);
  EXPECT_THAT(files(), ElementsAre("@0", "0-1", "@1"));
  step(3 * kDayMs);
  step(30 * kDayMs);
  EXPECT_THAT(files(), ElementsAre("@1"));
}

TEST_F(ArchiveTest, TheSizeLimitShortensTheWindow) {
  max_bytes_ = 40'000;
  restart();
  step();
  for (int round = 0; round < 40; ++round) {
    write(3);
    step(kHourMs);
    step(10'000);
    EXPECT_LE(archive_->bytes(), max_bytes_);
    EXPECT_EQ(listed().front().time_ms, archive_->begin_ms());
  }
  EXPECT_GT(archive_->begin_ms(), kStartMs + kDayMs);
}

TEST_F(ArchiveTest, AnEndlessBurstNeitherOutgrowsTheLimitNorStopsHistoryForEver) {
  max_bytes_ = 20'000;
  restart();
  step();
  for (int round = 0; round < 12; ++round) {
    fill_segment();
    step();
  }
  EXPECT_EQ(archive_->begin_ms(), 0);
  EXPECT_LT(archive_->bytes(), 2 * max_bytes_);
  fill_segment();
  step(kHourMs);
  EXPECT_EQ(archive_->begin_ms(), now_ms_);
}

TEST_F(ArchiveTest, RecycledSegmentsLeaveAGapThatEndsAfterTheBurst) {
  write(1);
  step();
  fill_segment();
  fill_segment();
  ASSERT_TRUE(log_->trim(log_->end()).has_value());
  step();
  EXPECT_THAT(files(), ElementsAre("@1"));
  EXPECT_EQ(archive_->begin_ms(), 0);
  step(5'000);
  EXPECT_THAT(files(), ElementsAre("@1", "@" + std::to_string(zxid_)));
  EXPECT_EQ(archive_->begin_ms(), now_ms_);
  EXPECT_EQ(archive_->failures(), 0U);
}

// A rewind leaves the same record in the WAL.
TEST_F(ArchiveTest, ASnapshotLeavesAGapAndKeepsTheOlderFiles) {
  step();
  write(1);
  step(kHourMs);
  synchronise_by_snapshot(zxid_ = 50, 2, 1);
  checkpoint();
  restart();
  step();
  write(1);
  step(kHourMs);
  EXPECT_THAT(files(), ElementsAre("@0", "0-1", "@50", "50-51"));
  EXPECT_EQ(archive_->begin_ms(), now_ms_ - kHourMs);
}

TEST_F(ArchiveTest, TheEmptyTreeOfANewMemberIsForgotten) {
  step();
  synchronise_by_snapshot(zxid_ = 50, 2, 1);
  checkpoint();
  step(kHourMs);
  EXPECT_THAT(files(), ElementsAre("@50"));
}

TEST_F(ArchiveTest, FilesAheadOfRestoredDataAreRemoved) {
  write(3);
  step();
  zxid_ = 2;
  checkpoint();
  restart();
  step();
  EXPECT_THAT(files(), ElementsAre("@2"));
}

TEST_F(ArchiveTest, AShortDiskOnlyPausesTheHistory) {
  step();
  write(1);
  step(kHourMs);
  history_->set_capacity(uint64_t{200} << 20);
  write(1);
  EXPECT_EQ(try_step(kHourMs).error().kind, Error::kNoSpace);
  EXPECT_EQ(try_step(1'000, true).error().kind, Error::kNoSpace) << "deleting would gain nothing";
  EXPECT_THAT(files(), ElementsAre("@0", "0-1"));
  history_->set_capacity(uint64_t{300} << 20);
  step();
  EXPECT_THAT(files(), ElementsAre("@0", "0-1", "1-2"));
}

TEST_F(ArchiveTest, APausedHistoryStillExpires) {
  step();
  history_->set_capacity(uint64_t{200} << 20);
  EXPECT_FALSE(try_step(5 * kDayMs));
  EXPECT_THAT(files(), ElementsAre("@0"));
  EXPECT_FALSE(try_step(kDayMs));
  EXPECT_THAT(files(), IsEmpty());
}

TEST_F(ArchiveTest, AFullDiskTakesTheOldestFilesFirst) {
  step();
  write(1'100);
  step(3 * kDayMs);
  ASSERT_THAT(files(), ElementsAre("@0", "0-1100", "@1100"));
  history_->set_capacity(uint64_t{200} << 20);
  EXPECT_FALSE(try_step(1'000));
  EXPECT_EQ(files().size(), 3U);
  EXPECT_EQ(try_step(1'000, true).error().kind, Error::kNoSpace);
  EXPECT_THAT(files(), ElementsAre("@1100"));
}

TEST_F(ArchiveTest, ABaseWithAWrongDateExpiresWithItsSuccessor) {
  step();
  for (const int64_t error_ms : {365 * kDayMs, -365 * kDayMs}) {
    const std::string oldest = files().front();
    write(1);
    step(error_ms);
    write(1);
    step(1'000 - error_ms);
    step(2 * kDayMs);
    EXPECT_EQ(files().front(), oldest);
    step(2 * kDayMs);
    EXPECT_THAT(files(), ElementsAre("@" + std::to_string(zxid_)));
  }
}

TEST_F(ArchiveTest, TheScrubReplacesACorruptFile) {
  step();
  for (int count = 0; count < 2; ++count) {
    write(1);
    step(kHourMs);
  }
  const auto intact = history_->clone(1);
  const std::vector<std::vector<std::string>> repaired{
      {"@2"}, {"@0", "1-2", "@2"}, {"@0", "0-1", "1-2"}};
  scrub_period_ms_ = kHourMs;
  for (size_t corrupt = 0; corrupt < repaired.size(); ++corrupt) {
    history_ = intact->clone(1);
    restart();
    for (int count = 0; count < 3; ++count) step();
    history_->flip(listed()[corrupt].path, 20, 4);
    now_ms_ += kHourMs;
    for (size_t newer = 2; newer > corrupt; --newer) step();
    EXPECT_EQ(try_step(1'000).error().kind, Error::kDamaged);
    EXPECT_EQ(archive_->begin_ms() == 0, corrupt < 2);
    step();
    EXPECT_EQ(files(), repaired[corrupt]);
    EXPECT_EQ(archive_->failures(), 1U);
  }
}

TEST_F(ArchiveTest, ABurstThatOutrunsTheArchiverSparesTheEntriesBeforeIt) {
  step();
  write(1);
  step();
  fill_segment();
  fill_segment();
  while_waiting_for_cpu_ = [this] { ASSERT_TRUE(log_->trim(log_->end()).has_value()); };
  step();
  EXPECT_THAT(files(), ElementsAre("@0", "0-1"));
}

TEST_F(ArchiveTest, ZeroDaysRemoveTheDirectory) {
  step();
  retain_ms_ = 0;
  restart();
  step();
  EXPECT_FALSE(history_->exists("/data/history").value());
}

TEST_F(ArchiveTest, AnInterruptedLogIsNoGap) {
  step();
  write(2);
  is_cancelled_ = true;
  EXPECT_FALSE(try_step(kHourMs));
  is_cancelled_ = false;
  EXPECT_FALSE(try_step(1'000)) << "it waits before it tries again";
  step(60'000);
  EXPECT_THAT(files(), ElementsAre("@0", "0-2"));
  EXPECT_EQ(archive_->failures(), 1U);
}

// The step writes a log and a base, and removes a base and a log.
TEST_F(ArchiveTest, ACrashOrAnErrorAtAnyFileOperationLosesNothing) {
  step();
  write(1);
  step(3 * kDayMs);
  write(2);
  const auto before = history_->clone(1);
  const int64_t began_ms = now_ms_;
  const uint64_t calls_before = history_->calls();
  step(3 * kDayMs);
  const uint64_t calls = history_->calls() - calls_before;
  ASSERT_GE(calls, 10U);
  const std::array<std::optional<CallPhase>, 4> faults{CallPhase::kBefore, CallPhase::kDuring,
                                                       CallPhase::kAfter, std::nullopt};
  for (uint64_t call = 1; call <= calls; ++call) {
    for (uint64_t seed = 0; seed < 4 * faults.size(); ++seed) {
      SCOPED_TRACE(testing::Message() << "call " << call << ", seed " << seed);
      history_ = before->clone(seed);
      now_ms_ = began_ms;
      restart();
      const auto phase = faults[seed % faults.size()];
      if (phase) {
        history_->crash_at_call(history_->calls() + call, *phase);
      } else {
        history_->fail_call(history_->calls() + call, EIO);
      }
      EXPECT_FALSE(try_step(3 * kDayMs));
      if (phase) {
        history_->restart();
        restart();
      }
      EXPECT_THAT(files(), testing::Contains("@1"));
      step(60'000);
      EXPECT_THAT(files(), ElementsAre("@1", "1-3", "@3"));
      EXPECT_EQ(history_->list("/data/history").value().size(), 3U);
    }
  }
}

TEST_F(ArchiveTest, EveryChangedOrMissingByteIsNoticed) {
  step();
  write(1);
  step(kHourMs);
  for (const HistoryFile& file : listed()) {
    const std::string intact = history_->contents(file.path);
    for (size_t at = 0; at < intact.size(); ++at) {
      history_->flip(file.path, at, 4);
      EXPECT_FALSE(read(file)) << file.path << ", byte " << at;
      EXPECT_FALSE(verify_archive_file(*history_, file.path));
      history_->set_contents(file.path, intact.substr(0, at));
      EXPECT_FALSE(read(file)) << file.path << ", length " << at;
      EXPECT_FALSE(verify_archive_file(*history_, file.path));
      history_->set_contents(file.path, intact);
    }
  }
}

TEST_F(ArchiveTest, ARenamedLogAndANewerFormatAreRefused) {
  step();
  write(2);
  step(kHourMs);
  HistoryFile log = listed()[1];
  log.through = Zxid(3);
  EXPECT_EQ(read(log).error().kind, Error::kDamaged);
  BlockWriter newer("topod log 2");
  newer.finish();
  history_->set_contents(log.path, newer.take());
  EXPECT_EQ(read(log).error().kind, Error::kNewerVersion);
}

class SegmentSizeTest : public LogFixture {};

TEST_F(SegmentSizeTest, ALongRecordGetsALargeSegment) {
  open();
  append_transaction(1);
  ASSERT_TRUE(log_->prepare_spare(options_.segment_bytes).value());
  const size_t long_bytes = 2 * options_.segment_bytes;
  ASSERT_TRUE(log_->enlarge_segments_for(long_bytes).has_value());
  ASSERT_TRUE(log_->prepare_spare(limits::kSegmentBytes).value());
  append_transaction(2, long_bytes);
  power_loss();
  EXPECT_EQ(zxids(), range(1, 2));
}

TEST_F(SegmentSizeTest, ShrinkingFreesOneSegmentAtATimeDownToTheRest) {
  options_.retain_bytes = 100 * options_.segment_bytes;
  options_.rest_bytes = 2 * options_.segment_bytes;
  open();
  for (int64_t zxid = 1; log_->end().segment < 4; ++zxid) append_transaction(zxid);
  ASSERT_TRUE(log_->shrink().has_value());
  EXPECT_EQ(log_->begin().segment, 1U) << "no checkpoint covers it";
  ASSERT_TRUE(log_->trim(log_->end()).has_value());
  for (const uint64_t first : {2U, 3U, 3U}) {
    ASSERT_TRUE(log_->shrink().has_value());
    EXPECT_EQ(log_->begin().segment, first);
  }
}

}  // namespace
}  // namespace topod::storage
