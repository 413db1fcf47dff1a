// Requests of etcd clients that take several turns: long ranges, and counts of keys. Connections
// take turns, and the jobs of one connection run one after another. Only a few jobs run at the same
// time, because each takes memory. Pure; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "server/fairness/fair_queue.h"

namespace topod::replica {

inline constexpr size_t kRunningJobsMax = 4;
// A request gets this much work when it arrives, in bytes that would take as long to write. If that
// is not enough, it becomes a job.
inline constexpr size_t kFirstStepBytes = size_t{128} * 1024;
// A job gets this much work in a turn.
inline constexpr size_t kJobStepBytes = size_t{256} * 1024;

template <class Job>
class LongJobs {
 public:
  using Taken = typename fairness::FairQueue<Job>::Taken;

  // Queues a job. Unless `empty` was true, it must not hold the memory of a running job.
  void add(const fairness::Requester& requester, Job job) {
    queue_.push_back(requester, std::move(job));
  }
  // Returns the job that has the next turn. `put_back` or `ended` must follow. A job begins only if
  // its connection passes the test.
  template <class Test>
  [[nodiscard]] std::optional<Taken> take(const Test& may_begin) {
    auto next = queue_.take_if([&](const fairness::Requester& one) {
      return is_running(one.connection) || (has_place_for(one.client) && may_begin(one.connection));
    });
    if (!next) return next;
    if (!is_running(next->requester.connection)) running_.push_back(next->requester);
    queue_.charge(next->requester.connection, kJobStepBytes / 1'024);
    return next;
  }
  // The job continues in its connection's next turn.
  void put_back(Taken job) { queue_.push_front(job.requester, std::move(job.item)); }
  // The running job of this connection has ended, or has freed its memory and will begin again.
  void ended(ConnectionId id) {
    std::erase_if(running_, [&](const fairness::Requester& one) { return one.connection == id; });
  }
  // Forgets a connection that has closed, and returns its jobs.
  std::list<Job> remove(ConnectionId id) {
    ended(id);
    return queue_.remove(id);
  }
  std::list<Job> clear() {
    running_.clear();
    return queue_.clear();
  }

  [[nodiscard]] bool empty() const { return queue_.size() == 0; }
  [[nodiscard]] size_t size() const { return queue_.size(); }

 private:
  [[nodiscard]] bool is_running(ConnectionId id) const {
    return std::ranges::count(running_, id, &fairness::Requester::connection) > 0;
  }
  // One client cannot take the last place.
  [[nodiscard]] bool has_place_for(ClientId client) const {
    const auto own =
        static_cast<size_t>(std::ranges::count(running_, client, &fairness::Requester::client));
    return running_.size() < kRunningJobsMax && own < kRunningJobsMax - 1;
  }

  fairness::FairQueue<Job> queue_;
  std::vector<fairness::Requester> running_;
};

}  // namespace topod::replica
