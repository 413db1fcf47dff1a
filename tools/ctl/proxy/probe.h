// Watches one member over gRPC, which needs no session. The probe checks the member's health, reads
// its view of the ensemble, and then follows its heartbeats. A member that sends no heartbeats is
// polled instead. One thread. Handlers may destroy the probe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>

#include "proto/etcd.pb.h"
#include "tools/client/tls.h"
#include "tools/ctl/proxy/grpc_client.h"
#include "tools/ctl/proxy/route.h"
#include "tools/ctl/proxy/stream.h"

namespace topod::ctl::proxy {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

// The time between two heartbeats, or the pause after a good answer to a poll.
inline constexpr auto kProbeInterval = 500ms;
// A view that may have changed is read again at this age.
inline constexpr auto kViewInterval = 5s;

// The pause before the next try, if the first one failed at `since`. It grows, so that thousands of
// proxies do not keep an ensemble from recovering.
[[nodiscard]] Clock::duration retry_pause(Clock::time_point since);

// A timer whose function never runs after `cancel`, the next `start`, or the destructor.
class Timer {
 public:
  explicit Timer(asio::io_context& io) : timer_(io) {}
  void start(Clock::duration after, std::function<void()> function);
  void cancel() { function_.reset(); }

 private:
  asio::steady_timer timer_;
  std::shared_ptr<std::function<void()>> function_;
};

// One of the certificates that the proxy has had since its start.
struct Certificate {
  std::shared_ptr<const client::Tls> tls;  // null: plain text
  uint64_t number = 0;                     // increases with each renewal

  // Starts TLS on a stream that has connected to this target.
  void secure(Stream& stream, const MemberAddress& target) const {
    if (tls) stream.start_tls(*tls, target.host);
  }
};

// The settings and certificates that all connections to members share.
class Dialer {
 public:
  // `tls` may be null. `root` is that of the global topology.
  Dialer(asio::io_context& context, std::shared_ptr<client::Tls> tls, std::string global_root)
      : io(context), root(std::move(global_root)), tls_(std::move(tls)) {}

  // Reads the certificate files again, and warns if they are unusable.
  void reload();
  // Returns the current contents of the certificate files.
  [[nodiscard]] Certificate certificate() const { return {tls_, tls_ ? tls_->renewals() : 0}; }
  // Returns why the certificate files are unusable; empty if they are usable.
  [[nodiscard]] const std::string& reload_error() const { return reload_error_; }
  [[nodiscard]] bool uses_tls() const { return tls_ != nullptr; }

  asio::io_context& io;
  const std::string root;

 private:
  const std::shared_ptr<client::Tls> tls_;
  std::string reload_error_;
};

using Impairment = etcd::ProxyHeartbeat::Impairment;

class Probe {
 public:
  struct Handlers {
    // TCP has connected. Returns when the probe may go on with the TLS handshake.
    std::function<Clock::time_point()> connected;
    // The first good answer has a view.
    std::function<void(bool has_quorum, const std::optional<View>&)> answered;
    std::function<void(const std::string& why)> failed;
  };

  Probe(Dialer& dialer, MemberAddress target, Certificate certificate, Handlers handlers);

  [[nodiscard]] const MemberAddress& target() const { return target_; }
  // The duration of the last health check. It is zero after a heartbeat, which needs no request.
  [[nodiscard]] Clock::duration round_trip() const { return round_trip_; }
  [[nodiscard]] int64_t distance_us() const { return stream_.distance_us(); }
  // Returns for how long the member has had a quorum and no impairment, as far as this probe knows.
  [[nodiscard]] Clock::duration steady_for() const { return Clock::now() - steady_since_; }
  // Returns whether the probe has failed because the member has announced its stop.
  [[nodiscard]] bool is_stopping() const { return is_stopping_; }
  // Returns why another member would serve better. Only a heartbeat tells that.
  [[nodiscard]] std::optional<Impairment> impairment() const { return impairment_; }
  // Returns the time up to which a leader knows of the session activity at this member.
  [[nodiscard]] Clock::time_point contact() const { return contact_; }
  [[nodiscard]] const Certificate& certificate() const { return certificate_; }
  // Returns whether the probe has failed because one side does not accept the other's certificate.
  [[nodiscard]] bool is_refused() const { return stream_.is_refused(); }
  // Reads the view again, once the last reading has this age and the member has a quorum.
  void refresh_view(Clock::duration age);

 private:
  using Step = void (Probe::*)(const GrpcClient::Response&);

  [[nodiscard]] std::string why_ended(const std::string& why) const;
  void call(std::string_view path, const std::string& message, Step next);
  void expect_answer();
  void received(std::string_view bytes);
  void check_health();
  void health_checked(const GrpcClient::Response& response);
  void heartbeats_ended(std::string_view status);
  [[nodiscard]] bool take_heartbeat(const std::string& message);
  void take_health();
  void read_view();
  void members_listed(const GrpcClient::Response& response);
  void records_read(const GrpcClient::Response& response);
  // `is_served` is false if the member has failed to give its view.
  void report(bool is_served);
  void fail(const std::string& why) const;

  Dialer& dialer_;
  const MemberAddress target_;
  const Certificate certificate_;
  const Handlers handlers_;
  Timer timer_;
  Timer deadline_;
  GrpcClient grpc_;
  Stream stream_;
  Step next_ = nullptr;
  bool has_answered_ = false;
  std::optional<View> view_;  // while it is being read
  Clock::time_point view_due_;
  Clock::time_point view_read_;
  std::optional<uint64_t> view_hash_;  // of the last heartbeat
  bool has_quorum_ = false;            // by the last health check or heartbeat
  std::optional<Impairment> impairment_;
  Clock::time_point contact_;
  bool offers_heartbeats_ = true;
  Clock::time_point asked_;
  Clock::time_point healthy_ = Clock::now();  // when the member last had a quorum
  Clock::time_point steady_since_ = Clock::now();
  Clock::duration round_trip_{};
  bool is_stopping_ = false;
};

}  // namespace topod::ctl::proxy
