// One client connection as the replica sees it: its session and identities, and its unanswered
// requests. Plain data of `Clients`. Times are of the monotonic clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/base/moment.h"
#include "proto/codes.h"
#include "proto/ids.h"
#include "server/fairness/fair_order.h"
#include "server/replica/client_stats.h"
#include "server/replica/confinement.h"
#include "server/replica/output.h"
#include "server/replica/tenants.h"
#include "server/state/acl.h"
#include "server/state/evaluate.h"
#include "server/state/read/read.h"
#include "server/state/sessions.h"

namespace topod::replica {

// A request that has not been answered, in the order of the stream.
struct PendingRequest {
  int32_t xid = 0;
  OpCode op = OpCode::kError;
  int64_t arrived_us = 0;
  // The ticket of a write that `Forwarding` has. It is 0 while the request waits in `frame`.
  uint64_t ticket = 0;
  // Of a sync: the number under which the leader was asked for confirmation; 0: not asked yet.
  uint64_t sync_number = 0;
  bool sync_confirmed = false;
  bool is_login_step = false;  // with who checks logins
  bool is_outside = false;     // the confinement of its connection denies it
  size_t bytes = 0;            // as counted against the limits of outstanding requests
  // Of a waiting request: the writes behind it wait for its answer, too.
  bool is_barrier = false;
  std::string frame;
};

// To a `reconfig` that has been evaluated. It waits until the new members alone are sure to go on
// from there: whoever has it may destroy the others.
struct UnconfirmedAnswer {
  Zxid zxid;
  ConnectionId connection;
  ErrorCode error = ErrorCode::kOk;
  std::string body;
};

// What the leader knows of a session's activity, by this server's clock in microseconds.
struct ActivityReport {
  int64_t sent_us = 0;   // of the first report that was unconfirmed when it was sent
  int64_t heard_us = 0;  // of the last one that the leader certainly has

  // `contact_us`: the leader has heard everything that was sent until then.
  void sent(int64_t now_us, int64_t contact_us) {
    if (sent_us > contact_us) return;
    heard_us = sent_us;
    sent_us = now_us;
  }
  [[nodiscard]] int64_t heard_by(int64_t contact_us) const {
    return sent_us <= contact_us ? sent_us : heard_us;
  }
};

// By so many znodes an entry has made the tree grow.
[[nodiscard]] int64_t growth_by(const state::Effects& effects);

// The unanswered requests of all connections together.
struct Outstanding {
  size_t requests = 0;
  size_t bytes = 0;
};

// A client's name in monitoring is cut to this length.
inline constexpr size_t kClientNameBytesMax = 128;

// Returns the client that has this identity.
[[nodiscard]] ClientId client_of(std::string_view scheme, std::string_view id);
// Returns which of a connection's identities names its client. The address is the first identity,
// and a certificate's subject precedes every login.
[[nodiscard]] inline size_t client_index(size_t identities) { return identities > 1 ? 1 : 0; }

// The client that has last used a session or lease at this server.
struct LastUser {
  ClientId client;
  int64_t connected_wall_ms = 0;
};

// A client whose credentials have just been revoked.
struct RevokedClient {
  std::vector<ClientId> ids;  // of its certificate and of its password
  int64_t revoked_wall_s = 0;
  std::string abandoned_prefix = {};  // set if no other client has that prefix

  // A later connection may have used new credentials of the same name.
  [[nodiscard]] bool was(const LastUser& user) const {
    return std::ranges::count(ids, user.client) > 0 &&
           user.connected_wall_ms / 1'000 <= revoked_wall_s;
  }
};

struct EventBatch;

struct Connection {
  enum class Phase {
    kAwaitingConnect,  // nothing has arrived
    kHeld,             // its connect request waits for a leader
    kConnecting,       // the connect request is in the log, or on its way to the leader
    kLive,
    kClosing,  // its close has been asked of the driver; nothing more is read or written
  };

  ConnectionId id;
  // The client is the certificate, or else the first login, or else the address.
  ClientId client;
  Phase phase = Phase::kAwaitingConnect;
  std::string address;  // without port
  uint16_t port = 0;
  state::Secret fresh_secret{};         // for the session it may create
  bool answers_with_read_only = false;  // its connect request had the flag
  bool limits_replies = false;          // The client may disconnect at a large reply.
  // Only this server knows its session.
  bool is_local = false;
  // Likewise, and it cannot write: it is served without a quorum.
  bool is_read_only = false;

