// Writes checkpoints into a new store, and packs it after each as on a full disk: DIR SEED COUNT.
// Run under lmdb_recorder, to which it says when each of them is durable.
#include <cstdio>
#include <cstdlib>
#include <string>

#include "proto/base/check.h"
#include "storage/store.h"
#include "tests/unit/storage/crash_history.h"
#include "tests/unit/storage/fillable_disk.h"

extern "C" __attribute__((weak)) void lmdb_record_mark(uint64_t number);

int main(int argc, char** argv) {
  using namespace topod::storage;
  CHECK_MSG(argc == 4 && lmdb_record_mark != nullptr, "run by the crash test, recorded");
  CrashHistory history(std::strtoull(argv[2], nullptr, 10));
  FillableDisk disk;
  Store::Options options = small_store();
  options.files = &disk;
  auto store = Store::create(argv[1], options, {}, history.model.meta(0));
  CHECK_MSG(store.has_value(), store ? "" : store.error().what.c_str());
  lmdb_record_mark(0);
  Checkpoint larger_than_disk;
  larger_than_disk.put_node(sample_node(1, "", std::string(size_t{1} << 24, 'x')));
  const int64_t count = std::strtoll(argv[3], nullptr, 10);
  while (history.zxid < count) {
    const Checkpoint checkpoint = history.next();
    disk.full = false;
    CHECK(store->prepare(checkpoint).has_value());
    const auto done = store->commit(checkpoint, history.model.meta(history.zxid));
    CHECK_MSG(done.has_value(), done ? "" : done.error().what.c_str());
    lmdb_record_mark(static_cast<uint64_t>(history.zxid));
    disk.full = true;
    CHECK(store->prepare(larger_than_disk).has_value() && store->space().is_full);
    while (store->pack().value()) continue;
  }
  return 0;
}
