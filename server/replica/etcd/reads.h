// The reads and lease renewals of etcd clients. Pure; one thread.
//
// A client spreads its calls over all members, and expects each member to know what any other has
// answered. A read therefore waits until the leader has confirmed what is committed, unless it is
// serializable. All reads of a turn share one confirmation. Only the leader knows when a lease
// expires, so renewals travel with that confirmation.
//
// Renewals are answered first. Clients take turns with their other reads, and again with those that
// turn out to be long.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/moment.h"
#include "server/fairness/fair_queue.h"
#include "server/replica/etcd/call_table.h"
#include "server/replica/etcd/elections.h"
#include "server/replica/etcd/long_jobs.h"
#include "server/replica/etcd/range.h"
#include "server/replica/etcd/range_cache.h"
#include "server/replica/etcd/range_streams.h"
#include "server/replica/etcd/watches.h"
#include "server/replica/heaviest_entry.h"

namespace topod::replica {

// The last grant or renewal of a lease by a client of this server.
struct LeaseRenewal {
  ConnectionId connection;
  int64_t monotonic_ms = 0;
  LastUser user;
  bool is_keep_alive = false;
};

class EtcdReads {
 public:
  EtcdReads(const EtcdParts& parts, EtcdCallTable& calls, EtcdAnswers& answers,
            EtcdWatches& watches, const Moment& now)
      : parts_(parts), calls_(calls), answers_(answers), watches_(watches), now_(now) {}

  // ---- requests ------------------------------------------------------------------------------
  // Queues a request that is executed after the leader's confirmation.
  void wait(const EtcdStream& stream, EtcdMethod method, std::string_view bytes,
            SessionId lease = {});
  // Serves Range and RangeStream.
  void range(const EtcdStream& stream, EtcdMethod method, std::string_view bytes);
  // Serves a transaction without writes. Every transaction is executed in one piece.
  void read_txn(const EtcdStream& stream, std::string_view bytes, bool is_heavy);
  // Serves Leader and Observe of the Election service.
  void read_leader(const EtcdStream& stream, EtcdMethod method, std::string_view bytes);
  void compact(const EtcdStream& stream, std::string_view bytes, bool is_confirmed);
  void list_members(const EtcdStream& stream, bool with_deployment);

  // ---- flow control and cancellation ---------------------------------------------------------
  // Begins the next page of a RangeStream call.
  void drained(const EtcdStream& stream);
  // The reads of a full connection wait until its client has taken the earlier responses.
  void set_full(ConnectionId id, bool is_full);
  void release(const EtcdStream& stream, const EtcdCall& call);
  void closed(ConnectionId id);
  // Drops all queued reads. The caller ends their calls.
  void clear();

  // ---- changes of the state and of the time --------------------------------------------------
  void applied(const state::Effects& effects);
  void state_replaced();
  void tick();
  void begin_turn();

  // ---- confirmation by the leader ------------------------------------------------------------
  // Asks for the confirmation of the reads that have arrived in this turn.
  void ask_leader();
  // Asks a new leader for all outstanding confirmations.
  void ask_again();
  // Takes the remaining times and the renewals of leases from the leader's reply.
  void take_lease_status(const peer::SyncReply& reply, Moment now);
  // Releases the reads of this confirmation. Returns false for the number of a ZooKeeper client.
  bool synced(uint64_t number);
  [[nodiscard]] bool awaits_leader() const { return !asked_.empty(); }

  // ---- responses -----------------------------------------------------------------------------
  // Executes confirmed reads for about one turn's work. Returns true if more can be executed.
  [[nodiscard]] bool answer_confirmed();
  // Sends new leaders to Observe calls. Returns true if that has queued reads.
  bool answer_observers();

  [[nodiscard]] bool is_range_stream(const EtcdStream& stream) const {
    return range_streams_.contains(stream);
  }
  // Returns the heaviest read-only transaction since the last call.
  [[nodiscard]] HeaviestEntry take_heaviest_txn() { return std::exchange(heaviest_txn_, {}); }
  // Records that this connection has granted or renewed the lease now.
  void note_renewal(SessionId lease, ConnectionId id, bool is_keep_alive);
  [[nodiscard]] const std::map<SessionId, LeaseRenewal>& renewals() const { return renewals_; }
  // Returns how many leases each connection keeps alive. A connection may have closed since.
  [[nodiscard]] const std::map<ConnectionId, uint64_t>& kept_leases() const { return kept_leases_; }

 private:
  struct Read {
    EtcdStream stream;
    EtcdMethod method = EtcdMethod::kRange;
    std::string message;
    SessionId lease = {};                    // the lease to renew or to show
    SessionId asked_lease = {};              // differs from `lease` if the client may not see it
    int64_t left_ms = -1;                    // the lease's remaining time, or -1 if unknown
    std::optional<int64_t> renewed_ms = {};  // when the leader confirmed the renewal
    bool is_heavy = false;                   // only a transaction is known to be so in advance
  };
  // A long range or a heavy transaction.
  struct Job {
    Read read;
    std::optional<EtcdRange> range = {};  // set once the range has begun
  };

  void ask(uint64_t number, const std::vector<Read>& reads);
  [[nodiscard]] std::vector<peer::Touch> renew(const std::vector<Read>& reads);
  void release_renewals();
  void uncount(const LeaseRenewal& renewal);
  void execute_confirmed();
  // Executes a read, or queues it as a job.
  void execute(Read read);
  void execute_txn(const Read& read);
  [[nodiscard]] bool resume_job();
  [[nodiscard]] bool is_resting() const;
  // Begins or continues a range. Returns false if it must continue in a later turn.
  [[nodiscard]] bool step(Job& job, size_t work_bytes);
  // Returns nothing if the range has been answered from the cache, or refused.
  [[nodiscard]] std::optional<EtcdRange> begin_range(const Read& read);
  void answer_range(const EtcdRange& range, state::EtcdBody body);
  void answer_leader(const EtcdStream& stream, const state::EtcdBody& range, Zxid revision);
  void keep_alive(const Read& read);
  void show_lease(const Read& read);
  void list_leases(const EtcdStream& stream);
  [[nodiscard]] state::EtcdReader reader_of(const EtcdStream& stream) const;

  const EtcdParts parts_;
  EtcdCallTable& calls_;
  EtcdAnswers& answers_;
  EtcdWatches& watches_;
  const Moment& now_;
  EtcdRangeStreams range_streams_{parts_.config, parts_.state, answers_};
  EtcdRangeCache cache_{parts_.config, parts_.state};
  EtcdObservers observers_{watches_, answers_};

  // A read passes through these queues in this order, and may skip the last two.
  std::vector<Read> gathered_;                   // arrived in this turn
  std::map<uint64_t, std::vector<Read>> asked_;  // by the number of their confirmation
  std::vector<Read> confirmed_;                  // confirmed in this turn
  fairness::FairQueue<Read> backlog_;            // beyond a turn's budget, or of a full connection
  LongJobs<Job> jobs_;

  bool has_resumed_job_ = false;    // in this turn
  bool has_run_heavy_txn_ = false;  // in this turn
  std::optional<int64_t> rests_since_us_;
  uint64_t last_number_ = kEtcdNumbers;
  std::map<SessionId, LeaseRenewal> renewals_;
  std::map<ConnectionId, uint64_t> kept_leases_;
  HeaviestEntry heaviest_txn_;
};

}  // namespace topod::replica
