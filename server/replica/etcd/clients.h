// The clients of etcd's API that are connected to this server, and their calls.
//
// A client spreads its calls over all members and expects each to know what any has answered. So a
// read waits until the leader has confirmed what is committed, once for all that wait, unless it
// asks for less. Writes go through the log and are held over a change of leader, as those of
// ZooKeeper's clients. A lease belongs to no connection: the leader alone knows when it ends, so
// each renewal is answered by it. Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/histogram.h"
#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/etcd.pb.h"
#include "proto/ids.h"
#include "server/replica/audit_event.h"
#include "server/replica/config.h"
#include "server/replica/connection_table.h"
#include "server/replica/etcd/answers.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/etcd/cluster.h"
#include "server/replica/etcd/elections.h"
#include "server/replica/etcd/locks.h"
#include "server/replica/etcd/proxies.h"
#include "server/replica/etcd/range.h"
#include "server/replica/etcd/range_streams.h"
#include "server/replica/etcd/watches.h"
#include "server/replica/forwarding.h"
#include "server/replica/heaviest_entry.h"
#include "server/replica/leader_moves.h"
#include "server/replica/memory_reserve.h"
#include "server/replica/session_tracker.h"
#include "server/replica/syncs.h"
#include "server/state/etcd/read.h"
#include "server/state/etcd/requests.h"
#include "server/state/etcd/size_check.h"
#include "server/state/evaluate.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

class EtcdClients {
 public:
  struct Parts {
    const ReplicaConfig& config;
    const state::State& state;
    const zab::Zab& zab;
    SessionTracker& tracker;
    Forwarding& forwarding;
    Syncs& syncs;
    LeaderMoves& leader_moves;
  };
  explicit EtcdClients(const Parts& parts);

  // ---- inputs --------------------------------------------------------------------------------
  // `url`: where the client has reached this server.
  void opened(ConnectionId id, std::string_view address, uint16_t port, std::string url);
  // Identities that the client has proved before its first call.
  void proved(ConnectionId id, std::vector<state::AuthId> ids);
  // The connection comes from `topoctl proxy`, which its client has reached at this address.
  void proxied(ConnectionId id, const HostPort& proxy) {
    endpoints_[id] = {"http://" + to_string(proxy), true};
  }
  // `bytes` need only live during the call.
  void message(const EtcdStream& stream, EtcdMethod method, std::string_view bytes, Moment now);
  // The call ends with success once every write that was acknowledged before it is applied here, or
  // with Unavailable. Its connection need not be open, so a backup does not start the history.
  void sync_for_backup(const EtcdStream& stream);
  // The client will send no more on this stream, and waits for its end.
  void ended(const EtcdStream& stream);
  // Nobody waits for an answer any more.
  void cancelled(const EtcdStream& stream);
  // All responses of a RangeStream call so far have been written, so the next one is due.
  void drained(const EtcdStream& stream);
  void closed(ConnectionId id);

  // ---- what happens to the replica -----------------------------------------------------------
  // Called before each entry is evaluated. Returns whether the history needs its old values. Once
  // any member has had an etcd client, all keep a history, because that client may come to them.
  [[nodiscard]] bool prepare_history() {
    if (!keeps_history_ && parts_.state.deletions != NodeId{}) begin_history();
    return keeps_history_;
  }
  // An entry of the WAL has been evaluated again at the start.
  void replayed(const state::Effects& effects) {
    if (keeps_history_) watches_.applied(effects);
  }
  void applied(const entry::Entry& entry, const state::Effects& effects, Moment now);
  // There is a leader again, who has heard of nothing that waits.
  void resume();
  // The end of a turn: asks the leader for the reads that have come in it.
  void ask_leader();
  // The leader says how long the leases of this round live.
  void take_lease_status(const peer::SyncReply& reply, Moment now);
  // False: not a number of this class.
  bool synced(uint64_t number);
  // Answers reads that the leader has confirmed, and watches that are behind: about a turn's work.
  void answer_reads();
  // `leaderless_ms`: since when this server does not serve.
  void tick(Moment now, std::optional<int64_t> leaderless_ms);
  // Somebody waits for the write that was given to `Forwarding` under this name.
  [[nodiscard]] bool waits_for(ConnectionId name) const;
  // Ends all calls. What they have asked to write may still happen.
  void end_all(const etcd::Refusal& why, bool with_watches = true);
  // This server is about to stop, and its watchers will resume at another member.
  void prepare_stop() { watches_.prepare_stop(); }
  // The state was replaced by a later one.
  void state_replaced() {
    if (keeps_history_) watches_.begin();
    std::erase_if(renewals_, [&](const auto& one) {
      return parts_.state.sessions.find(one.first) == nullptr;
    });
  }

