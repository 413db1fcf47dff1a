// What etcd's clients were promised, compared with the entries that were committed: each write
// happens once and where its answer says, a read shows its revision and nothing older than what
// anybody was answered before, a watch misses no deletion and no last value, one with `prev_kv`
// misses nothing, and a lease ends no sooner than it should and with just its keys. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proto/entry.pb.h"
#include "proto/etcd.pb.h"
#include "server/state/evaluate.h"
#include "tests/sim/witness.h"
#include "tests/sim/world.h"

namespace topod::sim {

// Of the keys that are written and watched.
inline constexpr std::string_view kEtcdDirectory = "/etcd/";

class EtcdOracle {
 public:
  EtcdOracle(World& world, const Witness& witness) : world_(world), witness_(witness) {}

  // An entry was committed, and had these effects on a state.
  void committed(Zxid zxid, const entry::Entry& entry, const state::Effects& effects);

  // A write was answered with this revision; all writes differ. `floor`: the greatest revision that
  // had been answered when it was asked for.
  void answered(std::string_view body, Zxid revision, Zxid floor);
  void read(const std::string& key, const etcd::RangeResponse& response, Zxid floor);
  // A watch of the keys that begin so, which has been told everything up to `told`, hears this
  // next.
  void heard(const std::string& prefix, Zxid told, const etcd::WatchResponse& response);
  // The same for a watch with `prev_kv`.
  void heard_exactly(const std::string& prefix, Zxid told, const etcd::WatchResponse& response);
  // Whether it has been told everything that has happened.
  [[nodiscard]] bool knows_all(const std::string& prefix, Zxid told) const;
  // The answer to a renewal that was sent at this time.
  void renewed(int64_t lease, int64_t sent_us, int64_t ttl_seconds);

  [[nodiscard]] Zxid floor() const { return floor_; }
  [[nodiscard]] uint64_t checked() const { return checked_; }

 private:
  struct Change {
    Zxid zxid;
    std::string key;
    bool is_deletion = false;
    Zxid previous = {};  // of the value before; 0: there was none
    bool operator==(const Change& other) const {
      return zxid == other.zxid && key == other.key && is_deletion == other.is_deletion;
    }
  };

  void note_changes(Zxid zxid, const state::Effects& effects);
  [[nodiscard]] std::vector<Change> changes_after(const std::string& prefix, Zxid told) const;

  World& world_;
  const Witness& witness_;
  std::map<std::string, Zxid, std::less<>> writes_;  // by what was asked
  std::map<int64_t, int64_t> alive_until_us_;        // leases
  std::map<int64_t, int64_t> expired_us_;            // leases
  std::vector<Change> changes_;
  std::map<std::string, Zxid> revisions_;  // of the keys' values
  std::map<std::string, int64_t> leases_;  // of the keys, as they were put last
  Zxid listed_after_{INT64_MAX};           // deletions are listed from here on
  Zxid floor_;
  uint64_t checked_ = 0;
};

}  // namespace topod::sim
