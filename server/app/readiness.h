// Decides when the service manager is told that this server has started. Loop thread only.
//
// `systemctl restart` returns at that moment, and a script then restarts the next member. A member
// with data therefore waits until it has rejoined its ensemble. It cannot wait for a leader for
// ever, because the other members may be started only after this one.
#pragma once

#include <cstdint>

#include "server/config/config.h"
#include "server/replica/replica.h"
#include "server/system/service_manager.h"

namespace topod::server {

class Readiness {
 public:
  // A server without data is ready at once. The replica and the service manager outlive this.
  Readiness(const config::Config& config, const replica::Replica& replica,
            const system::ServiceManager& service_manager, int64_t now_ms);

  void tick(int64_t now_ms);

 private:
  [[nodiscard]] bool has_rejoined() const;
  void report_ready();

  const replica::Replica& replica_;
  const system::ServiceManager& service_manager_;
  ServerId self_;
  int64_t leader_wait_ms_;
  int64_t leaderless_since_ms_;
  int64_t next_extension_ms_;
  bool is_ready_ = false;
  bool is_reported_ = false;
};

}  // namespace topod::server
