#include "server/net/client/listener.h"

#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/net/client/etcd_connection.h"
#include "server/net/client/identities.h"
#include "server/net/listening_socket.h"
#include "server/system/clock.h"
#include "server/system/logging.h"

namespace topod::net {

using asio::ip::tcp;

namespace {

constexpr auto kSweepPeriod = std::chrono::milliseconds(500);
// An attempt to send takes as long as sending so much, even if there is nothing.
constexpr size_t kSendCostBytes = size_t{1} * 1024;
// When the long outputs need several turns anyway, each turn writes only so much of them.
constexpr size_t kFanOutTurnBytes = size_t{128} * 1024;
// So many certificates are verified again in each period, which takes about a millisecond.
constexpr auto kCheckPeriod = std::chrono::milliseconds(10);
constexpr size_t kChecksMax = 4;
// Requests that come too fast are looked at again so often.
constexpr auto kRatePeriod = std::chrono::milliseconds(10);

}  // namespace

ClientListener::ClientListener(asio::io_context& io, ClientOptions options)
    : io_(io),
      options_(std::move(options)),
      plain_(io, "client"),
      secure_(io, "client"),
      beside_(io, "client"),
      operator_(io),
      sweep_timer_(io),
      check_timer_(io),
      rate_timer_(io),
      etcd_(io, *this) {}

Result<> ClientListener::listen() {
  const auto listen_at = [this](Acceptor& acceptor, const auto& address, const char* port) {
    if (!address) return Result<>{};
    auto listening = acceptor.listen(*address, options_.backlog);
    acceptor.set_option(tcp::no_delay(true));
    acceptor.set_option(asio::socket_base::keep_alive(options_.tcp_keep_alive));
    return listening ? listening : failure(port + listening.error().what);
  };
  TRY(listen_at(plain_, options_.plain, "client port: "));
  TRY(listen_at(secure_, options_.secure, "secure client port: "));
  return listen_at(beside_, options_.etcd, "etcd port: ");
}

void ClientListener::start(loop::ClientHandler& handler) {
  handler_ = &handler;
  if (options_.tls.keys != nullptr) {
    handshakes_.emplace(io_, options_.tls, stats_,
                        [this](HandshakeResult result) { handshake_ended(std::move(result)); });
  }
  const auto start_port = [this](Acceptor& acceptor, bool by_tls) {
    if (acceptor.port() == 0) return;
    acceptor.start([this, by_tls](tcp::socket socket, const tcp::endpoint& peer) {
      accepted(std::move(socket), peer, by_tls);
    });
  };
  start_port(plain_, false);
  start_port(secure_, true);
  start_port(beside_, plain_.port() == 0);
  sweep();
}

Result<> ClientListener::serve_operator(const std::string& path) {
  return operator_.start(path, [this](tcp::socket socket) {
    const std::string address(config::kLoopbackIpv4Address);
    ++stats_.accepted;
    ++per_address_[address];
    asio::error_code ignored;
    socket.non_blocking(true, ignored);
    open(std::move(socket), address, 0, {{std::string(state::kSchemeSuper), ""}}, {});
  });
}

void ClientListener::accepted(tcp::socket socket, const tcp::endpoint& peer, bool by_tls) {
  ++stats_.accepted;
  const std::string address = text_of(peer.address());
  const std::string_view limit = limit_reached(address);
  if (!limit.empty()) {
    ++stats_.rejected;
    handler_->connection_rejected(address, peer.port(), limit);
    return;
  }
  asio::error_code error;
  socket.non_blocking(true, error);
  ++per_address_[address];
  if (by_tls) {
    handshakes_->begin(std::move(socket), {address, peer.port(), system::coarse_ms(), {}});
  } else {
    open(std::move(socket), address, peer.port(), {}, {});
  }
}

void ClientListener::open(ClientWire wire, const std::string& address, uint16_t port,
                          std::vector<state::AuthId> ids, std::string_view plaintext,
                          bool is_unverified) {
  const ConnectionId id(++last_id_);
  auto connection = std::make_shared<ClientConnection>(*this, id, std::move(wire), address, port,
                                                       system::coarse_ms());
  add(connection, is_unverified);
  handler_->client_opened(id, address, port);
  if (!ids.empty()) handler_->client_proved(id, std::move(ids));
  if (connection->wire().is_secure()) handler_->client_secured(id);
  connection->start(plaintext);
}

void ClientListener::add(std::shared_ptr<ClientSocket> socket, bool is_unverified) {
  const ConnectionId id = socket->id();
  if (const tls::Session* session = socket->wire().session()) {
    ++stats_.secure_connections;
    const auto* group = presented_.add(id, socket->address(), *session);
    if (group != nullptr && is_unverified) verify_later(group->first);
  }
  sockets_.emplace(id, std::move(socket));
}

void ClientListener::begin_tls(ClientConnection& connection, tcp::socket socket,
                               std::string_view first_bytes) {
  NewClient client{connection.address(), connection.port(), system::coarse_ms(),
                   std::string(first_bytes)};
  ++per_address_[client.address];
  failed(connection, {});
  handshakes_->begin(std::move(socket), std::move(client));
}

void ClientListener::begin_etcd(ClientConnection& connection, ClientWire wire,
                                std::string_view first_bytes) {
  const std::string bytes(first_bytes);
  const std::string address = connection.address();
  const uint16_t port = connection.port();
  asio::error_code ignored;
  std::string url =
      (wire.is_secure() ? "https://" : "http://") + text_of(wire.socket().local_endpoint(ignored));
  std::vector<state::AuthId> ids;
  if (const tls::CertificatePtr certificate = wire.certificate()) {
    ids = identities_of(*certificate, options_.tls);
  } else if (wire.is_local_socket()) {
    ids.push_back({std::string(state::kSchemeSuper), ""});
  }
  ++per_address_[address];
  // The old connection no longer has the wire, so `failed` takes it for a plain one.
  if (wire.is_secure()) --stats_.secure_connections;
  failed(connection, {});
  const ConnectionId id(++last_id_);
  const auto etcd = std::make_shared<EtcdConnection>(*this, id, std::move(wire), address, port,
                                                     system::coarse_ms());
  add(etcd);
  etcd->start(std::move(url), std::move(ids), bytes);
}

void ClientListener::handshake_ended(HandshakeResult result) {
  // A revocation may have been applied since the handshake's thread accepted the certificate.
  if (std::string why = result.session ? why_withdrawn(*result.session) : ""; !why.empty()) {
    result.subject = name_for_log(X509_get_subject_name(result.session->peer_certificate().get()));
    result.failure = loop::HandshakeFailure::kCertificate;
    result.why = std::move(why);
    result.session.reset();
  }
  // Load balancers and probes connect and send nothing.
  if (result.failure && *result.failure != loop::HandshakeFailure::kSilent) {
    handler_->note_failure(
        {.kind = loop::Failure::Kind::kHandshake,
         .address = result.address,
         .why = result.why,
         .reason = loop::kHandshakeFailures[static_cast<size_t>(*result.failure)],
         .subject = result.subject});
  }
  if (result.session == nullptr || stopping_) {
    forget(result.address);
    return;
  }
  open({std::move(*result.socket), std::move(result.session)}, result.address, result.port,
       std::move(result.ids), result.plaintext, result.accepted_ms <= trust_changed_ms_);
}

void ClientListener::forget(const std::string& address) {
  const auto it = per_address_.find(address);
  if (it != per_address_.end() && --it->second == 0) per_address_.erase(it);
}

std::string_view ClientListener::limit_reached(const std::string& address) const {
  const size_t open = socket_count() + stats_.shaking_hands;
  if (options_.max_connections > 0 && open >= options_.max_connections) return "maxCnxns";
  if (open >= options_.max_connections_by_files) return "open files (ulimit -n)";
  if (options_.max_connections_per_address > 0) {
    const auto it = per_address_.find(address);
    if (it != per_address_.end() && it->second >= options_.max_connections_per_address) {
      return "maxClientCnxns";
    }
  }
  return {};
}

void ClientListener::sweep() {
  sweep_timer_.expires_after(kSweepPeriod);
  sweep_timer_.async_wait([this](const asio::error_code& error) {
    if (error) return;
    const int64_t now = system::coarse_ms();
    if (handshakes_) handshakes_->tick(now);
    rates_.tick(now);
    etcd_.tick(now);
    std::vector<std::pair<std::shared_ptr<ClientSocket>, std::string>> overdue;
    for (const auto& [id, socket] : sockets_) {
      if (auto why = socket->overdue(now)) overdue.emplace_back(socket, std::move(*why));
    }
    for (const auto& [socket, why] : overdue) failed(*socket, why);
    sweep();
  });
}

bool ClientListener::may_ask(const ClientSocket& socket) const {
  return rates_.may_ask(socket.address(), system::coarse_ms());
}

void ClientListener::asked(const ClientSocket& socket) {
  rates_.asked(socket.address(), options_.max_requests_per_second, system::coarse_ms());
}

void ClientListener::slow_down(std::shared_ptr<ClientSocket> socket) {
  slowed_down_.push_back(std::move(socket));
  if (slowed_down_.size() > 1) return;
  rate_timer_.expires_after(kRatePeriod);
  rate_timer_.async_wait([this](const asio::error_code& error) {
    const auto all = std::exchange(slowed_down_, {});
    if (error) return;
    for (const auto& slowed : all) slowed->resume_reading();
  });
}

std::string ClientListener::why_withdrawn(const tls::Session& session) const {
  const tls::CertificatePtr shown = session.peer_certificate();
  if (shown == nullptr) return {};
  const int why = options_.tls.keys->objection_by_name(
      tls::common_name_of(*shown), tls::issuer_name(*shown), tls::issued_s(*shown));
  return why == X509_V_OK ? "" : X509_verify_cert_error_string(why);
}

void ClientListener::close_withdrawn() {
  std::vector<std::pair<std::set<ConnectionId>, int>> withdrawn;
  for (const auto& [key, group] : presented_.groups()) {
    const int why = options_.tls.keys->objection_by_name(group.name, group.issuer, group.issued_s);
    if (why != X509_V_OK) withdrawn.emplace_back(group.connections, why);
  }
  for (const auto& [ids, why] : withdrawn)
    close_distrusted(ids, X509_verify_cert_error_string(why));
}

void ClientListener::close_distrusted(const std::set<ConnectionId>& ids, const std::string& why) {
  const std::string reason = "the client's certificate is no longer valid: " + why;
  for (const ConnectionId id : ids) {
    if (const auto socket = find<ClientSocket>(id)) failed(*socket, reason);
  }
}

void ClientListener::verify_certificates() {
  trust_changed_ms_ = system::coarse_ms();
  for (const auto& [key, group] : presented_.groups()) verify_later(key);
}

void ClientListener::verify_later(const std::string& group) {
  const bool is_idle = unverified_.empty();
  unverified_.insert(group);
  if (is_idle) schedule_verification();
}

void ClientListener::schedule_verification() {
  check_timer_.expires_after(kCheckPeriod);
  check_timer_.async_wait([this](const asio::error_code& error) {
    if (!error) verify_some_certificates();
  });
}

void ClientListener::verify_some_certificates() {
  for (size_t checks = 0; checks < kChecksMax && !unverified_.empty(); ++checks) {
    const auto found = presented_.groups().find(unverified_.extract(unverified_.begin()).value());
    if (found == presented_.groups().end()) continue;
    const auto socket = find<ClientSocket>(*found->second.connections.begin());
    const std::string why = socket->wire().distrust(*options_.tls.keys);
    if (!why.empty()) close_distrusted(std::set(found->second.connections), why);
  }
  if (!unverified_.empty()) schedule_verification();
}

void ClientListener::set_limits(const ClientOptions& options) {
  static_cast<config::ConnectionLimits&>(options_) = options;
  options_.max_large_frame_bytes = options.max_large_frame_bytes;
}

void ClientListener::stop_reading() {
  stopping_ = true;
  plain_.stop();
  secure_.stop();
  beside_.stop();
  operator_.stop();
  for (const auto& socket : all()) socket->stop_reading();
}

ClientListener::Sockets ClientListener::all() const {
  Sockets all;
  all.reserve(sockets_.size());
  for (const auto& [id, socket] : sockets_) all.push_back(socket);
  return all;
}

void ClientListener::close_after_sending_all() {
  for (const auto& socket : all()) socket->close_after_sending();
}

void ClientListener::close_all() {
  sweep_timer_.cancel();
  check_timer_.cancel();
  rate_timer_.cancel();
  if (handshakes_) handshakes_->stop();
  for (const auto& socket : all()) failed(*socket, {});
  etcd_.downloads().stop();
}

size_t ClientListener::send(ConnectionId id, replica::ClientBytes& bytes) {
  const auto connection = find<ClientConnection>(id);
  if (connection == nullptr) {
    bytes.clear();
    return 0;
  }
  connection->send(bytes);
  return connection->unsent_bytes();
}

void ClientListener::close_after_sending(ConnectionId id) {
  if (const auto socket = find<ClientSocket>(id)) socket->close_after_sending();
}

void ClientListener::resume_reading(ConnectionId id) {
  if (const auto connection = find<ClientConnection>(id)) connection->resume();
}

void ClientListener::read_socket(ConnectionId id) {
  if (const auto socket = find<ClientSocket>(id)) socket->read_deferred();
}

loop::ClientSocket ClientListener::describe(ConnectionId id) const {
  const auto socket = find<ClientSocket>(id);
  return socket == nullptr ? loop::ClientSocket{} : socket->describe();
}

bool ClientListener::all_sent() const {
  return std::all_of(sockets_.begin(), sockets_.end(),
                     [](const auto& item) { return item.second->unsent_bytes() == 0; });
}

void ClientListener::failed(ClientSocket& socket, std::string_view reason) {
  const std::shared_ptr<ClientSocket> alive = socket.shared_from_this();
  alive->drop();
  if (sockets_.erase(alive->id()) == 0) return;
  if (alive->wire().is_secure()) --stats_.secure_connections;
  with_long_output_.remove(alive->id());
  presented_.remove(alive->id(), alive->address());
  forget(alive->address());
  alive->tell_closed(reason);
}

// Short and long outputs have a budget each, so that a reply or a heartbeat does not wait until
// hundreds of clients have received a large value. A connection may use up the rest of a budget.
bool ClientListener::resume_sending() {
  if (held_bytes() > options_.max_unsent_bytes_total) close_slowest_readers();
  size_t left = limits::kTurnWorkBytes;
  const auto write = [&](ClientSocket& socket) {
    const size_t bytes = std::max(socket.take_turn(left), kSendCostBytes);
    left -= std::min(left, bytes);
    ++written_sockets_;
    return bytes;
  };
  while (left > 0 && !in_turn_.empty() && written_sockets_ < kSocketsPerTurn) {
    std::shared_ptr<ClientSocket> socket = std::move(in_turn_.front());
    in_turn_.pop_front();
    if (socket->unsent_bytes() <= limits::kReadChunkBytes) {
      write(*socket);
    } else if (!socket->is_dropped()) {
      const ConnectionId id = socket->id();
      with_long_output_.push_back({handler_->client_of(id), id}, std::move(socket));
    }
  }
  // Many long outputs take many turns in any case, and short turns delay other clients less. Unread
  // requests go first too, because a small one may wait behind hundreds that have long replies.
  // While the outputs take much memory, they must leave as fast as they are made.
  const bool is_much = with_long_output_.size() > 1 ||
                       stats_.unsent_bytes > limits::kTurnWorkBytes ||
                       (with_long_output_.has_ready() && handler_->has_waiting_input());
  const bool is_fan_out = is_much && held_bytes() < options_.max_unsent_bytes_total / 8;
  left = is_fan_out ? kFanOutTurnBytes : limits::kTurnWorkBytes;
  while (left > 0 && with_long_output_.has_ready()) {
    const auto next = with_long_output_.take();
    if (next) with_long_output_.charge(next->requester.connection, write(*next->item) / 1'024);
  }
  written_sockets_ = 0;
  left_in_turn_ = in_turn_.size();
  return !in_turn_.empty() || with_long_output_.has_ready();
}

// Sockets that wait since an earlier turn have the first claim, so that none of them starves.
bool ClientListener::may_write_now() {
  if (written_sockets_ + left_in_turn_ >= kSocketsPerTurn) return false;
  ++written_sockets_;
  return true;
}

// One frame is always admitted, whatever its size.
bool ClientListener::reserve_frame(size_t bytes) {
  if (large_frame_bytes_ > 0 && large_frame_bytes_ + bytes > options_.max_large_frame_bytes) {
    return false;
  }
  large_frame_bytes_ += bytes;
  return true;
}

size_t ClientListener::held_bytes() const {
  const bool are_shared = stats_.etcd.connections > 0;
  return own_unsent_bytes() + (are_shared ? etcd_.handler().etcd_shared_bytes() : 0);
}

void ClientListener::close_slowest_readers() {
  while (held_bytes() > options_.max_unsent_bytes_total && !sockets_.empty()) {
    const auto slowest =
        std::max_element(sockets_.begin(), sockets_.end(), [](const auto& left, const auto& right) {
          return left.second->held_bytes() < right.second->held_bytes();
        });
    if (!slowest->second->shed_unsent()) failed(*slowest->second, slow_reader(*slowest->second));
  }
}

void ClientListener::note_refusal(ConnectionId id, Refusal refusal) {
  const auto note = [&](uint64_t& counter, std::string_view reason) {
    ++counter;
    handler_->note_failure(
        {.kind = loop::Failure::Kind::kRefused, .reason = reason, .connection = id});
  };
  switch (refusal) {
    case Refusal::kBadFrame: return note(stats_.bad_frames, "bad_frame");
    case Refusal::kNoSession: return note(stats_.sessionless_closed, "no_session_in_time");
    case Refusal::kSlowReader: return note(stats_.slow_readers_closed, "slow_reader");
    case Refusal::kRateLimit: return note(stats_.delayed_requests, "rate_limit");
  }
}

std::string ClientListener::slow_reader(const ClientSocket& socket) {
  note_refusal(socket.id(), Refusal::kSlowReader);
  return "client does not read: " + std::to_string(socket.unsent_bytes()) + " of all " +
         std::to_string(stats_.unsent_bytes) + " bytes unsent";
}

uint64_t raise_open_file_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  if (limit.rlim_cur < limit.rlim_max) {
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    getrlimit(RLIMIT_NOFILE, &limit);
  }
  return limit.rlim_cur;
}

}  // namespace topod::net
