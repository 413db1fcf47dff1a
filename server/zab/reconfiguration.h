// What a leader does about the members of its ensemble while it serves: it admits data directories,
// raises the feature level, completes the configurations that clients ask for, and confirms each
// change. Every leadership has its own object. Pure; one thread; times are monotonic, in
// milliseconds.
//
// From feature level 2 on, there is one change at a time. Once it is applied, the leader appends
// CONFIRM; the change is over when that is applied, too. Then a quorum of the new members know that
// it is committed, and whoever has left may be destroyed. A leadership begins with CONFIRM as well:
// the last leader may have died before it could append its own.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/codes.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/zab/learner.h"
#include "server/zab/parts.h"

namespace topod::zab {

// Why a leader ends its leadership that a change has made leave.
inline constexpr std::string_view kVotesNoMore = "this server votes no more";

class Reconfiguration {
 public:
  // `committed`: the leader's, as it rises.
  Reconfiguration(const Parts& parts, const Learners& learners, const Zxid& committed,
                  int64_t now_ms)
      : parts_(parts),
        learners_(learners),
        committed_(committed),
        now_ms_(now_ms),
        began_ms_(now_ms) {}

  // Notes who is here.
  void tick(int64_t now_ms);
  // The log up to here comes from earlier reigns: it may hold changes that nobody has confirmed.
  void established(Zxid initial_end) { change_ = initial_end; }
  void proposed(const entry::Entry& entry, Zxid zxid);

  // No change is under way. From when a quorum has the last CONFIRM: its client may have the answer
  // before this server's own disk has flushed it, and may go on with the next change.
  [[nodiscard]] bool is_settled() const;
  // CONFIRM, if it is due.
  [[nodiscard]] std::optional<entry::Entry> confirmation() const;
  // Members are part of the state from now on, and nobody has told the state who they are.
  [[nodiscard]] bool needs_first() const;
  // What the files say of a configured member; if it is linked, its own.
  [[nodiscard]] const std::string& lines_of(const PeerConfig& member) const;
  // A voter or guest that is linked, and has all data.
  [[nodiscard]] bool is_in_sync(ServerId server) const {
    return directory_in_sync(server).has_value();
  }
  // Entries that the members call for.
  void add_due(std::vector<entry::Entry>& due) const;
  // Names the data directories of the voters: of each that is in sync, the one from which it is
  // linked; of another, the one that votes already. An error: not now.
  [[nodiscard]] ErrorCode complete(entry::Configuration& configuration);
  // Why this server must lead no more; empty: no reason. It has led the change that made it leave,
  // or a guest that is to vote waits for the next epoch.
  [[nodiscard]] std::string why_end() const;

 private:
  [[nodiscard]] bool is_replicated() const;
  // Of a server that is in sync: from where it is linked.
  [[nodiscard]] std::optional<InstanceId> directory_in_sync(ServerId server) const;
  // Those who are in sync are a quorum of these voters.
  [[nodiscard]] bool has_quorum_of(const std::vector<Voter>& voters) const;
  [[nodiscard]] bool has_gone(ServerId server) const;
  [[nodiscard]] uint32_t supported_level() const;
  [[nodiscard]] const Learner* find_unadmitted() const;

  Parts parts_;
  const Learners& learners_;
  const Zxid& committed_;
  int64_t now_ms_;
  int64_t began_ms_;
  std::map<ServerId, int64_t> seen_ms_;  // when each of them was linked last
  Zxid change_;                          // to be confirmed
  Zxid confirmation_;                    // the CONFIRM that does it; 0: not appended yet
  uint32_t raised_to_ = 0;           // the feature level that an entry of this leadership raises to
  std::optional<ServerId> waiting_;  // for a later epoch, to become a voter
};

}  // namespace topod::zab