  void collect(std::vector<EtcdAnswer>& answers);
  // The writes that were refused since the last call, if the server audits.
  [[nodiscard]] std::vector<AuditEvent> take_refusals() { return std::exchange(refusals_, {}); }
  // The client takes no answers, or does so again: its reads wait meanwhile.
  void set_full(ConnectionId id, bool is_full);

  // ---- for the driver's decisions and the administrator ---------------------------------------
  [[nodiscard]] const Connection* find(ConnectionId id) const { return connections_.find(id); }
  [[nodiscard]] const std::map<ConnectionId, Connection*>& by_id() const {
    return connections_.by_id();
  }
  // From the turn that read a write to its answer, since the start.
  [[nodiscard]] const Histogram& writes_us() const { return writes_us_; }
  // Writes that wait for the log, and their bytes, including `deep_key_bytes`.
  [[nodiscard]] size_t outstanding() const { return writes_.size() + unchecked_.size(); }
  [[nodiscard]] size_t outstanding_bytes() const { return write_bytes_ + unchecked_bytes_; }
  [[nodiscard]] size_t outstanding_of(ConnectionId id) const {
    const Connection* const connection = connections_.find(id);
    return connection == nullptr ? 0 : connection->etcd_writes;
  }
  // An upper bound, because requests that await their size check count for every connection.
  [[nodiscard]] size_t outstanding_bytes_of(ConnectionId id) const {
    const Connection* const connection = connections_.find(id);
    return connection == nullptr ? 0 : connection->etcd_write_bytes + unchecked_bytes_;
  }
  [[nodiscard]] size_t calls() const { return calls_.size(); }
  // A read-only txn takes one turn, like an entry. Since the last call.
  [[nodiscard]] HeaviestEntry take_heaviest_txn() { return std::exchange(heaviest_txn_, {}); }
  // `answer_reads` would answer some.
  [[nodiscard]] bool has_more_reads() const {
    return has_more_reads_ || !unchecked_.empty() || watches_.are_behind();
  }
  [[nodiscard]] bool keeps_history() const { return keeps_history_; }
  [[nodiscard]] const ProxyProbes& proxies() const { return proxies_; }
  [[nodiscard]] const EtcdWatches& watches() const { return watches_; }
  // The last grant or renewal of a lease by a client of this server.
  struct Renewal {
    ConnectionId connection;
    int64_t monotonic_ms = 0;
  };
  [[nodiscard]] const std::map<SessionId, Renewal>& renewals() const { return renewals_; }

 private:
  struct Call {
    EtcdMethod method = EtcdMethod::kRange;
    size_t unanswered = 0;   // messages
    bool has_ended = false;  // the client has sent all
    uint64_t write = 0;      // its number, if it is one
  };
  // What the leader must confirm.
  struct Read {
    EtcdStream stream;
    EtcdMethod method = EtcdMethod::kRange;
    std::string message;
    SessionId lease = {};                    // to be renewed, or whose end is asked for
    int64_t left_ms = -1;                    // until that; -1: not known
    std::optional<int64_t> renewed_ms = {};  // when the leader confirmed the renewal
  };
  // A delete range or txn whose keys are being counted.
  struct Unchecked {
    EtcdStream stream;
    state::EtcdSizeCheck check;
    state::EtcdWrite op;
    bool is_read_only = false;
    bool makes_space = false;
    size_t deep_bytes = 0;
    std::string message = {};
  };
  struct Move {
    ServerId successor;
    int64_t deadline_ms = 0;
  };
  struct Write {
    EtcdStream stream;
    size_t bytes = 0;
    int64_t arrived_us = 0;
  };

  // clients.cc
  void begin_history();
  void write(const EtcdStream& stream, state::EtcdWrite op, std::string_view bytes,
             bool makes_space, size_t deep_bytes = 0);
  [[nodiscard]] bool must_hold() const;
  [[nodiscard]] bool must_hold_watches() const;
  [[nodiscard]] std::optional<etcd::Refusal> why_not_write(bool makes_space) const;
  [[nodiscard]] bool has_memory_for(const Connection& connection, state::EtcdWrite op,
                                    std::string_view bytes, size_t deep_bytes) const;
  void answer_write(const entry::Entry& entry, const state::Effects& effects);
  void forget_write(uint64_t number);
  // A request of this connection is no longer outstanding.
  void uncount(ConnectionId id, size_t bytes = 0);
  void release_held();
  void answer_locks();
  void ask_for_deletions();
  void answer_confirmed();
  void release_renewals();
  [[nodiscard]] std::vector<peer::Touch> renew(const std::vector<Read>& reads);
  void ask(uint64_t number, const std::vector<Read>& reads);
  void refuse(const EtcdStream& stream, const etcd::Refusal& why) { end(stream, why.status()); }
  void refuse_and_audit(const EtcdStream& stream, const etcd::Refusal& why, std::string_view bytes);
  void end(const EtcdStream& stream, EtcdStatus status);
  // An answer has been given to one message of the call.
  void answered(const EtcdStream& stream);

