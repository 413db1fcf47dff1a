// Whose vote counts: that of each voter, but only from the one data directory that was admitted for
// it. Also how an ensemble is founded. Pure; one thread.
//
// A blank, wiped or replaced directory must never vote: it has forgotten what it promised
// (ZOOKEEPER-261). So votes, promises and acknowledgements count per instance of a data
// directory. The founders' instances are in the FOUNDING record; later ones are admitted by an
// entry.
//
// The voters are those of the data. A file says who founds an ensemble; from then on FOUNDING tells
// them, until the state has a configuration (from feature level 2 on). Then that one counts, and
// with it those behind it in the log (configurations.h).
//
// Every server votes, promises and acknowledges, whatever it knows of all this. Whether that counts
// is decided by who counts it.
//
// Founding: the lowest-numbered voter picks the ensemble's id. Each voter logs it (a FOUNDING
// record without instances: it does not vote yet) and tells the others. A voter that has heard this
// from all others logs FOUNDING again with the instances of all, and votes once that is durable. So
// does one that hears from a server which votes already; it votes if that server names its
// directory. All must begin with the same data: none, or the same backup restored on each of them.
// A directory that replaces lost data takes no part: were it so everywhere, they would found an
// empty ensemble in the place of theirs. Nor does an empty one that a member of some ensemble
// calls; it waits for such a call before it says anything.
//
// An ensemble that an operator has let go on without a lost majority names the one that it
// succeeds. A member of that one who hears it serves no more, and tells the others.
#pragma once

#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/mutants.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/zab/config.h"
#include "server/zab/configurations.h"
#include "server/zab/journal.h"
#include "server/zab/quorum.h"

namespace topod::zab {

// As the file names them.
[[nodiscard]] std::vector<Voter> voters_of(const Config& config);
// Differs between different voters, weights or groups. Never 0.
[[nodiscard]] uint64_t voters_hash(const std::vector<Voter>& voters);
[[nodiscard]] inline uint64_t voters_hash(const Config& config) {
  return voters_hash(voters_of(config));
}
// In the place of those that it names.
void set_voters(entry::Founding& founding, const std::vector<Voter>& voters);

// What the applied state says about the ensemble.
struct AppliedMembership {
  Zxid applied;
  uint64_t digest = 0;
  uint32_t feature_level = 0;
  // Data directories that were admitted after the founding.
  std::map<ServerId, InstanceId> admitted;
  // Of the replicated configuration, in ascending order; empty: there is none.
  std::vector<PeerConfig> members;
  Zxid version;  // the entry that made it
};

class Membership {
 public:
  Membership(const Config& config, Journal& journal);

  // Continues with what the journal's promises say was founded earlier. A single server that nobody
  // can call founds its ensemble at once.
  void start();
  // Founds an ensemble if nobody calls.
  void tick(int64_t now_ms);

  // ---- founding ------------------------------------------------------------------------------
  // What to tell a peer: now, and again whenever `take_status_changed` says so.
  [[nodiscard]] peer::Founded status_message() const;
  // Takes what a peer has told. Not empty: the reason why its link must be closed.
  [[nodiscard]] std::string on_peer_status(ServerId peer, const peer::Founded& peer_status);
  void peer_gone(ServerId peer) { peer_statuses_.erase(peer); }
  // Both belong to one ensemble for good. Only then may this server follow the other.
  [[nodiscard]] bool shares_ensemble(ServerId peer) const;
  // A member of some ensemble has called this server, which belongs to none: it waits for those who
  // vote there.
  [[nodiscard]] bool is_missed() const { return is_missed_ && !has_founders(); }
  // The log names data directories that founded the ensemble, this one perhaps among them.
  [[nodiscard]] bool has_founders() const;
  // This server has always been alone, and its file names other voters now. It waits until it knows
  // that none of them has data of its own: else each would serve another tree to the same clients.
  [[nodiscard]] bool awaits_answers() const { return awaits_answers_; }
  // This server's ensemble has gone on in the place of that one.
  [[nodiscard]] bool succeeds(EnsembleId other) const;
  [[nodiscard]] bool is_successor() const { return founding().succeeds_size() > 0; }
  // Another ensemble has gone on in the place of this server's. It never serves again.
  [[nodiscard]] bool is_given_up() const { return is_given_up_; }
  // Log records up to this one are on disk.
  void durable(uint64_t record);
  // Whether there is something new to tell since the last call.
  [[nodiscard]] bool take_status_changed();

