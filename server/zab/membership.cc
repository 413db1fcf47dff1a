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

Membership::Membership(const Config& config, const Journal& journal)
    : config_(config), journal_(journal), voters_(voters_of(config)), listed_(config.members) {}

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
  const bool is_member = std::any_of(applied_.members.begin(), applied_.members.end(),
                                     [&](const PeerConfig& member) { return member.id == server; });
  const std::vector<Quorum>& all = in_force().all();
  return !is_member && std::none_of(all.begin(), all.end(),
                                    [&](const Quorum& quorum) { return quorum.is_voter(server); });
}

bool Membership::is_alone() const {
  if (MUTANT(AloneByFile)) return config_.members.size() < 2;
  const std::vector<Quorum>& all = in_force().all();
  const size_t named = has_configuration() ? applied_.members.size() : config_.members.size();
  return named < 2 && own_vote_ != OwnVote::kRevoked &&
         std::all_of(
             all.begin(), all.end(),
             [&](const Quorum& quorum) {
               return quorum.voters().size() == 1 && quorum.is_voter(config_.self);
             });
}

bool Membership::has_founders() const {
  return std::ranges::any_of(founding().voters(),
                             [](const auto& voter) { return !voter.instance().empty(); });
}

void Membership::recount() {
  const std::vector<Voter> founders = to_voters(founding().voters());
  if (has_configuration()) {
    voters_ = MUTANT(FilesWin) ? voters_of(config_) : voters_among(applied_.members);
  } else {
    voters_ = has_founders() && !MUTANT(FilesWinAtFirst) ? founders : voters_of(config_);
  }
  for (Voter& voter : voters_) {
    if (const auto named = applied_.admitted.find(voter.id); named != applied_.admitted.end()) {
      voter.instance = named->second;
    } else if (!has_configuration()) {
      const auto founder = std::ranges::find(founders, voter.id, &Voter::id);
      if (founder != founders.end()) voter.instance = founder->instance;
    }
  }
  if (!has_configuration() && !config_.members.empty()) list_members();
  const bool are_known = has_configuration() || has_founders();
  configurations_.set_applied_voters(are_known ? voters_ : std::vector<Voter>(), applied_.zxid);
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

bool Membership::set_applied_membership(AppliedMembership applied) {
  const bool has_changed =
      applied.admitted != applied_.admitted || applied.members != applied_.members;
  applied_ = std::move(applied);
  recount();
  return has_changed;
}

}  // namespace topod::zab
