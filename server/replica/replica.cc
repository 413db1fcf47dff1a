#include "server/replica/replica.h"

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "server/state/etcd/changes.h"
#include "server/state/path.h"
#include "server/state/takeover.h"

namespace topod::replica {

namespace {
// After this long without a leader (at least a tick), clients that allow it are served read-only.
constexpr int64_t kReadOnlyAfterMs = 2'000;
// An election among members that reach each other is over by then.
constexpr int64_t kMissesLeaderAfterMs = 2'000;
// A new ensemble with an older or an absent member cannot complete its founding. It serves anyway.
constexpr int64_t kFoundingMaxMs = 3'000;
// Returns the directory of a lock that an expired session had, or else one of its znodes.
std::string_view lost_path(const state::Effects& effects) {
  constexpr size_t kSequenceDigits = 10;
  std::string_view any;
  for (const state::TreeEvent& event : effects.events) {
    if (event.owner != effects.closed_session) continue;
    any = effects.path_of(event);
    // The name of a contender ends in a sequence number or in a lease id.
    if (any.size() - any.find_last_not_of("0123456789abcdef") > kSequenceDigits) {
      return state::parent_path(any);
    }
  }
  return any;
}

}  // namespace

Replica::Replica(ReplicaConfig config, state::State state, Incarnation incarnation)
    : config_(std::move(config)),
      state_(std::move(state)),
      zab_(config_, output_),
      member_changes_(config_, state_, zab_),
      forwarding_(config_, incarnation, zab_, member_changes_),
      syncs_(config_, zab_),
      tracker_(config_),
      reaper_(config_),
      comparison_(config_, zab_),
      clients_(config_, state_, tracker_, forwarding_, syncs_, leader_moves_),
      etcd_({config_, state_, zab_, tracker_, forwarding_, syncs_, leader_moves_, tenants_}) {}

// ---- start ----------------------------------------------------------------------------------

bool Replica::replay(Zxid zxid, std::string_view entry_bytes) {
  CHECK(zxid > state_.applied);
  if (!parsed_.ParseFromArray(entry_bytes.data(), static_cast<int>(entry_bytes.size())) ||
      parsed_.raise_feature_level().level() > config_.feature_level) {
    return false;
  }
  evaluate(zxid);
  etcd_.replayed(effects_);
  return true;
}

void Replica::prepare(zab::Restored restored) {
  zab_.prepare(std::move(restored), applied_membership());
}

void Replica::restore(Zxid zxid, Zxid predecessor, std::string_view entry_bytes) {
  zab_.restore(zxid, predecessor, entry_bytes);
}

void Replica::start(Moment now) {
  now_ = now;
  leaderless_ms_ = now.monotonic_ms();
  const auto self = state_.members.find(config_.self);
  const bool has_served = self != state_.members.end() && self->second.incarnation != Incarnation();
  forwarding_.set_awaits_founding(!has_served);
  check_founding();
  zab_.start(now);
  follow_leader();
}

zab::AppliedMembership Replica::applied_membership() {
  const state::Configuration configuration = state::configuration_of(state_);
  member_changes_.agreed(configuration);
  member_addresses_.publish();
  zab::AppliedMembership applied_membership{.zxid = state_.applied,
                                            .digest = state_.digest.low(),
                                            .feature_level = state_.feature_level,
                                            .admitted = {},
                                            .members = peers_of(configuration),
                                            .version = configuration.version,
                                            .conversion = state::conversion_zxid(state_)};
  for (const auto& [server, member] : state_.members) {
    if (member.instance != InstanceId{})
      applied_membership.admitted.emplace(server, member.instance);
  }
  return applied_membership;
}

// ---- inputs from clients and the disk --------------------------------------------------------

// A tenant could otherwise hold watches at one member, and add data through another.
void Replica::set_memory(const MemoryAllowance& memory) {
  config_.memory = memory;
  MemoryLimit& limit = config_.memory.for_all;
  const size_t percent =
      limit.bytes == 0 ? 0 : (limit.bytes - limit.free_bytes) * 100 / limit.bytes;
  zab_.set_memory_space(memory.space, static_cast<uint32_t>(percent));
  limit.free_bytes =
      std::min(limit.free_bytes, limit.bytes * (100 - zab_.fullest_memory_percent()) / 100);
}

void Replica::open_connection(ConnectionId id, std::string_view address, uint16_t port,
                              const state::Secret& fresh_secret, Moment now) {
  clients_.open(id, address, port, fresh_secret, now);
}

void Replica::client_proved(ConnectionId id, std::vector<state::AuthId> ids) {
  clients_.proved(id, std::move(ids), tenants_);
}

// The client of a proxy speaks plain text, and must not be given the addresses of TLS ports.
void Replica::client_secured(ConnectionId id) {
  const Connection* const connection = clients_.find(id);
  if (connection != nullptr && !etcd_.proxies().may_be_older_proxy(*connection)) {
    clients_.secured(id);
  }
}

void Replica::frame(ConnectionId id, std::string_view bytes, Moment now) {
  now_ = now;
  clients_.frame(id, bytes, now);
}

void Replica::login_answered(LoginAnswer answer, Moment now) {
  now_ = now;
  clients_.login_answered(std::move(answer), now);
}

void Replica::connection_closed(ConnectionId id) { clients_.closed(id); }

void Replica::client_unsent(ConnectionId id, size_t bytes) { clients_.unsent(id, bytes); }

void Replica::client_drained(ConnectionId id, Moment now) {
  now_ = now;
  clients_.drained(id, now);
}

void Replica::client_alive(ConnectionId id, Moment now) { clients_.alive(id, now); }

void Replica::durable(uint64_t record_number, Moment now) {
  now_ = now;
  zab_.durable(record_number, now);
}

// ---- inputs from peers -----------------------------------------------------------------------

void Replica::peer_connected(LinkId link, ServerId server, const InstanceId& instance, Moment now) {
  now_ = now;
  zab_.peer_connected(link, server, instance, now);
}

void Replica::peer_alive(LinkId link, Moment now) {
  now_ = now;
  if (const auto server = zab_.server_of(link)) zab_.peer_alive(*server, now);
}

void Replica::peer_disconnected(LinkId link, Moment now) {
  now_ = now;
  const auto server = zab_.server_of(link);
  if (!server) return;
  zab_.peer_disconnected(*server, now);
  comparison_.peer_gone(*server);
  member_addresses_.lost(*server);
}

bool Replica::peer_message(LinkId link, peer::Message& message, Moment now) {
  now_ = now;
  const auto server = zab_.server_of(link);
  if (!server) return true;
  if (!message.has_notification() && !message.has_founded()) zab_.peer_alive(*server, now);
  const bool leads = zab_.leading() != nullptr;
  switch (message.kind_case()) {
    case peer::Message::kForward: return !leads || forwarded(*server, message.forward());
    case peer::Message::kSyncRequest:
      if (!leads) return true;
      take_touches(message.sync_request());
      if (zab_.leading()->accepts_from(*server)) syncs_.asked_by(*server, message.sync_request());
      return true;
    case peer::Message::kSyncReply:
      if (zab_.follows(link)) take_sync_reply(message.sync_reply());
      return true;
    case peer::Message::kDiverged:
      if (zab_.follows(link)) {
        // Without a digest, the leader has compared the logs and not the states.
        set_diverged(StateComparison::reason_of(message.diverged()),
                     /*drops_commits=*/!message.diverged().has_digest());
      }
      return true;
    default: break;
  }
  if (!zab_.peer_message(*server, message, now)) return false;
  if (message.has_founded()) hear_addresses(link, *server, message.founded());
  if (leads && message.has_heartbeat_reply()) {
    take_touches(message.heartbeat_reply());
    set_diverged(comparison_.judge_learners());
    if (message.heartbeat_reply().has_digest()) {
      set_diverged(comparison_.heard(*server, message.heartbeat_reply().digest()));
    }
  }
  return true;
}

// A server of another ensemble may have a member's id. Its link is being closed.
void Replica::hear_addresses(LinkId link, ServerId server, const peer::Founded& status) {
  const bool is_refused = zab_.peers().at(server).is_given_up ||
                          std::ranges::count(output_.peers_closed, link, &zab::PeerClose::link) > 0;
  if (!is_refused) member_addresses_.hear(server, status);
}

// Requests of a follower's clients. They are dropped while the follower is not up to date: it sends
// them again once it is.
bool Replica::forwarded(ServerId server, const peer::Forward& message) {
  entry::Entry& entry = parsed_;  // reused to keep its memory
  for (const std::string& bytes : message.entries()) {
    if (!zab_.leading()->accepts_from(server)) return true;
    if (!entry.ParseFromString(bytes) || entry.origin().server() != server.value()) return false;
    // Its client takes the answer as proof that its session lives.
    note_activity(SessionId(entry.write().session()));
    if (entry.has_attach()) ++stats_.sessions_claimed;
    forwarding_.propose(entry, now_);
  }
  return true;
}

template <class Message>
void Replica::take_touches(const Message& message) {
  for (const peer::Touch& touch : message.touches()) note_activity(SessionId(touch.session()));
}

void Replica::note_activity(SessionId id) {
  const state::Session* session = state_.sessions.find(id);
  if (session == nullptr || MUTANT(TouchesLost)) return;
  tracker_.touch(*session, now_);
}

void Replica::history_read(LinkId link, std::vector<zab::HistoryEntry> entries, bool gone,
                           Moment now) {
  now_ = now;
  zab_.history_read(link, std::move(entries), gone, now);
}

void Replica::snapshot_sent(LinkId link, Zxid zxid, bool ok, Moment now) {
  now_ = now;
  zab_.snapshot_sent(link, zxid, ok, now);
}

bool Replica::snapshot_received(LinkId link, ReceivedSnapshot snapshot, Moment now) {
  now_ = now;
  if (!zab_.snapshot_received(link, snapshot, now)) return false;
  received_ = std::move(snapshot.state);
  load_received_ = std::move(snapshot.load);
  return true;
}

bool Replica::is_installing(LinkId link) const {
  const zab::Follower* follower = zab_.following();
  return follower != nullptr && follower->link() == link && follower->is_installing();
}

// ---- leaders come and go ---------------------------------------------------------------------

// To be called whenever the leader may have changed.
void Replica::follow_leader() {
  if (searches_ != zab_.searches()) {
    searches_ = zab_.searches();
    // The clients of a server with a stalled disk have been held already.
    const int64_t held_ms = MUTANT(StallHoldsClients) ? 0 : zab_.flushes().slow_ms();
    if (serving()) leaderless_ms_ = suspected_ms_.value_or(now_.monotonic_ms() - held_ms);
    clients_.leader_lost();
    tracker_.stop();
    syncs_.leader_lost();
    comparison_.leader_lost();
    forwarding_.leader_lost();
    received_.reset();
  }
  if (zab_.leading() != nullptr && zab_.barrier() && !tracker_.is_active()) {
    tracker_.start(state_, now_, zab_.old_leader_gone_ms());
    reaper_.start(now_);
  }
}

// A follower of a silent leader holds its clients no longer than one that has no leader.
std::optional<int64_t> Replica::leaderless_since_ms() const {
  return serving() ? zab_.suspects_since_ms() : leaderless_ms_;
}

bool Replica::misses_leader() const {
  return !serving() && now_.monotonic_ms() - leaderless_ms_ > kMissesLeaderAfterMs;
}

void Replica::become_ready_if_due() {
  const auto barrier = zab_.barrier();
  if (forwarding_.is_ready() || !barrier || state_.applied < *barrier) return;
  forwarding_.begin(state_, now_);
  if (!first_ready_ms_) first_ready_ms_ = now_.monotonic_ms();
  check_founding();
  for (const auto& [number, connection] : clients_.syncs()) {
    const Connection& asker = *clients_.find(connection);
    syncs_.ask(number, touch_of(asker.session, asker.timeout_ms));
  }
  etcd_.resume();
  // With the first entry, so that the log of a new server never holds others without its level.
  if (zab_.membership().is_alone()) propose_due();
  if (serving()) begin_serving();
}

// The first leader raises the feature level and then stores the configuration. A client that came
// earlier would see /zookeeper/config change by itself, or have its etcd writes refused.
void Replica::check_founding() {
  if (!forwarding_.awaits_founding()) return;
  const bool has_level = state_.feature_level >= config_.feature_level;
  const bool stores_members =
      !config_.members.empty() && config_.feature_level >= zab::kConfigurationLevel;
  // A change is confirmed by the entry that follows it, and until then no other change is accepted.
  const bool has_members = zab_.membership().has_configuration() && !awaits_confirmation_;
  const bool is_overdue =
      first_ready_ms_ && now_.monotonic_ms() - *first_ready_ms_ > kFoundingMaxMs;
  forwarding_.set_awaits_founding(!has_members && (stores_members || !has_level) && !is_overdue);
}

void Replica::begin_serving() {
  clients_.set_read_only(false, now_);
  clients_.resume(now_);
}

void Replica::hand_over(Moment now) {
  now_ = now;
  zab_.hand_over(now);
  follow_leader();
}

// Empty: this server's state is right, as far as is known.
void Replica::set_diverged(const std::string& why, bool drops_commits) {
  const zab::Follower* follower = zab_.following();
  if (why.empty() || zab_.diverged() || (follower != nullptr && follower->is_installing())) return;
  const std::string what = "this server's state differs from that of the others: " + why;
  if (!comparison_.awaits_verdict()) comparison_.note_mismatch(what, drops_commits);
  clients_.close_all(CloseReason::kDiverged);
  etcd_.end_all(etcd::kLeaderChanged);
  zab_.set_diverged(what, now_);
  follow_leader();
}

// The tree and the record that installs it are on disk. Clients are disconnected, for the watch
// events of the skipped transactions are unknown.
void Replica::install() {
  clients_.close_all(CloseReason::kSnapshotInstalled);
  etcd_.end_all(etcd::kLeaderChanged);
  forwarding_.forget();
  if (received_ == nullptr) {
    state_ = {};
    state_ = load_received_();
  } else {
    state_ = std::move(*received_);
  }
  received_.reset();
  state_.changes.clear();
  state_.work.set_listener(progress_listener_);
  etcd_.state_replaced();
  comparison_.state_replaced();
  write_times_.forget();
  zab_.state_replaced(applied_membership());
}

// ---- outputs --------------------------------------------------------------------------------

Output& Replica::output() {
  if (zab_.take_installed()) install();
  zab_.advance(now_);
  follow_leader();
  become_ready_if_due();
  apply_committed();
  comparison_.check_joining();
  become_ready_if_due();
  confirm_change();
  etcd_.ask_leader();
  answer_syncs();
  forwarding_.give_waiting(
      [this](ConnectionId id, Forwarding::Ticket ticket) {
        return clients_.is_open(id) || etcd_.waits_for(ticket);
      },
      now_);
  // Applying entries may have made new proposals: they are sent in this turn.
  zab_.send();
  follow_leader();  // a leader transfer ends there
  if (peer::HeartbeatReply* reply = zab_.heartbeat_reply()) {
    clients_.take_touches(
        [&](SessionId session, int32_t timeout_ms) {
          *reply->add_touches() = touch_of(session, timeout_ms);
        },
        now_);
    comparison_.report_in(*reply);
  }
  for (zab::PeerSend& send : output_.peers) {
    if (send.message.has_founded()) member_addresses_.tell(*send.message.mutable_founded());
  }
  clients_.collect(output_);
  etcd_.collect(output_.etcd);
  etcd_.collect_defragmentations(output_.defragmentations);
  return output_;
}

void Replica::finish_turn() {
  output_.clear();
  zab_.finish_turn();
}

void Replica::take_sync_reply(const peer::SyncReply& reply) {
  etcd_.take_lease_status(reply, now_);
  syncs_.confirmed(reply.number(), Zxid(reply.zxid()));
}

void Replica::answer_syncs() {
  for (const peer::SyncReply& reply : syncs_.answer(tracker_, now_)) take_sync_reply(reply);
  const bool skips = MUTANT(SyncBeforeApplied) && zab_.next_committed() != nullptr;
  const Zxid applied = skips ? zab_.history().last_zxid() : state_.applied;
  while (const auto number = syncs_.take_ready(applied)) {
    if (!etcd_.synced(*number)) clients_.synced(*number, now_);
  }
  etcd_.answer_reads();
}

// ---- applying -------------------------------------------------------------------------------

// Applies what is committed and durable here, until the turn's budget is spent. An entry is never
// split.
void Replica::apply_committed() {
  // Decoding and copying so many bytes of an entry takes about as long as changing a znode.
  constexpr size_t kBytesPerUnit = 1'024;
  while (applied_work_ < config_.apply_budget) {
    const zab::Proposal* proposal = zab_.next_committed();
    if (proposal == nullptr) return;
    // Otherwise a lasting flood of writes would disconnect watchers that read as fast as they can.
    if (clients_.is_delivery_behind() || etcd_.watches().is_delivery_behind()) return;
    const uint64_t before = state_.work.total();
    applied_work_ += 1 + proposal->bytes.size() / kBytesPerUnit;
    apply(*proposal);
    applied_work_ += state_.work.total() - before + effects_.events.size();
  }
}

// In the turn in which it is applied: a client may wait for it.
void Replica::confirm_change() {
  if (!zab_.may_propose() || !admits(zab_.disk_space(), zab::Need::kReserve)) return;
  auto confirmation = zab_.leading()->reconfiguration().confirmation();
  if (confirmation) forwarding_.propose(*confirmation, now_);
}

void Replica::evaluate(Zxid zxid) {
  effects_.keeps_past = etcd_.prepare_history();
  if (!effects_.needs_past) {
    effects_.needs_past = [this](std::string_view key) {
      return etcd_.watches().wants_past_of(key);
    };
  }
  state::evaluate(state_, zxid, parsed_, effects_);
  CHECK_MSG(
      state_.feature_level <= config_.feature_level,
      "the ensemble has moved to a feature level that this topod does not support: upgrade it");
}

void Replica::evaluate_expiry(Zxid zxid) {
  const SessionId id(parsed_.expire_session().session());
  ExpiredSession expired;
  if (const state::Session* session = state_.sessions.find(id)) {
    expired = clients_.describe(*session);
  }
  evaluate(zxid);
  if (effects_.closed_session != SessionId{}) {
    if (state::is_lease(effects_.closed_attachment)) {
      expired.is_loss = state::ends_session_or_lock(effects_);
      const auto renewal = etcd_.renewals().find(id);
      const Connection* const owner =
          renewal == etcd_.renewals().end() ? nullptr : etcd_.find(renewal->second.connection);
      if (owner != nullptr) owner->name_client(expired.client);
    }
    if (!expired.client.empty()) expired.path = lost_path(effects_);
    output_.expired.push_back(std::move(expired));
    return;
  }
  // The session was attached again before the expiry was evaluated, so it lives on.
  const state::Session* session = state_.sessions.find(id);
  if (session != nullptr) tracker_.touch(*session, now_);
}

void Replica::apply(const zab::Proposal& proposal) {
  CHECK_MSG(parsed_.ParseFromString(proposal.bytes), "a committed entry cannot be decoded");
  const Zxid zxid = proposal.zxid;
  const uint64_t work_before_entry = state_.work.total();
  if (parsed_.has_expire_session()) {
    evaluate_expiry(zxid);
  } else {
    evaluate(zxid);
  }
  // A refused request changes no members: the next one must not find a change that is unfinished.
  const bool is_configuration = parsed_.configuration().voters_size() > 0;
  if (parsed_.has_admit() || parsed_.has_raise_feature_level() || is_configuration) {
    zab_.set_applied_membership(applied_membership());
  }
  zab_.applied(state_.digest.low());
  ++stats_.applied;
  stats_.propagation_us.add(std::max<int64_t>(now_.wall_ms - parsed_.time_ms(), 0) * 1000);
  const bool was_serving = serving();
  if (config_.audits) audit(zxid);
  forwarding_.evaluated(parsed_, now_);
  awaits_confirmation_ = is_configuration || (awaits_confirmation_ && !parsed_.has_confirm());
  check_founding();
  set_diverged(comparison_.applied(zxid, state_.digest));
  clients_.applied(parsed_, zxid, effects_, now_);
  etcd_.applied(parsed_, effects_, now_);
  const uint64_t entry_work = state_.work.total() - work_before_entry + effects_.events.size();
  if (heaviest_.is_exceeded_by(entry_work)) {
    heaviest_ = HeaviestEntry::of(parsed_, entry_work, forwarding_.is_ours(parsed_.origin()));
  }
  if (serving() && !was_serving) begin_serving();
}

// Each change is written down by one server: the one that its client is connected to.
void Replica::audit(Zxid zxid) {
  if (effects_.ignored) return;
  if (parsed_.has_write()) {
    if (!forwarding_.is_ours(parsed_.origin())) return;
    AuditEvent& record = output_.audited.emplace_back(audited_change(parsed_, zxid, effects_));
    const Connection* asker = clients_.find(ConnectionId(parsed_.write().connection()));
    if (asker != nullptr) record.session = asker->shown_session();
    return;
  }
  if (parsed_.has_etcd_write()) {
    auto change = audited_etcd_change(parsed_, zxid, effects_);
    if (change && forwarding_.is_ours(parsed_.origin())) {
      output_.audited.push_back(std::move(*change));
    }
    return;
  }
  const state::Attachment& attachment = effects_.closed_attachment;
  // A lease belongs to no server.
  const bool is_here =
      state::is_lease(attachment) ? zab_.leading() != nullptr : attachment.server == config_.self;
  if (effects_.closed_session == SessionId{} || !is_here) return;
  // The client may have gone, or was connected to an earlier run of this server.
  const Connection* connection =
      forwarding_.is_ours(attachment) ? clients_.find(attachment.connection) : nullptr;
  auto record = audited_session_end(
      zxid, effects_, connection != nullptr ? connection->ids : std::vector<state::AuthId>());
  if (!record) return;
  if (connection != nullptr) record->session = connection->shown_session();
  output_.audited.push_back(std::move(*record));
}

// ---- time ------------------------------------------------------------------------------------

void Replica::tick(Moment now) {
  now_ = now;
  zab_.tick(now);
  suspected_ms_ = zab_.suspects_since_ms();
  const int64_t hold_ms = std::max(config_.failover_hold_ms, limits::kFailoverHoldMs);
  if (suspected_ms_ && now.monotonic_ms() - *suspected_ms_ > hold_ms) zab_.abandon_leader();
  follow_leader();
  if (forwarding_.awaits_founding()) {
    check_founding();
    if (serving()) begin_serving();
  }
  if (forwarding_.is_ready()) write_times_.note(state_.applied, now);
  propose_due();
  etcd_.tick(now, leaderless_since_ms());
  clients_.tick_locally(now);
  tenants_.recount_watches([this](ConnectionId id) {
    return clients_.watches().memory_bytes_of(id) + etcd_.watches().memory_bytes_of(id);
  });
  // A single server is its own quorum, unless it has started without space for its WAL.
  const bool awaits_space = !serving() && zab_.disk_space() == zab::DiskSpace::kNone;
  if (zab_.membership().is_alone() && !awaits_space) return;
  const int64_t leaderless_for_ms = serving() ? 0 : now.monotonic_ms() - leaderless_ms_;
  const bool is_unconfirmed =
      zab_.membership().applied().is_unconfirmed() && !MUTANT(TakeoverTailIsRead);
  clients_.set_read_only(
      config_.read_only_enabled && !serving() && !zab_.diverged() && !is_unconfirmed &&
          !comparison_.awaits_verdict() && !zab_.membership().is_guest(config_.self) &&
          !zab_.bootstrap().is_given_up() &&
          leaderless_for_ms > std::max<int64_t>(kReadOnlyAfterMs, config_.tick_ms),
      now);
  // Sessions age while only this server cannot serve, so their clients must try another at once.
  const zab::Follower* const follower = zab_.following();
  const bool is_left_behind = zab_.flushes().slow_ms() > zab::FlushStallDetector::kStalledMs ||
                              (follower != nullptr && !follower->up_to_date() &&
                               now.monotonic_ms() - follower->began_ms() > hold_ms);
  clients_.tick(now, zab_.contact_us(), leaderless_since_ms(),
                !is_left_behind || MUTANT(StalledMemberHolds));
}

// Entries that time calls for: expired sessions, containers to be removed, new members.
void Replica::propose_due() {
  if (!forwarding_.is_ready() || !zab_.may_propose()) return;
  if (!admits(zab_.disk_space(), zab::Need::kReserve)) return;
  due_.clear();
  // Without a quorum this server cannot hear of the clients at other members. The tracker sees the
  // gap between its ticks, and moves the deadlines.
  if (zab_.hears_quorum() || MUTANT(ClockRunsWithoutQuorum)) tracker_.tick(state_, now_, due_);
  reaper_.tick(state_, write_times_, now_, due_);
  // One change of members at a time: the first configuration admits data directories, too.
  if (auto first = member_changes_.first()) {
    due_.push_back(std::move(*first));
  } else if (auto joining = member_changes_.joining()) {
    due_.push_back(std::move(*joining));
  } else {
    zab_.add_due(due_);
  }
  for (entry::Entry& entry : due_) {
    if (!zab_.may_propose()) break;
    forwarding_.propose(entry, now_);
    if (entry.has_expire_session()) syncs_.expiry_proposed(zab_.history().last_zxid());
  }
}

}  // namespace topod::replica
