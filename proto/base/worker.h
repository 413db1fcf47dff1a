// A named background thread that runs jobs in the order in which they were posted.
//
// Any thread may post. Only the owner stops the worker, and never from a job. Declare a Worker
// after the members that its jobs use, so that it is destroyed before them.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace topod {

// Sets the name that `top -H` and debuggers show. Linux keeps the first 15 bytes.
void name_this_thread(const char* name);
// Returns the CPU time of the calling thread. This is a system call.
[[nodiscard]] int64_t thread_cpu_us();

class Worker {
 public:
  using Job = std::function<void()>;

  // `name` must be a literal. With several threads, that many jobs run at the same time.
  explicit Worker(const char* name, size_t threads = 1);
  ~Worker() { stop(); }

  // A job that has run is destroyed on the worker's thread. Any other is destroyed with the Worker.
  void post(Job job) { schedule(kAtOnce, std::move(job)); }
  // Like `post`, but returns a future for the job's result.
  [[nodiscard]] auto submit(auto job) {
    const auto task = std::make_shared<std::packaged_task<decltype(job())()>>(std::move(job));
    auto result = task->get_future();
    post([task] { (*task)(); });
    return result;
  }
  // Repeats the job, with this pause before each run. Posted jobs take precedence.
  void every(std::chrono::milliseconds pause, Job job);
  // Waits for the running job and ends the thread. No other job runs afterwards.
  void stop() { join(State::kStopped); }
  // Like `stop`, but first runs all posted jobs.
  void drain_and_stop() { join(State::kDraining); }

 private:
  using Clock = std::chrono::steady_clock;
  enum class State { kRunning, kDraining, kStopped };
  static constexpr Clock::time_point kAtOnce = Clock::time_point::min();

  void schedule(Clock::time_point due, Job job);
  void join(State state);
  // Blocks until a job is due. Returns an empty job when the thread must end.
  [[nodiscard]] Job next_job();

  std::mutex mutex_;
  std::condition_variable changed_;
  std::multimap<Clock::time_point, Job> jobs_;
  State state_ = State::kRunning;
  std::vector<std::thread> threads_;
};

}  // namespace topod
