// The writes of etcd clients. A request is validated, its keys are counted, and it is forwarded to
// the leader. Its response is sent when its entry is applied, even after a change of leader. Pure;
// one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/histogram.h"
#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "server/replica/etcd/call_table.h"
#include "server/replica/etcd/locks.h"
#include "server/replica/etcd/long_jobs.h"
#include "server/replica/etcd/reads.h"
#include "server/replica/memory_reserve.h"
#include "server/state/etcd/requests.h"
#include "server/state/etcd/size_check.h"
#include "server/state/evaluate.h"

namespace topod::replica {

class EtcdWrites {
 public:
  EtcdWrites(const EtcdParts& parts, EtcdCallTable& calls, EtcdAnswers& answers, EtcdReads& reads,
             EtcdWatches& watches, const Moment& now)
      : parts_(parts),
        calls_(calls),
        answers_(answers),
        reads_(reads),
        watches_(watches),
        now_(now) {}

  // ---- requests, each named after its method -------------------------------------------------
  void put(const EtcdStream& stream, std::string_view bytes);
  void delete_range(const EtcdStream& stream, std::string_view bytes);
  // A read-only transaction goes to `EtcdReads` once its keys are counted.
  void txn(const EtcdStream& stream, std::string_view bytes);
  void grant(const EtcdStream& stream, std::string_view bytes);
  void revoke(const EtcdStream& stream, std::string_view bytes);
  void lock(const EtcdStream& stream, std::string_view bytes);
  void campaign(const EtcdStream& stream, std::string_view bytes);
  void proclaim(const EtcdStream& stream, std::string_view bytes);
  void resign(const EtcdStream& stream, std::string_view bytes);

  // ---- progress ------------------------------------------------------------------------------
  void begin_turn() { has_checked_ = false; }
  // Counts more keys of one large request, once in each turn. Returns false if there is none.
  [[nodiscard]] bool resume_check();
  // Answers the write of this entry, and the locks that the entry has decided.
  void applied(const entry::Entry& entry, const state::Effects& effects);
  void release(const EtcdStream& stream, const EtcdCall& call);
  void closed(ConnectionId id);
  // Ends the forwarded writes with a timeout, because they may still be applied. Drops the requests
  // that are being counted; the caller ends their calls.
  void clear();
  // Writes are refused while the server has had no leader for longer than failoverHoldMs.
  void set_hold_over(bool is_over) { is_hold_over_ = is_over; }
  [[nodiscard]] bool is_hold_over() const { return is_hold_over_; }

  // Returns the reason why every write, or every write that frees no space, is refused now.
  [[nodiscard]] std::optional<etcd::Refusal> why_not_write(bool makes_space) const;
  // Whether a client still waits for this write.
  [[nodiscard]] bool waits_for(Forwarding::Ticket write) const { return writes_.contains(write); }
  [[nodiscard]] bool has_unchecked() const { return !unchecked_.empty(); }
  [[nodiscard]] size_t outstanding() const { return writes_.size() + unchecked_.size(); }
  [[nodiscard]] size_t outstanding_bytes() const { return write_bytes_ + unchecked_bytes_; }
  [[nodiscard]] const Histogram& latencies_us() const { return writes_us_; }

 private:
  // What a write needs besides the bytes of its request.
  struct Needs {
    bool makes_space = false;
    size_t deep_bytes = 0;  // see `deep_key_bytes`
    uint64_t work = 0;      // in small writes
  };
  // A delete range or transaction whose keys are being counted.
  struct Unchecked {
    EtcdStream stream;
    state::EtcdSizeCheck check;
    state::EtcdWrite op;
    bool is_read_only = false;
    Needs needs;
    std::string message = {};
  };
  struct Write {
    EtcdStream stream;
    size_t bytes = 0;
    int64_t arrived_us = 0;
  };

  void put_if_sound(const EtcdStream& stream, state::EtcdWrite op, const etcd::PutRequest& request,
                    std::string_view bytes);
  template <class Request>
  void write_as_leader(const EtcdStream& stream, std::string_view bytes);
  // Passes the request on once its size is known to be within the limits.
  void check_size(Unchecked request, std::string_view bytes);
  // Returns true if the request has been refused or passed on.
  [[nodiscard]] bool step_check(Unchecked& request, std::string_view bytes, size_t work_bytes);
  [[nodiscard]] bool has_memory_for(const Connection& connection, state::EtcdWrite op,
                                    std::string_view bytes, size_t deep_bytes) const;
  void write(const EtcdStream& stream, state::EtcdWrite op, std::string_view bytes,
             const Needs& needs);
  void answer_write(const entry::Entry& entry, const state::Effects& effects);
  void answer_as_leader(const EtcdStream& stream, EtcdMethod method, const std::string& txn);
  void answer_locks();
  void forget_write(Forwarding::Ticket ticket);
  void forget_unchecked(const Unchecked& request);
  // Subtracts one outstanding request from the counters of its connection.
  void uncount(ConnectionId id, size_t bytes);

  const EtcdParts parts_;
  EtcdCallTable& calls_;
  EtcdAnswers& answers_;
  EtcdReads& reads_;
  EtcdWatches& watches_;
  const Moment& now_;
  EtcdLocks locks_{parts_.state, parts_.forwarding};
  MemoryReserve reserve_{parts_.config};
  LongJobs<Unchecked> unchecked_;
  bool has_checked_ = false;  // in this turn
  size_t unchecked_bytes_ = 0;
  std::map<Forwarding::Ticket, Write> writes_;
  size_t write_bytes_ = 0;  // includes `deep_key_bytes`
  Histogram writes_us_;
  bool is_hold_over_ = false;
  uint64_t confined_grants_ = 0;  // makes the ids of their leases differ
  entry::Entry entry_;            // reused to keep its memory
};

}  // namespace topod::replica
