// Tells the log, once, of each change in this server's part in its ensemble. Loop thread only.
#pragma once

#include <cstdint>
#include <optional>

#include "server/monitor/administration.h"
#include "server/replica/replica.h"
#include "server/system/service_manager.h"

namespace topod::server {

class EnsembleLog {
 public:
  // All of them outlive it. What the replica has loaded is no news.
  EnsembleLog(const replica::Replica& replica, monitor::Administration& administration,
              system::ServiceManager& service_manager)
      : replica_(replica),
        administration_(administration),
        service_manager_(service_manager),
        logged_members_(replica.zab().membership().version()),
        logged_level_(replica.state().feature_level),
        is_new_(replica.state().applied == Zxid()) {}

  // The time is monotonic.
  void tick(int64_t now_ms) {
    log_failover(now_ms);
    log_outage(now_ms);
    log_role();
    log_members();
    log_mismatch();
    log_feature_level();
  }

 private:
  void log_failover(int64_t now_ms);
  void log_outage(int64_t now_ms);
  void log_role();
  void log_members();
  void log_mismatch();
  void log_feature_level();

  const replica::Replica& replica_;
  monitor::Administration& administration_;
  system::ServiceManager& service_manager_;
  zab::Role logged_role_ = zab::Role::kLooking;
  bool logged_serving_ = false;
  std::optional<ServerId> logged_leader_;
  std::optional<ServerId> last_leader_;  // under whom it has served
  Zxid logged_members_;                  // their version
  bool has_told_role_ = false;           // it was not always alone
  uint64_t logged_suspicions_ = 0;
  uint64_t logged_evictions_ = 0;
  uint64_t logged_transfers_ = 0;
  uint64_t logged_outages_ = 0;
  std::optional<int64_t> logged_outage_since_ms_;
  uint64_t logged_mismatches_ = 0;
  uint64_t logged_drops_ = 0;
  uint32_t logged_level_;
  bool is_new_;  // this server started without data, and has not served yet
};

}  // namespace topod::server
