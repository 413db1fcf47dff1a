#include "server/zab/space_status.h"

namespace topod::zab {

namespace {
// No confined client is refused below this (server/replica/tenants.h).
constexpr uint32_t kReportedPercentMin = 70;
}  // namespace

// Each change sends notifications, so a fall by one percent is ignored.
void SpaceStatus::set_own_memory_percent(uint32_t percent) {
  if (percent + 1 == memory_percent_) return;
  if (percent < kReportedPercentMin) percent = 0;
  has_changed_ |= std::exchange(memory_percent_, percent) != percent;
}

// Without a quorum that has space, further writes would use up the reserves of the full disks.
void SpaceStatus::update_disks(const Leader* leader, const Follower* follower, Moment now) {
  if (membership_.is_alone()) return;
  bool lacks = false;
  if (leader != nullptr && leader->established()) {
    lacks = leader->lacks_disk_space(peers_, has_disk_space(), now);
    has_changed_ |= lacks != quorum_lacks_disk_;
  } else if (follower != nullptr && follower->up_to_date()) {
    const auto peer = peers_.find(follower->leader());
    lacks = peer != peers_.end() && peer->second.notification.quorum_lacks_space() &&
            !peer->second.notification.lacks_only_memory();
  }
  quorum_lacks_disk_ = lacks;
}

void SpaceStatus::update_memory(const Leader* leader, const Follower* follower) {
  uint32_t worst = 0;
  uint32_t percent = 0;
  for (const auto& [server, peer] : peers_) {
    const peer::Notification& told = peer.notification;
    if (told.memory_space() <= worst && told.memory_percent() <= percent) continue;
    const bool counts = leader != nullptr ? told.role() != peer::Notification::LEADING &&
                                                membership_.is_voter(server)
                                          : follower != nullptr && follower->leader() == server;
    if (!counts) continue;
    worst = std::max(worst, told.memory_space());
    percent = std::max(percent, std::min(told.memory_percent(), 100U));
  }
  const auto space =
      static_cast<MemorySpace>(std::min(worst, static_cast<uint32_t>(MemorySpace::kNone)));
  has_changed_ |=
      leader != nullptr && (space != voters_memory_ || percent != voters_memory_percent_);
  voters_memory_ = space;
  voters_memory_percent_ = percent;
}

bool SpaceStatus::is_fuller_than_others(const Follower* follower) const {
  if (membership_.is_alone()) return false;
  if (!membership_.votes() && memory_ > voters_memory_) return true;
  if (!quorum_lacks_disk_) return disk_for_writes(follower) != DiskSpace::kEnough;
  return disk_ == DiskSpace::kNone && std::ranges::any_of(peers_, [](const auto& peer) {
           return !peer.second.notification.no_reserve();
         });
}

void SpaceStatus::report_in(peer::Notification& notification) const {
  const bool leads = notification.role() == peer::Notification::LEADING;
  notification.set_no_space(!has_disk_space());
  notification.set_no_reserve(disk_ == DiskSpace::kNone);
  notification.set_memory_space(static_cast<uint32_t>(leads ? memory_for_writes() : memory_));
  notification.set_memory_percent(leads ? fullest_memory_percent() : memory_percent_);
  if (!leads) return;
  const bool lacks_memory = memory_for_writes() != MemorySpace::kEnough;
  notification.set_quorum_lacks_space(quorum_lacks_disk_ || lacks_memory);
  notification.set_lacks_only_memory(lacks_memory && !quorum_lacks_disk_);
}

}  // namespace topod::zab
