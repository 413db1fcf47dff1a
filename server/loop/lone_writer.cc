#include "server/loop/lone_writer.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include <asio/buffer.hpp>

#include "proto/check.h"

namespace topod::loop {

namespace {

// To begin a write takes a tenth of this. Some file systems wait for the disk, always or at times.
constexpr auto kKeptMax = std::chrono::microseconds(300);
// Now and then any call is slow, for the processor is taken away: only so many in a row count.
constexpr int kKeptInARow = 3;
// So the loop loses a hundredth of its time to them, at most.
constexpr int kRestPerKept = 100;
constexpr auto kRestMax = std::chrono::minutes(10);

int new_bell() {
  const int bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  CHECK_MSG(bell >= 0, "no eventfd: out of file descriptors?");
  return bell;
}

}  // namespace

LoneWriter::Clock::duration LoneWriter::Patience::rest_after(Clock::duration kept) {
  slow_in_a_row_ = kept <= kKeptMax ? 0 : std::min(slow_in_a_row_ + 1, kKeptInARow);
  if (slow_in_a_row_ < kKeptInARow) return {};
  return std::min<Clock::duration>(kept * kRestPerKept, kRestMax);
}

LoneWriter::LoneWriter(asio::io_context& io, std::function<void()> turn, Ended ended)
    : ended_(std::move(ended)), bell_(io, new_bell()), stand_in_(io, std::move(turn)) {
  await_bell();
}

void LoneWriter::allow_aio(bool is_allowed) {
  if (is_allowed && !is_allowed_ && aio_ == nullptr) aio_ = system::Aio::open();
  if (!is_allowed && !write_) system::Aio::close(std::move(aio_));
  is_allowed_ = is_allowed;
}

void LoneWriter::rest(Clock::duration time) {
  rests_until_ = std::max(rests_until_, Clock::now() + time);
}

bool LoneWriter::is_willing() const {
  return is_allowed_ && aio_ != nullptr && Clock::now() >= rests_until_;
}

void LoneWriter::begin(const storage::Log::Write& write) {
  CHECK(!write_);
  write_ = write;
  rests_until_ = Clock::time_point::max();  // for the stand-in's turns
  const system::Aio::Write asked{write.file->descriptor(), write.bytes, write.offset};
  const int bell = bell_.native_handle();
  std::optional<Result<>> written;
  const auto began = Clock::now();
  stand_in_.cover([&] {
    if (aio_->begin({&asked, 1}, bell) == 0) written = write.file->write(write.offset, write.bytes);
  });
  const auto now = Clock::now();
  rests_until_ = now + (written ? kRestMax : patience_.rest_after(now - began));
  written_ = std::move(written);
  if (written_) CHECK(eventfd_write(bell, 1) == 0);
}

Result<> LoneWriter::finish() {
  CHECK(write_);
  const storage::Log::Write write = *std::exchange(write_, std::nullopt);
  if (written_) return *std::exchange(written_, std::nullopt);
  system::Aio::Ended ended;
  aio_->finish({&ended, 1});
  if (ended.result == static_cast<int64_t>(write.bytes.size())) return {};
  const int code = ended.result < 0 ? static_cast<int>(-ended.result) : EIO;
  return storage::io_failure("write", std::string(write.path), code);
}

void LoneWriter::await_bell() {
  bell_.async_read_some(asio::buffer(&rings_, sizeof rings_),
                        [this](const asio::error_code& error, size_t) {
                          if (error) return;
                          if (write_) ended_(finish());
                          await_bell();
                        });
}

}  // namespace topod::loop
