// The stored tree on a disk that gives no more: what is counted as room is enough for what it is
// counted for, and deletes make space.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <random>
#include <string>
#include <vector>

#include "storage/compaction.h"
#include "storage/store.h"
#include "tests/unit/storage/fillable_disk.h"
#include "tests/unit/storage/store_fixture.h"
#include "tests/unit/storage/tree_model.h"

namespace topod::storage {
namespace {

class FullDiskTest : public StoreTest {
 protected:
  // On a disk that has no more than the file has been given.
  void create_on_full_disk() {
    Store::Options options = small_store();
    options.extend_bytes = size_t{12} << 20;
    options.files = &disk_;
    create(options);
    const auto file = disk_.open(dir_ + "/" + std::string(kTreeFileName), {.write = true});
    ASSERT_TRUE(file.value()->allocate(options.extend_bytes, false));
    disk_.full = true;
  }
  void write(const Checkpoint& checkpoint) {
    ASSERT_TRUE(store_->prepare());
    commit(checkpoint);
    ASSERT_TRUE(store_->prepare());
  }
  // Until there is little more than the reserve.
  void fill(size_t data_bytes) {
    for (int round = 0; round < 1'000; ++round) {
      if (store_->space().is_full &&
          store_->space().room_bytes < 2 * store_->space().reserve_bytes())
        return;
      Checkpoint more;
      for (size_t bytes = 0; bytes < 100'000; bytes += 100 + data_bytes) {
        model_.put_node(sample_node(++last_id_, "name", std::string(data_bytes, 'x')), more);
      }
      write(more);
    }
    FAIL() << "the disk has still space";
  }

