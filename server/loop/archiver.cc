#include "server/loop/archiver.h"

#include <sched.h>

#include <chrono>
#include <exception>
#include <utility>

#include "server/config/text_file.h"
#include "server/system/clock.h"
#include "server/system/logging.h"

namespace topod::loop {

namespace {

constexpr auto kArchiveStepPeriod = std::chrono::milliseconds(500);
constexpr int64_t kHistoryDayMs = 86'400'000;

// A thread cannot raise its priority again, so each file gets a thread of its own.
Result<> run_when_idle(const std::function<Result<>()>& write) {
  try {
    Worker writer("archive-writer");
    writer.post([] {
      const sched_param none{};
      sched_setscheduler(0, SCHED_IDLE, &none);
    });
    return writer.submit(std::cref(write)).get();
  } catch (const std::exception& error) {  // no thread or no memory
    return failure(error.what());
  }
}

void log_archive_failure(const Error& error) {
  if (error.kind == Error::kNoSpace) {
    system::log_warn("history",
                     "the history is paused while the disk is short of space, and is deleted if "
                     "the disk fills up");
  } else if (error.kind == Error::kDamaged) {
    system::log_warn("history",
                     "corrupt data was found, so the history may have a gap; check the disk",
                     {{"why", error.what}});
  } else {
    system::log_warn("history",
                     "cannot write the history; the server continues and tries again every minute",
                     {{"why", error.what}});
  }
}

}  // namespace

Archiver::Archiver(const config::Config& config, std::string log_dir,
                   const storage::LogIdentity& identity, const TreeAdapter& tree,
                   const LogAdapter& log)
    : tree_(tree),
      log_(log),
      shares_disk_with_log_(config::mark_of(config.data_dir).device ==
                            config::mark_of(log_dir).device),
      options_{.data_dir = config.data_dir,
               .log_dir = std::move(log_dir),
               .identity = identity,
               .retain_ms = config.history_days * kHistoryDayMs,
               .max_bytes = config.history_bytes,
               .scrub_period_ms = config.scrub_period_ms,
               .run = run_when_idle,
               .is_cancelled = [this] { return is_stopping_ || is_disk_full_; }} {
  stats_.retain_ms = options_.retain_ms;
  tick();
  archive_.emplace(options_);
  worker_.post([this] { step(); });
  worker_.every(kArchiveStepPeriod, [this] { step(); });
}

void Archiver::tick() {
  is_disk_full_ = tree_.budget().is_full || (shares_disk_with_log_ && log_.is_full());
  const std::lock_guard lock(mutex_);
  store_ = tree_.is_replacing() ? nullptr : tree_.store();
  durable_ = log_.durable_log();
}

HistoryStats Archiver::stats() const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

storage::DurableLog Archiver::durable_log() const {
  const std::lock_guard lock(mutex_);
  return durable_;
}

void Archiver::stop() {
  is_stopping_ = true;
  worker_.stop();
  archive_.reset();
}

void Archiver::step() {
  std::unique_lock lock(mutex_);
  auto store = store_.lock();
  if (!store) return;
  const storage::DurableLog durable = durable_;
  lock.unlock();
  const auto done =
      archive_->step(*store, durable, is_disk_full_, system::SystemClock().now().wall_ms);
  store.reset();
  if (!done && !is_stopping_ && (last_step_ || last_step_.error().kind != done.error().kind)) {
    log_archive_failure(done.error());
  }
  last_step_ = done;
  lock.lock();
  stats_.begin_ms = archive_->begin_ms();
  stats_.bytes = archive_->bytes();
  stats_.failures = archive_->failures();
  stats_.lacks_space = !done && done.error().kind == Error::kNoSpace;
}

}  // namespace topod::loop
