#include "server/zab/bootstrap.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/base/mutants.h"
#include "proto/instance.h"

namespace topod::zab {

namespace {
// By then a member that knows this server has called it: members try every 2 s.
constexpr int64_t kCallMs = 5'000;
// A longer time between two ticks was not spent waiting: this process stood still and heard nobody.
constexpr int64_t kTickMaxMs = 1'000;
}  // namespace

void Bootstrap::start() {
  is_given_up_ = founding().given_up() && !MUTANT(GivenUpForgotten);
  update_own_vote();
  membership_.recount();
  // The file was put right before the founders had agreed. Nothing was promised so far.
  if (membership_.ensemble() != EnsembleId{} && !membership_.has_founders() &&
      voters_hash(to_voters(founding().voters())) != voters_hash(voters())) {
    journal_.found({});
  }
  awaits_answers_ = voters().size() == 1 && membership_.votes() && membership_.differs() &&
                    !membership_.has_changes() && !MUTANT(StraysServe);
  update_own_vote();
  look_at_answers();
  found_if_due();
}

void Bootstrap::tick(int64_t now_ms) {
  if (founding_durable_ && std::exchange(has_new_voters_, false)) log_voters();
  if (waited_ms_ >= kCallMs) return;
  waited_ms_ += std::clamp<int64_t>(now_ms - std::exchange(ticked_ms_, now_ms), 0, kTickMaxMs);
  found_if_due();
}

void Bootstrap::durable(uint64_t record) {
  if (founding_durable_ || record < founding_record_) return;
  founding_durable_ = true;
  update_own_vote();
  status_changed_ = true;
  found_if_due();
}

bool Bootstrap::take_status_changed() { return std::exchange(status_changed_, false); }

void Bootstrap::on_membership_applied(bool has_changed) {
  status_changed_ |= has_changed;
  has_new_voters_ = true;
}

void Bootstrap::update_own_vote() {
  const bool is_suspended = !founding_durable_ || awaits_answers_;
  membership_.set_own_vote(is_given_up_   ? OwnVote::kRevoked
                           : is_suspended ? OwnVote::kSuspended
                                          : OwnVote::kActive);
}

void Bootstrap::found(entry::Founding founding) {
  is_given_up_ = founding.given_up();
  founding_record_ = journal_.found(std::move(founding));
  founding_durable_ = false;
  update_own_vote();
  membership_.recount();
}

// A start whose stored tree is damaged has only the log to tell whether others have these data. It
// decides about no vote once the members are those of the state.
void Bootstrap::log_voters() {
  if (!membership_.has_configuration() || membership_.ensemble() == EnsembleId{}) return;
  entry::Founding present = founding();
  present.clear_level();
  set_voters(present, voters());
  if (present.SerializeAsString() == founding().SerializeAsString()) return;
  journal_.found(std::move(present));
}

std::vector<std::string_view> Bootstrap::peer_lines() const {
  std::vector<std::string_view> lines;
  for (const auto& [server, status] : peer_statuses_) {
    if (!status.lines().empty()) lines.emplace_back(status.lines());
  }
  return lines;
}

// ---- what peers tell each other ------------------------------------------------------------

peer::Founded Bootstrap::status_message() const {
  peer::Founded peer_status;
  // Members that go by the state need not have the same files. Earlier versions close the link.
  if (!membership_.has_configuration()) peer_status.set_voters_hash(voters_hash(voters()));
  for (const PeerConfig& member : membership_.applied().members)
    peer_status.mutable_lines()->append(member.lines);
  peer_status.set_instance(to_bytes(config_.instance));
  peer_status.set_as_of(static_cast<uint64_t>(membership_.applied().zxid.value()));
  // Only what still holds after a restart.
  if (!founding_durable_) return peer_status;
  peer_status.set_ensemble(membership_.ensemble().value());
  *peer_status.mutable_succeeds() = founding().succeeds();
  peer_status.set_given_up(is_given_up_);
  peer_status.set_votes(membership_.votes());
  if (!membership_.has_founders()) {
    peer_status.set_digest(membership_.applied().digest);
    peer_status.set_takeover(config_.takeover.attempt);
  }
  for (const Voter& voter : voters()) {
    if (voter.instance == InstanceId{}) continue;
    peer::Admitted* row = peer_status.add_admitted();
    row->set_server(voter.id.value());
    row->set_instance(to_bytes(voter.instance));
    row->set_weight(voter.weight);
    row->set_group(voter.group);
  }
  return peer_status;
}

std::optional<Bootstrap::Objection> Bootstrap::on_peer_status(ServerId peer,
                                                              const peer::Founded& peer_status) {
  const uint64_t mine = membership_.ensemble().value();
  const bool is_founded = peer_status.admitted_size() > 0;
  const bool both_go_by_files = !is_founded && peer_status.voters_hash() != 0 &&
                                !membership_.has_founders() && !membership_.has_configuration();
  if (both_go_by_files && peer_status.voters_hash() != voters_hash(voters())) {
    return Objection{"its list of voters, weights and groups differs from this server's"};
  }
  const bool may_join = peer_status.votes() && this->may_join(peer, peer_status);
  const bool is_succeeded = !may_join && std::ranges::count(peer_status.succeeds(), mine) > 0;
  if (is_succeeded || (peer_status.given_up() && peer_status.ensemble() == mine)) give_up();
  if (is_succeeded) return Objection{"its ensemble has gone on in the place of this server's"};
  if ((peer_status.votes() || (is_founded && membership_.has_founders())) &&
      peer_status.ensemble() != mine && !may_join) {
    return Objection{
        "it belongs to another ensemble, which this server can join only with an empty data "
        "directory",
        LinkFault::kForeignData};
  }
  if (peer_status.lines() != peer_statuses_[peer].lines()) ++peer_line_changes_;
  peer_statuses_[peer] = peer_status;
  is_missed_ |= is_founded && peer_status.ensemble() != mine && is_blank() && !MUTANT(CallsIgnored);
  look_at_answers();
  if (peer_status.votes()) {
    adopt(peer_status);
    return {};
  }
  const bool both_found = peer_status.ensemble() != 0 && !is_founded &&
                          !membership_.has_founders() && membership_.is_voter(config_.self) &&
                          !config_.only_joins;
  if (both_found && !begins_like_this(peer_status)) {
    if (config_.takeover.attempt != 0) {
      return Objection{
          peer_status.takeover() == config_.takeover.attempt
              ? "its ZooKeeper had the same zxid as this server's, but other data: let one of "
                "the two resynchronize in ZooKeeper, and repeat the takeover"
              : "its data are not from this takeover: run topoctl takeover abort and then "
                "topoctl takeover start on every voter"};
    }
    return Objection{
        "it would found an ensemble with other data than this server's: restore the same backup "
        "on every voter, or start all of them with empty data directories",
        LinkFault::kOtherInitialData};
  }
  found_if_due();
  return {};
}

bool Bootstrap::shares_ensemble(ServerId peer) const {
  const auto peer_status = peer_statuses_.find(peer);
  return membership_.has_founders() && peer_status != peer_statuses_.end() &&
         peer_status->second.ensemble() == membership_.ensemble().value();
}

// ---- founding ------------------------------------------------------------------------------

bool Bootstrap::is_blank() const {
  return membership_.applied().zxid == Zxid(0) && journal_.promises().accepted_epoch == Epoch(0);
}

// A file may be as old as an ensemble that has gone on with other members since.
bool Bootstrap::may_be_called() const {
  if (MUTANT(FoundsAtOnce) && voters().size() == 1) return false;
  if (MUTANT(SeveralFoundAtOnce) && voters().size() > 1) return false;
  return config_.feature_level >= kConfigurationLevel && !config_.members.empty() &&
         config_.can_be_called;
}

bool Bootstrap::may_found() const {
  if (config_.only_joins && !MUTANT(LostDisksFound)) return false;
  if (membership_.has_founders() || is_missed_ || is_given_up_ ||
      !membership_.is_voter(config_.self))
    return false;
  // What begins with data, as from a backup, is no empty tree, and somebody has wanted it.
  return waited_ms_ >= kCallMs || !may_be_called() || !is_blank() ||
         membership_.ensemble() != EnsembleId{};
}

bool Bootstrap::begins_like_this(const peer::Founded& peer_status) const {
  const uint64_t attempt = config_.takeover.attempt;
  // A founder of an earlier attempt lacks what ZooKeeper has committed with its vote since.
  if (peer_status.takeover() != attempt && !MUTANT(TakeoverAttemptIgnored)) return false;
  if (Zxid(static_cast<int64_t>(peer_status.as_of())) != membership_.applied().zxid) {
    return attempt != 0;
  }
  return peer_status.digest() == membership_.applied().digest;
}

// Two other founders have different states at one zxid, so the election could not rank them.
bool Bootstrap::has_rival(const peer::Founded& peer_status) const {
  return !MUTANT(TakeoverRivalsFound) && std::ranges::any_of(voters(), [&](const Voter& voter) {
    const auto other = peer_statuses_.find(voter.id);
    return other != peer_statuses_.end() && other->second.as_of() == peer_status.as_of() &&
           other->second.digest() != peer_status.digest();
  });
}

// One that names founders has learned them from a server that votes already: so will this one.
bool Bootstrap::would_found_too(ServerId peer) const {
  const auto peer_status = peer_statuses_.find(peer);
  return peer_status != peer_statuses_.end() && peer_status->second.ensemble() != 0 &&
         peer_status->second.admitted_size() == 0 && begins_like_this(peer_status->second);
}

void Bootstrap::found_if_due() {
  if (!founding_durable_ || !may_found()) return;
  const uint64_t mine = membership_.ensemble().value();
  const ServerId lowest = voters().front().id;
  const uint64_t fresh = config_.fresh_ensemble.value();
  if (voters().size() == 1) return log_founding(fresh, true);
  if (lowest == config_.self && mine == 0) {
    // With other voters it is another ensemble: those of an earlier file may have agreed already.
    return log_founding(fresh ^ voters_hash(voters()), false);
  }
  if (lowest != config_.self && would_found_too(lowest) &&
      peer_statuses_.at(lowest).ensemble() != mine) {
    return log_founding(peer_statuses_.at(lowest).ensemble(), false);
  }
  const bool all_agree = std::ranges::all_of(voters(), [&](const Voter& voter) {
    return voter.id == config_.self ||
           (would_found_too(voter.id) && peer_statuses_.at(voter.id).ensemble() == mine &&
            !has_rival(peer_statuses_.at(voter.id)));
  });
  if (all_agree) log_founding(mine, true);
}

void Bootstrap::log_founding(uint64_t ensemble, bool with_instances) {
  std::vector<Voter> founders = voters();
  for (Voter& voter : founders) {
    voter.instance = !with_instances ? InstanceId{}
                     : voter.id == config_.self
                         ? config_.instance
                         : to_instance(peer_statuses_.at(voter.id).instance());
  }
  entry::Founding record;
  record.set_ensemble(ensemble);
  record.set_level(config_.feature_level);
  set_voters(record, founders);
  found(std::move(record));
}

// ---- joining -------------------------------------------------------------------------------

// Blank, or a founder that had not heard yet that the others agree.
bool Bootstrap::may_join(ServerId peer, const peer::Founded& peer_status) const {
  // Earlier versions followed leaders whose ensemble they did not know. Theirs has named this
  // peer's data directory, and no other ensemble can.
  if (!membership_.has_founders() && membership_.has_configuration() &&
      membership_.directory_of(peer) == std::optional(to_instance(peer_status.instance()))) {
    return true;
  }
  if (membership_.votes()) return false;
  if (membership_.applied().zxid == Zxid(0) && !has_history()) return true;
  return !membership_.has_founders() &&
         std::ranges::any_of(peer_status.admitted(), [&](const peer::Admitted& one) {
           return one.server() == config_.self.value() &&
                  to_instance(one.instance()) == config_.instance;
         });
}

// The peer votes already, so the ensemble is founded: take over its voters. This server votes if it
// is one of them; otherwise it is a learner of that ensemble.
void Bootstrap::adopt(const peer::Founded& peer_status) {
  const bool is_mine = membership_.ensemble().value() == peer_status.ensemble();
  if (is_mine && membership_.has_founders()) return;
  // Earlier versions tell no weights. This server knows them if it has the same voters.
  const bool knows_voters = is_mine || peer_status.voters_hash() == voters_hash(voters());
  std::vector<Voter> adopted = knows_voters ? voters() : std::vector<Voter>();
  for (const peer::Admitted& one : peer_status.admitted()) {
    const ServerId server(one.server());
    if (!knows_voters)
      adopted.push_back({server, one.has_weight() ? one.weight() : 1, one.group()});
    const auto voter = std::ranges::find(adopted, server, &Voter::id);
    if (voter != adopted.end()) voter->instance = to_instance(one.instance());
  }
  entry::Founding record;
  record.set_ensemble(peer_status.ensemble());
  record.set_level(founding().level());
  *record.mutable_succeeds() = peer_status.succeeds();
  set_voters(record, adopted);
  awaits_answers_ = false;
  found(std::move(record));
}

// Who has founders of another ensemble is refused, and so never answers.
void Bootstrap::look_at_answers() {
  if (!awaits_answers_) return;
  awaits_answers_ = std::ranges::any_of(voters_of(config_), [&](const Voter& voter) {
    if (voter.id == config_.self || shares_ensemble(voter.id)) return false;
    const auto peer_status = peer_statuses_.find(voter.id);
    return peer_status == peer_statuses_.end() || peer_status->second.as_of() != 0;
  });
  update_own_vote();
  status_changed_ |= !awaits_answers_;
}

// ---- successors ----------------------------------------------------------------------------

bool Bootstrap::succeeds(EnsembleId other) const {
  return std::ranges::count(founding().succeeds(), other.value()) > 0;
}

// In the log: after a restart this server may not reach those who know it.
void Bootstrap::give_up() {
  if (is_given_up_ || MUTANT(GivenUpServes)) return;
  entry::Founding record = founding();
  record.set_given_up(true);
  found(std::move(record));
}

}  // namespace topod::zab
