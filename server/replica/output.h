// What the replica asks its driver to do after the inputs of a turn: what agreement asks
// (zab/output.h), then what its clients are sent. The driver carries it out in this order and calls
// `Replica::finish_turn`, which ends the validity of all views in here.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/codes.h"
#include "proto/ids.h"
#include "server/replica/audit_event.h"
#include "server/replica/client_bytes.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/login.h"
#include "server/zab/output.h"

namespace topod::replica {

// Why a client connection is closed; for the log and the counters.
enum class CloseReason : uint8_t {
  kNone,  // it is not
  kClosedByClient,
  kMalformedConnect,
  kMalformedRequest,
  kZxidAhead,  // the client has seen more than this server
  kSessionRefused,
  kSessionMoved,
  kSessionExpired,
  kUnknownOperation,
  kAuthenticationFailed,
  kAuthenticationRequired,
  kNoLogSpace,  // a session cannot be created or moved now
  kNoMemory,    // a session cannot be created now
  kTooMuchUnsent,
  kNoQuorum,           // there has been no leader for too long
  kDiverged,           // this server's state differs from that of the majority
  kReadOnlyEnds,       // there is a leader again
  kSnapshotInstalled,  // its watches have missed events
};
[[nodiscard]] std::string_view name_of(CloseReason reason);

// Bytes for one of this server's client connections. The driver takes them.
struct ClientOutput {
  ConnectionId connection;
  ClientBytes* bytes = nullptr;
  CloseReason close = CloseReason::kNone;  // after the bytes have been sent
  // More answers follow once all of these are with the kernel: see `Replica::client_drained`.
  bool holds_answers = false;
  // The last request of this turn that could not be decoded, for the log. It was answered.
  std::optional<OpCode> undecodable = {};
};

// A session or lease whose expiry was applied, for the log and for monitoring.
struct ExpiredSession {
  SessionId session;
  int32_t timeout_ms = 0;
  size_t ephemerals = 0;  // deleted with it
  // Of its last connection, if that was to this server; else empty.
  std::string address = {};
  uint16_t port = 0;
  std::string client = {};  // See `Connection::name_client`.
  // The client has lost something: a lock, an ephemeral znode, or a session that it still used.
  bool is_loss = false;
  std::string path = {};  // This is the directory of a lock, or else one of the znodes.
};

struct Output : zab::Output {
  std::vector<AuditEvent> audited;    // where `ReplicaConfig::audits` asks for it
  std::vector<ClientOutput> clients;  // each connection at most once
  std::vector<ExpiredSession> expired;
  std::vector<LoginStep> logins;
  std::vector<EtcdAnswer> etcd;              // in this order
  std::vector<EtcdStream> defragmentations;  // calls that wait for a compaction of the stored tree

  void clear() {
    zab::Output::clear();
    clients.clear();
    expired.clear();
    logins.clear();
    etcd.clear();
    defragmentations.clear();
    audited.clear();
  }
};

}  // namespace topod::replica