  FillableDisk disk_;
  uint64_t last_id_ = 0;
};

TEST_F(FullDiskTest, DeletesAreWrittenAndWhatTheyFreeIsUsedAgain) {
  create_on_full_disk();
  fill(1'000);
  const uint64_t before = last_id_;
  EXPECT_GT(before, 1'000U);
  // Each of these changes all pages.
  for (uint64_t first = 1; first <= 4; ++first) {
    Checkpoint fewer;
    for (uint64_t id = first; id <= before; id += 4) {
      if (id % 8 != 0) model_.remove_node(NodeId(id), fewer);
    }
    write(fewer);
  }
  fill(1'000);
  EXPECT_GT(last_id_, before + 1'000);
  EXPECT_TRUE(store_->space().is_full);
  EXPECT_LE(store_->used_bytes(), disk_.allocated);
  disk_.full = false;
  ASSERT_TRUE(store_->prepare());
  EXPECT_FALSE(store_->space().is_full);
  expect_stored();
}

class ScatteredDeletesTest : public FullDiskTest, public ::testing::WithParamInterface<size_t> {};

TEST_P(ScatteredDeletesTest, MakeSpaceBecauseWhatTheyLeaveIsPacked) {
  create_on_full_disk();
  fill(GetParam());
  while (store_->pack().value()) continue;
  const auto used_bytes = [this] { return disk_.allocated - store_->space().room_bytes; };
  const size_t before = used_bytes();
  for (uint64_t id = 1; id <= last_id_;) {
    Checkpoint fewer;
    for (; id <= last_id_ && fewer.entries() < 500; id += 2) model_.remove_node(NodeId(id), fewer);
    write(fewer);
  }
  EXPECT_GT(used_bytes(), before * 9 / 10) << "LMDB does it by itself";
  {
    const auto reader = store_->snapshot();
    EXPECT_FALSE(store_->pack().value()) << "what came free would be kept for the reader";
  }
  for (size_t used = used_bytes(); store_->pack().value(); used = used_bytes()) {
    constexpr size_t kFewPages = 4 * 4'096;
    EXPECT_LE(used_bytes(), used + kFewPages);
  }
  EXPECT_LT(used_bytes(), before * 6 / 10);
  expect_stored();
}

INSTANTIATE_TEST_SUITE_P(BytesOfAZnode, ScatteredDeletesTest,
                         ::testing::Values(10, 400, 1'000, 1'800));

class CountedRoomTest : public FullDiskTest, public ::testing::WithParamInterface<size_t> {
 protected:
  [[nodiscard]] std::string some_data() {
    return std::string(GetParam() / 2 + random_() % (GetParam() + 1), 'x');
  }
  [[nodiscard]] NodeId any_node() {
    const auto found = model_.nodes.lower_bound(NodeId(1 + random_() % last_id_));
    return found == model_.nodes.end() ? model_.nodes.begin()->first : found->first;
  }
  // New znodes and changes here and there, as many as there is room for.
  void write_as_much_as_fits() {
    Checkpoint more;
    while (store_->space().reserve_bytes() +
               store_->space().bytes_for(more.entries() + 1, more.bytes() + 200 + 2 * GetParam()) <=
           store_->space().room_bytes) {
      const bool is_new = model_.nodes.empty() || random_() % 2 == 0;
      const NodeId id = is_new ? NodeId(++last_id_) : any_node();
      model_.put_node(sample_node(id.value(), "name", some_data()), more);
    }
    write(more);
  }
  // The same of what is deleted, which may take half of the reserve.
  void delete_as_much_as_fits() {
    Checkpoint fewer;
    while (!model_.nodes.empty() && store_->space().bytes_for_removing(fewer.entries() + 1) <=
                                        store_->space().room_bytes / 2) {
      model_.remove_node(any_node(), fewer);
    }
    write(fewer);
  }

  std::mt19937_64 random_{GetParam()};
};

TEST_P(CountedRoomTest, IsEnoughForEachCheckpoint) {
  create_on_full_disk();
  model_.put_node(sample_node(++last_id_, "name", some_data()), first_);
  write(first_);
  for (int round = 0; round < 4; ++round) {
    fill(GetParam());
    const size_t before = model_.nodes.size();
    while (model_.nodes.size() > before / 2) {
      delete_as_much_as_fits();
      if (HasFatalFailure()) return;
    }
    while (store_->pack().value()) continue;
    for (int count = 0; count < 5; ++count) {
      write_as_much_as_fits();
      if (HasFatalFailure()) return;
    }
  }
  EXPECT_LE(store_->used_bytes(), disk_.allocated);
  expect_stored();
}

INSTANTIATE_TEST_SUITE_P(BytesOfAZnode, CountedRoomTest,
                         ::testing::Values(10, 400, 1'800, 3'000, 100'000));

TEST_F(FullDiskTest, WhatAReaderKeepsIsNoRoom) {
  create_on_full_disk();
  fill(1'000);
  const size_t before = store_->space().room_bytes;
  const uint64_t deleted = last_id_ / 4;
  {
    const auto reader = store_->snapshot();
    ASSERT_TRUE(reader);
    Checkpoint fewer;
    for (uint64_t id = 1; id <= deleted; ++id) model_.remove_node(NodeId(id), fewer);
    write(fewer);
    EXPECT_LE(store_->space().room_bytes, before);
  }
  write({});
  EXPECT_GT(store_->space().room_bytes, before + deleted * 900);
  expect_stored();
}

TEST_F(StoreTest, WhatTheDiskHasIsRoomButForWhatTheLogMayTake) {
  FillableDisk disk;
  Store::Options options = small_store();
  options.files = &disk;
  create(options);
  disk.free = size_t{1} << 30;
  ASSERT_TRUE(store_->prepare());
  const size_t in_file_bytes = disk.allocated - store_->used_bytes();
  ASSERT_TRUE(store_->prepare());
  EXPECT_EQ(store_->space().room_bytes - in_file_bytes, disk.free - 2 * limits::kSegmentBytes);
  disk.free = limits::kSegmentBytes;
  ASSERT_TRUE(store_->prepare());
  EXPECT_EQ(store_->space().room_bytes, in_file_bytes);
  EXPECT_GT(store_->space().room_bytes, store_->space().reserve_bytes());
  EXPECT_FALSE(store_->space().is_full);
}

TEST_F(StoreTest, ACheckpointThatDoesNotFitOnAFullDiskChangesNothing) {
  FillableDisk disk;
  Store::Options options = small_store();
  options.files = &disk;
  model_.put_node(sample_node(1, "a", "old"), first_);
  create(options);
  ASSERT_TRUE(store_->prepare());
  disk.full = true;
  ASSERT_TRUE(store_->prepare());
  Checkpoint checkpoint;
  for (uint64_t id = 1; id <= 10'000; ++id) {
    checkpoint.put_node(sample_node(id, "name", std::string(1'000, 'x')));
  }
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto done = store_->commit(checkpoint, model_.meta(1));
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().kind, Error::kNoSpace);
  }
  commit({});
  expect_stored();
}

class FileSizeTest : public FullDiskTest {
 protected:
  static constexpr size_t kMiB = size_t{1} << 20;

  void SetUp() override { create(options()); }
  Store::Options options() { return {.map_bytes = size_t{1} << 30, .files = &disk_}; }
  // Every `stride`-th znode of 1,000 bytes, up to this id.
  Checkpoint put_up_to(uint64_t last, uint64_t stride = 1) {
    Checkpoint more;
    for (uint64_t id = 1; id <= last; id += stride) {
      model_.put_node(sample_node(id, "name", std::string(1'000, static_cast<char>(zxid_))), more);
    }
    return more;
  }
  void load_and_delete_most() {
    write(put_up_to(30'000));
    EXPECT_FALSE(is_worth_compacting(*store_));
    Checkpoint fewer;
    for (uint64_t id = 101; id <= 30'000; ++id) model_.remove_node(NodeId(id), fewer);
    write(fewer);
    ASSERT_TRUE(is_mostly_free(*store_));
  }
  [[nodiscard]] std::string file() const { return dir_ + "/" + std::string(kTreeFileName); }
  [[nodiscard]] size_t file_bytes() const { return std::filesystem::file_size(file()); }
};

TEST_F(FileSizeTest, FollowsTheUsedPagesWhichUpdatesAtMostDouble) {
  for (const size_t free_mib : {10'000U, 300U}) {
    disk_.free = free_mib * kMiB;
    for (const uint64_t stride : {1U, 3U, 1U, 1U}) {
      write(put_up_to(30'000, stride));
      EXPECT_LE(file_bytes(), store_->used_bytes() + 64 * kMiB);
      EXPECT_GE(file_bytes(), store_->used_bytes() + store_->space().reserve_bytes());
      EXPECT_FALSE(is_mostly_free(*store_));
    }
  }
}

TEST_F(FileSizeTest, LeavesTheLastFreeSpaceToTheLog) {
  disk_.free = 40 * kMiB;
  const size_t before = file_bytes();
  ASSERT_TRUE(store_->prepare());
  EXPECT_GT(file_bytes(), before + 16 * kMiB);
  EXPECT_LE(file_bytes(), before + 30 * kMiB);
}

TEST_F(FileSizeTest, TakesNoStepWhileFreePagesCanServeAsOne) {
  Checkpoint large;
  Checkpoint fewer;
  for (uint64_t id = 1; id <= 800; ++id) {
    model_.put_node(sample_node(id, "name", std::string(100'000, 'x')), large);
  }
  write(large);
  for (uint64_t id = 21; id <= 800; ++id) model_.remove_node(NodeId(id), fewer);
  write(fewer);
  const size_t before = file_bytes();
  for (const size_t free_mib : {129U, 60U, 0U}) {
    disk_.free = free_mib * kMiB;
    ASSERT_TRUE(store_->prepare());
    EXPECT_EQ(file_bytes(), before);
    EXPECT_FALSE(store_->space().is_full);
    EXPECT_GT(store_->space().room_bytes, 70 * kMiB);
    EXPECT_LT(store_->space().room_bytes, before - kMiB) << "a quota may forbid more";
  }
  write(put_up_to(40'000));
  EXPECT_EQ(file_bytes(), before);
  EXPECT_TRUE(store_->space().is_full) << "the remaining free pages are less than a step";
  expect_stored();
}

TEST_F(FileSizeTest, TakesItsStepWhileAReaderKeepsTheFreePages) {
  write(put_up_to(60'000));
  const auto reader = store_->snapshot();
  Checkpoint fewer;
  for (uint64_t id = 2; id <= 60'000; ++id) model_.remove_node(NodeId(id), fewer);
  write(fewer);
  disk_.free = 120 * kMiB;
  ASSERT_TRUE(store_->prepare());
  EXPECT_GT(file_bytes(), store_->used_bytes() + 50 * kMiB);
}

TEST_F(FileSizeTest, OfAnEarlierReleaseIsCutAtTheStart) {
  write(put_up_to(100));
  store_.reset();
  std::filesystem::resize_file(file(), 100 * kMiB);
  reopen(options());
  ASSERT_TRUE(store_->prepare());
  EXPECT_LT(file_bytes(), 8 * kMiB);
  expect_stored();
}

TEST_F(FileSizeTest, ShrinksByACompactionWhichKeepsTheCheckpoint) {
  load_and_delete_most();
  const auto freed = compact(*store_);
  ASSERT_TRUE(freed) << freed.error().what;
  EXPECT_GT(*freed, 30 * kMiB);
  EXPECT_LT(file_bytes(), 6 * kMiB) << "with its reserve and its step";
  EXPECT_EQ(disk_.list(folder_ / "").value(), std::vector<std::string>{"tree.1"});
  expect_stored();
  reopen(options());
  ASSERT_TRUE(compact(*store_));
  write(put_up_to(200));
  expect_stored();
}

TEST_F(FileSizeTest, ShrinksAfterScatteredDeletesWhichFreeFewPages) {
  write(put_up_to(90'000));
  for (uint64_t first = 1; first <= 90'000; first += 3'000) {
    Checkpoint fewer;
    for (uint64_t id = first; id < first + 3'000; ++id) {
      if (id % 10 >= 3) model_.remove_node(NodeId(id), fewer);
    }
    write(fewer);
  }
  const StoreSpace space = store_->space();
  ASSERT_LT(store_->used_bytes(), 2 * space.pages.all() * space.page_bytes);
  reopen(options());
  EXPECT_TRUE(is_mostly_free(*store_));
  disk_.free = 64 * kMiB;
  ASSERT_TRUE(compact(*store_));
  EXPECT_LE(store_->used_bytes(), space.copy_bytes);
  EXPECT_FALSE(is_mostly_free(*store_));
  EXPECT_FALSE(is_worth_compacting(*store_));
  expect_stored();
}

TEST_F(FileSizeTest, GivesUpItsStepForACompactionThatNeedsTheSpace) {
  disk_.free = 300 * kMiB;
  write(put_up_to(80'000));
  disk_.free = 10 * kMiB;
  Checkpoint fewer;
  for (uint64_t id = 101; id <= 80'000; ++id) model_.remove_node(NodeId(id), fewer);
  write(fewer);
  const size_t before = file_bytes();
  ASSERT_TRUE(has_space_to_compact(*store_));
  // The disk reports no more free space yet, as if another program had taken it.
  EXPECT_FALSE(compact(*store_));
  EXPECT_LT(file_bytes(), before - 24 * kMiB);
  EXPECT_FALSE(has_space_to_compact(*store_));
  write(put_up_to(200));
  EXPECT_FALSE(store_->space().is_full);
  disk_.free += before - file_bytes();
  EXPECT_TRUE(compact(*store_));
  expect_stored();
}

TEST_F(FileSizeTest, StaysWhenTheCompactionIsCancelled) {
  load_and_delete_most();
  EXPECT_FALSE(compact(*store_, [] { return true; }));
  EXPECT_TRUE(is_mostly_free(*store_));
  EXPECT_EQ(disk_.list(folder_ / "").value(), std::vector<std::string>{"tree.1"});
  expect_stored();
}

TEST_F(FileSizeTest, ACompactionDisturbsNeitherReadersNorWriters) {
  load_and_delete_most();
  {
    const auto reader = store_->snapshot();
    disk_.on_call = [this] {
      EXPECT_FALSE(store_->space().is_full);
      EXPECT_GT(store_->space().room_bytes, 64 * kMiB);
    };
    ASSERT_TRUE(compact(*store_));
    disk_.on_call = [] {};
    write(put_up_to(200));
    size_t rows = 0;
    EXPECT_TRUE(reader->scan(Table::kNodes, {}, [&](auto, auto) { return ++rows > 0; }));
    EXPECT_EQ(rows, 100U);
  }
  expect_stored();
}

TEST_F(FileSizeTest, ACompactionIsWorthNothingIfTheNextStepWouldTakeItsGain) {
  disk_.free = 300 * kMiB;
  write(put_up_to(5'000));
  const size_t live_bytes = store_->used_bytes();
  write(put_up_to(5'000));
  EXPECT_GT(store_->used_bytes(), live_bytes + 4 * kMiB);
  EXPECT_FALSE(is_worth_compacting(*store_));
}

// After a power failure the old file could return, without the checkpoints in the new one.
TEST_F(FileSizeTest, NothingIsCommittedUntilTheNameOfTheCompactedFileIsDurable) {
  load_and_delete_most();
  disk_.unsyncable_dir = dir_;
  ASSERT_TRUE(compact(*store_));
  reopen(options());
  EXPECT_TRUE(store_->space().is_full);
  EXPECT_TRUE(store_->snapshot());
  EXPECT_EQ(store_->commit({}, model_.meta(zxid_)).error().kind, Error::kNoSpace);
  disk_.unsyncable_dir.clear();
  write(put_up_to(200));
  EXPECT_FALSE(store_->space().is_full);
  expect_stored();
}

TEST_F(FileSizeTest, ACompactionDoesNotReplaceTheTreeOfAnotherServer) {
  load_and_delete_most();
  std::filesystem::remove_all(dir_);
  ASSERT_TRUE(Store::create(dir_, options(), {}, TreeModel().meta(77)));
  EXPECT_EQ(compact(*store_).error().kind, Error::kMissing);
  EXPECT_EQ(read_checkpoint(dir_).value().zxid, Zxid(77));
}

// LMDB does not write the pages that a transaction takes from the end of the file and frees again.
TEST_F(FileSizeTest, MayEndBeforeFreePagesAfterAPowerFailure) {
  load_and_delete_most();
  for (int round = 0; round < 3; ++round) write(put_up_to(100));
  const size_t used_bytes = store_->used_bytes();
  store_.reset();
  std::filesystem::resize_file(file(), used_bytes - 4'096);
  expect_stored();
  std::filesystem::resize_file(file(), 16 * 4'096);
  TreeModel loaded;
  EXPECT_EQ(load_tree(dir_, loaded).error().kind, Error::kDamaged);
}

}  // namespace
}  // namespace topod::storage
