#include "tests/sim/liveness.h"

#include <algorithm>
#include <string>

namespace topod::sim {

namespace {
constexpr int64_t kLivenessPeriodUs = 100 * kMillisecond;
// The slowest detection, that of a stalled disk, takes 2 s. An election between cells follows.
constexpr int64_t kResumesWithinUs = 4 * kSecond;
}  // namespace

void Liveness::watch() {
  mischief_.world().after(kLivenessPeriodUs, [this] { watch(); });
  if (has_progress()) {
    progress_us_ = now_us();
    linked_since_us_.clear();
    conditions_.clear();
    return;
  }
  for (const auto& member : mischief_.members()) {
    if (is_excused_by(*member)) excused_us_ = now_us();
  }
  note_links();
  const int64_t since_us = now_us() - bound_us();
  if (std::max(progress_us_, excused_us_) > since_us) return;
  std::string ids;
  for (const Member* member : quorum_since(since_us)) ids += " " + std::to_string(member->place());
  if (ids.empty()) return;
  mischief_.world().violated("liveness", "no write for " +
                                             std::to_string(bound_us() / kMillisecond) +
                                             " ms despite the healthy and linked quorum" + ids);
}

// An idle ensemble makes progress if a quorum confirms the leader of a serving member.
bool Liveness::has_progress() {
  bool has_progress = std::exchange(entries_, history_.size()) != history_.size();
  for (const auto& member : mischief_.members()) {
    const replica::Replica* const replica = member->replica();
    if (replica == nullptr) continue;
    const int64_t contact_us = replica->zab().contact_us();
    const bool is_confirmed = std::exchange(contacts_us_[member->place()], contact_us) < contact_us;
    has_progress |= is_confirmed && replica->serving() && replica->in_flight() == 0;
  }
  return has_progress || entries_ == 0;
}

bool Liveness::is_excused_by(const Member& member) {
  // Members without failure detection, or without a clock, have no short timeouts.
  if (member.release() == Release::kWithoutDetection || member.has_stopped_clock()) return true;
  if (member.led_us() < progress_us_) return false;
  std::vector<bool> condition = {member.is_healthy(), member.is_running(), member.is_paused()};
  for (const auto& other : mischief_.members()) condition.push_back(is_sound(member, *other));
  if (std::exchange(conditions_[member.place()], condition) != condition) return true;
  return member.is_running() && !member.is_paused() &&
         member.replica()->zab().leading() != nullptr &&
         mischief_.network().is_narrow(member.place());
}

bool Liveness::is_sound(const Member& one, const Member& other) const {
  return mischief_.network().is_sound(one.place(), other.place(), now_us() - kLivenessPeriodUs);
}

// A link that the members close by themselves still counts, because the rule is about their
// choices.
void Liveness::note_links() {
  const auto is_fit = [&](const Member& member) {
    return member.is_healthy() && member.log_backlog_us() < kResumesWithinUs &&
           lives_[member.place()] == member.life() &&
           member.replica()->zab().membership().votes() && !member.replica()->zab().diverged();
  };
  for (const auto& one : mischief_.members()) {
    for (const auto& other : mischief_.members()) {
      const std::pair pair(one->place(), other->place());
      if (!is_fit(*one) || !is_fit(*other) || !is_sound(*one, *other)) {
        linked_since_us_.erase(pair);
      } else if (one == other || one->replica()->zab().is_linked(other->id())) {
        linked_since_us_.try_emplace(pair, now_us());
      }
    }
  }
  for (const auto& member : mischief_.members()) lives_[member->place()] = member->life();
}

// Repeated evictions double the timeout for a silent leader, and a deaf leader takes two timeouts.
int64_t Liveness::bound_us() const {
  constexpr uint64_t kEvictionsMax = 5;
  uint64_t evictions = 1;
  for (const auto& member : mischief_.members()) {
    if (!member->is_running()) continue;
    evictions =
        std::clamp(member->replica()->zab().elections().evictions, evictions, kEvictionsMax);
  }
  const int64_t silence_us = zab::FailureDetector::kSilenceMs * kMillisecond;
  return kResumesWithinUs + 2 * ((silence_us << (evictions - 1)) - silence_us);
}

Liveness::Group Liveness::quorum_since(int64_t since_us) const {
  const auto is_linked = [&](const Member* one, const Member* other) {
    const auto found = linked_since_us_.find({one->place(), other->place()});
    return found != linked_since_us_.end() && found->second <= since_us;
  };
  std::vector<Group> groups = {{}};
  for (const auto& member : mischief_.members()) {
    for (size_t i = 0, count = groups.size(); i < count; ++i) {
      Group group = groups[i];
      group.push_back(member.get());
      const bool is_meshed = std::ranges::all_of(group, [&](const Member* other) {
        return is_linked(member.get(), other) && is_linked(other, member.get());
      });
      if (!is_meshed) continue;
      if (is_quorum(group)) return group;
      groups.push_back(std::move(group));
    }
  }
  return {};
}

// A change of members may be in any log, so the group must be a quorum for each of its members, and
// for each leader.
bool Liveness::is_quorum(const Group& group) const {
  const auto is_in_group = [&](const zab::Voter& voter) {
    return std::ranges::any_of(group, [&](const Member* member) {
      return member->id() == voter.id && voter.speaks_from(member->directory());
    });
  };
  return std::ranges::all_of(mischief_.members(), [&](const auto& member) {
    if (!member->is_running()) return true;
    const zab::Zab& zab = member->replica()->zab();
    const bool decides = zab.leading() != nullptr || std::ranges::count(group, member.get()) > 0;
    return !decides || zab.membership().in_force().reached(is_in_group);
  });
}

}  // namespace topod::sim
