#include "server/zab/membership.h"

#include <xxhash.h>

#include <algorithm>
#include <vector>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "proto/instance.h"

namespace topod::zab {

namespace {

std::vector<Voter> voters_among(const std::vector<PeerConfig>& members) {
  std::vector<Voter> voters;
  for (const PeerConfig& member : members) {
    if (!member.observer) voters.push_back({member.id, member.weight, member.group});
  }
  return voters;
}

}  // namespace

std::vector<Voter> voters_of(const Config& config) {
  return config.members.empty() ? std::vector<Voter>{{config.self}} : voters_among(config.members);
}

uint64_t voters_hash(const std::vector<Voter>& voters) {
  std::vector<uint32_t> numbers;
  for (const Voter& voter : voters) {
    numbers.insert(numbers.end(), {voter.id.value(), voter.weight, voter.group});
  }
  const uint64_t hash = XXH3_64bits(numbers.data(), numbers.size() * sizeof(uint32_t));
  return hash != 0 ? hash : 1;
}

void set_voters(entry::Founding& founding, const std::vector<Voter>& voters) {
  founding.clear_voters();
  for (const Voter& voter : voters) {
    entry::Founding::Voter* row = founding.add_voters();
    row->set_server(voter.id.value());
    row->set_weight(voter.weight);
    row->set_group(voter.group);
    if (voter.instance != InstanceId{}) row->set_instance(to_bytes(voter.instance));
  }
}

Membership::Membership(const Config& config, Journal& journal)
    : config_(config), journal_(journal), voters_(voters_of(config)), listed_(config.members) {}

// A start whose stored tree is damaged has only the log to tell whether others have these data. It
// decides about no vote once the members are those of the state.
void Membership::log_voters() {
  if (!has_configuration() || ensemble() == EnsembleId{}) return;
  entry::Founding present = founding();
  present.clear_level();
  set_voters(present, voters_);
  if (present.SerializeAsString() == founding().SerializeAsString()) return;
  journal_.found(std::move(present));
}

EnsembleId Membership::ensemble() const { return EnsembleId(founding().ensemble()); }

bool Membership::differs() const {
  return !has_configuration() && voters_hash(voters_) != voters_hash(config_);
}

std::optional<InstanceId> Membership::directory_of(ServerId server) const {
  for (const Voter& voter : voters_) {
    if (voter.id == server && voter.instance != InstanceId{}) return voter.instance;
  }
  return std::nullopt;
}

bool Membership::is_voter(ServerId server) const {
  return std::any_of(voters_.begin(), voters_.end(),
                     [&](const Voter& voter) { return voter.id == server; });
}

bool Membership::votes() const {
  return may_lead() && is_voter(config_.self) &&
         (directory_of(config_.self) == config_.instance || MUTANT(BlankVotes));
}

bool Membership::is_guest(ServerId server) const {
  if (!has_configuration()) return false;
  const bool is_member = std::any_of(members_.begin(), members_.end(),
                                     [&](const PeerConfig& member) { return member.id == server; });
  const std::vector<Quorum>& all = in_force().all();
  return !is_member && std::none_of(all.begin(), all.end(),
                                    [&](const Quorum& quorum) { return quorum.is_voter(server); });
}

bool Membership::is_alone() const {
  if (MUTANT(AloneByFile)) return config_.members.size() < 2;
  const std::vector<Quorum>& all = in_force().all();
  const size_t named = has_configuration() ? members_.size() : config_.members.size();
  return named < 2 && !is_given_up_ &&
         std::all_of(all.begin(), all.end(), [&](const Quorum& quorum) {
           return quorum.voters().size() == 1 && quorum.is_voter(config_.self);
         });
}

std::vector<std::string_view> Membership::texts() const {
  std::vector<std::string_view> texts = configurations_.texts();
  for (const auto& [server, peer_status] : peer_statuses_) {
    if (!peer_status.lines().empty()) texts.emplace_back(peer_status.lines());
  }
  return texts;
}

void Membership::count_anew() {
  const std::vector<Voter> founders = to_voters(founding().voters());
  if (has_configuration()) {
    voters_ = MUTANT(FilesWin) ? voters_of(config_) : voters_among(members_);
  } else {
    voters_ = has_founders() && !MUTANT(FilesWinAtFirst) ? founders : voters_of(config_);
  }
  for (Voter& voter : voters_) {
    if (const auto named = admitted_.find(voter.id); named != admitted_.end()) {
      voter.instance = named->second;
    } else if (!has_configuration()) {
      const auto founder = std::ranges::find(founders, voter.id, &Voter::id);
      if (founder != founders.end()) voter.instance = founder->instance;
    }
  }
  if (!has_configuration() && !config_.members.empty()) list_members();
  const bool are_known = has_configuration() || has_founders();
  configurations_.set_applied_voters(are_known ? voters_ : std::vector<Voter>(), applied_);
}

void Membership::list_members() {
  listed_.clear();
  for (const Voter& voter : voters_) {
    const auto line = std::ranges::find(config_.members, voter.id, &PeerConfig::id);
    listed_.push_back({voter.id, false, voter.weight, voter.group,
                       line == config_.members.end() ? std::string() : line->lines});
  }
  for (const PeerConfig& member : config_.members) {
    if (member.observer && !is_voter(member.id)) listed_.push_back(member);
  }
  std::ranges::sort(listed_, {}, &PeerConfig::id);
}

void Membership::set_applied_membership(AppliedMembership applied_membership) {
  applied(applied_membership.applied, applied_membership.digest);
  feature_level_ = applied_membership.feature_level;
  status_changed_ |=
      applied_membership.admitted != admitted_ || applied_membership.members != members_;
  admitted_ = std::move(applied_membership.admitted);
  members_ = std::move(applied_membership.members);
  version_ = applied_membership.version;
  has_new_voters_ = true;
  count_anew();
}

}  // namespace topod::zab
