// Notices when a client's session has been between two servers: nobody is told of changes
// meanwhile. Shared with the client's thread.
#pragma once

#include <memory>
#include <mutex>
#include <optional>

#include "tools/client/client.h"

namespace topod::ctl {

class Interruption {
 public:
  [[nodiscard]] static std::shared_ptr<Interruption> observe(client::Client& client);

  // Once it is over: up to which zxid everything was told.
  [[nodiscard]] std::optional<Zxid> over() const;
  // All of it has been read again, unless there has been another one.
  void forget();

 private:
  void take(client::SessionState state, Zxid seen);

  mutable std::mutex mutex_;
  bool is_connected_ = true;
  std::optional<Zxid> since_;
};

}  // namespace topod::ctl
