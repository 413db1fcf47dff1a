// The interfaces between the loop and its surroundings: sockets and the disk. They are implemented
// by server/net, the adapters to storage, and simulators. All calls are made on the loop's thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/error.h"
#include "proto/base/histogram.h"
#include "proto/base/moment.h"
#include "proto/ids.h"
#include "proto/link_fault.h"
#include "server/loop/failure.h"
#include "server/replica/output.h"
#include "server/state/state.h"

namespace topod::loop {

// Answer to a connection that begins with these four bytes.
struct WordAnswer {
  enum class Kind { kNoWord, kNeedsArgument, kAnswer };
  Kind kind = Kind::kNoWord;
  std::string text;  // may be empty
  // Set if the answer goes on. Each call appends one turn's piece. False: that was the last one.
  std::function<bool(std::string& out)> rest = {};
};

// Called by the client port.
class ClientHandler {
 public:
  virtual ~ClientHandler() = default;
  virtual void client_opened(ConnectionId id, std::string_view address, uint16_t port) = 0;
  // Called right after it, for a connection with a certificate: the identities that this proves.
  virtual void client_proved(ConnectionId id, std::vector<state::AuthId> ids) = 0;
  // Called for a TLS connection, after `client_opened` and `client_proved`.
  virtual void client_secured(ConnectionId /*id*/) {}
  // Input has arrived on a socket of either protocol. False: it must stay unread until
  // `ClientNet::read_socket`.
  [[nodiscard]] virtual bool may_read_socket(ConnectionId /*id*/) { return true; }
  // Returns true if a connection waits for its turn to be read.
  [[nodiscard]] virtual bool has_waiting_input() const { return false; }
  // So many bytes have been read from a socket of either protocol.
  virtual void note_socket_read(size_t /*bytes*/) {}
  // Returns the client of a connection of either protocol.
  [[nodiscard]] virtual ClientId client_of(ConnectionId /*id*/) const { return {}; }
  // A frame without its length; the bytes are gone after the call. False: nothing more is to be
  // read from this connection until `ClientNet::resume_reading`.
  virtual bool client_frame(ConnectionId id, std::string_view frame) = 0;
  // Exactly once per opened connection, whoever closed it. `reason` is empty where nothing was
  // wrong.
  virtual void client_closed(ConnectionId id, std::string_view reason) = 0;
  // All unsent bytes of the connection have gone out.
  virtual void client_drained(ConnectionId id) = 0;
  // The client of a connection that is not being read lives all the same.
  virtual void client_alive(ConnectionId id) = 0;
  // A connection without a session is closed after a while.
  [[nodiscard]] virtual bool has_session(ConnectionId id) const = 0;
  // Closed at once because of `limit`: its configuration key, where it has one.
  virtual void connection_rejected(std::string_view address, uint16_t port,
                                   std::string_view limit) = 0;
  // For monitoring only. A connection that it names is still open.
  virtual void note_failure(const Failure&) {}
  // `argument` is what has followed the word so far. `ids` are those of the client's
  // certificate, or of the operator's socket.
  virtual WordAnswer four_letter_word(std::string_view word, std::string_view argument,
                                      const std::vector<state::AuthId>& ids) = 0;
};

// A socket of the client port, for the administrator's words.
struct ClientSocket {
  ConnectionId id;
  std::string peer;  // address:port, an IPv6 address in brackets
  bool is_read = false;
  bool asks_word = false;
  size_t unsent_bytes = 0;
};

// Why a client's TLS handshake came to nothing.
enum class HandshakeFailure : uint8_t {
  kSilent,           // it said nothing in time
  kNotTls,           // its first bytes are something else
  kProtocol,         // no protocol or cipher in common, or garbage
  kNoCertificate,    // and one is needed
  kCertificate,      // that is not believed
  kWrongAddress,     // its certificate does not name the address that it comes from
  kRefusedByClient,  // which does not believe our certificate, for example
  kBrokenOff,        // by the client
  kTooSlow,          // to be through in time
  kServerBusy,       // it was our fault
  kTooMany,          // it stalled, and was closed to make room
};
// In the same order, as metrics and the log name them.
inline constexpr std::array<std::string_view, 11> kHandshakeFailures = {
    "silent",      "not_tls",       "protocol",          "no_certificate",
    "certificate", "wrong_address", "refused_by_client", "broken_off",
    "too_slow",    "server_busy",   "too_many"};

// Of clients of etcd's API.
struct EtcdStats {
  bool is_served = false;
  size_t connections = 0;  // now
  // Calls that have ended, by method and status.
  std::map<std::pair<std::string_view, std::string_view>, uint64_t> calls;
};

// Counters of the client port since start.
struct ClientPortStats {
  uint64_t accepted = 0;
  uint64_t rejected = 0;  // over a limit, closed right after accept
  uint64_t dropped = 0;   // by their clients, before the server closed them
  uint64_t bytes_received = 0;
  uint64_t bytes_sent = 0;
  uint64_t bad_frames = 0;
  uint64_t sessionless_closed = 0;
  uint64_t slow_readers_closed = 0;
  uint64_t delayed_requests = 0;  // their addresses had asked for too much
  size_t unsent_bytes = 0;        // now
  size_t own_unsent_bytes = 0;    // now, without bodies that connections share
  size_t read_buffer_bytes = 0;   // now
  size_t secure_connections = 0;  // now, with TLS
  size_t shaking_hands = 0;       // now, for TLS
  uint64_t handshakes = 0;        // that succeeded
  std::array<uint64_t, kHandshakeFailures.size()> failed_handshakes{};
  uint64_t plain_on_shared_port = 0;  // connections without TLS where both are served
  EtcdStats etcd;
};

// The client port, as the loop drives it.
class ClientNet {
 public:
  virtual ~ClientNet() = default;
  // Takes the bytes and leaves `bytes` empty. Returns how many bytes of this connection are not
  // with the kernel yet; if any, `ClientHandler::client_drained` tells when all are, unless the
  // connection closes.
  virtual size_t send(ConnectionId id, replica::ClientBytes& bytes) = 0;
  // To be called once per turn: long answers go out in turn, a limited amount at a time. True: the
  // next turn is to come at once.
  virtual bool resume_sending() { return false; }
  // Closes once what was given to `send` is with the kernel.
  virtual void close_after_sending(ConnectionId id) = 0;
  virtual void resume_reading(ConnectionId id) = 0;
  // Reads the input that `ClientHandler::may_read_socket` has deferred.
  virtual void read_socket(ConnectionId /*id*/) {}

