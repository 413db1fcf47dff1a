#include "server/ensemble_log.h"

#include <string>

#include "server/config/logging.h"

namespace topod::server {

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
  logged_serving_ = serving;
  const char* role = logged_role_ == zab::Role::kLeading     ? "leading"
                     : logged_role_ == zab::Role::kFollowing ? "following"
                                                             : "looking for a leader";
  config::log_info("ensemble", role,
                   {{"serving", serving},
                    {"leader", administration_.figures().leader},
                    {"epoch", replica_.zab().promises().current_epoch.value()},
                    {"zxid", config::hex(replica_.state().applied.value())},
                    {"votes", replica_.zab().membership().votes()},
                    {"why", replica_.zab().last_change()}});
  service_manager_.tell(std::string("STATUS=") + role + (serving ? "" : ", not serving"));
}

// Needs an operator: replicas can only differ because of broken hardware or a bug.
void EnsembleLog::log_mismatch() {
  const replica::StateComparison::Mismatches& mismatches = replica_.comparison().mismatches();
  if (mismatches.count == logged_mismatches_) return;
  logged_mismatches_ = mismatches.count;
  config::log_error("ensemble", "servers are not in the same state",
                    {{"what", mismatches.last}, {"mismatches", mismatches.count}});
}

// Until then an upgrade can be taken back.
void EnsembleLog::log_feature_level() {
  const uint32_t level = replica_.state().feature_level;
  if (level == logged_level_) return;
  logged_level_ = level;
  config::log_info("ensemble", "feature level raised: older versions of topod refuse these data",
                   {{"level", level}});
}

}  // namespace topod::server
