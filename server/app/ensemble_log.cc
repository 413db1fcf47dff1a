#include "server/app/ensemble_log.h"

#include <string>
#include <utility>

#include "server/system/logging.h"

namespace topod::server {

namespace {

// A shorter outage is logged only when it is over.
constexpr int64_t kLongOutageMs = 1'000;

std::pair<system::Event, const char*> told_as(zab::Role role) {
  switch (role) {
    case zab::Role::kLeading: return {system::Event::kLeading, "leading"};
    case zab::Role::kFollowing: return {system::Event::kFollowing, "following"};
    case zab::Role::kLooking: break;
  }
  return {system::Event::kLooking, "looking for a leader"};
}

}  // namespace

// Runs before `log_role`, so that `last_leader_` is still the leader that these lines are about.
void EnsembleLog::log_failover(int64_t now_ms) {
  const zab::Zab& zab = replica_.zab();
  const zab::ElectionStats& stats = zab.elections();
  const int64_t leader = last_leader_ ? int64_t{last_leader_->value()} : -1;
  if (std::exchange(logged_suspicions_, stats.suspicions) != stats.suspicions) {
    const int64_t silent_from_ms = zab.outage_since_ms().value_or(stats.outages.last_began_ms);
    // A member that is still synchronizing has not served under the leader that it suspects.
    const bool still_suspects = zab.following() != nullptr && zab.suspects_since_ms();
    const int64_t silent = still_suspects ? zab.following()->leader().value() : leader;
    system::log(system::Event::kLeaderSuspected, system::LogLevel::kInfo, "ensemble",
                "the leader is silent: it is replaced if a quorum agrees",
                {{"leader", silent}, {"sinceMs", now_ms - silent_from_ms}}, {{"member", silent}});
  }
  if (std::exchange(logged_evictions_, stats.evictions) != stats.evictions) {
    system::log_info("ensemble",
                     logged_role_ == zab::Role::kLeading
                         ? "stepping down as leader: no quorum has responded"
                         : "the silent leader was evicted",
                     {{"leader", leader}, {"why", zab.last_change()}});
  }
  if (std::exchange(logged_transfers_, stats.transfers) != stats.transfers) {
    system::log_info("ensemble", "the leadership was transferred", {{"why", zab.last_change()}});
  }
}

// An outage is noticed some time after its start. `sinceMs` leads back to that start.
void EnsembleLog::log_outage(int64_t now_ms) {
  const zab::Zab& zab = replica_.zab();
  const zab::OutageStats& past = zab.elections().outages;
  if (std::exchange(logged_outages_, past.count) != past.count) {
    system::log(system::Event::kOutageEnded, system::LogLevel::kInfo, "ensemble",
                "writes can be committed again",
                {{"ms", past.last_ms},
                 {"sinceMs", now_ms - past.last_began_ms},
                 {"epoch", zab.promises().current_epoch.value()}});
  }
  const std::optional<int64_t> since_ms = zab.outage_since_ms();
  if (!since_ms || since_ms == logged_outage_since_ms_ || now_ms - *since_ms < kLongOutageMs)
    return;
  logged_outage_since_ms_ = since_ms;
  system::log(system::Event::kOutageBegan, system::LogLevel::kInfo, "ensemble",
              "no writes can be committed through this server", {{"sinceMs", now_ms - *since_ms}});
}

void EnsembleLog::log_role() {
  if (replica_.zab().membership().is_alone() && !has_told_role_) return;
  has_told_role_ = true;
  const bool serving = replica_.serving();
  const std::optional<ServerId> leader = replica_.zab().leader();
  if (replica_.zab().role() == logged_role_ && serving == logged_serving_ &&
      leader == logged_leader_) {
    return;
  }
  logged_role_ = replica_.zab().role();
  logged_leader_ = leader;
  const system::LogField previous = last_leader_
                                        ? system::LogField("previous", last_leader_->value())
                                        : system::LogField("previous", "");
  if (leader && serving) last_leader_ = leader;
  logged_serving_ = serving;
  const auto [event, role] = told_as(logged_role_);
  system::log(event, system::LogLevel::kInfo, "ensemble", role,
              {{"serving", serving},
               {"leader", administration_.stats().leader},
               {"epoch", replica_.zab().promises().current_epoch.value()},
               {"zxid", system::hex(replica_.state().applied.value())},
               {"votes", replica_.zab().membership().votes()},
               {"why", replica_.zab().last_change()}},
              {previous});
  service_manager_.tell(std::string("STATUS=") + role + (serving ? "" : ", not serving"));
}

// The first ones that the state has are no change.
void EnsembleLog::log_members() {
  const zab::Membership& membership = replica_.zab().membership();
  const Zxid before = std::exchange(logged_members_, membership.version());
  if (before == logged_members_ || before == Zxid()) return;
  std::string ids;
  for (const zab::PeerConfig& member : membership.members()) {
    ids += (ids.empty() ? "" : ",") + std::to_string(member.id.value());
  }
  system::log(system::Event::kMembersChanged, system::LogLevel::kInfo, "ensemble",
              "the membership has changed", {{"members", ids}});
}

// Needs an operator: replicas differ only after a member's disk was reverted to an earlier state,
// or because of broken hardware or a bug.
void EnsembleLog::log_mismatch() {
  const replica::StateComparison::Mismatches& mismatches = replica_.comparison().mismatches();
  if (mismatches.count == logged_mismatches_) return;
  logged_mismatches_ = mismatches.count;
  const bool drops_commits =
      std::exchange(logged_drops_, mismatches.dropped_commits) != mismatches.dropped_commits;
  system::log(system::Event::kDiverged, system::LogLevel::kError, "ensemble",
              drops_commits ? "servers have diverged: acknowledged writes were lost. This server "
                              "keeps them in a damaged-N directory in its data directory"
                            : "servers have diverged: run topoctl doctor",
              {{"what", mismatches.last}, {"mismatches", mismatches.count}},
              {{"droppedCommits", drops_commits ? 1 : 0}});
}

// An upgrade can be rolled back until the level rises.
void EnsembleLog::log_feature_level() {
  const uint32_t level = replica_.state().feature_level;
  const bool is_new = std::exchange(is_new_, is_new_ && !replica_.serving());
  if (std::exchange(logged_level_, level) == level) return;
  system::log_info("ensemble",
                   is_new ? "feature level raised for the new data directory"
                          : "feature level raised: older versions of topod can no longer open this "
                            "data",
                   {{"level", level}});
}

}  // namespace topod::server