  [[nodiscard]] virtual size_t socket_count() const = 0;
  // Empty if the connection has closed.
  [[nodiscard]] virtual ClientSocket describe(ConnectionId id) const = 0;
  [[nodiscard]] virtual const ClientPortStats& port_stats() const = 0;
  // Returns whether the server refuses new connections from every address.
  [[nodiscard]] virtual bool is_at_limit() const { return false; }
};

// Checks logins by SASL on another thread; the answers come back through
// `EventLoop::login_answered`.
class Logins {
 public:
  virtual ~Logins() = default;
  virtual void step(replica::LoginStep step) = 0;
  // The connection has closed.
  virtual void forget(ConnectionId id) = 0;
};

// Of every flush of the log since start.
struct FlushStats {
  Histogram duration_us;
  Histogram records;
  Histogram bytes;
};

// The log, as the loop uses it. Records become durable on another thread, which reports them
// through `EventLoop::log_durable`.
class LogStore {
 public:
  virtual ~LogStore() = default;
  virtual void add(const zab::Append& record) = 0;
  // Hands over what was added in this turn.
  virtual void submit() = 0;
  // Reads on another thread, then calls EventLoop::history_read. One request per link at a time.
  virtual void read_history(const zab::HistoryRead& read) = 0;
  // Nothing more will be read for this link.
  virtual void forget_link(LinkId /*link*/) {}
  // Bytes handed over and not durable yet.
  [[nodiscard]] virtual size_t queued_bytes() const = 0;
  [[nodiscard]] virtual FlushStats flushes() const = 0;
};

// Is told what monitoring counts.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void client_opened(ConnectionId id, std::string_view address, int64_t now_ms) = 0;
  // Over a limit; it was never opened.
  virtual void client_refused(std::string_view address, std::string_view limit) = 0;
  virtual void session_expired(const replica::ExpiredSession& expired) = 0;
  virtual void note_failure(const Failure& failure) = 0;
  // A request, once it was handled. `answer_bytes`: of its answer; 0: that waits for an earlier
  // request. Returns how many it does not want to see before the next one.
  virtual uint32_t client_frame(std::string_view frame, int64_t answer_bytes, int64_t now_ms) = 0;
  // Whatever it speaks; the replica still knows it.
  virtual void client_closes(ConnectionId id) = 0;
  // `changes` since the last call. `leads`: this server leads its ensemble.
  virtual void state_changed(const state::State& state, const state::Changes& changes, bool leads,
                             int64_t now_us) = 0;
  // By a snapshot from another member.
  virtual void state_replaced(const state::State& state, int64_t now_us) = 0;
};

// Writes down who changes what.
class Auditor {
 public:
  virtual ~Auditor() = default;
  // Takes the records and leaves none.
  virtual void audited(std::vector<replica::AuditEvent>& records, int64_t wall_ms) = 0;
};

// Both numbers are 0 unless the stored tree is mostly empty, and a compaction that has not begun
// would free disk space.
struct DueCompaction {
  uint64_t frees_bytes = 0;
  uint64_t needs_bytes = 0;  // of free disk space
};

