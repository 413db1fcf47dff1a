// Which ensemble a server belongs to: it founds one, joins one, or hears that its own was given up.
#include <algorithm>
#include <utility>
#include <vector>

#include "proto/base/mutants.h"
#include "proto/instance.h"
#include "server/zab/membership.h"

namespace topod::zab {

namespace {
// By then a member that knows this server has called it: members try every 2 s.
constexpr int64_t kCallMs = 5'000;
// A longer time between two ticks was not spent waiting: this process stood still and heard nobody.
constexpr int64_t kTickMaxMs = 1'000;
}  // namespace

void Membership::start() {
  is_given_up_ = founding().given_up() && !MUTANT(GivenUpForgotten);
  count_anew();
  // The file was put right before the founders had agreed. Nothing was promised so far.
  if (ensemble() != EnsembleId{} && !has_founders() &&
      voters_hash(to_voters(founding().voters())) != voters_hash(voters_)) {
    journal_.found({});
  }
  awaits_answers_ =
      voters_.size() == 1 && votes() && differs() && !has_changes() && !MUTANT(StraysServe);
  look_at_answers();
  found_if_due();
}

void Membership::tick(int64_t now_ms) {
  if (founding_durable_ && std::exchange(has_new_voters_, false)) log_voters();
  if (waited_ms_ >= kCallMs) return;
  waited_ms_ += std::clamp<int64_t>(now_ms - std::exchange(ticked_ms_, now_ms), 0, kTickMaxMs);
  found_if_due();
}

void Membership::durable(uint64_t record) {
  if (founding_durable_ || record < founding_record_) return;
  founding_durable_ = true;
  status_changed_ = true;
  found_if_due();
}

bool Membership::take_status_changed() { return std::exchange(status_changed_, false); }

void Membership::found(entry::Founding founding) {
  is_given_up_ = founding.given_up();
  founding_record_ = journal_.found(std::move(founding));
  founding_durable_ = false;
  count_anew();
}

bool Membership::has_founders() const {
  return std::ranges::any_of(founding().voters(),
                             [](const auto& voter) { return !voter.instance().empty(); });
}

// ---- what peers tell each other ------------------------------------------------------------

peer::Founded Membership::status_message() const {
  peer::Founded peer_status;
  // Members that go by the state need not have the same files. Earlier versions close the link.
  if (!has_configuration()) peer_status.set_voters_hash(voters_hash(voters_));
  for (const PeerConfig& member : members_) peer_status.mutable_lines()->append(member.lines);
  peer_status.set_instance(to_bytes(config_.instance));
  peer_status.set_as_of(static_cast<uint64_t>(applied_.value()));
  // Only what still holds after a restart.
  if (!founding_durable_) return peer_status;
  peer_status.set_ensemble(ensemble().value());
  *peer_status.mutable_succeeds() = founding().succeeds();
  peer_status.set_given_up(is_given_up_);
  peer_status.set_votes(votes());
  if (!has_founders()) peer_status.set_digest(digest_);
  for (const Voter& voter : voters_) {
    if (voter.instance == InstanceId{}) continue;
    peer::Admitted* row = peer_status.add_admitted();
    row->set_server(voter.id.value());
    row->set_instance(to_bytes(voter.instance));
    row->set_weight(voter.weight);
    row->set_group(voter.group);
  }
  return peer_status;
}

std::string Membership::on_peer_status(ServerId peer, const peer::Founded& peer_status) {
  const uint64_t mine = ensemble().value();
  const bool is_founded = peer_status.admitted_size() > 0;
  const bool both_go_by_files =
      !is_founded && peer_status.voters_hash() != 0 && !has_founders() && !has_configuration();
  if (both_go_by_files && peer_status.voters_hash() != voters_hash(voters_)) {
    return "its list of voters, weights and groups differs from this server's";
  }
  const bool may_join = peer_status.votes() && this->may_join(peer, peer_status);
  const bool is_succeeded = !may_join && std::ranges::count(peer_status.succeeds(), mine) > 0;
  if (is_succeeded || (peer_status.given_up() && peer_status.ensemble() == mine)) give_up();
  if (is_succeeded) return "its ensemble has gone on in the place of this server's";
  if ((peer_status.votes() || (is_founded && has_founders())) && peer_status.ensemble() != mine &&
      !may_join) {
    return "it belongs to another ensemble, which this server can join only with an empty data "
           "directory";
  }
  if (peer_status.lines() != peer_statuses_[peer].lines()) ++peer_line_changes_;
  peer_statuses_[peer] = peer_status;
  is_missed_ |= is_founded && peer_status.ensemble() != mine && is_blank() && !MUTANT(CallsIgnored);
  look_at_answers();
  if (peer_status.votes()) {
    adopt(peer_status);
    return {};
  }
  const bool both_found = peer_status.ensemble() != 0 && !is_founded && !has_founders() &&
                          is_voter(config_.self) && !config_.only_joins;
  if (both_found && !begins_like_this(peer_status)) {
    return "it would found an ensemble with other data than this server's: restore the same backup "
           "on every voter, or start all of them with empty data directories";
  }
  found_if_due();
  return {};
}

bool Membership::shares_ensemble(ServerId peer) const {
  const auto peer_status = peer_statuses_.find(peer);
  return has_founders() && peer_status != peer_statuses_.end() &&
         peer_status->second.ensemble() == ensemble().value();
}

// ---- founding ------------------------------------------------------------------------------

bool Membership::is_blank() const {
  return applied_ == Zxid(0) && journal_.promises().accepted_epoch == Epoch(0);
}

// A file may be as old as an ensemble that has gone on with other members since.
bool Membership::may_be_called() const {
  if (MUTANT(FoundsAtOnce) && voters_.size() == 1) return false;
  if (MUTANT(SeveralFoundAtOnce) && voters_.size() > 1) return false;
  return config_.feature_level >= kConfigurationLevel && !config_.members.empty() &&
         config_.can_be_called;
}

bool Membership::may_found() const {
  if (config_.only_joins && !MUTANT(LostDisksFound)) return false;
  if (has_founders() || is_missed_ || is_given_up_ || !is_voter(config_.self)) return false;
  // What begins with data, as from a backup, is no empty tree, and somebody has wanted it.
  return waited_ms_ >= kCallMs || !may_be_called() || !is_blank() || ensemble() != EnsembleId{};
}

bool Membership::begins_like_this(const peer::Founded& peer_status) const {
  return Zxid(static_cast<int64_t>(peer_status.as_of())) == applied_ &&
         peer_status.digest() == digest_;
}

// One that names founders has learned them from a server that votes already: so will this one.
bool Membership::would_found_too(ServerId peer) const {
  const auto peer_status = peer_statuses_.find(peer);
  return peer_status != peer_statuses_.end() && peer_status->second.ensemble() != 0 &&
         peer_status->second.admitted_size() == 0 && begins_like_this(peer_status->second);
}

void Membership::found_if_due() {
  if (!founding_durable_ || !may_found()) return;
  const uint64_t mine = ensemble().value();
  const ServerId lowest = voters_.front().id;
  const uint64_t fresh = config_.fresh_ensemble.value();
  if (voters_.size() == 1) return log_founding(fresh, true);
  if (lowest == config_.self && mine == 0) {
    // With other voters it is another ensemble: those of an earlier file may have agreed already.
    return log_founding(fresh ^ voters_hash(voters_), false);
  }
  if (lowest != config_.self && would_found_too(lowest) &&
      peer_statuses_.at(lowest).ensemble() != mine) {
    return log_founding(peer_statuses_.at(lowest).ensemble(), false);
  }
  const bool all_agree = std::ranges::all_of(voters_, [&](const Voter& voter) {
    return voter.id == config_.self ||
           (would_found_too(voter.id) && peer_statuses_.at(voter.id).ensemble() == mine);
  });
  if (all_agree) log_founding(mine, true);
}

void Membership::log_founding(uint64_t ensemble, bool with_instances) {
  std::vector<Voter> founders = voters_;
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
bool Membership::may_join(ServerId peer, const peer::Founded& peer_status) const {
  // Earlier versions followed leaders whose ensemble they did not know. Theirs has named this
  // peer's data directory, and no other ensemble can.
  if (!has_founders() && has_configuration() &&
      directory_of(peer) == std::optional(to_instance(peer_status.instance()))) {
    return true;
  }
  if (votes()) return false;
  if (applied_ == Zxid(0) && !has_history()) return true;
  return !has_founders() &&
         std::ranges::any_of(peer_status.admitted(), [&](const peer::Admitted& one) {
           return one.server() == config_.self.value() &&
                  to_instance(one.instance()) == config_.instance;
         });
}

// The peer votes already, so the ensemble is founded: take over its voters. This server votes if it
// is one of them; otherwise it is a learner of that ensemble.
void Membership::adopt(const peer::Founded& peer_status) {
  const bool is_mine = ensemble().value() == peer_status.ensemble();
  if (is_mine && has_founders()) return;
  // Earlier versions tell no weights. This server knows them if it has the same voters.
  const bool knows_voters = is_mine || peer_status.voters_hash() == voters_hash(voters_);
  std::vector<Voter> voters = knows_voters ? voters_ : std::vector<Voter>();
  for (const peer::Admitted& one : peer_status.admitted()) {
    const ServerId server(one.server());
    if (!knows_voters) voters.push_back({server, one.has_weight() ? one.weight() : 1, one.group()});
    const auto voter = std::ranges::find(voters, server, &Voter::id);
    if (voter != voters.end()) voter->instance = to_instance(one.instance());
  }
  entry::Founding record;
  record.set_ensemble(peer_status.ensemble());
  record.set_level(founding().level());
  *record.mutable_succeeds() = peer_status.succeeds();
  set_voters(record, voters);
  awaits_answers_ = false;
  found(std::move(record));
}

// Who has founders of another ensemble is refused, and so never answers.
void Membership::look_at_answers() {
  if (!awaits_answers_) return;
  awaits_answers_ = std::ranges::any_of(voters_of(config_), [&](const Voter& voter) {
    if (voter.id == config_.self || shares_ensemble(voter.id)) return false;
    const auto peer_status = peer_statuses_.find(voter.id);
    return peer_status == peer_statuses_.end() || peer_status->second.as_of() != 0;
  });
  status_changed_ |= !awaits_answers_;
}

// ---- successors ----------------------------------------------------------------------------

bool Membership::succeeds(EnsembleId other) const {
  return std::ranges::count(founding().succeeds(), other.value()) > 0;
}

// In the log: after a restart this server may not reach those who know it.
void Membership::give_up() {
  if (is_given_up_ || MUTANT(GivenUpServes)) return;
  entry::Founding record = founding();
  record.set_given_up(true);
  found(std::move(record));
}

}  // namespace topod::zab
