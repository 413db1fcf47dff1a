#include "server/loop/log_adapter.h"

#include <algorithm>
#include <utility>

#include <asio/post.hpp>

#include "server/system/clock.h"
#include "server/system/logging.h"
#include "storage/descriptors.h"

namespace topod::loop {

namespace {

// Of the prepared space, when the disk gives no more: for sessions and for writes that make space.
// It is at most half a segment.
constexpr size_t kReserveBytesMax = limits::kSegmentBytes / 4;
// One such part of the reserve is for what the members of an ensemble must note to agree at all.
constexpr size_t kReserveParts = 4;

}  // namespace

LogAdapter::LogAdapter(asio::io_context& io, std::unique_ptr<storage::Log> log, Events events,
                       int64_t warning_ms)
    : io_(io),
      events_(std::move(events)),
      warning_ms_(warning_ms),
      reserve_bytes_(std::min(kReserveBytesMax, log->segment_bytes() / 2)),
      index_(*log),
      reader_(log->file_system(), log->dir(), log->identity()) {
  storage::LogCallbacks callbacks;
  callbacks.on_durable = [this](const storage::LogDurable& done) { inbox_.put(done); };
  callbacks.on_fatal = [this](const Error& error) {
    asio::post(io_, [this, error] { events_.fatal(error); });
  };
  callbacks.on_no_space = [this](bool no_space) {
    asio::post(io_, [this, no_space] { is_full_ = no_space; });
  };
  thread_ = std::make_unique<storage::LogThread>(
      std::move(log), storage::LogThreadOptions{.reserve_bytes = reserve_bytes_},
      std::move(callbacks));
}

void LogAdapter::add(const zab::Append& record) {
  if (!batch_) batch_ = thread_->make_batch();
  batch_->add(record.kind, record.zxid, record.number, record.payload);
  index_.add(record);
}

void LogAdapter::submit() {
  if (!batch_) return;
  thread_->submit(std::move(batch_));
  index_.submit();
}

void LogAdapter::read_history(const zab::HistoryRead& read) {
  reads_[read.link] = std::make_shared<storage::HistoryRequest>(index_.request(read));
  reader_thread_.post([this, queued = std::weak_ptr(reads_[read.link])] {
    const auto request = queued.lock();
    if (!request) return;
    const storage::ScopedDescriptorWait wait;  // A failed read would force a snapshot transfer.
    asio::post(io_, [this, request, answer = reader_.read(*request)]() mutable {
      history_read(*request, answer);
    });
  });
}

void LogAdapter::history_read(const storage::HistoryRequest& request,
                              storage::HistoryAnswer& answer) {
  auto entries = index_.take(request, answer, system::monotonic_ms());
  const bool gone = entries.empty();
  if (gone) {
    system::log_info("log", "a peer needs more history than the log still holds",
                     {{"link", request.link.value()}, {"why", answer.why}});
  }
  events_.history_read(request.link, std::move(entries), gone);
}

void LogAdapter::trim(storage::LogPosition keep) {
  thread_->trim(index_.needed_from(keep, system::monotonic_ms()));
}

void LogAdapter::release(storage::LogPosition keep) {
  thread_->release(index_.needed_from(keep, system::monotonic_ms()));
}

zab::DiskSpace LogAdapter::disk_space() const {
  if (!is_full_) return zab::DiskSpace::kEnough;
  const size_t taken = thread_->queued_bytes();
  const size_t room = thread_->room_bytes();
  if (room < taken + reserve_bytes_ / kReserveParts) return zab::DiskSpace::kNone;
  const bool is_short = room < taken + reserve_bytes_ || thread_->lacks_reserve();
  return is_short ? zab::DiskSpace::kReserve : zab::DiskSpace::kEnough;
}

void LogAdapter::end_hold(LinkId link) { index_.end_hold(link, system::monotonic_ms()); }

void LogAdapter::stop() {
  reader_thread_.stop();
  thread_->stop();
  if (thread_->queued_bytes() > 0) {
    system::log_warn("log", "some log records could not be written; none of them was acknowledged",
                     {{"bytes", thread_->queued_bytes()}});
  }
}

void LogAdapter::durable(const storage::LogDurable& durable) {
  flushes_.duration_us.add(durable.flush_ns / 1000);
  flushes_.records.add(static_cast<int64_t>(durable.records));
  flushes_.bytes.add(static_cast<int64_t>(durable.bytes));
  index_.durable(durable.last_sequence, durable.end);
  if (durable.flush_ns / 1'000'000 > warning_ms_) {
    system::log(system::Event::kFlushSlow, system::LogLevel::kWarn, "log",
                "slow fsync: check whether the disk is shared or overloaded",
                {{"ms", durable.flush_ns / 1'000'000}});
  }
  events_.durable(durable);
}

}  // namespace topod::loop
