// Decides which ensemble a server belongs to: it bootstraps a new one, joins an existing one, or
// learns that its own was replaced. It writes the FOUNDING records. Pure; one thread.
//
// To bootstrap, the voter with the lowest id picks the ensemble's id. Each voter logs that id (a
// FOUNDING record without instances: it does not vote yet) and sends it to the others. A voter that
// has received it from all others logs FOUNDING again with the instances of all, and votes once
// that is durable. A server that hears from one that already votes does the same, and votes if that
// server names its data directory. All founders must start with the same data: none, or the same
// restored backup. The founders of one takeover from ZooKeeper are the exception: their zxids may
// differ, and are in ZooKeeper's order, so the election chooses a state with all committed writes.
//
// A directory that replaces lost data takes no part, because otherwise several of them could
// bootstrap an empty ensemble in place of theirs. Neither does an empty directory that a member of
// some ensemble connects to, and it waits for such a connection before it says anything.
//
// After a forced recovery, the new ensemble names the one that it replaces. A member of the old one
// that learns this stops serving, and tells the others.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "proto/link_fault.h"
#include "proto/peer.pb.h"
#include "server/zab/config.h"
#include "server/zab/journal.h"
#include "server/zab/membership.h"

namespace topod::zab {

class Bootstrap {
 public:
  Bootstrap(const Config& config, Journal& journal, Membership& membership)
      : config_(config), journal_(journal), membership_(membership) {}

  // Continues from the FOUNDING record in the journal. A single server that no peer can reach
  // bootstraps its ensemble at once.
  void start();
  // Bootstraps an ensemble if no peer has connected for a while.
  void tick(int64_t now_ms);
  // Log records up to this one are on disk.
  void durable(uint64_t record);
  // Call after `Membership::set_applied_membership`, with its result.
  void on_membership_applied(bool has_changed);

  // The status for a peer: send it on a new link, and whenever `take_status_changed` is true.
  [[nodiscard]] peer::Founded status_message() const;
  [[nodiscard]] bool take_status_changed();
  struct Objection {
    std::string_view reason;
    LinkFault fault = LinkFault::kRefused;
  };
  // Returns why the peer's link must be closed, if it must.
  [[nodiscard]] std::optional<Objection> on_peer_status(ServerId peer,
                                                        const peer::Founded& peer_status);
  void peer_gone(ServerId peer) { peer_statuses_.erase(peer); }

  // Both servers belong to one ensemble permanently. Only then may this server follow the peer.
  [[nodiscard]] bool shares_ensemble(ServerId peer) const;
  // A member of some ensemble has connected to this server, which belongs to none. This server now
  // waits for the voters of that ensemble.
  [[nodiscard]] bool is_missed() const { return is_missed_ && !membership_.has_founders(); }
  // This server has lost its data and has not yet met an ensemble that has them.
  [[nodiscard]] bool seeks_lost_data() const {
    return config_.only_joins && membership_.ensemble() == EnsembleId{};
  }
  // This server has always run alone, and its file now names other voters. It waits until it knows
  // that none of them has data of its own, because each would serve a different tree.
  [[nodiscard]] bool awaits_answers() const { return awaits_answers_; }
  // This server's ensemble has replaced that one.
  [[nodiscard]] bool succeeds(EnsembleId other) const;
  [[nodiscard]] bool is_successor() const { return founding().succeeds_size() > 0; }
  // Another ensemble has replaced this server's. This server never serves again.
  [[nodiscard]] bool is_given_up() const { return is_given_up_; }

  // The server lines that the linked peers have applied, and a counter of their changes.
  [[nodiscard]] std::vector<std::string_view> peer_lines() const;
  [[nodiscard]] uint64_t peer_line_changes() const { return peer_line_changes_; }

 private:
  [[nodiscard]] const entry::Founding& founding() const { return journal_.promises().founding; }
  [[nodiscard]] const std::vector<Voter>& voters() const { return membership_.voters(); }
  void update_own_vote();
  void found(entry::Founding founding);
  void log_founding(uint64_t ensemble, bool with_instances);
  void log_voters();
  void found_if_due();
  [[nodiscard]] bool may_found() const;
  [[nodiscard]] bool is_blank() const;
  [[nodiscard]] bool has_history() const {
    return journal_.promises().current_epoch > Epoch(0) || membership_.has_changes();
  }
  [[nodiscard]] bool may_be_called() const;
  [[nodiscard]] bool would_found_too(ServerId peer) const;
  [[nodiscard]] bool begins_like_this(const peer::Founded& peer_status) const;
  [[nodiscard]] bool has_rival(const peer::Founded& peer_status) const;
  [[nodiscard]] bool may_join(ServerId peer, const peer::Founded& peer_status) const;
  void adopt(const peer::Founded& peer_status);
  void look_at_answers();
  void give_up();

  const Config& config_;
  Journal& journal_;
  Membership& membership_;
  std::map<ServerId, peer::Founded> peer_statuses_;  // of linked peers
  uint64_t peer_line_changes_ = 0;
  uint64_t founding_record_ = 0;  // of this run
  bool founding_durable_ = true;
  int64_t waited_ms_ = 0;                                    // for a peer to connect
  int64_t ticked_ms_ = std::numeric_limits<int64_t>::max();  // no tick yet
  bool is_missed_ = false;
  bool status_changed_ = false;
  bool has_new_voters_ = false;  // FOUNDING may name other voters
  bool awaits_answers_ = false;
  bool is_given_up_ = false;
};

}  // namespace topod::zab