struct StoreUse {
  int64_t checkpoint_age_ms = 0;  // The oldest change that no checkpoint has is this old.
  uint64_t used_bytes = 0;
  uint64_t map_bytes = 0;
};

// A checkpoint that is on disk.
struct StoredCheckpoint {
  Zxid zxid;
  int64_t wall_ms = 0;
};

// What becomes of a stored tree when another takes its place.
enum class ReplacedTree { kRemoved, kPutAside };

// The stored tree, as the loop uses it: takes after-images and writes a checkpoint from time to
// time on another thread.
class TreeStore {
 public:
  virtual ~TreeStore() = default;
  // Takes the changes since the last call from the state as it is now, between two entries.
  virtual void collect(const state::State& state, const state::Changes& changes) = 0;
  // The state was replaced by one that SnapshotStore received; its tree, of this generation,
  // replaces the current one. Called before changes to the new state are collected.
  virtual void switch_generation(uint64_t generation, ReplacedTree replaced) = 0;
  // Returns the tree's free pages to the disk, including those of the changes collected so far.
  using Compacted = std::function<void(const Result<>&)>;
  virtual void compact(const Compacted& answer) { answer({}); }
  [[nodiscard]] virtual DueCompaction due_compaction() const { return {}; }
  [[nodiscard]] virtual StoreUse use(int64_t /*now_ms*/) const { return {}; }
  // Where the tree in use lies; empty: not on a disk.
  [[nodiscard]] virtual std::string path() const = 0;
  // Size of the after-images that are in no checkpoint yet.
  [[nodiscard]] virtual size_t gathered_bytes() const = 0;
  // Whether its disk has room for them and for what these requests of so many bytes may change.
  [[nodiscard]] virtual bool has_room_for(size_t /*requests*/, size_t /*bytes*/) const {
    return true;
  }
  [[nodiscard]] virtual Histogram checkpoint_durations_us() const = 0;
  // The last one, if this run has made one.
  [[nodiscard]] virtual std::optional<StoredCheckpoint> last_checkpoint() const = 0;
};

// Who is at the other end of an authenticated link.
struct PeerIdentity {
  ServerId server;
  InstanceId instance{};  // of its data directory
  uint32_t feature_level = 0;
};

// Called by the peer mesh. At most one link per member is open at any time.
class PeerHandler {
 public:
  virtual ~PeerHandler() = default;
  virtual void peer_connected(LinkId link, const PeerIdentity& peer) = 0;
  // A serialised peer::Message; the bytes are gone after the call. False: it makes no sense, the
  // link is to be closed.
  virtual bool peer_frame(LinkId link, std::string_view bytes) = 0;
  // Part of a frame has arrived. Returns true if that counts as a sign of life.
  virtual bool peer_partial_frame(LinkId) { return false; }
  // Exactly once per connected link, whoever closed it.
  virtual void peer_disconnected(LinkId link) = 0;
  // For monitoring only.
  virtual void note_failure(const Failure&) {}
  // Whether this is the data directory that votes for that server.
  [[nodiscard]] virtual bool has_admitted(ServerId server, const InstanceId& instance) const = 0;
};

// The links to the other members, as the loop uses them. They are kept up without being asked.
class PeerNet {
 public:
  virtual ~PeerNet() = default;
  // Queued and written in this order; a link whose queue is full is closed.
  virtual void send(LinkId link, std::string_view message) = 0;
  virtual void close(LinkId link, std::string_view reason) = 0;
  // Closes the link, and keeps the kind of the reason for the member's status.
  virtual void refuse(LinkId link, std::string_view reason, LinkFault) { close(link, reason); }
  // Queued and not yet with the kernel.
  [[nodiscard]] virtual size_t queued_bytes(LinkId link) const = 0;
  // Writes what was sent, without waiting for the end of the turn.
  virtual void flush() {}
  // Of the network alone, without queues. 0: unknown.
  [[nodiscard]] virtual int64_t round_trip_us(LinkId) const { return 0; }
};

// Sends and receives whole trees. Disk work happens on another thread; results come back through
// the functions of EventLoop named here.
class SnapshotStore {
 public:
  virtual ~SnapshotStore() = default;
  // Streams the stored tree to this peer by PeerNet::send; then EventLoop::snapshot_sent.
  virtual void send(LinkId link) = 0;
  // Takes SnapshotBegin, -Chunk and -End from a peer and calls EventLoop::snapshot_received when
  // the tree is complete and checked; and SnapshotProgress from a peer that receives a tree. False:
  // the stream is broken, the link is to be closed.
  virtual bool receive(LinkId link, const peer::Message& part) = 0;
  // The link is gone: ends its transfers and removes an unfinished tree.
  virtual void cancel(LinkId link) = 0;
  // Returns the approximate size of a tree that recently did not fit on the disk, or else 0.
  [[nodiscard]] virtual uint64_t rejected_bytes() const { return 0; }
};

}  // namespace topod::loop
