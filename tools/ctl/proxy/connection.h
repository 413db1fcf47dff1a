// One client of the proxy, and its connection to the member in use. A ZooKeeper session moves from
// member to member. gRPC and four-letter commands pass through, and end with their member. One
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/address.h"
#include "proto/frame.h"
#include "server/system/logging.h"
#include "tools/ctl/proxy/cluster.h"
#include "tools/ctl/proxy/core/http2_relay.h"
#include "tools/ctl/proxy/core/session.h"
#include "tools/ctl/proxy/core/session_deadline.h"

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

  // Follows the cluster's choice of a member, and its loss of one.
  void cluster_changed();
  // Replaces the connection to the member after this delay, if `needs_renewal` still holds.
  // Requests that are in flight get their replies first.
  void renew_after(Clock::duration delay);
  // Returns whether a new connection would have a newer certificate or a nearer member.
  [[nodiscard]] bool needs_renewal() const;
  // Returns whether any member has answered this client.
  [[nodiscard]] bool has_been_served() const { return has_been_served_; }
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
  void reconnect(const std::string& why);
  void await_member();
  void guard_session();
  [[nodiscard]] bool has_old_certificate() const;
  void renew();
  void drain();
  void await_quiet_client();
  void take_frames(FrameReader& reader, std::string_view bytes, bool is_client);
  void flush();

  const Parts parts_;
  const HostPort address_;          // at which the client has reached the proxy
  std::unique_ptr<Stream> client_;  // null once the connection is closed
  std::unique_ptr<Stream> member_;
  std::shared_ptr<const Choice> choice_;    // the member of `member_`
  std::optional<uint64_t> certificate_;     // the number of the one that `member_` has shown
  std::weak_ptr<const Choice> refused_by_;  // is not dialled again at once
  Timer deadline_;
  Timer retry_;
  Timer guard_;
  Timer renewal_;
  Timer quiet_;
  int held_failures_ = 0;  // of the session, when `quiet_` was started
  Clock::time_point held_since_;
  Clock::time_point heard_;  // The client last sent something at this time.
  Clock::time_point dialled_;
  Clock::time_point waiting_since_;
  std::string last_error_;
  bool may_dial_ = false;
  bool is_established_ = false;  // the member has answered on this connection
  bool is_draining_ = false;     // this connection to the member gets no new requests
  bool has_been_served_ = false;
  bool has_client_ended_ = false;
  bool has_large_request_ = false;  // an unanswered one exceeds the default of jute.maxbuffer

  // The client's bytes until its protocol is known, and those to pass through until a member has
  // answered.
  std::string held_;
  size_t greeting_bytes_ = 0;  // of `held_`; a member answers these, and they have no effect

  std::unique_ptr<Session> session_;  // only for ZooKeeper
  FrameReader requests_;
  FrameReader replies_;
  SessionDeadline session_deadline_;
  Http2Relay relay_;  // only for gRPC
};

}  // namespace topod::ctl::proxy
