// Passes values from another thread to the loop. asio::post wakes the loop while holding the mutex
// that the loop needs first: on few cores the woken loop preempts the poster, finds the mutex
// locked and sleeps again, at every flush of the log.
//
// `put`: any thread. The rest, and the handler: loop thread only. Must not outlive the io_context;
// values not handled by then are dropped.
#pragma once

#include <sys/eventfd.h>

#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>

#include "proto/base/check.h"

namespace topod::loop {

template <class Value>
class LoopInbox {
 public:
  LoopInbox(asio::io_context& io, std::function<void(const Value&)> handle)
      : handle_(std::move(handle)), bell_(io, new_event()) {
    wait();
  }
  LoopInbox(const LoopInbox&) = delete;
  LoopInbox& operator=(const LoopInbox&) = delete;

  void put(Value value) {
    {
      const std::lock_guard lock(mutex_);
      // If other values wait, the loop has already been woken.
      const bool first = values_.empty();
      values_.push_back(std::move(value));
      if (!first) return;
    }
    CHECK(eventfd_write(bell_.native_handle(), 1) == 0);
  }

 private:
  static int new_event() {
    const int event = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    CHECK_MSG(event >= 0, "no eventfd: out of file descriptors?");
    return event;
  }

  void wait() {
    auto on_rung = [this, alive = std::weak_ptr(alive_)](const asio::error_code& error) {
      if (error || alive.expired()) return;
      eventfd_t rings = 0;
      eventfd_read(bell_.native_handle(), &rings);
      take();
      wait();
    };
    bell_.async_wait(asio::posix::descriptor_base::wait_read, std::move(on_rung));
  }

  void take() {
    taken_.clear();
    {
      const std::lock_guard lock(mutex_);
      taken_.swap(values_);
    }
    for (const Value& value : taken_) handle_(value);
  }

  const std::function<void(const Value&)> handle_;
  asio::posix::stream_descriptor bell_;  // holds the eventfd
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  std::vector<Value> taken_;

  std::mutex mutex_;
  std::vector<Value> values_;  // under the mutex
};

}  // namespace topod::loop
