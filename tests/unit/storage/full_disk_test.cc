// The stored tree on a disk that gives no more: what is counted as room is enough for what it is
// counted for, and deletes make space.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <random>
#include <string>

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
    ASSERT_TRUE(store_->prepare(checkpoint));
    commit(checkpoint);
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
  ASSERT_TRUE(store_->prepare({}));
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
  ASSERT_TRUE(store_->prepare({}));
  EXPECT_EQ(store_->space().room_bytes - store_->space().prepared_bytes,
            disk.free - 2 * limits::kSegmentBytes);
  disk.free = limits::kSegmentBytes;
  ASSERT_TRUE(store_->prepare({}));
  EXPECT_EQ(store_->space().room_bytes, store_->space().prepared_bytes);
  EXPECT_GT(store_->space().room_bytes, store_->space().reserve_bytes());
  EXPECT_FALSE(store_->space().is_full);
}

TEST_F(StoreTest, ACheckpointThatDoesNotFitOnAFullDiskChangesNothing) {
  FillableDisk disk;
  Store::Options options = small_store();
  options.files = &disk;
  model_.put_node(sample_node(1, "a", "old"), first_);
  create(options);
  disk.full = true;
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

// The file after a bulk load: two checkpoints of which each might have copied all pages.
class LongFileTest : public FullDiskTest {
 protected:
  void SetUp() override {
    Store::Options options = small_store();
    options.files = &disk_;
    create(options);
    write(many());
    write(many());
    long_bytes_ = file_bytes();
    ASSERT_GT(long_bytes_, 3 * store_->used_bytes());
  }
  Checkpoint many() {
    Checkpoint more;
    for (int count = 0; count < 20'000; ++count) {
      model_.put_node(sample_node(++last_id_, "name", std::string(100, 'x')), more);
    }
    return more;
  }
  void stay_idle() {
    ASSERT_TRUE(store_->prepare({}));
    store_->shrink();
  }
  [[nodiscard]] size_t file_bytes() const {
    return std::filesystem::file_size(dir_ + "/" + std::string(kTreeFileName));
  }

  size_t long_bytes_ = 0;
};

TEST_F(LongFileTest, ShrinksOnceNoCheckpointHasAskedForItAndGrowsAgain) {
  stay_idle();
  EXPECT_EQ(file_bytes(), long_bytes_);
  stay_idle();
  const size_t needed_bytes = store_->used_bytes() + store_->space().reserve_bytes();
  EXPECT_GT(file_bytes(), needed_bytes);
  EXPECT_LT(file_bytes(), needed_bytes + (2 << 20));
  EXPECT_EQ(store_->space().prepared_bytes, file_bytes() - store_->used_bytes());
  write(many());
  EXPECT_GT(file_bytes(), long_bytes_);
  expect_stored();
}

TEST_F(LongFileTest, KeepsWhatTheDiskMightNotGiveAgain) {
  disk_.free = 200 << 20;
  stay_idle();
  stay_idle();
  EXPECT_EQ(file_bytes(), long_bytes_);
}

TEST_F(LongFileTest, ThatHasShrunkKnowsOfAFullDiskBeforeItWrites) {
  stay_idle();
  stay_idle();
  disk_.full = true;
  ASSERT_TRUE(store_->prepare(many()));
  EXPECT_TRUE(store_->space().is_full);
}

}  // namespace
}  // namespace topod::storage
