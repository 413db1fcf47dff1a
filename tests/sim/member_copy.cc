// A member that runs on a copy of another member's disks.
#include <filesystem>

#include "server/recovery/lost_data.h"
#include "tests/sim/process.h"

namespace topod::sim {

Member::Member(const Member& original, Place place)
    : world_(original.world_),
      network_(original.network_),
      history_(original.history_),
      configurations_(original.configurations_),
      durable_logs_(original.durable_logs_),
      ensemble_(original.ensemble_),
      id_(original.id_),
      place_(place),
      config_(original.config_),
      disk_(original.disk_->clone(world_.random().next())),
      instance_(original.instance_),
      is_there_(true),
      dictated_(original.config_.members),
      feature_level_(original.feature_level_) {
  world_.note("machine is copied", id_, place_);
  // Without stored members, an edited file could hide the only running voter from the copy. Nobody
  // can detect a copy that connects to nobody.
  const Configuration& today = configurations_.last();
  if (today.members.empty()) {
    for (const zab::Voter& voter : today.quorum.voters()) {
      dictated_ = with_line(*dictated_, voter.id, state::MemberRole::kParticipant);
    }
  }
  network_.attach(place_, this);
  config_.data_dir = folder_ / "data";
  std::filesystem::copy(original.config_.data_dir, config_.data_dir,
                        std::filesystem::copy_options::recursive);
  disk_->restart_process();
  durable_logs_.copied(instance_, machine());
}

// As server/app/member_links.cc does it, but after the turn.
void Member::end_as_copy() {
  world_.after(0, [this, life = life_] {
    if (life != life_) return;
    world_.note("gives up as a copy", id_, place_);
    storage::DataDir dir = std::move(process_->data.dir);
    crash(Stop::kProcess);
    const auto renounced = recovery::renounce_copy(config_, *disk_, dir, *this, "a copy");
    if (!renounced) broken("copies", renounced.error().what);
    has_ended_as_copy_ = true;
  });
}

}  // namespace topod::sim
