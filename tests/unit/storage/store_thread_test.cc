#include "storage/store_thread.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "storage/loader.h"
#include "tests/unit/awaiting.h"
#include "tests/unit/storage/fillable_disk.h"
#include "tests/unit/storage/rot.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/storage/tree_model.h"

namespace topod::storage {
namespace {

using ::testing::HasSubstr;

constexpr auto kStoreDeadline = std::chrono::seconds(30);

// What the callbacks have said, to be waited for.
class Heard {
 public:
  void add(const std::string& what) {
    const std::lock_guard lock(mutex_);
    all_.push_back(what);
    changed_.notify_all();
  }
  bool wait_for(const std::string& what) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, kStoreDeadline, [&] {
      return std::find_if(all_.begin(), all_.end(), [&](const std::string& heard) {
               return heard.find(what) != std::string::npos;
             }) != all_.end();
    });
  }
  std::vector<std::string> all() {
    const std::lock_guard lock(mutex_);
    return all_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::string> all_;
};

class StoreThreadTest : public ::testing::Test {
 protected:
  void start(const StoreThreadOptions& options = {},
             const Store::Options& store_options = small_store()) {
    Checkpoint first;
    for (uint64_t id = 1; id <= 100; ++id) model_.put_node(sample_node(id, "n", "first"), first);
    auto store = Store::create(dir_, store_options, first, model_.meta(0));
    ASSERT_TRUE(store) << store.error().what;
    ASSERT_TRUE(store->prepare());
    run(std::move(*store), options);
  }
  void run(Store store, const StoreThreadOptions& options) {
    StoreCallbacks callbacks;
    callbacks.on_checkpoint = [this](const CheckpointMeta& meta, int64_t) {
      heard_.add("checkpoint " + std::to_string(meta.zxid.value()));
    };
    callbacks.on_fatal = [this](const Error& error) { heard_.add("fatal " + error.what); };
    callbacks.on_no_space = [this](bool no_space) {
      heard_.add(no_space ? "no space" : "space again");
    };
    callbacks.on_compaction = [this](const Result<size_t>& freed) {
      if (!freed && freed.error().kind == Error::kNoSpace) return heard_.add("no room to compact");
      heard_.add(freed ? "compacted" : freed.error().what);
    };
    thread_ = std::make_unique<StoreThread>(std::move(store), options, std::move(callbacks));
  }
  // Submits checkpoint 1 with so many znodes of 1 MB. Returns a checkpoint that deletes them.
  Checkpoint submit_megabytes(uint64_t count) {
    Checkpoint more;
    Checkpoint fewer;
    for (uint64_t id = 200; id < 200 + count; ++id) {
      model_.put_node(sample_node(id, "n", std::string(1'000'000, 'x')), more);
      model_.remove_node(NodeId(id), fewer);
    }
    thread_->submit(std::move(more), model_.meta(1));
    return fewer;
  }
  void submit(int64_t zxid) {
    Checkpoint checkpoint;
    for (uint64_t id = 1; id <= 20; ++id) {
      model_.put_node(sample_node(id * static_cast<uint64_t>(zxid), "n", "later"), checkpoint);
    }
    thread_->submit(std::move(checkpoint), model_.meta(zxid));
  }
  // Needs more than the file has.
  void submit_large(int64_t zxid) {
    Checkpoint checkpoint;
    for (uint64_t id = 200; id <= 5'000; ++id) {
      model_.put_node(sample_node(id, "n", std::string(1'000, 'x')), checkpoint);
    }
    thread_->submit(std::move(checkpoint), model_.meta(zxid));
  }
  void expect_damage() {
    ASSERT_TRUE(await_that([this] { return thread_->damage().has_value(); }));
    EXPECT_EQ(thread_->damage()->kind, Error::kDamaged);
  }
  void expect_stored(int64_t zxid) {
    thread_.reset();
    TreeModel loaded;
    const auto result = load_tree(dir_, loaded);
    ASSERT_TRUE(result) << result.error().what;
    EXPECT_TRUE(loaded.equals(model_));
    EXPECT_EQ(result->meta.zxid, Zxid(zxid));
  }

  TemporaryFolder folder_;
  std::string dir_ = folder_ / "tree.1";
  TreeModel model_;
  Heard heard_;
  std::unique_ptr<StoreThread> thread_;
};

TEST_F(StoreThreadTest, EachCheckpointIsReportedWhenItIsDurable) {
  start();
  for (int64_t zxid = 1; zxid <= 3; ++zxid) {
    submit(zxid);
    ASSERT_TRUE(heard_.wait_for("checkpoint " + std::to_string(zxid)));
    EXPECT_FALSE(thread_->busy());
  }
  expect_stored(3);
}

TEST_F(StoreThreadTest, StoppingWritesWhatWasSubmitted) {
  start();
  submit(1);
  thread_->stop();
  EXPECT_EQ(heard_.all(), std::vector<std::string>{"checkpoint 1"});
  expect_stored(1);
}

TEST_F(StoreThreadTest, WithoutAThreadACheckpointIsDurableWhenSubmitReturns) {
  StoreThreadOptions options;
  options.has_thread = false;
  start(options);
  submit(1);
  EXPECT_EQ(heard_.all(), std::vector<std::string>{"checkpoint 1"});
  EXPECT_FALSE(thread_->busy());
  submit(2);
  expect_stored(2);
}

TEST_F(StoreThreadTest, DrainWaitsForTheCheckpoint) {
  start();
  EXPECT_TRUE(thread_->drain());
  submit(1);
  EXPECT_TRUE(thread_->drain());
  EXPECT_FALSE(thread_->busy());
  expect_stored(1);
}

TEST_F(StoreThreadTest, ACheckpointForWhichThereIsNoSpaceIsWrittenWithWhatIsDeletedLater) {
  FillableDisk disk;
  Store::Options store_options = small_store();
  store_options.files = &disk;
  store_options.extend_bytes = size_t{1} << 20;
  start({}, store_options);
  disk.full = true;
  submit_large(1);
  ASSERT_TRUE(heard_.wait_for("no space"));
  EXPECT_FALSE(thread_->drain());
  EXPECT_TRUE(thread_->busy());
  auto refused = thread_->take_back();
  ASSERT_TRUE(refused);
  EXPECT_FALSE(thread_->busy());
  EXPECT_FALSE(thread_->take_back());
  Checkpoint later;
  for (uint64_t id = 200; id <= 4'990; ++id) model_.remove_node(NodeId(id), later);
  model_.put_node(sample_node(4'995, "n", "changed"), later);
  refused->add(std::move(later));
  EXPECT_EQ(refused->entries(), 4'801U);
  thread_->submit(std::move(*refused), model_.meta(2));
  ASSERT_TRUE(heard_.wait_for("checkpoint 2"));
  EXPECT_EQ(heard_.all(), (std::vector<std::string>{"no space", "space again", "checkpoint 2"}));
  expect_stored(2);
}

TEST_F(StoreThreadTest, ThatThereIsSpaceAgainIsNoticedWithoutACheckpoint) {
  FillableDisk disk;
  disk.full = true;
  Store::Options store_options = small_store();
  {
    // Created while there was space.
    Checkpoint first;
    model_.put_node(sample_node(1, "n", "first"), first);
    ASSERT_TRUE(Store::create(dir_, store_options, first, model_.meta(0)));
  }
  store_options.files = &disk;
  auto store = Store::open(dir_, store_options);
  ASSERT_TRUE(store);
  run(std::move(*store), {.look_for_space_after = std::chrono::milliseconds(1)});
  EXPECT_TRUE(await_that([this] { return thread_->store().space().is_full; }));
  disk.full = false;
  EXPECT_TRUE(await_that([this] { return !thread_->store().space().is_full; }));
  thread_.reset();  // it may still be asking the disk, which is gone at the end of the test
}

TEST_F(StoreThreadTest, OnAFullDiskDeletesHereAndThereMakeSpace) {
  FillableDisk disk;
  Store::Options store_options = small_store();
  store_options.files = &disk;
  store_options.extend_bytes = size_t{16} << 20;
  disk.free = size_t{100} << 20;
  start({.look_for_space_after = std::chrono::milliseconds(1)}, store_options);
  disk.full = true;
  int64_t zxid = 0;
  const auto write = [&](Checkpoint checkpoint) {
    thread_->submit(std::move(checkpoint), model_.meta(++zxid));
    ASSERT_TRUE(thread_->drain());
  };
  uint64_t last_id = 100;
  const Store& store = thread_->store();
  while (!store.space().is_full || store.space().room_bytes > 2 * store.space().reserve_bytes()) {
    Checkpoint more;
    for (int count = 0; count < 100; ++count) {
      model_.put_node(sample_node(++last_id, "n", std::string(1'000, 'x')), more);
    }
    write(std::move(more));
  }
  const auto used_bytes = [&] { return disk.allocated - store.space().room_bytes; };
  const size_t before = used_bytes();
  for (uint64_t id = 101; id <= last_id;) {
    Checkpoint fewer;
    for (; id <= last_id && fewer.entries() < 100; id += 2) model_.remove_node(NodeId(id), fewer);
    write(std::move(fewer));
  }
  EXPECT_TRUE(await_that([&] { return used_bytes() < before * 6 / 10; }));
  expect_stored(zxid);
}

TEST_F(StoreThreadTest, ATreeThatIsMostlyFreePagesIsCompactedOnceItIsQuiet) {
  start({.scrub_slice = std::chrono::milliseconds(1)});
  Checkpoint fewer = submit_megabytes(20);
  ASSERT_TRUE(thread_->drain());
  thread_->submit(std::move(fewer), model_.meta(2));
  ASSERT_TRUE(heard_.wait_for("compacted"));
  EXPECT_LT(thread_->store().used_bytes(), size_t{1} << 20);
  submit(3);
  expect_stored(3);
}

TEST_F(StoreThreadTest, ARequestThatFindsNoRoomDoesNotPostponeTheAutomaticCompaction) {
  FillableDisk disk;
  Store::Options store_options = small_store();
  store_options.files = &disk;
  start({.scrub_slice = std::chrono::milliseconds(1), .slices_between_compactions = UINT64_MAX},
        store_options);
  Checkpoint fewer = submit_megabytes(100);
  ASSERT_TRUE(thread_->drain());
  disk.free = size_t{8} << 20;
  thread_->submit(std::move(fewer), model_.meta(2));
  ASSERT_TRUE(thread_->drain());
  thread_->request_compaction();
  ASSERT_TRUE(heard_.wait_for("no room to compact"));
  disk.free = size_t{1} << 40;
  EXPECT_TRUE(heard_.wait_for("compacted"));
  thread_.reset();
}

TEST_F(StoreThreadTest, ACopyThatRunsOutOfSpaceIsRepeatedSoon) {
  FillableDisk disk;
  // The copy cannot be completed until the first attempt has failed.
  disk.unsyncable_dir = dir_ + ".new.new";
  disk.on_call = [&] {
    if (std::ranges::contains(heard_.all(), "no room to compact")) disk.unsyncable_dir.clear();
  };
  Store::Options store_options = small_store();
  store_options.files = &disk;
  start({.scrub_slice = std::chrono::milliseconds(1), .slices_between_compactions = UINT64_MAX},
        store_options);
  Checkpoint fewer = submit_megabytes(20);
  ASSERT_TRUE(thread_->drain());
  thread_->submit(std::move(fewer), model_.meta(2));
  EXPECT_TRUE(heard_.wait_for("no room to compact"));
  EXPECT_TRUE(heard_.wait_for("compacted"));
  expect_stored(2);
}

TEST_F(StoreThreadTest, StoppingDoesNotWaitForSpaceAndLeavesThePreviousCheckpoint) {
  FillableDisk disk;
  Store::Options store_options = small_store();
  store_options.files = &disk;
  start({}, store_options);
  const TreeModel before = model_;
  disk.full = true;
  submit_large(1);
  thread_->stop();
  EXPECT_EQ(heard_.all(), std::vector<std::string>{"no space"});
  model_ = before;
  expect_stored(0);
}

TEST_F(StoreThreadTest, TheScrubFindsARowThatHasRotted) {
  start();
  thread_.reset();
  rot(dir_ + "/data.mdb", "nfirst");
  auto store = Store::open(dir_, small_store());
  ASSERT_TRUE(store) << store.error().what;
  StoreThreadOptions options;
  options.scrub_slice = std::chrono::milliseconds(1);
  options.scrub_period = std::chrono::milliseconds(10);
  run(std::move(*store), options);
  expect_damage();
  EXPECT_THAT(thread_->damage()->what, HasSubstr(dir_ + ": table nodes, row 00000000000000"));
}

TEST_F(StoreThreadTest, ACheckpointThatMeetsARottenRowIsDamageAndNotFatal) {
  start();
  rot(dir_ + "/data.mdb", "nfirst");
  submit(1);
  EXPECT_FALSE(thread_->drain());
  expect_damage();
  thread_->stop();
  EXPECT_EQ(heard_.all(), std::vector<std::string>{});
}

TEST_F(StoreThreadTest, TheScrubFindsNothingWrongWithWhatIsWrittenMeanwhile) {
  StoreThreadOptions options;
  options.scrub_slice = std::chrono::milliseconds(1);
  options.scrub_period = std::chrono::milliseconds(3);
  start(options);
  for (int64_t zxid = 1; zxid <= 30; ++zxid) {
    submit(zxid);
    ASSERT_TRUE(thread_->drain());
  }
  EXPECT_FALSE(thread_->damage().has_value());
  expect_stored(30);
}

TEST(Scrubber, SeesEveryRowOncePerRound) {
  TemporaryFolder folder;
  TreeModel model;
  Checkpoint first;
  for (uint64_t id = 1; id <= 100; ++id) {
    model.put_node(sample_node(id, "n", std::string(id * 40, 'x')), first);
    model.put_acl(AclId(static_cast<uint32_t>(id)), "list", first);
  }
  auto store = Store::create(folder / "tree.1", small_store(), first, model.meta(0));
  ASSERT_TRUE(store);
  uint64_t rows = 2;
  for (const uint64_t of_table : store->totals().rows) rows += of_table;
  Scrubber scrubber(*store);
  uint64_t seen = 0;
  for (int step = 0; scrubber.rounds() == 0; ++step) {
    ASSERT_LT(step, 1'000);
    const auto count = scrubber.step(7);
    ASSERT_TRUE(count) << count.error().what;
    seen += *count;
  }
  // The last step goes on into the next round.
  EXPECT_GE(seen, rows);
  EXPECT_LT(seen, rows + 7);
}

// What lies on the disk, as a direct read shows it, differs in one byte, or cannot be read.
class RottenDisk : public FillableDisk {
 public:
  uint64_t rotten_at = UINT64_MAX;
  bool fails = false;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
    auto file = FillableDisk::open(path, flags);
    if (!file || !flags.direct) return file;
    return std::make_unique<RottenFile>(*this, std::move(*file));
  }

 private:
  class RottenFile : public File {
   public:
    RottenFile(const RottenDisk& disk, std::unique_ptr<File> file)
        : disk_(disk), file_(std::move(file)) {}
    Result<size_t> read(uint64_t offset, std::span<std::byte> into) override {
      const uint64_t at = disk_.rotten_at;
      const bool is_here = at >= offset && at < offset + into.size();
      if (is_here && disk_.fails) return io_failure("read", "data.mdb", EIO);
      auto count = file_->read(offset, into);
      if (is_here) into[at - offset] ^= std::byte{1};
      return count;
    }
    Result<> write(uint64_t, std::span<const std::byte>) override { return {}; }
    Result<> sync() override { return {}; }
    Result<uint64_t> size() override { return file_->size(); }
    Result<> allocate(uint64_t, bool) override { return {}; }

   private:
    const RottenDisk& disk_;
    std::unique_ptr<File> file_;
  };
};

TEST(Scrubber, FindsWhatOnlyTheDiskHasLost) {
  TemporaryFolder folder;
  Checkpoint first;
  TreeModel model;
  for (uint64_t id = 1; id <= 400; ++id) {
    model.put_node(sample_node(id, "n", std::string(1'000, 'x')), first);
  }
  auto store = Store::create(folder / "tree.1", small_store(), first, model.meta(0));
  ASSERT_TRUE(store);
  const uint64_t size = std::filesystem::file_size(folder / "tree.1/data.mdb");
  ASSERT_GT(size, 300'000U);
  for (const uint64_t at : {uint64_t{0}, size / 2, size - 1}) {
    for (const bool fails : {false, true}) {
      RottenDisk disk;
      Scrubber scrubber(*store, disk);
      EXPECT_TRUE(scrubber.check_disk(1));
      disk.rotten_at = at;
      disk.fails = fails;
      const auto found = scrubber.check_disk(1);
      ASSERT_FALSE(found) << at;
      EXPECT_EQ(found.error().kind, Error::kDamaged);
      // It goes on behind the damage, and begins anew.
      disk.rotten_at = UINT64_MAX;
      EXPECT_TRUE(scrubber.check_disk(1));
    }
  }
}

TEST(Scrubber, SpreadsTheRowsOverThePeriod) {
  TemporaryFolder folder;
  Checkpoint first;
  TreeModel model;
  for (uint64_t id = 1; id <= 998; ++id) model.put_node(sample_node(id, "", ""), first);
  auto store = Store::create(folder / "tree.1", small_store(), first, model.meta(0));
  ASSERT_TRUE(store);
  EXPECT_EQ(Scrubber(*store).rows_in(1.0 / 86'400), 1U);
  EXPECT_EQ(Scrubber(*store).rows_in(0.01), 11U);
}

}  // namespace
}  // namespace topod::storage
