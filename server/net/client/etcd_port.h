// The connections of etcd's clients, as the loop calls them. The client ports, which see their
// first bytes, own them. Loop thread only.
#pragma once

#include <array>
#include <string_view>

#include "proto/ids.h"
#include "proto/limits.h"
#include "server/loop/etcd_interfaces.h"
#include "server/system/logging.h"

namespace topod::net {

class ClientListener;
class EtcdConnection;

class EtcdPort final : public loop::EtcdNet {
 public:
  explicit EtcdPort(ClientListener& listener) : listener_(listener) {}

  // Nobody is served before.
  void start(loop::EtcdHandler& handler);
  [[nodiscard]] bool is_served() const { return handler_ != nullptr; }
  [[nodiscard]] loop::EtcdHandler& handler() const { return *handler_; }
  // Where its connections read to, one after the other.
  [[nodiscard]] std::array<char, limits::kReadChunkBytes>& room() { return room_; }
  void tick(int64_t now_ms) { log_.tick(now_ms); }

  void answer_etcd(replica::EtcdAnswer answer) override;
  void resume_etcd(ConnectionId id) override;

  // For its connections: one ends because of what the client has sent, if there is an error.
  void note_end(const EtcdConnection& connection, std::string_view error);
  void note_calls_limit(const EtcdConnection& connection);
  // `reason`: for the log; empty: nothing was wrong.
  void closed(const EtcdConnection& connection, std::string_view reason);

 private:
  void log(const EtcdConnection& connection, std::string_view reason);

  ClientListener& listener_;
  loop::EtcdHandler* handler_ = nullptr;
  system::RateLimitedLog log_{"client"};
  std::array<char, limits::kReadChunkBytes> room_;
};

}  // namespace topod::net
