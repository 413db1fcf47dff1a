#include "server/net/client/etcd_port.h"

#include <string>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/address.h"
#include "server/net/client/etcd_connection.h"
#include "server/net/client/listener.h"
#include "server/system/clock.h"

namespace topod::net {

namespace {
// Scrapes that wait for the one thread that renders them. Further ones are refused.
constexpr size_t kWaitingScrapesMax = 16;
}  // namespace

EtcdPort::EtcdPort(asio::io_context& io, ClientListener& listener)
    : io_(io), listener_(listener), downloads_(io, [this](ConnectionId id) {
        if (const auto connection = listener_.find<EtcdConnection>(id)) connection->wake();
      }) {}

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

bool EtcdPort::scrape(const replica::EtcdStream& stream, const std::vector<state::AuthId>& ids,
                      const std::string& query, bool with_gzip) {
  if (!render_metrics_) return false;
  if (scrapes_ == kWaitingScrapesMax) {
    refuse_later(stream, {etcd::kUnavailable, "too many scrapes are waiting; try again later"});
    return true;
  }
  std::string refusal = render_metrics_(ids, query, with_gzip, [this, stream](std::string page) {
    asio::post(io_, [this, stream, text = std::move(page)]() mutable {
      --scrapes_;
      answer_etcd({stream, replica::ClientBytes(std::move(text)), replica::EtcdStatus{}});
    });
  });
  if (refusal.empty()) {
    ++scrapes_;
  } else {
    refuse_later(stream, {etcd::kPermissionDenied, std::move(refusal)});
  }
  return true;
}

void EtcdPort::refuse_later(const replica::EtcdStream& stream, replica::EtcdStatus status) {
  asio::post(io_,
             [this, stream, end = std::move(status)] { answer_etcd({stream, std::nullopt, end}); });
}

void EtcdPort::note_too_large(const EtcdConnection& connection) {
  listener_.handler().note_failure(
      {.kind = loop::Failure::Kind::kTooLarge, .connection = connection.id()});
  log_.log(system::coarse_ms(), system::LogLevel::kWarn,
           "refused a request of an etcd client as too large. To accept it, raise jute.maxbuffer "
           "on all servers",
           {{"limit", listener_.options().max_etcd_request_bytes},
            {"peer", to_string(HostPort{connection.address(), connection.port()})},
            {"connection", connection.id().value()}});
}

void EtcdPort::note_end(const EtcdConnection& connection, std::string_view error) {
  if (error.empty()) return;
  listener_.note_refusal(connection.id(), ClientListener::Refusal::kBadFrame);
  log_close(connection, "HTTP/2: " + std::string(error));
}

void EtcdPort::note_calls_limit(const EtcdConnection& connection) {
  log_.log(system::coarse_ms(), system::LogLevel::kWarn,
           "an etcd client has reached the limit of concurrent calls on one connection, so its "
           "next calls wait. Close unused watches, or use more connections",
           {{"limit", grpc::kCallsPerConnectionMax},
            {"peer", to_string(HostPort{connection.address(), connection.port()})},
            {"connection", connection.id().value()}});
}

void EtcdPort::note_unread_watches(const EtcdConnection& connection) {
  listener_.note_refusal(connection.id(), ClientListener::Refusal::kSlowReader);
  log_.log(system::coarse_ms(), system::LogLevel::kWarn,
           "ended the watches of an etcd client that does not read its events. Check that client, "
           "or raise maxUnsentBytes and maxUnsentBytesTotal",
           {{"peer", to_string(HostPort{connection.address(), connection.port()})},
            {"connection", connection.id().value()}});
}

void EtcdPort::log_close(const EtcdConnection& connection, std::string_view reason) {
  log_.log(system::coarse_ms(), system::LogLevel::kWarn, "closed connection of an etcd client",
           {{"reason", reason},
            {"peer", to_string(HostPort{connection.address(), connection.port()})},
            {"connection", connection.id().value()}});
}

}  // namespace topod::net
