// One client of the proxy, and its connection to the member in use. A ZooKeeper session moves from
// member to member. gRPC and four-letter commands pass through, and end with their member. One
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "proto/base/address.h"
#include "proto/frame.h"
#include "server/system/logging.h"
#include "tools/ctl/proxy/cluster.h"
#include "tools/ctl/proxy/core/session.h"

namespace topod::ctl::proxy {

class Connection {
 public:
  struct Parts {
    Dialer& dialer;
    Cluster& cluster;
    ClusterMetrics& metrics;
    system::RateLimitedLog& log;
  };

  struct Handlers {
    // Is called once, and must not destroy the connection before it returns.
    std::function<void()> closed;
    // The client is about to resume this session.
    std::function<void(int64_t session, std::string_view password)> claimed;
  };

  // The caller then sets `handlers`.
  Connection(tcp::socket socket, const Parts& parts);

  void cluster_changed();
  // Whether the client has this ZooKeeper session.
  [[nodiscard]] bool holds(int64_t session, std::string_view password) const {
    return session_ && session_->id() == session && session_->password() == password;
  }
  // A reason is logged.
  void close(const std::string& reason = {});

  Handlers handlers;

 private:
  [[nodiscard]] int64_t session_id() const { return session_ ? session_->id() : 0; }
  void log(system::LogLevel level, std::string_view sentence, const std::string& why);
  void from_client(std::string_view bytes);
  [[nodiscard]] bool detect_protocol();
  [[nodiscard]] bool insert_proxy_frame();
  [[nodiscard]] bool is_four_letter_command() const;
  void client_ended();
  void dial();
  void member_connected();
  void from_member(std::string_view bytes);
  void drop_member(const std::string& why);
  void await_member();
  void take_frames(FrameReader& reader, std::string_view bytes, bool is_client);
  void flush();

  const Parts parts_;
  const HostPort address_;          // at which the client has reached the proxy
  std::unique_ptr<Stream> client_;  // null once the connection is closed
  std::unique_ptr<Stream> member_;
  uint64_t generation_ = 0;  // of the cluster, when `member_` was dialled
  Timer deadline_;
  Timer retry_;
  Clock::time_point waiting_since_;
  std::string last_error_;
  bool may_dial_ = false;
  bool is_established_ = false;  // the member has answered on this connection
  bool has_client_ended_ = false;

  // The client's bytes until its protocol is known, and those to pass through until a member has
  // answered.
  std::string held_;
  size_t greeting_bytes_ = 0;  // of `held_`; a member answers these, and they have no effect

  std::unique_ptr<Session> session_;  // only for ZooKeeper
  FrameReader requests_;
  FrameReader replies_;
};

}  // namespace topod::ctl::proxy
