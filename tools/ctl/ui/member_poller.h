// Polls the status of the servers of one ensemble on its own thread. Any thread may read the latest
// round.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "tools/ctl/members/owners.h"
#include "tools/ctl/reports/member.h"
#include "tools/ctl/ui/stats.h"

namespace topod::ctl::ui {

class MemberPoller {
 public:
  // `on_change` is called on the poller's thread after each round, and must not block.
  MemberPoller(std::vector<client::Address> servers, std::shared_ptr<client::Tls> tls,
               std::function<void()> on_change);
  ~MemberPoller();
  MemberPoller(const MemberPoller&) = delete;
  MemberPoller& operator=(const MemberPoller&) = delete;

  // Asks the thread to stop without waiting, so that several pollers can stop together.
  void end() { is_ended_ = true; }

  using Records = std::vector<doctor::Record>;
  struct Round {
    uint64_t number = 0;  // 0: there was none yet
    int64_t at_ms = 0;    // since 1970
    std::vector<MemberReport> reports;
    // What the members that answer call their machines, by address. A name may be empty.
    std::map<std::string, std::string> host_names;
    Owners owners;  // empty unless `want_owners` is set
    // The last hour, and what clients are compared with. Asked for each `Stats::kStepMs`, and
    // counted.
    std::shared_ptr<const Records> records = std::make_shared<Records>();
    uint64_t records_number = 0;
    std::shared_ptr<client::Tls> tls;  // for who asks them more
  };
  [[nodiscard]] Round last() const;
  // Where sessions are connected takes long to tell if there are many.
  void want_owners(bool wanted) { wants_owners_ = wanted; }

 private:
  void run();
  // Takes the records that have come into `round`, and asks for the next ones when it is time.
  void follow_records(Round& round);
  [[nodiscard]] Records ask_records(const std::vector<MemberReport>& reports);

  const std::vector<client::Address> servers_;
  const std::shared_ptr<client::Tls> tls_;
  const std::function<void()> on_change_;
  std::atomic<bool> is_ended_ = false;
  std::atomic<bool> wants_owners_ = false;

  // Of the thread. Records come in their own time: a member that dies is to be seen at once.
  Records day_before_;  // of who asks for them, as the next
  int64_t day_before_asked_ms_ = 0;
  std::future<Records> asking_;
  int64_t asked_ms_ = 0;

  mutable std::mutex mutex_;
  Round last_;
  std::thread thread_;
};

}  // namespace topod::ctl::ui