  // ---- who counts ----------------------------------------------------------------------------
  // None before the ensemble is founded.
  [[nodiscard]] const Quorums& in_force() const { return configurations_.in_force(); }
  // Whether a vote, promise or acknowledgement counts that this server gives from this directory.
  [[nodiscard]] bool counts(ServerId server, const InstanceId& instance) const {
    return in_force().names(server, instance);
  }
  // This server may lead.
  [[nodiscard]] bool may_lead() const {
    return founding_durable_ && !awaits_answers_ && !is_given_up_ &&
           counts(config_.self, config_.instance);
  }
  // This server votes for others. Where members are part of the state every server does: it may
  // not know yet that its vote counts.
  [[nodiscard]] bool takes_part() const {
    const bool all_do = feature_level_ >= kConfigurationLevel && !MUTANT(VotesByState);
    return !is_given_up_ && (all_do || is_voter(config_.self));
  }
  // The state or the log say that others decide without this server.
  [[nodiscard]] bool has_left() const {
    return has_configuration() && !counts(config_.self, config_.instance);
  }
  // It counts for good: the applied state says so.
  [[nodiscard]] bool votes() const;
  // As the state says, else FOUNDING, else the file; each with the data directory that votes for it
  // if that is known.
  [[nodiscard]] const std::vector<Voter>& voters() const { return voters_; }
  [[nodiscard]] bool is_voter(ServerId server) const;
  // Who votes, leads or has which address may have changed since this had another value.
  [[nodiscard]] uint64_t revision() const {
    return configurations_.revision() + peer_line_changes_;
  }
  // Lines that tell addresses: of the configurations in the log that are not applied, and of those
  // that linked peers have applied.
  [[nodiscard]] std::vector<std::string_view> texts() const;
  // All members. Without a configuration: the voters, and the observers of the file.
  [[nodiscard]] const std::vector<PeerConfig>& members() const {
    return has_configuration() ? members_ : listed_;
  }
  // Of the applied state.
  [[nodiscard]] uint32_t feature_level() const { return feature_level_; }
  // The data directory that votes for this server, as the applied state says.
  [[nodiscard]] std::optional<InstanceId> directory_of(ServerId server) const;
  // This server votes from this data directory for good: not only according to the log, whose end
  // may still be lost.
  [[nodiscard]] bool has_admitted(ServerId server, const InstanceId& instance) const {
    return directory_of(server) == instance;
  }
  // The members are those of the state.
  [[nodiscard]] bool has_configuration() const { return !members_.empty(); }
  // The entry that has made them so.
  [[nodiscard]] Zxid version() const { return version_; }
  // No configuration that is in force names this server. Such a guest is served, and decides
  // nothing.
  [[nodiscard]] bool is_guest(ServerId server) const;
  // Nobody else's vote is ever needed.
  [[nodiscard]] bool is_alone() const;
  [[nodiscard]] EnsembleId ensemble() const;
  // There is no configuration yet, and the file names other voters, weights or groups than count.
  [[nodiscard]] bool differs() const;
  // This server has lost its data and has not met an ensemble yet that has them.
  [[nodiscard]] bool seeks_lost_data() const {
    return config_.only_joins && ensemble() == EnsembleId{};
  }

  // ---- the log and the state -----------------------------------------------------------------
  void appended(Zxid zxid, std::string_view entry_bytes) {
    configurations_.appended(zxid, entry_bytes);
  }
  void truncated(Zxid last) { configurations_.truncated(last); }
  // Everything up to this one is applied, and gives a state with this digest.
  void applied(Zxid zxid, uint64_t digest) {
    applied_ = zxid;
    digest_ = digest;
  }
  void set_applied_membership(AppliedMembership applied_membership);
  // This record of the log says that what the state tells of members is committed.
  void confirmed(uint64_t record) { confirmation_ = record; }
  // The log has changes that are not applied.
  [[nodiscard]] bool has_changes() const { return configurations_.has_changes(); }
  // One configuration is in force, and will be after a restart.
  [[nodiscard]] bool is_settled() const {
    return !has_changes() && journal_.is_durable(confirmation_);
  }
  // The log is committed up to here, as an entry in it tells.
  [[nodiscard]] Zxid known_committed() const { return configurations_.confirmed(); }

 private:
  // founding.cc
  [[nodiscard]] const entry::Founding& founding() const { return journal_.promises().founding; }
  void found(entry::Founding founding);
  void log_founding(uint64_t ensemble, bool with_instances);
  void found_if_due();
  [[nodiscard]] bool may_found() const;
  [[nodiscard]] bool is_blank() const;
  [[nodiscard]] bool may_be_called() const;
  [[nodiscard]] bool would_found_too(ServerId peer) const;
  [[nodiscard]] bool begins_like_this(const peer::Founded& peer_status) const;
  [[nodiscard]] bool may_join(ServerId peer, const peer::Founded& peer_status) const;
  void adopt(const peer::Founded& peer_status);
  void look_at_answers();
  void give_up();

  // membership.cc
  void count_anew();
  void list_members();
  void log_voters();
  [[nodiscard]] bool has_history() const {
    return journal_.promises().current_epoch > Epoch(0) || configurations_.has_changes();
  }

  const Config& config_;
  Journal& journal_;
  std::vector<Voter> voters_;
  std::vector<PeerConfig> listed_;  // the members until there is a configuration
  // Of the state.
  Zxid applied_;
  uint64_t digest_ = 0;
  uint32_t feature_level_ = 0;
  std::map<ServerId, InstanceId> admitted_;
  std::vector<PeerConfig> members_;
  Zxid version_;
  uint64_t confirmation_ = 0;
  Configurations configurations_;                    // made of all this, and of the log
  std::map<ServerId, peer::Founded> peer_statuses_;  // by linked peers
  uint64_t peer_line_changes_ = 0;                   // how often one of them has told others
  uint64_t founding_record_ = 0;                     // of this run
  bool founding_durable_ = true;
  int64_t waited_ms_ = 0;                                    // for a call
  int64_t ticked_ms_ = std::numeric_limits<int64_t>::max();  // not yet
  bool is_missed_ = false;
  bool status_changed_ = false;
  bool has_new_voters_ = false;  // FOUNDING may name others
  bool awaits_answers_ = false;
  bool is_given_up_ = false;
};

}  // namespace topod::zab
