// Evaluates log entries: forward numbers, sessions, reaping, admissions. What clients write is
// evaluated by evaluation.cc.
#include "server/state/evaluate.h"

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "proto/entry.pb.h"
#include "proto/instance.h"
#include "proto/limits.h"
#include "server/state/etcd/deletions.h"
#include "server/state/etcd/evaluate.h"
#include "server/state/etcd/requests.h"
#include "server/state/evaluation.h"
#include "server/state/takeover.h"

namespace topod::state {

namespace {

Attachment attachment_of(const entry::Entry& entry, uint64_t connection) {
  const entry::Origin& origin = entry.origin();
  return {ServerId(origin.server()), Incarnation(origin.incarnation()), ConnectionId(connection)};
}

// ---- items besides the tree ----------------------------------------------------------------

void set_member(State& state, const Member& member) {
  const auto [it, is_new] = state.members.try_emplace(member.server);
  if (!is_new) state.digest.subtract(digest_of_member(it->second));
  it->second = member;
  state.digest.add(digest_of_member(member));
  state.changes.add(member.server);
}

void attach(State& state, Session& session, const Attachment& attachment, int32_t timeout_ms) {
  state.digest.subtract(digest_of_session(session));
  session.attachment = attachment;
  session.timeout_ms = timeout_ms;
  state.digest.add(digest_of_session(session));
  state.changes.add(session.id);
}

void erase_session(State& state, SessionId id) {
  state.digest.subtract(digest_of_session(*state.sessions.find(id)));
  state.sessions.erase(id);
  state.changes.add(id);
}

// Removes the lists that the previous entry left without a reference, but its events still needed.
// All servers must do this at the same point: it decides which id an equal list gets next.
void purge_acls(State& state) {
  for (const auto& [id, acl] : state.acls.purge_unreferenced()) {
    state.work.add(1);
    state.digest.subtract(digest_of_acl(id, acl));
    state.changes.add(id);
  }
}

// False if this request was evaluated before or comes from an earlier run of its server.
bool accept_forward_number(State& state, const entry::Origin& origin) {
  const auto found = state.members.find(ServerId(origin.server()));
  if (found == state.members.end()) return false;
  Member member = found->second;
  if (member.incarnation != Incarnation(origin.incarnation()) ||
      (origin.forward_number() <= member.last_number && !MUTANT(DuplicateForwards))) {
    return false;
  }
  member.last_number = origin.forward_number();
  set_member(state, member);
  return true;
}

// False for a repeated SERVER_UP, which must not reset the numbers of this run.
bool server_up(State& state, const entry::Origin& origin) {
  const ServerId server(origin.server());
  const Incarnation incarnation(origin.incarnation());
  const auto found = state.members.find(server);
  if (found != state.members.end() && found->second.incarnation == incarnation) return false;
  set_member(state, {server, incarnation, 0,
                     found == state.members.end() ? InstanceId{} : found->second.instance});
  return true;
}

// Only the connection that a session is attached to may act for it.
ErrorCode check_attachment(const State& state, SessionId id, const Attachment& attachment) {
  const Session* const session = state.sessions.find(id);
  if (session == nullptr) return ErrorCode::kSessionExpired;
  const bool is_attached = session->attachment == attachment || MUTANT(MovedSessionWrites);
  return is_attached ? ErrorCode::kOk : ErrorCode::kSessionMoved;
}

// ---- the kinds of entries ------------------------------------------------------------------

class EntryEvaluation {
 public:
  EntryEvaluation(State& state, Zxid zxid, const entry::Entry& entry, Effects& effects)
      : state_(state), zxid_(zxid), entry_(entry), effects_(effects) {}

