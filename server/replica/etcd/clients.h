// Serves the etcd clients of this server. This class admits each request, and dispatches it to
// `EtcdReads`, `EtcdWrites` or `EtcdWatches`. It answers requests about the server itself.
//
// In each turn, the event loop passes in the requests. The replica then calls `applied` for each
// committed entry, `ask_leader`, `answer_reads` and `collect`, in this order. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/address.h"
#include "proto/base/error.h"
#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/replica/etcd/call_table.h"
#include "server/replica/etcd/heartbeats.h"
#include "server/replica/etcd/proxies.h"
#include "server/replica/etcd/reads.h"
#include "server/replica/etcd/revoked_leases.h"
#include "server/replica/etcd/watches.h"
#include "server/replica/etcd/writes.h"

namespace topod::replica {

class EtcdClients {
 public:
  explicit EtcdClients(const EtcdParts& parts);

  // ---- inputs from the network ---------------------------------------------------------------
  // A client has connected. `url` is the address at which it has reached this server.
  void opened(ConnectionId id, std::string_view address, uint16_t port, std::string url);
  // Adds the identities that the client has proved before its first call.
  void proved(ConnectionId id, std::vector<state::AuthId> ids);
  // The connection comes from `topoctl proxy`, which its client has reached at this address.
  void proxied(ConnectionId id, const HostPort& proxy);
  // A request has arrived. `bytes` need only live until this function returns.
  void message(const EtcdStream& stream, EtcdMethod method, std::string_view bytes, Moment now);
  // Opens a call that succeeds once every write that was acknowledged before it is applied here.
  // Its connection need not be open, so a backup does not start the history.
  void sync_for_backup(const EtcdStream& stream);
  // The client will send no more requests on this stream, and waits for the final status.
  void ended(const EtcdStream& stream) { calls_.ended(stream); }
  // The client no longer waits for this call.
  void cancelled(const EtcdStream& stream) { calls_.cancel(stream); }
  // The client is slow to read this stream, so its watches wait until `drained`.
  void congested(const EtcdStream& stream) { watches_.congested(stream); }
  // All responses of this stream have been written, so it can take more.
  void drained(const EtcdStream& stream);
  // The loop has carried out a Defragment call.
  void defragmented(const EtcdStream& stream, const Result<>& done);
  // The reads of a full connection wait until its client has taken the earlier responses.
  void set_full(ConnectionId id, bool is_full) { reads_.set_full(id, is_full); }
  // The connection is gone, and so are its calls. Its leases live on.
  void closed(ConnectionId id);

  // ---- inputs from the replica ---------------------------------------------------------------
  // Returns whether the history needs the old values of the next entry. Once any member has had an
  // etcd client, all members keep a history, because that client may move to them.
  [[nodiscard]] bool prepare_history() {
    if (!keeps_history_ && parts_.state.deletions != NodeId{}) begin_history();
    return keeps_history_;
  }
  // An entry of the WAL has been replayed at startup.
  void replayed(const state::Effects& effects) {
    if (keeps_history_) watches_.applied(effects);
  }
  // Renews the budgets for long requests.
  void begin_turn(Moment now) {
    now_ = now;
    reads_.begin_turn();
    writes_.begin_turn();
  }
  // A committed entry has been evaluated.
  void applied(const entry::Entry& entry, const state::Effects& effects, Moment now);
  // A snapshot has replaced the state.
  void state_replaced();
  // The server has a leader again, so outstanding confirmations are requested again.
  void resume();
  // Asks the leader to confirm the reads that have arrived in this turn.
  void ask_leader();
  // Takes the remaining times and the renewals of leases from the leader's reply.
  void take_lease_status(const peer::SyncReply& reply, Moment now) {
    reads_.take_lease_status(reply, now);
    revoked_.take_lease_status(reply);
  }
  // Releases the reads of this confirmation. Returns false for the number of a ZooKeeper client.
  bool synced(uint64_t number) { return reads_.synced(number); }
  // Does about one turn's work on confirmed reads, watch events and the size checks of writes.
  void answer_reads();
  // Handles timeouts. `leaderless_ms` is the time at which this server lost its leader.
  void tick(Moment now, std::optional<int64_t> leaderless_ms);
  // Begins to revoke the leases of a revoked client.
  void revoke_leases_of(const RevokedClient& revoked);
  // Ends all calls with an error. Their writes may still be applied.
  void end_all(const etcd::Refusal& why, bool with_watches = true);
  // This server is about to stop, and its watchers will resume at another member.
  void prepare_stop() { watches_.prepare_stop(); }
  // The replica calls this after its ReplicaLimits have changed.
  void limits_changed() { watches_.limits_changed(); }

