// Translates calls of the Election service into transactions, ranges and watches. Campaign is a
// Lock with a value (locks.h). Pure; one thread.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd.pb.h"
#include "proto/etcd_status.h"
#include "proto/ids.h"
#include "server/replica/etcd/answers.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/etcd/watches.h"

namespace topod::replica {

// These transactions succeed only while the leader's key exists.
[[nodiscard]] etcd::TxnRequest txn_of(const etcd::ProclaimRequest& request);
[[nodiscard]] etcd::TxnRequest txn_of(const etcd::ResignRequest& request);
// Reads the oldest key of the election.
[[nodiscard]] etcd::RangeRequest leader_range(const std::string& name);

// Each Observe call reads the leader, watches the election until that key is deleted, and reads
// again.
class EtcdObservers {
 public:
  EtcdObservers(EtcdWatches& watches, EtcdAnswers& answers)
      : watches_(watches), answers_(answers) {}

  // Returns false if the stream has already sent a request.
  [[nodiscard]] bool add(const EtcdStream& stream, const std::string& name);
  void remove(const EtcdStream& stream);
  // Takes the result of `leader_range` at this revision. A refusal must end the call.
  [[nodiscard]] std::optional<etcd::Refusal> take_leader(const EtcdStream& stream,
                                                         const etcd::LeaderResponse& leader,
                                                         Zxid revision);
  // Sends the values that the watches have seen, and returns the reads that are due.
  [[nodiscard]] std::vector<std::pair<EtcdStream, etcd::RangeRequest>> take_events();

 private:
  struct Observer {
    std::string name;
    std::string leader = {};  // empty: there is no candidate
    Zxid sent = {};           // the revision of the leader's value that the client has
    bool is_reading = true;
  };

  EtcdWatches& watches_;
  EtcdAnswers& answers_;
  std::map<EtcdStream, Observer> observers_;
};

}  // namespace topod::replica