  void run() {
    if (entry_.has_write()) return write(entry_.write());
    switch (entry_.kind_case()) {
      case entry::Entry::kCreateSession: create_session(entry_.create_session()); break;
      case entry::Entry::kAttach: reattach(entry_.attach()); break;
      case entry::Entry::kCloseSession: close_session(entry_.close_session()); break;
      case entry::Entry::kExpireSession: expire_session(entry_.expire_session()); break;
      case entry::Entry::kReap: reap(entry_.reap()); break;
      case entry::Entry::kRaiseFeatureLevel:
        state_.feature_level = std::max(state_.feature_level, entry_.raise_feature_level().level());
        break;
      case entry::Entry::kAdmit: admit(entry_.admit()); break;
      case entry::Entry::kEtcdWrite: etcd_write(entry_.etcd_write()); break;
      case entry::Entry::kServerUp:  // `server_up` has done it all
      case entry::Entry::kConfirm: break;
      case entry::Entry::KIND_NOT_SET:
        if (entry_.has_configuration()) evaluation().configure_first(entry_.configuration());
        break;
    }
  }

 private:
  void write(const entry::ClientWrite& write);
  void create_session(const entry::CreateSession& request);
  void reattach(const entry::Attach& request);
  void close_session(const entry::CloseSession& request);
  void expire_session(const entry::ExpireSession& request);
  void reap(const entry::Reap& request);
  void admit(const entry::Admit& request);
  void etcd_write(const entry::ClientWrite& write);
  void grant_lease(const etcd::LeaseGrantRequest& request);
  void revoke_lease(const etcd::LeaseRevokeRequest& request);
  void lock(const etcd::LockRequest& request) { campaign(as_campaign(request)); }
  void campaign(const etcd::CampaignRequest& request);
  [[nodiscard]] SessionId free_id() const;
  void begin_session(Session session);
  void end_session(const Session& session);

  [[nodiscard]] Evaluation evaluation() {
    return Evaluation(state_, zxid_, entry_.time_ms(), effects_);
  }

