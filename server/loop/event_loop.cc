#include "server/loop/event_loop.h"

#include <algorithm>
#include <utility>

#include "proto/base/address.h"
#include "proto/base/mutants.h"
#include "proto/jute.h"
#include "proto/limits.h"
#include "proto/records.h"
#include "server/system/clock.h"
#include "server/system/entropy.h"

namespace topod::loop {

namespace {
// Resumed connections may have requests that were read before, and closed links change roles; at
// most so many rounds of that are handled in one turn.
constexpr int kResumeRoundsMax = 4;
// A turn that takes longer is not reported as busy any more, so the peers replace this server.
constexpr int64_t kBusyMaxMs = 15'000;
// The headers and the response of a gRPC call take about as long as a reply of this size.
constexpr size_t kEtcdCallCostBytes = size_t{2} * 1024;

std::string peer_text(std::string_view address, uint16_t port) {
  return port == 0 ? "local socket" : to_string(HostPort{std::string(address), port});
}
}  // namespace

EventLoop::EventLoop(LoopLimits limits, replica::Replica& replica, ClientNet& net, LogStore& log,
                     TreeStore& tree, const system::Clock& clock, system::Entropy& entropy)
    : replica_(replica),
      net_(net),
      log_(log),
      tree_(tree),
      clock_(clock),
      entropy_(entropy),
      intake_(limits, replica, net, log, tree, clock) {
  replica_.set_progress_listener([this] { tell_peers_busy(); });
}

Moment EventLoop::now() {
  if (!turn_began_) turn_began_ = clock_.now();
  return *turn_began_;
}

void EventLoop::client_opened(ConnectionId id, std::string_view address, uint16_t port) {
  state::Secret secret;
  entropy_.fill(secret);
  replica_.open_connection(id, address, port, secret, now());
  if (observer_ != nullptr) observer_->client_opened(id, address, now().monotonic_ms());
}

void EventLoop::client_proved(ConnectionId id, std::vector<state::AuthId> ids) {
  replica_.client_proved(id, std::move(ids));
}

ClientId EventLoop::client_of(ConnectionId id) const {
  const replica::Connection* const connection = intake_.find(id);
  return connection == nullptr ? ClientId{} : connection->client;
}

bool EventLoop::client_frame(ConnectionId id, std::string_view frame) {
  const int64_t began_ms = system::coarse_ms();
  const replica::ClientStats& stats = replica_.clients().stats();
  const uint64_t sent = stats.sent;
  const state::LongAnswers& long_answers = replica_.clients().long_answers();
  const uint64_t encoded_bytes = long_answers.encoded_bytes();
  replica_.frame(id, frame, now());
  const int64_t reply_bytes = stats.sent == sent ? 0 : stats.last_reply_bytes;
  if (unobserved_frames_ > 0 || observer_ == nullptr) {
    --unobserved_frames_;
  } else {
    unobserved_frames_ = observer_->client_frame(frame, reply_bytes, now().monotonic_ms());
  }
  if (const int64_t ms = system::coarse_ms() - began_ms; ms > slowest_.ms) {
    JuteReader reader(frame);
    RequestHeader header;
    header.read(reader);
    slowest_ = {ms, id, header.op};
  }
  // A long reply is encoded once for all its readers, and sending it has a budget of its own.
  const auto bytes = static_cast<size_t>(std::max<int64_t>(reply_bytes, 0));
  const bool is_long = bytes >= state::kLongAnswerBytes;
  intake_.note_request(is_long ? long_answers.encoded_bytes() - encoded_bytes : bytes, 0);
  return intake_.may_continue(id, /*is_etcd=*/false);
}

void EventLoop::client_closed(ConnectionId id, std::string_view reason) {
  if (!reason.empty())
    log_about(id, system::LogLevel::kWarn, "closed connection", {"reason", reason});
  if (observer_ != nullptr) observer_->client_closes(id);
  intake_.closed(id);
  replica_.connection_closed(id);
  audited_supers_.erase(id);
  if (logins_ != nullptr) logins_->forget(id);
}

void EventLoop::client_drained(ConnectionId id) {
  is_settled_ = false;
  replica_.client_drained(id, now());
  intake_.drained(id);
}

void EventLoop::client_alive(ConnectionId id) { replica_.client_alive(id, now()); }

bool EventLoop::has_session(ConnectionId id) const {
  const replica::Connection* connection = replica_.clients().find(id);
  return connection != nullptr && connection->session != SessionId{};
}

void EventLoop::connection_rejected(std::string_view address, uint16_t port,
                                    std::string_view limit) {
  ++rejections_.try_emplace(std::string(limit)).first->second;
  if (observer_ != nullptr) observer_->client_refused(address, limit);
  client_log_.log(now().monotonic_ms(), system::LogLevel::kWarn, "refused connection",
                  {{"limit", limit}, {"peer", peer_text(address, port)}});
}

WordAnswer EventLoop::four_letter_word(std::string_view word, std::string_view argument,
                                       const std::vector<state::AuthId>& ids) {
  return administrator_ == nullptr ? WordAnswer{} : administrator_->answer(word, argument, ids);
}

// ---- etcd's clients ----------------------------------------------------------------------------

// Much of it comes while answers go out, at the end of a turn: another one has to follow.
replica::EtcdClients& EventLoop::etcd() {
  is_settled_ = false;
  return replica_.etcd(now());
}

void EventLoop::etcd_opened(ConnectionId id, std::string_view address, uint16_t port,
                            std::string url) {
  etcd().opened(id, address, port, std::move(url));
  if (observer_ != nullptr) observer_->client_opened(id, address, now().monotonic_ms());
}

void EventLoop::etcd_proved(ConnectionId id, std::vector<state::AuthId> ids) {
  etcd().proved(id, std::move(ids));
}

bool EventLoop::etcd_has_memory_for(ConnectionId id) const {
  const replica::Tenant* const tenant = replica_.etcd().find(id)->tenant;
  return tenant == nullptr || tenant->admits_connection();
}

bool EventLoop::etcd_message(replica::EtcdStream stream, replica::EtcdMethod method,
                             std::string_view message) {
  const int64_t began_ms = system::coarse_ms();
  const uint64_t keys = replica_.state().work.total();
  etcd().message(stream, method, message, now());
  if (const int64_t ms = system::coarse_ms() - began_ms; ms > slowest_.ms) {
    slowest_ = {ms, stream.connection, replica::Usage::kEtcdOps + static_cast<int32_t>(method)};
  }
  intake_.note_request(kEtcdCallCostBytes, replica_.state().work.total() - keys);
  return intake_.may_continue(stream.connection, /*is_etcd=*/true);
}

// An outage begins with the last contact, which may be earlier than the loss of the server's role.
std::optional<int64_t> EventLoop::etcd_leaderless_ms() const {
  std::optional<int64_t> since_ms = replica_.zab().outage_since_ms();
  if (!since_ms) since_ms = replica_.leaderless_since_ms();
  if (!since_ms) return std::nullopt;
  return clock_.now().monotonic_ms() - *since_ms;
}

void EventLoop::etcd_download_asked(replica::EtcdStream stream) { etcd().sync_for_backup(stream); }

void EventLoop::etcd_download_decided(replica::EtcdMethod method, std::vector<state::AuthId> ids,
                                      bool has_begun) {
  if (auditor_ == nullptr) return;
  std::vector<replica::AuditEvent> records = {
      replica::audited_download(method, std::move(ids), has_begun)};
  auditor_->audited(records, now().wall_ms);
}

void EventLoop::etcd_ended(replica::EtcdStream stream) { etcd().ended(stream); }

void EventLoop::etcd_cancelled(replica::EtcdStream stream) { etcd().cancelled(stream); }

void EventLoop::etcd_congested(replica::EtcdStream stream) { etcd().congested(stream); }

void EventLoop::etcd_drained(replica::EtcdStream stream) { etcd().drained(stream); }

void EventLoop::etcd_proxied(ConnectionId id, const HostPort& proxy) { etcd().proxied(id, proxy); }

void EventLoop::etcd_full(ConnectionId id, bool is_full) { etcd().set_full(id, is_full); }

size_t EventLoop::etcd_shared_bytes() const { return replica_.etcd().watches().shared_bytes(); }

void EventLoop::etcd_closed(ConnectionId id) {
  if (observer_ != nullptr) observer_->client_closes(id);
  intake_.closed(id);
  etcd().closed(id);
}

void EventLoop::login_answered(replica::LoginAnswer answer) {
  if (!answer.refusal.empty()) {
    log_about(answer.connection, system::LogLevel::kWarn, "refused a SASL login",
              {"reason", answer.refusal});
  }
  replica_.login_answered(std::move(answer), now());
}

void EventLoop::peer_connected(LinkId link, const PeerIdentity& peer) {
  peers_.connected(link);
  replica_.peer_connected(link, peer.server, peer.instance, now());
  replica_.set_round_trip(link, peers_.round_trip_us(link));
}

// No checksum covers a partial frame. If its length is damaged, it swallows all that follows.
bool EventLoop::peer_partial_frame(LinkId link) {
  if (!peers_.has_long_frames(link)) return false;
  replica_.peer_alive(link, now());
  return true;
}

// Runs inside long work on the state, and touches none of it. A server that is stuck in a call does
// not get here, and falls silent.
void EventLoop::tell_peers_busy() {
  if (snapshots_ == nullptr || !turn_began_) return;
  const int64_t began_ms = turn_began_->monotonic_ms();
  const int64_t now_ms = clock_.now().monotonic_ms();
  const bool is_due =
      now_ms - std::max(began_ms, told_busy_ms_) >= zab::FailureDetector::kSilenceMs / 4;
  if (!is_due || now_ms - began_ms > kBusyMaxMs) return;
  told_busy_ms_ = now_ms;
  peer::Message busy;
  busy.mutable_busy();
  const std::string bytes = busy.SerializeAsString();
  for (const auto& [server, peer] : replica_.zab().peers()) {
    if (peer.detects_failures()) peers_.send(peer.link, bytes);
  }
  peers_.flush();
}

bool EventLoop::has_admitted(ServerId server, const InstanceId& instance) const {
  return replica_.zab().membership().has_admitted(server, instance);
}

bool EventLoop::peer_frame(LinkId link, std::string_view bytes) {
  if (take_peer_frame(link, bytes)) return true;
  const auto server = replica_.zab().server_of(link);
  if (!server) return false;
  const auto* const kind = peer::Message::descriptor()->FindFieldByNumber(received_.kind_case());
  system::log_warn(
      "peer",
      "refused a peer message, so the link is made anew. If this repeats, report it as a bug",
      {{"peer", zab::name_of(*server)},
       {"kind", kind != nullptr ? std::string(kind->message_type()->name()) : "unknown"},
       {"phase", replica_.zab().describe_phase(*server)},
       {"bytes", bytes.size()}});
  return false;
}

bool EventLoop::take_peer_frame(LinkId link, std::string_view bytes) {
  switch (peers_.receive(link, bytes, received_)) {
    case PeerChannels::Received::kInvalid: return false;
    case PeerChannels::Received::kNothing: return true;
    case PeerChannels::Received::kProgress: replica_.peer_alive(link, now()); return true;
    case PeerChannels::Received::kMessage: break;
  }
  switch (received_.kind_case()) {
    case peer::Message::kSnapshotBegin:
      // The replica decides whether it expects one, the store does the work.
      return replica_.peer_message(link, received_, now()) && snapshots_->receive(link, received_);
    case peer::Message::kSnapshotChunk:
    case peer::Message::kSnapshotEnd:
    case peer::Message::kSnapshotProgress:
      replica_.peer_alive(link, now());
      return snapshots_->receive(link, received_);
    default: return replica_.peer_message(link, received_, now());
  }
}

void EventLoop::peer_disconnected(LinkId link) {
  is_settled_ = false;
  peers_.disconnected(link);
  replica_.peer_disconnected(link, now());
  log_.forget_link(link);
  if (!replica_.is_installing(link)) snapshots_->cancel(link);
}

void EventLoop::history_read(LinkId link, std::vector<zab::HistoryEntry> entries, bool gone) {
  replica_.history_read(link, std::move(entries), gone, now());
}

void EventLoop::snapshot_sent(LinkId link, Zxid zxid, bool ok) {
  is_settled_ = false;
  replica_.snapshot_sent(link, zxid, ok, now());
}

void EventLoop::snapshot_received(LinkId link, replica::ReceivedSnapshot snapshot) {
  if (!replica_.snapshot_received(link, std::move(snapshot), now())) snapshots_->cancel(link);
}

void EventLoop::log_durable(uint64_t record_number) { replica_.durable(record_number, now()); }

void EventLoop::tick() {
  // The greeting of a new link leaves at the end of the turn, and no ping may overtake it.
  is_peer_tick_due_ = true;
  if (MUTANT(PingBeforeGreeting)) peers_.tick();
  for (const auto& [server, peer] : replica_.zab().peers()) {
    replica_.set_round_trip(peer.link, peers_.round_trip_us(peer.link));
  }
  replica_.tick(now());
  client_log_.tick(now().monotonic_ms());
}

bool EventLoop::end_turn() {
  bool goes_on = replica_.resume_long_requests(now());
  intake_.resume();
  flush_output();
  for (int round = 0; round < kResumeRoundsMax; ++round) {
    const bool has_answers = !drained_.empty();
    resume_answers();
    if (!intake_.resume() && !has_answers && is_settled_) break;
    flush_output();
  }
  intake_.begin_turn();
  // Short answers have gone out before any long one.
  goes_on |= net_.resume_sending();
  goes_on |= replica_.zab().has_backlog() || replica_.clients().events().undelivered_bytes() > 0;
  turn_began_.reset();
  return goes_on || !is_settled_ || !drained_.empty() || replica_.etcd().has_more_reads() ||
         intake_.has_ready();
}

void EventLoop::flush_output() {
  is_settled_ = true;
  replica::Output& output = replica_.output();
  if (!output.append.empty()) {
    for (const zab::Append& record : output.append) log_.add(record);
    log_.submit();
  }
  if (snapshots_ != nullptr) flush_peer_output(output);
  state::Changes& changes = replica_.changes();
  if (!changes.empty()) {
    tree_.collect(replica_.state(), changes);
    if (observer_ != nullptr) {
      observer_->state_changed(replica_.state(), changes,
                               replica_.zab().role() == zab::Role::kLeading, now().monotonic_us);
    }
    changes.clear();
  }
  if (auditor_ != nullptr) audit(output);
  send_to_clients(output);
  for (replica::LoginStep& step : output.logins) {
    // Who has gone in this turn is forgotten already.
    if (replica_.clients().find(step.connection) != nullptr) logins_->step(std::move(step));
  }
  for (replica::EtcdAnswer& answer : output.etcd) etcd_->answer_etcd(std::move(answer));
  for (const replica::EtcdStream stream : output.defragmentations) {
    tree_.compact([this, stream](const Result<>& done) { etcd().defragmented(stream, done); });
  }
  replica_.finish_turn();
}

// Besides changes: who was refused, and who has become super. Both have had an answer in this turn.
void EventLoop::audit(replica::Output& output) {
  for (const replica::ClientOutput& client : output.clients) {
    const replica::Connection* connection = replica_.clients().find(client.connection);
    if (connection == nullptr) continue;
    const bool is_refused = client.close == replica::CloseReason::kAuthenticationFailed;
    const bool is_new_super =
        connection->is_super && audited_supers_.insert(client.connection).second;
    if (!is_refused && !is_new_super) continue;
    replica::AuditEvent login;
    login.kind = replica::AuditEvent::Kind::kLogin;
    login.session = connection->shown_session();
    login.ids = connection->ids;
    login.error = is_refused ? ErrorCode::kAuthFailed : ErrorCode::kOk;
    output.audited.push_back(std::move(login));
  }
  for (replica::AuditEvent& refusal : replica_.etcd(now()).take_refusals()) {
    output.audited.push_back(std::move(refusal));
  }
  if (!output.audited.empty()) auditor_->audited(output.audited, now().wall_ms);
}

void EventLoop::flush_peer_output(replica::Output& output) {
  for (const zab::PeerSend& send : output.peers) {
    sent_.clear();
    send.message.AppendToString(&sent_);
    for (const LinkId link : send.links) peers_.send(link, sent_);
  }
  for (const zab::HistoryRead& read : output.reads) log_.read_history(read);
  for (const zab::SnapshotSend& snapshot : output.snapshots) snapshots_->send(snapshot.link);
  if (output.installed_generation != 0) {
    tree_.switch_generation(output.installed_generation, output.keeps_replaced_tree
                                                             ? ReplacedTree::kPutAside
                                                             : ReplacedTree::kRemoved);
    if (observer_ != nullptr) observer_->state_replaced(replica_.state(), now().monotonic_us);
  }
  for (const auto& [link, within_ms] : output.peer_deadlines) peers_.set_deadline(link, within_ms);
  if (std::exchange(is_peer_tick_due_, false)) peers_.tick();
  for (const zab::PeerClose& closed : output.peers_closed) {
    peers_.refuse(closed.link, closed.reason, closed.fault);
  }
}

void EventLoop::send_to_clients(replica::Output& output) {
  for (const replica::ExpiredSession& expired : output.expired) {
    log_expired(expired);
    if (observer_ != nullptr) observer_->session_expired(expired);
  }
  for (const replica::ClientOutput& client : output.clients) {
    const size_t unsent = net_.send(client.connection, *client.bytes);
    if (unsent > 0) {
      replica_.client_unsent(client.connection, unsent);
    } else if (client.holds_answers) {
      drained_.push_back(client.connection);
    }
    if (client.undecodable) {
      log_about(client.connection, system::LogLevel::kInfo,
                "answered a request that cannot be decoded",
                {"operation", name_of(*client.undecodable)});
    }
    if (client.close == replica::CloseReason::kNone) continue;
    if (client.close != replica::CloseReason::kClosedByClient) {
      log_about(client.connection, system::LogLevel::kInfo, "closing connection",
                {"reason", replica::name_of(client.close)});
    }
    net_.close_after_sending(client.connection);
  }
}

void EventLoop::log_about(ConnectionId id, system::LogLevel level, std::string_view sentence,
                          const system::LogField& why) {
  const replica::Connection* connection = replica_.clients().find(id);
  if (connection == nullptr) return;
  client_log_.log(now().monotonic_ms(), level, sentence,
                  {why,
                   {"peer", peer_text(connection->address, connection->port)},
                   {"connection", id.value()},
                   {"session", system::hex(connection->shown_session().value())}});
}

void EventLoop::log_expired(const replica::ExpiredSession& expired) {
  client_log_.log(
      now().monotonic_ms(), system::LogLevel::kInfo, "session expired",
      {{"session", system::hex(expired.session.value())},
       {"timeoutMs", expired.timeout_ms},
       {"ephemerals", expired.ephemerals},
       {"peer", expired.address.empty() ? "unknown" : peer_text(expired.address, expired.port)}});
}

void EventLoop::resume_answers() {
  for (const ConnectionId id : drained_) replica_.client_drained(id, now());
  drained_.clear();
}

bool EventLoop::idle() const {
  return replica_.in_flight() == 0 && replica_.clients().outstanding_total() == 0;
}

}  // namespace topod::loop
