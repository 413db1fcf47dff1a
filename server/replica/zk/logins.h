// Clients' logins by SASL, as the replica sees them: their tokens go out to who checks them, and
// what comes back is answered in the order of the requests. Pure; one thread.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "proto/codes.h"
#include "server/replica/config.h"
#include "server/replica/connection.h"
#include "server/replica/login.h"
#include "server/replica/zk/reply_writer.h"

namespace topod::replica {

class Logins {
 public:
  Logins(const ReplicaConfig& config, ReplyWriter& replies) : config_(config), replies_(replies) {}

  // Whether others have to check this request.
  [[nodiscard]] bool takes(OpCode op, std::string_view body) const {
    return op == OpCode::kSasl && config_.serves_sasl && token_of(body);
  }
  // For the first request of the connection; once.
  void ask(const Connection& connection, PendingRequest& request);
  void answer(Connection& connection, const PendingRequest& request, LoginAnswer answer);
  // Appends what was asked since the last call.
  void collect(std::vector<LoginStep>& steps);

 private:
  // Nothing: it cannot be decoded.
  [[nodiscard]] static std::optional<std::string_view> token_of(std::string_view body);

  const ReplicaConfig& config_;
  ReplyWriter& replies_;
  std::vector<LoginStep> steps_;
};

}  // namespace topod::replica
