// What stands on every member's disk, kept beside the members record by record, and what it has to
// suffice for. The promises of the broadcast are about disks: that a transaction is committed means
// that a quorum has it there, under the epoch that commits it. So a promise that is made too early
// is seen when it is made, and not only in the rare world in which the wrong machines stop at the
// wrong moment. A disk that is lost stays here as it was: what it had promised was promised.
//
// Oracles: no start forgets or invents what was durable; nothing that is committed is ever cut from
// a log; a quorum stands behind each epoch that is
// promised, and has each that is established together with all that was committed before;
// committed-log durability. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "server/replica/output.h"
#include "tests/sim/configurations.h"
#include "tests/sim/world.h"

namespace topod::sim {

class DurableLogs {
 public:
  DurableLogs(World& world, const Configurations& configurations)
      : world_(world), configurations_(configurations) {}

  // ---- a member's log ------------------------------------------------------------------------
  // On its way to the disk. `leader`: whom the member follows, itself perhaps.
  void appended(ServerId member, const zab::Append& record, ServerId leader);
  // So many records of this run are on the disk.
  void durable(ServerId member, uint64_t records);
  struct Found {
    Epoch accepted;
    Epoch current;
    Zxid tree;                // everything up to here is in it
    std::vector<Zxid> zxids;  // of the transactions above
  };
  // This data directory has these epochs, and a tree at this zxid, from elsewhere.
  void comes_with(const InstanceId& directory, Epoch accepted, Epoch current, Zxid tree = {}) {
    logs_[directory].tree = tree;
    logs_[directory].accepted = accepted;
    logs_[directory].current = current;
  }
  // This machine has a copy of the directory. Others cannot tell the two apart, so a quorum may
  // count on either.
  void copied(const InstanceId& directory, ServerId machine) {
    copies_[machine] = {directory, logs_.at(directory)};
  }
  // From this data directory. What was on its way may be there or not; nothing else may differ.
  void started(ServerId member, const InstanceId& directory, Found found);

  // ---- what they have to suffice for ---------------------------------------------------------
  // A leader goes on from discovery.
  void promised(ServerId leader, Epoch epoch);
  // `last`: the last transaction that anybody has applied.
  void established(ServerId leader, Epoch epoch, Zxid last);
  // A quorum of these voters has it on disk that they are confirmed.
  [[nodiscard]] bool is_confirmed(const Configuration& configuration) const;
  // This data directory has the history of the leader of this epoch on its disk.
  [[nodiscard]] bool is_synchronised(const InstanceId& directory, Epoch epoch) const {
    const auto log = logs_.find(directory);
    return log != logs_.end() && log->second.current >= epoch;
  }
  // This server's log holds it, or may after a restart.
  [[nodiscard]] bool stands_in_log_of(ServerId server, Zxid zxid) const;
  // Nobody has applied it before. `followed`: of the leader that it is up to date with; 0: none.
  void committed(ServerId member, Epoch followed, Zxid zxid);

 private:
  struct Record {
    LogRecordKind kind = LogRecordKind::kTransaction;
    Zxid zxid;
    uint64_t number = 0;
    ServerId leader;
  };
  struct Log {
    Epoch accepted;
    Epoch current;
    std::map<Epoch, ServerId> promises;  // to whom
    Zxid tree;
    std::vector<Zxid> zxids;
    // A received tree and what follows it, until its epoch is there.
    bool is_installing = false;
    Zxid received_tree;
    std::vector<Zxid> received;
    std::deque<Record> on_the_way;
    uint64_t durable = 0;  // of this run's records

    void apply(const Record& record);
    [[nodiscard]] Zxid last() const { return zxids.empty() ? tree : zxids.back(); }
    [[nodiscard]] bool holds(Zxid zxid) const;
    [[nodiscard]] bool is_as(const Found& found) const;
    [[nodiscard]] std::string describe() const;
  };

  template <class Suffices>
  [[nodiscard]] bool quorum(const Configuration& configuration, const Suffices& suffices) const {
    return configuration.quorum.reached([&](ServerId server) {
      const auto directory = configuration.directories.find(server);
      if (directory == configuration.directories.end()) return false;
      const auto log = logs_.find(directory->second);
      if (log != logs_.end() && suffices(log->second)) return true;
      return std::ranges::any_of(copies_, [&](const auto& copy) {
        return copy.second.first == directory->second && suffices(copy.second.second);
      });
    });
  }
  void check_truncation(ServerId member, const Log& log, Zxid to);
  void broken(const char* oracle, ServerId member, const std::string& what);

  World& world_;
  const Configurations& configurations_;
  std::map<InstanceId, Log> logs_;                         // by their data directories
  std::map<ServerId, Log*> in_use_;                        // of these
  std::map<ServerId, std::pair<InstanceId, Log>> copies_;  // by their machines
  Epoch newest_;                                           // established
  std::vector<Zxid> committed_;
};

}  // namespace topod::sim
