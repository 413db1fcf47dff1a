#include "server/loop/stand_in.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include <asio/post.hpp>

#include "proto/check.h"

namespace topod::loop {

namespace {
constexpr int64_t kPatienceNs = StandIn::kPatienceMs * 1'000'000;
}  // namespace

StandIn::StandIn(asio::io_context& io, std::function<void()> turn)
    : io_(io), turn_(std::move(turn)), alarm_(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)) {
  CHECK_MSG(alarm_ >= 0, "no timerfd: out of file descriptors?");
  thread_ = std::thread([this] { run(); });
}

StandIn::~StandIn() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    set_alarm(1);
  }
  thread_.join();
  close(alarm_);
}

void StandIn::cover(const std::function<void()>& call) {
  std::unique_lock lock(mutex_);
  CHECK(!is_away_ && !stands_in_);
  is_away_ = true;
  ++calls_;
  if (watched_call_ == 0) set_alarm(kPatienceNs);
  lock.unlock();
  call();
  lock.lock();
  is_away_ = false;
  if (!stands_in_) return;
  asio::post(io_, [] {});  // ends a turn that waits
  stepped_back_.wait(lock, [this] { return !stands_in_; });
}

void StandIn::run() {
  while (true) {
    uint64_t alarms = 0;
    if (read(alarm_, &alarms, sizeof alarms) < 0) {
      CHECK(errno == EINTR);
      continue;
    }
    std::unique_lock lock(mutex_);
    if (stopping_) return;
    const bool is_same_call = std::exchange(watched_call_, 0) == calls_;
    if (!is_away_) continue;
    if (!is_same_call) {
      set_alarm(kPatienceNs);
      continue;
    }
    stands_in_ = true;
    while (is_away_) {
      lock.unlock();
      turn_();
      lock.lock();
    }
    stands_in_ = false;
    stepped_back_.notify_one();
  }
}

void StandIn::set_alarm(int64_t after_ns) {
  watched_call_ = calls_;
  const itimerspec when = {.it_interval = {}, .it_value = {.tv_sec = 0, .tv_nsec = after_ns}};
  CHECK(timerfd_settime(alarm_, 0, &when, nullptr) == 0);
}

}  // namespace topod::loop
