// Writes checkpoints into a new store, and packs it after each as on a full disk: DIR SEED COUNT.
// A checkpoint that finds no space is written again together with the next. With a fourth argument,
// the program compacts the store in the end, and only that is exposed to faults. It runs under
// lmdb_recorder, to which it says when each checkpoint is durable.
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>

#include "proto/base/check.h"
#include "storage/compaction.h"
#include "storage/store.h"
#include "tests/unit/storage/crash_history.h"
#include "tests/unit/storage/fillable_disk.h"

extern "C" __attribute__((weak)) void lmdb_record_mark(uint64_t number);

int main(int argc, char** argv) {
  using namespace topod::storage;
  CHECK_MSG(argc >= 4 && lmdb_record_mark != nullptr, "run by the crash test, recorded");
  const bool compacts = argc > 4;
  CrashHistory history(std::strtoull(argv[2], nullptr, 10));
  const auto mark = [&] { lmdb_record_mark(static_cast<uint64_t>(history.zxid)); };
  FillableDisk disk;
  Store::Options options = small_store();
  options.files = &disk;
  auto store = Store::create(argv[1], options, {}, history.model.meta(0));
  CHECK_MSG(store.has_value(), store ? "" : store.error().what.c_str());
  if (!compacts) mark();
  const int64_t count = std::strtoll(argv[3], nullptr, 10);
  Checkpoint checkpoint;
  for (bool is_durable = true; history.zxid < count || !is_durable;) {
    if (history.zxid < count) checkpoint.add(history.next());
    disk.full = false;
    CHECK(store->prepare().has_value());
    const auto done = store->commit(checkpoint, history.model.meta(history.zxid));
    is_durable = done.has_value();
    CHECK_MSG(done || done.error().kind == topod::Error::kNoSpace, done.error().what.c_str());
    CHECK_MSG(store->snapshot().has_value(), "the store cannot be read");
    if (!is_durable) continue;
    checkpoint = {};
    if (compacts) continue;
    mark();
    disk.full = true;
    CHECK(store->prepare().has_value());
    while (store->pack().value()) continue;
  }
  if (!compacts) return 0;
  mark();
  static_cast<void>(compact(*store));
  for (int attempt = 0; !store->commit({}, history.model.meta(count)); ++attempt)
    CHECK(attempt < 3);
  return 0;
}