  State& state_;
  const Zxid zxid_;
  const entry::Entry& entry_;
  Effects& effects_;
};

void EntryEvaluation::write(const entry::ClientWrite& write) {
  effects_.error = check_attachment(state_, SessionId(write.session()),
                                    attachment_of(entry_, write.connection()));
  if (effects_.error != ErrorCode::kOk) return;
  effects_.error = static_cast<OpCode>(write.op()) == OpCode::kReconfig
                       ? evaluation().reconfigure(entry_)
                       : evaluation().write(write);
}

void EntryEvaluation::create_session(const entry::CreateSession& request) {
  CHECK(zxid_.value() > 0);
  Session session;
  session.id = free_id();
  session.timeout_ms = request.timeout_ms();
  session.attachment = attachment_of(entry_, request.connection());
  const std::string& secret = request.secret();
  std::copy_n(secret.begin(), std::min(secret.size(), session.secret.size()),
              session.secret.begin());
  if (!request.is_upgrade() && issues_zookeeper_passwords(state_)) {
    session.secret = zookeeper_password(session.id);
  }
  begin_session(std::move(session));
}

// This zxid, unless a client of etcd has chosen it for a lease.
SessionId EntryEvaluation::free_id() const {
  int64_t id = zxid_.value();
  while (state_.sessions.find(SessionId(id)) != nullptr) ++id;
  return SessionId(id);
}

void EntryEvaluation::begin_session(Session session) {
  effects_.session = session.id;
  effects_.timeout_ms = session.timeout_ms;
  effects_.secret = session.secret;
  state_.digest.add(digest_of_session(session));
  state_.changes.add(session.id);
  state_.sessions.insert(std::move(session));
}

void EntryEvaluation::reattach(const entry::Attach& request) {
  Session* const session = state_.sessions.find(SessionId(request.session()));
  // The same error for a wrong secret, which so reveals nothing. A lease has none.
  if (session == nullptr || is_lease(*session) ||
      !equal_in_constant_time(session->secret, request.secret())) {
    effects_.error = ErrorCode::kSessionExpired;
    return;
  }
  effects_.session = session->id;
  effects_.timeout_ms = request.timeout_ms();
  effects_.secret = session->secret;
  effects_.previous = session->attachment;
  attach(state_, *session, attachment_of(entry_, request.connection()), request.timeout_ms());
}

void EntryEvaluation::close_session(const entry::CloseSession& request) {
  const SessionId id(request.session());
  effects_.error = check_attachment(state_, id, attachment_of(entry_, request.connection()));
  if (effects_.error == ErrorCode::kOk) end_session(*state_.sessions.find(id));
}

void EntryEvaluation::expire_session(const entry::ExpireSession& request) {
  const SessionId id(request.session());
  const Attachment judged{ServerId(request.server()), Incarnation(request.incarnation()),
                          ConnectionId(request.connection())};
  // A client that has reconnected meanwhile keeps its session.
  const ErrorCode verdict = check_attachment(state_, id, judged);
  if (verdict != ErrorCode::kOk &&
      !(MUTANT(ExpiryIgnoresAttachment) && verdict == ErrorCode::kSessionMoved)) {
    return;
  }
  end_session(*state_.sessions.find(id));
}

void EntryEvaluation::end_session(const Session& session) {
  if (!is_lease(session) || state_.feature_level < kWholeEtcdLevel) {
    evaluation().remove_ephemerals(session);
  } else if (!MUTANT(EtcdKeysStay)) {
    evaluation().remove_leased_keys(session);
  }
  effects_.closed_session = session.id;
  effects_.closed_attachment = session.attachment;
  erase_session(state_, effects_.closed_session);
}

// ---- of etcd's API ---------------------------------------------------------------------------

void EntryEvaluation::etcd_write(const entry::ClientWrite& write) {
  const auto run = [&](auto request, auto execute) {
    if (request.ParseFromString(write.body())) {
      (this->*execute)(request);
    } else {
      fail_etcd(effects_, etcd::kLeaseNotFound);
    }
  };
  switch (static_cast<EtcdWrite>(write.op())) {
    case EtcdWrite::kLeaseGrant:
      run(etcd::LeaseGrantRequest(), &EntryEvaluation::grant_lease);
      break;
    case EtcdWrite::kLeaseRevoke:
      run(etcd::LeaseRevokeRequest(), &EntryEvaluation::revoke_lease);
      break;
    case EtcdWrite::kListDeletions: begin_listing_deletions(state_, zxid_, entry_.time_ms()); break;
    case EtcdWrite::kLock: run(etcd::LockRequest(), &EntryEvaluation::lock); break;
    case EtcdWrite::kCampaign: run(etcd::CampaignRequest(), &EntryEvaluation::campaign); break;
    default: evaluate_etcd(state_, zxid_, entry_.time_ms(), write, effects_); break;
  }
}

void EntryEvaluation::grant_lease(const etcd::LeaseGrantRequest& request) {
  const bool is_whole = state_.feature_level >= kWholeEtcdLevel;
  const int64_t ttl =
      std::clamp<int64_t>(request.ttl(), 1, is_whole ? INT32_MAX : kShortLeaseSecondsMax);
  Session lease;
  lease.id = free_id();
  lease.timeout_ms = static_cast<int32_t>(ttl <= kShortLeaseSecondsMax ? ttl * 1000 : -ttl);
  lease.attachment = kNoConnection;
  if (is_whole && request.id() > 0) {
    lease.id = SessionId(request.id());
    if (state_.sessions.find(lease.id) != nullptr) return fail_etcd(effects_, etcd::kLeaseExists);
    // The expiry of an earlier one with this id may be under way.
    lease.attachment.incarnation = Incarnation(static_cast<uint64_t>(zxid_.value()));
  }
  etcd::LeaseGrantResponse response;
  response.set_id(lease.id.value());
  response.set_ttl(ttl);
  response.AppendToString(&effects_.body);
  begin_session(std::move(lease));
}

// Only puts the key into the queue. The client's server answers when that key is the first.
void EntryEvaluation::campaign(const etcd::CampaignRequest& request) {
  etcd::CampaignRequest leased = request;
  if (request.lease() == 0) {
    etcd::LeaseGrantRequest grant;
    grant.set_ttl(kLockLeaseSeconds);
    grant_lease(grant);
    leased.set_lease(effects_.session.value());
  }
  const etcd::PutRequest place = place_in(leased);
  entry::ClientWrite put = entry_.etcd_write();
  put.set_op(static_cast<int32_t>(EtcdWrite::kPut));
  put.set_body(place.SerializeAsString());
  evaluate_etcd(state_, zxid_, entry_.time_ms(), put, effects_);
  if (effects_.error != ErrorCode::kOk) return;
  etcd::LockResponse response;
  response.set_key(place.key());
  effects_.body = response.SerializeAsString();
}

void EntryEvaluation::revoke_lease(const etcd::LeaseRevokeRequest& request) {
  const Session* const session = state_.sessions.find(SessionId(request.id()));
  if (session == nullptr || !is_lease(*session)) {
    fail_etcd(effects_, etcd::kLeaseNotFound);
    return;
  }
  state_.changes.revoked.push_back(session->id);
  end_session(*session);
  etcd::LeaseRevokeResponse response;
  response.AppendToString(&effects_.body);
}

void EntryEvaluation::reap(const entry::Reap& request) {
  const NodeSlot slot = state_.tree.by_id(NodeId(request.node()));
  if (slot == kNoNode || state_.tree.child_count(slot) > 0) return;
  const NodeFields fields = state_.tree.fields(slot);
  if (fields.pzxid.value() != request.pzxid() || fields.mzxid.value() != request.mzxid()) return;
  const bool is_due = fields.kind == NodeKind::kContainer ||
                      (fields.kind == NodeKind::kTtl &&
                       entry_.time_ms() - fields.mtime_ms > fields.owner_or_ttl_ms);
  if (is_due) evaluation().remove(slot, state_.tree.path(slot));
}

void EntryEvaluation::admit(const entry::Admit& request) {
  state::admit(state_, ServerId(request.server()), to_instance(request.instance()));
}

}  // namespace

void admit(State& state, ServerId server, const InstanceId& directory) {
  const auto found = state.members.find(server);
  Member member;
  if (found != state.members.end()) {
    if (found->second.instance == directory) return;
    member = found->second;
  }
  member.server = server;
  member.instance = directory;
  set_member(state, member);
}

bool Effects::has_whole_past() const { return past_bytes <= limits::kEtcdHistoryBytes; }

void Effects::clear() {
  // The buffers of a large entry are not kept for the next one.
  constexpr size_t kKeptBytes = size_t{4} * 1024 * 1024;
  if (body.capacity() > kKeptBytes) std::string().swap(body);
  if (event_paths.capacity() > kKeptBytes) std::string().swap(event_paths);
  if (events.capacity() * sizeof(TreeEvent) > kKeptBytes) std::vector<TreeEvent>().swap(events);
  error = ErrorCode::kOk;
  body.clear();
  ignored = false;
  session = SessionId{};
  timeout_ms = 0;
  secret = {};
  etcd_code = 0;
  previous = {};
  closed_session = SessionId{};
  closed_attachment = {};
  events.clear();
  event_paths.clear();
  may_delete = false;
  past.clear();
  past_bytes = 0;
}

void evaluate(State& state, Zxid zxid, const entry::Entry& entry, Effects& effects) {
  CHECK(zxid > state.applied);
  for (; !effects.past.empty(); effects.past.pop_back()) state.work.add(1);
  effects.clear();
  state.applied = zxid;
  purge_acls(state);
  // Entries without an origin are the leader's own and have no number.
  if (entry.has_origin()) {
    const bool counts = entry.has_server_up() ? server_up(state, entry.origin())
                                              : accept_forward_number(state, entry.origin());
    if (!counts) {
      effects.ignored = true;
      return;
    }
  }
  EntryEvaluation(state, zxid, entry, effects).run();
  if (effects.events.empty()) return;
  state.changed = zxid;
  if (effects.may_delete && state.deletions != NodeId{}) {
    list_deletions(state, entry.time_ms(), effects);
  }
}

}  // namespace topod::state
