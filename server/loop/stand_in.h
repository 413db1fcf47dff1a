// Takes the loop's turns while the loop's own thread is kept in a system call. To begin a write of
// the log takes microseconds, but for as long as the disk hangs while ext4 commits its journal,
// or as the file system is frozen for a snapshot; no flag prevents that. Reads must not wait.
//
// So "the loop's thread" is one of two, and never both: they change places between turns, under a
// mutex.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>

#include <asio/io_context.hpp>

namespace topod::loop {

class StandIn {
 public:
  // It steps in when a call has taken between this time and twice as long.
  static constexpr int64_t kPatienceMs = 4;

  // `turn` may wait for handlers of `io`.
  StandIn(asio::io_context& io, std::function<void()> turn);
  ~StandIn();
  StandIn(const StandIn&) = delete;
  StandIn& operator=(const StandIn&) = delete;

  // By the loop's own thread, between two turns. `call` must touch nothing of the loop, which may
  // have taken any number of turns when this returns.
  void cover(const std::function<void()>& call);

 private:
  void run();
  void set_alarm(int64_t after_ns);

  asio::io_context& io_;
  const std::function<void()> turn_;
  const int alarm_;  // a timerfd: to set it wakes nobody

  std::mutex mutex_;
  std::condition_variable stepped_back_;
  uint64_t calls_ = 0;
  uint64_t watched_call_ = 0;  // the one for which the alarm is set; 0: it is not
  bool is_away_ = false;       // the loop's own thread
  bool stands_in_ = false;
  bool stopping_ = false;
  std::thread thread_;  // last: everything else exists when it starts
};

}  // namespace topod::loop
