// Decides whose vote counts: that of each voter, but only from the one data directory that was
// admitted for it. Pure; one thread.
//
// A blank, wiped or replaced directory must never vote, because it has forgotten what it promised
// (ZOOKEEPER-261). So votes, promises and acknowledgements count per instance of a data directory.
// The founders' instances are in the FOUNDING record (bootstrap.h), and later ones are admitted by
// an entry.
//
// The data decide who votes. The configuration file only names the founders. After that FOUNDING
// names the voters, until the state has a configuration (from feature level 2 on). Then that
// configuration counts, together with those behind it in the log (configurations.h).
//
// Every server votes, promises and acknowledges, whatever it knows about this. The receiver decides
// whether that counts.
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
  Zxid zxid;
  uint64_t digest = 0;
  uint32_t feature_level = 0;
  // Data directories that were admitted after the founding.
  std::map<ServerId, InstanceId> admitted;
  // Of the replicated configuration, in ascending order; empty: there is none.
  std::vector<PeerConfig> members;
  Zxid version;  // the entry that made it
  // The state descends from one that a takeover converted at this zxid. Other states have 0.
  Zxid conversion;

  // Until an entry follows it, a converted state may hold writes that ZooKeeper never committed.
  // A leader's epoch does not confirm it, because that leader may fail before it is established.
  [[nodiscard]] bool is_unconfirmed() const { return conversion != Zxid() && conversion == zxid; }
};

// Bootstrap suspends this server's vote while its ensemble is uncertain, and revokes the vote when
// its ensemble has been replaced.
enum class OwnVote : uint8_t { kActive, kSuspended, kRevoked };

class Membership {
 public:
  Membership(const Config& config, const Journal& journal);

  // Call when the FOUNDING record has changed.
  void recount();
  void set_own_vote(OwnVote vote) { own_vote_ = vote; }

  // ---- who counts ----------------------------------------------------------------------------

  // The log names the data directories that founded the ensemble, perhaps including this one.
  [[nodiscard]] bool has_founders() const;
  // None before the ensemble is founded.
  [[nodiscard]] const Quorums& in_force() const { return configurations_.in_force(); }
  // Whether a vote, promise or acknowledgement counts that this server gives from this directory.
  [[nodiscard]] bool counts(ServerId server, const InstanceId& instance) const {
    return in_force().names(server, instance);
  }
  // This server may lead.
  [[nodiscard]] bool may_lead() const {
    return own_vote_ == OwnVote::kActive && counts(config_.self, config_.instance);
  }
  // This server votes for others. Where members are part of the state every server does: it may
  // not know yet that its vote counts.
  [[nodiscard]] bool takes_part() const {
    const bool all_do = applied_.feature_level >= kConfigurationLevel && !MUTANT(VotesByState);
    return own_vote_ != OwnVote::kRevoked && (all_do || is_voter(config_.self));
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
  [[nodiscard]] uint64_t revision() const { return configurations_.revision(); }
  // The server lines of the configurations in the log that are not applied yet.
  [[nodiscard]] std::vector<std::string_view> texts() const { return configurations_.texts(); }
  // All members. Without a configuration: the voters, and the observers of the file.
  [[nodiscard]] const std::vector<PeerConfig>& members() const {
    return has_configuration() ? applied_.members : listed_;
  }
  // Of the applied state.
  [[nodiscard]] uint32_t feature_level() const { return applied_.feature_level; }
  // The data directory that votes for this server, as the applied state says.
  [[nodiscard]] std::optional<InstanceId> directory_of(ServerId server) const;
  // This server votes from this data directory for good: not only according to the log, whose end
  // may still be lost.
  [[nodiscard]] bool has_admitted(ServerId server, const InstanceId& instance) const {
    return directory_of(server) == instance;
  }
  // The members are those of the state.
  [[nodiscard]] bool has_configuration() const { return !applied_.members.empty(); }
  // The entry that has made them so.
  [[nodiscard]] Zxid version() const { return applied_.version; }
  // No configuration that is in force names this server. Such a guest is served, and decides
  // nothing.
  [[nodiscard]] bool is_guest(ServerId server) const;
  // Nobody else's vote is ever needed.
  [[nodiscard]] bool is_alone() const;
  [[nodiscard]] EnsembleId ensemble() const;
  // There is no configuration yet, and the file names other voters, weights or groups than count.
  [[nodiscard]] bool differs() const;

  // ---- the log and the state -----------------------------------------------------------------
  void appended(Zxid zxid, std::string_view entry_bytes) {
    configurations_.appended(zxid, entry_bytes);
  }
  void truncated(Zxid last) { configurations_.truncated(last); }
  [[nodiscard]] uint64_t applied_digest() const { return applied_.digest; }
  // Everything up to this one is applied, and gives a state with this digest.
  void set_applied(Zxid zxid, uint64_t digest) {
    applied_.zxid = zxid;
    applied_.digest = digest;
  }
  // Returns true if the members or their data directories have changed.
  [[nodiscard]] bool set_applied_membership(AppliedMembership applied);
  [[nodiscard]] const AppliedMembership& applied() const { return applied_; }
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
  [[nodiscard]] const entry::Founding& founding() const { return journal_.promises().founding; }
  void list_members();

  const Config& config_;
  const Journal& journal_;
  std::vector<Voter> voters_;
  std::vector<PeerConfig> listed_;  // the members until there is a configuration
  AppliedMembership applied_;
  uint64_t confirmation_ = 0;
  Configurations configurations_;  // derived from all of the above, and from the log
  OwnVote own_vote_ = OwnVote::kActive;
};

}  // namespace topod::zab
