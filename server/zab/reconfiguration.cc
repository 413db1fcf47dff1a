#include "server/zab/reconfiguration.h"

#include <algorithm>
#include <string>

#include "proto/base/mutants.h"
#include "proto/instance.h"

namespace topod::zab {

namespace {
// A member that has been away for so long does not hold back the feature level: else one that is
// lost for good could never be removed.
constexpr int64_t kGoneMs = int64_t{10} * 60 * 1'000;
}  // namespace

void Reconfiguration::tick(int64_t now_ms) {
  now_ms_ = now_ms;
  for (const auto& [server, learner] : learners_) seen_ms_[server] = now_ms;
}

bool Reconfiguration::is_replicated() const {
  return parts_.membership.feature_level() >= kConfigurationLevel;
}

// ---- one change at a time --------------------------------------------------------------------

void Reconfiguration::proposed(const entry::Entry& entry, Zxid zxid) {
  if (entry.has_raise_feature_level()) {
    raised_to_ = entry.raise_feature_level().level();
  } else if (entry.has_confirm()) {
    confirmation_ = zxid;
  } else if (entry.has_admit() || entry.configuration().voters_size() > 0) {
    change_ = zxid;
    confirmation_ = Zxid(0);
  }
}

bool Reconfiguration::is_settled() const {
  if (MUTANT(ChangesOverlap)) return true;
  if (!is_replicated() || MUTANT(NothingConfirmed)) return parts_.membership.is_settled();
  return !parts_.membership.has_changes() && confirmation_ > Zxid(0) && confirmation_ <= committed_;
}

std::optional<entry::Entry> Reconfiguration::confirmation() const {
  const Zxid applied = parts_.history.applied_zxid();
  if (!is_replicated() || confirmation_ > Zxid(0) || applied < change_) return std::nullopt;
  if (MUTANT(NothingConfirmed)) return std::nullopt;
  entry::Entry entry;
  entry.mutable_confirm()->set_zxid(applied.value());
  return entry;
}

// ---- who becomes a voter ---------------------------------------------------------------------

std::optional<InstanceId> Reconfiguration::directory_in_sync(ServerId server) const {
  if (server == parts_.config.self) return parts_.config.instance;
  const auto learner = learners_.find(server);
  if (learner == learners_.end()) return std::nullopt;
  if (!learner->second.is_in_sync && !MUTANT(NewcomersUnsynchronised)) return std::nullopt;
  return learner->second.instance;
}

bool Reconfiguration::has_quorum_of(const std::vector<Voter>& voters) const {
  return Quorum(voters).reached_by([&](const Voter& voter) {
    const auto directory = directory_in_sync(voter.id);
    return directory && voter.speaks_from(*directory);
  });
}

ErrorCode Reconfiguration::complete(entry::Configuration& configuration) {
  if (!is_settled()) return ErrorCode::kReconfigInProgress;
  for (entry::Founding::Voter& voter : *configuration.mutable_voters()) {
    const ServerId server(voter.server());
    const auto learner = learners_.find(server);
    if (learner != learners_.end() && learner->second.is_ahead) {
      waiting_ = server;
      return ErrorCode::kNewConfigNoQuorum;
    }
    auto directory = directory_in_sync(server);
    if (!directory) directory = parts_.membership.directory_of(server);
    if (!directory) return ErrorCode::kNewConfigNoQuorum;
    voter.set_instance(to_bytes(*directory));
  }
  return has_quorum_of(to_voters(configuration.voters())) ? ErrorCode::kOk
                                                          : ErrorCode::kNewConfigNoQuorum;
}

bool Reconfiguration::needs_first() const {
  return is_replicated() && !parts_.membership.has_configuration() && is_settled();
}

const std::string& Reconfiguration::lines_of(const PeerConfig& member) const {
  const auto learner = learners_.find(member.id);
  const bool tells = learner != learners_.end() && !learner->second.lines.empty();
  return tells ? learner->second.lines : member.lines;
}

std::string Reconfiguration::why_end() const {
  const bool is_confirmed = is_settled() && confirmation_ <= parts_.history.applied_zxid();
  if (parts_.membership.has_left() && (is_confirmed || MUTANT(LeaverLeavesAtOnce))) {
    return std::string(kVotesNoMore);
  }
  if (!waiting_) return {};
  return "server " + std::to_string(waiting_->value()) +
         " is to vote and has accepted a later epoch: the next one will be higher";
}

// ---- what the members call for ---------------------------------------------------------------

// A voter that follows from a data directory which does not vote.
const Learner* Reconfiguration::find_unadmitted() const {
  const auto found = std::find_if(learners_.begin(), learners_.end(), [&](const auto& one) {
    const Learner& learner = one.second;
    return !learner.votes && learner.phase == Learner::Phase::kUpToDate &&
           (learner.is_in_sync || !is_replicated()) && parts_.membership.is_voter(one.first);
  });
  return found == learners_.end() ? nullptr : &found->second;
}

bool Reconfiguration::has_gone(ServerId server) const {
  const auto seen = seen_ms_.find(server);
  return now_ms_ - (seen == seen_ms_.end() ? began_ms_ : seen->second) >= kGoneMs;
}

// The feature level that all members understand, and guests that are here; 0 unless all members
// are.
uint32_t Reconfiguration::supported_level() const {
  uint32_t level = parts_.config.feature_level;
  if (MUTANT(LevelRisesAtOnce)) return level;
  for (const auto& [server, learner] : learners_) level = std::min(level, learner.feature_level);
  for (const PeerConfig& member : parts_.membership.members()) {
    const bool is_here = member.id == parts_.config.self || learners_.contains(member.id);
    if (!is_here && !has_gone(member.id)) return 0;
  }
  return level;
}

void Reconfiguration::add_due(std::vector<entry::Entry>& due) const {
  // One admission at a time: each is judged by what the last one has left.
  if (const Learner* newcomer = is_settled() ? find_unadmitted() : nullptr) {
    entry::Admit& admit = *due.emplace_back().mutable_admit();
    admit.set_server(newcomer->server.value());
    admit.set_instance(to_bytes(newcomer->instance));
  }
  const uint32_t supported = supported_level();
  if (supported > std::max(parts_.membership.feature_level(), raised_to_)) {
    due.emplace_back().mutable_raise_feature_level()->set_level(supported);
  }
}

}  // namespace topod::zab
