#include "storage/wal/disk_reserve.h"

#include <utility>

namespace topod::storage {

namespace {
constexpr const char* kReserveName = "/space-reserve";
// Above this much free space, the reserve is not renewed, because each snapshot would keep a copy.
constexpr uint64_t kPlentyBytes = uint64_t{4} << 30;
}  // namespace

DiskReserve::DiskReserve(FileSystem& files, std::string dir, uint64_t bytes)
    : files_(files), dir_(std::move(dir)), bytes_(bytes) {
  if (auto file = files_.open(dir_ + kReserveName, {.write = true})) file_ = std::move(*file);
}

void DiskReserve::renew() {
  if (bytes_ == 0) return;
  const uint64_t free_bytes = files_.free_bytes(dir_).value_or(UINT64_MAX);
  if (!is_spent_ && free_bytes >= kPlentyBytes) return;
  const bool has_space = free_bytes >= 2 * bytes_;
  if (file_) {
    const bool holds_space = can_allocate_ ? file_->owns_blocks() : has_space;
    if (!is_spent_ && holds_space && file_->size() == bytes_) return;
    spend();
  }
  if (!has_space) return;
  if (!file_) {
    auto file = files_.open(dir_ + kReserveName, {.write = true, .create = true});
    if (!file) return;
    file_ = std::move(*file);
  }
  // A quota may refuse what the disk has. Other errors concern the segments too, and show there.
  const Result<> done = file_->allocate(2 * bytes_);
  is_spent_ = !done && done.error().kind == Error::kNoSpace;
  file_->truncate(done ? bytes_ : 0);
  if (done) can_allocate_ = file_->owns_blocks();
}

void DiskReserve::spend() {
  if (file_) file_->truncate(0);
  is_spent_ = bytes_ > 0;
}

}  // namespace topod::storage