  // methods.cc
  void take(const EtcdStream& stream, EtcdMethod method, std::string_view bytes);
  // Asks the leader before it is carried out.
  void wait(const EtcdStream& stream, EtcdMethod method, std::string_view bytes,
            SessionId lease = {});
  void execute(const Read& read);
  // Makes a piece of its answer; a long one goes on in another turn.
  void step(EtcdRange range);
  void resume_one_range();
  // It begins anew later.
  void postpone(const EtcdRange& range);
  void put_if_sound(const EtcdStream& stream, state::EtcdWrite op, const etcd::PutRequest& request,
                    std::string_view bytes);
  void delete_range(const EtcdStream& stream, std::string_view bytes);
  // Carries out the request once its size is known to be within the limits.
  void check_size(Unchecked request, std::string_view bytes);
  // True: the request is refused or on its way.
  [[nodiscard]] bool step_check(Unchecked& request, std::string_view bytes, size_t work_bytes);
  void resume_one_check();
  void range(const EtcdStream& stream, EtcdMethod method, std::string_view bytes);
  void txn(const EtcdStream& stream, std::string_view bytes);
  void grant(const EtcdStream& stream, std::string_view bytes);
  void compact(const EtcdStream& stream, std::string_view bytes, bool is_confirmed);
  void lock(const EtcdStream& stream, std::string_view bytes);
  void campaign(const EtcdStream& stream, std::string_view bytes);
  // Proclaim and Resign.
  template <class Request>
  void write_as_leader(const EtcdStream& stream, std::string_view bytes);
  // Leader and Observe.
  void read_leader(const EtcdStream& stream, EtcdMethod method, std::string_view bytes);
  void answer_leader(const EtcdStream& stream, const state::EtcdBody& range, Zxid revision);
  void answer_as_leader(const EtcdStream& stream, EtcdMethod method, const std::string& txn);
  void answer_observers();
  void keep_alive(const EtcdStream& stream, SessionId lease);
  void show_lease(const Read& read);
  void list_leases(const EtcdStream& stream);
  void list_members(const EtcdStream& stream, bool with_deployment);
  [[nodiscard]] state::EtcdReader reader_of(const EtcdStream& stream) const;
  [[nodiscard]] bool is_restricted(const EtcdStream& stream) const {
    return connections_.find(stream.connection)->is_restricted;
  }
  // Nothing: it has been answered with an error.
  template <class Request>
  [[nodiscard]] std::optional<Request> parse(const EtcdStream& stream, std::string_view bytes);
  template <class Response>
  void answer(const EtcdStream& stream, state::EtcdResult<Response> response);

  // MoveLeader, in clients.cc
  void move_leader(const EtcdStream& stream, uint64_t target);
  void answer_moves();

  Parts parts_;
  ConnectionTable connections_;
  EtcdAnswers answers_;
  EtcdWatches watches_;
  EtcdLocks locks_;
  EtcdRangeStreams range_streams_{parts_.config, parts_.state, answers_};
  EtcdObservers observers_{watches_, answers_};
  MemoryReserve reserve_{parts_.config};
  std::map<EtcdStream, Call> calls_;
  std::map<EtcdStream, Move> moves_;
  std::map<uint64_t, Write> writes_;  // by their forward numbers
  size_t write_bytes_ = 0;
  std::map<SessionId, Renewal> renewals_;
  Histogram writes_us_;
  std::vector<AuditEvent> refusals_;
  std::vector<Read> held_;                       // messages of any method, while `must_hold`
  std::vector<Read> gathered_;                   // in this turn
  std::map<uint64_t, std::vector<Read>> asked_;  // by the number that the leader was given
  std::deque<Read> confirmed_;                   // and not answered yet
  std::deque<EtcdRange> ranges_;                 // with a part of their answers
  std::deque<Read> postponed_;                   // long ranges that found no room in there
  std::deque<Unchecked> unchecked_;
  size_t unchecked_bytes_ = 0;  // of their messages
  std::set<ConnectionId> full_;
  ProxyProbes proxies_;
  std::map<ConnectionId, ClientEndpoint> endpoints_;
  HeaviestEntry heaviest_txn_;
  bool has_more_reads_ = false;
  uint64_t last_number_;
  bool is_active_ = false;  // a client has connected, if only to probe this server
  bool keeps_history_ = false;
  // When to look whether deletions are listed; nothing: no client has needed them yet.
  std::optional<int64_t> deletions_due_ms_;
  std::optional<int64_t> deletions_awaited_ms_;  // the deadline of reads that await that list
  bool is_hopeless_ = false;                     // there has been no leader for too long
  int64_t ended_ms_ = 0;                         // when watches were last ended for that
  Moment now_;
  entry::Entry entry_;
};

}  // namespace topod::replica