  // ---- outputs -------------------------------------------------------------------------------
  // Moves the responses of this turn into `answers`.
  void collect(std::vector<EtcdAnswer>& answers);
  // Moves the Defragment calls of this turn into `calls`.
  void collect_defragmentations(std::vector<EtcdStream>& calls) {
    calls.insert(calls.end(), defragmentations_.begin(), defragmentations_.end());
    defragmentations_.clear();
  }
  // Returns the writes that were refused since the last call, if the server has an audit log.
  [[nodiscard]] std::vector<AuditEvent> take_refusals() { return calls_.take_refusals(); }
  // Whether `answer_reads` has work left for the next turn.
  [[nodiscard]] bool has_more_reads() const {
    return has_more_reads_ || writes_.has_unchecked() || watches_.has_work();
  }
  // Whether a client still waits for this write.
  [[nodiscard]] bool waits_for(Forwarding::Ticket write) const { return writes_.waits_for(write); }

  // ---- back-pressure: writes that have been received and not answered ------------------------
  [[nodiscard]] size_t outstanding() const { return writes_.outstanding(); }
  [[nodiscard]] size_t outstanding_bytes() const { return writes_.outstanding_bytes(); }

  // ---- monitoring ----------------------------------------------------------------------------
  [[nodiscard]] const Connection* find(ConnectionId id) const {
    return calls_.connections.find(id);
  }
  [[nodiscard]] const std::map<ConnectionId, Connection*>& by_id() const {
    return calls_.connections.by_id();
  }
  [[nodiscard]] size_t calls() const { return calls_.all().size(); }
  // Returns the latencies of all writes since startup, from their arrival to their response.
  [[nodiscard]] const Histogram& writes_us() const { return writes_.latencies_us(); }
  // Returns the heaviest read-only transaction since the last call.
  [[nodiscard]] HeaviestEntry take_heaviest_txn() { return reads_.take_heaviest_txn(); }
  [[nodiscard]] bool keeps_history() const { return keeps_history_; }
  [[nodiscard]] const ProxyProbes& proxies() const { return proxies_; }
  // Tells the proxies to send no further requests, because this member is about to stop.
  void announce_stop();
  // Returns whether a proxy still follows this member's heartbeats.
  [[nodiscard]] bool has_proxies() const { return heartbeats_.has_subscribers(); }
  [[nodiscard]] const EtcdWatches& watches() const { return watches_; }
  [[nodiscard]] const std::map<SessionId, LeaseRenewal>& renewals() const {
    return reads_.renewals();
  }
  [[nodiscard]] const std::map<ConnectionId, uint64_t>& kept_leases() const {
    return reads_.kept_leases();
  }

 private:
  // A request that has arrived before the ensemble can serve it.
  struct Held {
    EtcdStream stream;
    EtcdMethod method = EtcdMethod::kRange;
    std::string message;
  };
  // A MoveLeader call that waits for the successor to lead.
  struct Move {
    ServerId successor;
    int64_t deadline_ms = 0;
  };

  void dispatch(const EtcdStream& stream, EtcdMethod method, std::string_view bytes);
  void release(const EtcdStream& stream, const EtcdCall& call);
  [[nodiscard]] bool has_quorum() const;
  [[nodiscard]] bool must_hold() const;
  [[nodiscard]] bool must_hold_watches() const;
  void release_held();
  void begin_history();
  void ask_for_deletions();
  void move_leader(const EtcdStream& stream, uint64_t target);
  void answer_moves();

  const EtcdParts parts_;
  Moment now_;
  EtcdAnswers answers_{parts_.config, parts_.state, parts_.zab};
  EtcdCallTable calls_;
  EtcdWatches watches_{parts_.config, parts_.state, calls_.connections, answers_};
  EtcdReads reads_{parts_, calls_, answers_, watches_, now_};
  EtcdWrites writes_{parts_, calls_, answers_, reads_, watches_, now_};
  RevokedLeases revoked_{parts_};
  ProxyProbes proxies_;
  ProxyHeartbeats heartbeats_{parts_.config, parts_.state, answers_};
  std::vector<Held> held_;
  std::map<EtcdStream, Move> moves_;
  std::vector<EtcdStream> defragmentations_;
  bool has_more_reads_ = false;
  bool is_active_ = false;  // a client has connected, if only to probe this server
  bool keeps_history_ = false;
  // When to check next that the ensemble lists deleted keys. Unset until a client needs that list.
  std::optional<int64_t> deletions_due_ms_;
  std::optional<int64_t> deletions_awaited_ms_;  // until when reads wait for the list of deletions
  int64_t ended_ms_ = 0;                         // when watches were last ended in an outage
};

}  // namespace topod::replica
