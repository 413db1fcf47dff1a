// The sessions of this server's connections: creating or attaching them, and losing them. Pure; one
// thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "proto/records.h"
#include "server/replica/config.h"
#include "server/replica/connection_table.h"
#include "server/replica/forwarding.h"
#include "server/replica/output.h"
#include "server/replica/session_activity.h"
#include "server/replica/session_tracker.h"
#include "server/replica/zk/local_sessions.h"
#include "server/replica/zk/reply_writer.h"
#include "server/state/evaluate.h"
#include "server/state/state.h"

namespace topod::replica {

class SessionRequests {
 public:
  struct Parts {
    const ReplicaConfig& config;
    state::State& state;
    SessionTracker& tracker;
    Forwarding& forwarding;
    ConnectionTable& connections;
    SessionActivity& activity;
    ReplyWriter& replies;
    const Moment& now;
  };
  explicit SessionRequests(const Parts& parts)
      : config_(parts.config),
        state_(parts.state),
        tracker_(parts.tracker),
        forwarding_(parts.forwarding),
        connections_(parts.connections),
        activity_(parts.activity),
        replies_(parts.replies),
        now_(parts.now),
        local_(parts.config) {}

  // A connect request. True: the connection has its session at once, known to this server alone.
  [[nodiscard]] bool connect(Connection& connection, std::string_view bytes);
  void set_read_only(bool read_only) { read_only_ = read_only; }
  [[nodiscard]] bool is_read_only() const { return read_only_; }

  // Committed entries, evaluated. The connection that has its session now; null: none.
  [[nodiscard]] Connection* created(const entry::Entry& entry, const state::Effects& effects);
  [[nodiscard]] Connection* attached(const entry::Entry& entry, const state::Effects& effects);
  void closed(const state::Effects& effects);

  // The client of a local session wants to write: the ensemble must know the session first.
  void upgrade(Connection& connection);
  // Closes local sessions, and connections that their sessions have left, after a long silence.
  void expire_local();
  [[nodiscard]] const LocalSessions& local() const { return local_; }

  // Its socket is gone; the session lives on.
  void connection_closed(const Connection& connection);
  // What the log is to say if this session expires now.
  [[nodiscard]] ExpiredSession describe(const state::Session& session) const;
  // This server may have missed what became of its sessions.
  void forget();
  // Closes the disconnected sessions that a revoked client has left at this server.
  void close_sessions_of(const RevokedClient& revoked);
  // Sessions that were connected here and have no connection now.
  [[nodiscard]] size_t disconnected() const { return last_peers_.size(); }

 private:
  void ask_for_session(Connection& connection);
  [[nodiscard]] bool ask_to_attach(Connection& connection, SessionId id, std::string_view password);
  void submit(Connection& connection);
  [[nodiscard]] int32_t granted_timeout_ms(const ConnectRequest& request) const;
  [[nodiscard]] bool hold(Connection& connection, std::string_view bytes,
                          const ConnectRequest& request);
  void begin_local(Connection& connection, SessionId id);
  [[nodiscard]] bool resume_local(Connection& connection, SessionId id, std::string_view password);
  [[nodiscard]] Connection* find_local(Connection& connection, const entry::Attach& request);
  [[nodiscard]] Connection* upgraded(Connection& connection, SessionId id);
  void refuse_session(Connection& connection);
  void close_without_client(SessionId session, ConnectionId connection);
  void forget_peer(SessionId session);
  // The session has another connection now, by this entry.
  void leave(SessionId session, const state::Attachment& previous, const entry::Entry& entry);
  void close_left(SessionId session, CloseReason reason);
  void go_live(Connection& connection, SessionId session, int32_t timeout_ms,
               const state::Secret& secret);

  const ReplicaConfig& config_;
  state::State& state_;
  SessionTracker& tracker_;
  Forwarding& forwarding_;
  ConnectionTable& connections_;
  SessionActivity& activity_;
  ReplyWriter& replies_;
  const Moment& now_;
  struct Peer {
    std::string address;
    uint16_t port = 0;
    LastUser user;
    Tenant* tenant = nullptr;
    std::string name = {};
  };
  std::map<SessionId, Peer> last_peers_;    // of sessions that were here and have no connection
  std::map<SessionId, ConnectionId> left_;  // open ones, whose sessions are at other servers
  LocalSessions local_;
  bool read_only_ = false;
  entry::Entry entry_;
};

}  // namespace topod::replica