  SessionId session;
  SessionId local_id;  // of a session that began as a local one: what its client calls it; else 0
  int64_t last_zxid_seen = 0;  // by the client, when it connected
  int32_t timeout_ms = 0;
  int64_t touched_ms = -1;  // when the session was last active
  bool touch_listed = false;
  // When the leader was asked for the session. The timeout that it gives to it begins later.
  int64_t asked_us = 0;
  ActivityReport report;
  int64_t opened_ms = 0;
  int64_t connected_wall_ms = 0;
  std::string held_frame;  // in phase kHeld
  std::vector<state::AuthId> ids;
  bool is_super = false;
  bool is_secure = false;  // the client itself speaks TLS
  bool is_legacy = false;  // see state/published_members.h
  // The client's certificate forbids every write, whatever other identities it has.
  bool is_restricted = false;
  // The client's certificate confines it to a prefix, whatever other identities it has.
  std::optional<Confinement> confinement;
  Tenant* tenant = nullptr;             // It is set together with `confinement`.
  bool is_authenticated_enough = true;  // as `required_schemes` asks
  bool has_failed_to_log_in = false;    // by SASL, and was kept all the same

  std::deque<PendingRequest> pending;
  size_t pending_bytes = 0;
  size_t waiting = 0;      // of `pending`, not processed yet
  size_t etcd_writes = 0;  // outstanding ones
  size_t etcd_write_bytes = 0;
  size_t id_bytes = 0;  // of the ids that were proved
  // `pending` holds a request that the writes behind it must wait for, such as auth, which may
  // change what they are allowed to do.
  bool has_barrier = false;
  // Much has been answered and not taken: the rest is held back until the client has taken it.
  bool holds_answers = false;
  // The first of `pending` asks for a long answer and is in the queue for those.
  bool waits_for_turn = false;
  bool waits_for_pieces = false;  // That answer is made in pieces, as only one may be at a time.
  // Of the first of `pending`, while it is carried out in parts.
  std::unique_ptr<state::WatchesToSet> watches_to_set;
  bool close_requested = false;  // closeSession is in the log: what follows is not answered

  std::vector<std::shared_ptr<const EventBatch>> events;  // not yet in `out`; see `EventQueues`

  ClientBytes out;                                // of this turn
  size_t unsent_bytes = 0;                        // of earlier turns; `Clients::drained` follows
  bool in_output = false;                         // listed in this turn's Output
  CloseReason close_reason = CloseReason::kNone;  // in phase kClosing
  std::optional<OpCode> undecodable;              // of this turn; see `ClientOutput`
  ConnectionStats stats;
  Usage usage;

  [[nodiscard]] fairness::Requester requester() const { return {client, id}; }
  // Sets `name` to the client's address and authenticated identities, without secrets.
  void name_client(std::string& name) const;
  // Returns that name without the address.
  [[nodiscard]] std::string login() const;
  [[nodiscard]] LastUser user() const { return {client, connected_wall_ms}; }
  // Returns true if the memory of all members, and the client's share of it, admit any write.
  [[nodiscard]] bool has_room(zab::MemorySpace space) const {
    return space == zab::MemorySpace::kEnough && has_share_for(zab::MemoryNeed::kRoom);
  }
  [[nodiscard]] bool has_share_for(zab::MemoryNeed need) const {
    return tenant == nullptr || tenant->admits(need);
  }
  // A hard quota binds a confined client whatever the configuration says.
  [[nodiscard]] bool is_bound_by_quotas(const ReplicaConfig& config) const {
    return config.enforce_quota || confinement.has_value();
  }
  // The session as its client knows it.
  [[nodiscard]] SessionId shown_session() const {
    return local_id == SessionId{} ? session : local_id;
  }
  // Before it has authenticated as `required_schemes` asks, a client may do little else.
  [[nodiscard]] bool may_ask(OpCode op) const {
    return is_authenticated_enough || op == OpCode::kAuth || op == OpCode::kSasl ||
           op == OpCode::kPing || op == OpCode::kCloseSession;
  }
  // Whether the client may know that this lease exists.
  [[nodiscard]] bool may_see(SessionId lease) const {
    return !confinement || confinement->owns(lease);
  }
  // Whether the client's certificate would allow it to delete the ephemeral znodes of the session.
  [[nodiscard]] bool may_end(const state::Tree& tree, const state::Session& owner) const {
    if (is_restricted) return owner.ephemerals.empty();
    return !confinement || confinement->contains(tree, owner);
  }
  // Adds the identities by which evaluation judges a write of this client.
  void copy_ids_to(entry::ClientWrite& write) const;
  PendingRequest& enqueue(int32_t xid, OpCode op, size_t request_bytes, Moment now,
                          Outstanding& total);
  // The first of `pending` is answered.
  void pop_pending(Outstanding& total);
  // Identities that the client has proved. False: they are too many.
  [[nodiscard]] bool add_ids(std::vector<state::AuthId> proved,
                             const std::vector<std::string>& required_schemes);
  // Makes a confined connection count for its tenant.
  void join(Tenants& tenants);
};

}  // namespace topod::replica
