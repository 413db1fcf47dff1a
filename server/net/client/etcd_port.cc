#include "server/net/client/etcd_port.h"

#include <string>
#include <utility>

#include "proto/base/address.h"
#include "server/net/client/etcd_connection.h"
#include "server/net/client/listener.h"
#include "server/system/clock.h"

namespace topod::net {

void EtcdPort::start(loop::EtcdHandler& handler) {
  handler_ = &handler;
  listener_.stats().etcd.is_served = true;
}

void EtcdPort::answer_etcd(replica::EtcdAnswer answer) {
  const auto connection = listener_.find<EtcdConnection>(answer.stream.connection);
  if (connection != nullptr) connection->answer(std::move(answer));
}

void EtcdPort::resume_etcd(ConnectionId id) {
  const auto connection = listener_.find<EtcdConnection>(id);
  if (connection != nullptr) connection->resume();
}

void EtcdPort::note_end(const EtcdConnection& connection, std::string_view error) {
  if (error.empty()) return;
  ++listener_.stats().bad_frames;
  log(connection, "HTTP/2: " + std::string(error));
}

void EtcdPort::note_calls_limit(const EtcdConnection& connection) {
  log_.log(system::coarse_ms(), system::LogLevel::kWarn,
           "an etcd client has reached the limit of concurrent calls on one connection, so its "
           "next calls wait. Close unused watches, or use more connections",
           {{"limit", grpc::kCallsPerConnectionMax},
            {"peer", to_string(HostPort{connection.address(), connection.port()})},
            {"connection", connection.id().value()}});
}

void EtcdPort::closed(const EtcdConnection& connection, std::string_view reason) {
  --listener_.stats().etcd.connections;
  if (!reason.empty()) log(connection, reason);
  handler_->etcd_closed(connection.id());
}

void EtcdPort::log(const EtcdConnection& connection, std::string_view reason) {
  log_.log(system::coarse_ms(), system::LogLevel::kWarn, "closed connection of an etcd client",
           {{"reason", reason},
            {"peer", to_string(HostPort{connection.address(), connection.port()})},
            {"connection", connection.id().value()}});
}

}  // namespace topod::net
