#include "server/http/port.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/address.h"
#include "server/system/clock.h"

namespace topod::http {

namespace {

using asio::ip::tcp;

// Out of descriptors or of room: some connection has to go before another one can be taken.
constexpr auto kAcceptPause = std::chrono::milliseconds(100);
constexpr auto kLogSummaryPeriod = std::chrono::seconds(10);

// Probes of Kubernetes speak HTTPS and have neither a token nor a certificate.
bool is_probe(std::string_view path) {
  return path == "/healthz" || path == "/livez" || path == "/readyz";
}

std::string text_of(const tcp::endpoint& endpoint) {
  asio::ip::address address = endpoint.address();
  if (address.is_v6() && address.to_v6().is_v4_mapped()) {
    address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
  }
  return to_string(HostPort{address.to_string(), endpoint.port()});
}

}  // namespace

Port::Port(tcp::acceptor acceptor, Service service, Tokens* tokens)
    : acceptor_(std::move(acceptor)),
      pause_(acceptor_.get_executor()),
      log_timer_(acceptor_.get_executor()),
      service_(std::move(service)),
      tokens_(tokens),
      workers_("http-handler", service_.threads) {}

void Port::start() {
  accept();
  schedule_log_summary();
}

void Port::accept() {
  if (!has_room()) return accept_later();
  acceptor_.async_accept(peer_, [this](const asio::error_code& error, tcp::socket socket) {
    if (error == asio::error::operation_aborted) return;
    if (error && error != asio::error::connection_aborted) return accept_later();
    if (!error) accepted(std::move(socket));
    accept();
  });
}

void Port::accept_later() {
  pause_.expires_after(kAcceptPause);
  pause_.async_wait([this](const asio::error_code& error) {
    if (!error) accept();
  });
}

void Port::accepted(tcp::socket socket) {
  asio::error_code ignored;
  socket.set_option(tcp::no_delay(true), ignored);
  connections_.push_back(std::make_shared<Connection>(*this, std::move(socket), text_of(peer_)));
  connections_.back()->start();
}

bool Port::has_room() {
  if (connections_.size() < kConnectionsMax) return true;
  // The newest one has hardly had the time to ask.
  const auto newest = connections_.end() - 1;
  const auto idle = std::find_if(connections_.begin(), newest,
                                 [](const auto& connection) { return connection->is_idle(); });
  if (idle == newest) return false;
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): closing erases the element.
  const std::shared_ptr<Connection> oldest = *idle;
  oldest->close();
  return true;
}

void Port::closed(const Connection& connection) {
  std::erase_if(connections_, [&](const auto& each) { return each.get() == &connection; });
}

void Port::schedule_log_summary() {
  log_timer_.expires_after(kLogSummaryPeriod);
  log_timer_.async_wait([this](const asio::error_code& error) {
    if (error) return;
    log_.tick(system::coarse_ms());
    schedule_log_summary();
  });
}

tls::ContextPtr Port::tls_context() const {
  return service_.keys == nullptr ? nullptr : service_.keys->context();
}

bool Port::trusts(const tls::Session& session) const {
  return service_.keys->objection(*session.peer_certificate(), session.peer_chain()) == X509_V_OK &&
         session.distrust(*tls_context()).empty();
}

std::optional<Answer> Port::authenticate(const Connection& who, Request& request) {
  const tls::Session* session = who.session();
  if (service_.needs_tls && session == nullptr) {
    return Answer{.status = 400, .body = "only HTTPS is served here\n"};
  }
  if (is_probe(request.path)) return std::nullopt;
  request.has_token = tokens_ != nullptr && tokens_->accept(request.authorization);
  if (session != nullptr) request.certificate = session->peer_certificate();
  // A connection that is kept alive can outlast the trust in its certificate.
  if (request.certificate != nullptr && !trusts(*session)) {
    log_.log(system::coarse_ms(), system::LogLevel::kInfo, "refused a request",
             {{"peer", who.peer()}, {"why", "the certificate is revoked or no longer trusted"}});
    return Answer{.status = 401,
                  .body =
                      "the client certificate is revoked or no longer trusted: connect again "
                      "with a valid one\n"};
  }
  const bool is_open = tokens_ == nullptr && !service_.needs_certificate;
  if (is_open || request.has_token || request.certificate != nullptr) return std::nullopt;
  log_.log(system::coarse_ms(), system::LogLevel::kInfo, "refused a request",
           {{"peer", who.peer()},
            {"path", request.path},
            {"why", request.authorization.empty() ? "neither certificate nor token"
                                                  : "the token is not known"}});
  Answer answer{.status = 401, .body = "a client certificate is needed\n"};
  if (tokens_ == nullptr) return answer;
  answer.headers = "WWW-Authenticate: Bearer, Basic realm=\"topod\"\r\n";
  answer.body = "a token or a client certificate is needed\n";
  return answer;
}

void Port::ask(std::shared_ptr<Connection> who, Request request) {
  if (const auto refusal = authenticate(*who, request)) return who->answer(*refusal);
  workers_.post([this, who = std::move(who), request = std::move(request)]() mutable {
    // Connections live and die on the server's thread.
    asio::post(acceptor_.get_executor(),
               [who = std::move(who), answer = service_.handler(request)] { who->answer(answer); });
  });
}

void Port::ask_more(std::shared_ptr<Connection> who, decltype(Answer::more) more) {
  workers_.post([this, who = std::move(who), more = std::move(more)]() mutable {
    asio::post(acceptor_.get_executor(),
               [who = std::move(who), piece = more()] { who->send_piece(piece); });
  });
}

void Port::note_failed_tls(const std::string& peer, const std::string& why) {
  log_.log(system::coarse_ms(), system::LogLevel::kInfo, "refused a connection",
           {{"peer", peer}, {"why", why}});
}

}  // namespace topod::http
