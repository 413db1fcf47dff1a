#include "tests/sim/failovers.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace topod::sim {

namespace {

// Detection takes 0.4 s at a follower and 0.8 s at a leader. The rest is for ticks of 100 ms, and
// for an election over links with round trips of up to 110 ms.
constexpr int64_t kSilentLeaderUs = 1'500 * kMillisecond;
constexpr int64_t kPartialLinksUs = 2'500 * kMillisecond;
// Longer than a suspicion takes, and shorter than a follower holds its clients.
constexpr int64_t kSuspiciousUs = 1'200 * kMillisecond;
constexpr int64_t kFailoverGlanceUs = 10 * kMillisecond;

uint64_t searches_of(const std::vector<Member*>& members) {
  return std::transform_reduce(
      members.begin(), members.end(), uint64_t{0}, std::plus<>(),
      [](const Member* member) { return member->replica()->zab().searches(); });
}

}  // namespace

std::vector<Failovers::Scenario> Failovers::scenarios() {
  return {
      {"silent-leader", &Failovers::silence_leader},
      {"star", &Failovers::cut_star},
      {"cut-follower", &Failovers::cut_follower},
      {"suspicions", &Failovers::suspect_in_turns},
      {"all-pause", &Failovers::pause_all},
      {"move", &Failovers::move_leader},
      {"old-members", &Failovers::part_old_members},
      {"narrow-links", &Failovers::narrow_links},
      {"large-stalls", &Failovers::stall_large_messages},
      {"disk-stall", &Failovers::stall_disks, 15},
      {"damaged-frame", &Failovers::damage_frame},
      {"longer-route", &Failovers::lengthen_route},
      {"deposed-leader", &Failovers::depose_leader, 15},
      {"deposed-old-leader", &Failovers::depose_old_leader, 15},
      {"frozen-client", &Failovers::freeze_client, 15},
      {"other-state", &Failovers::rejoin_with_other_state},
      {"lag-freeze", &Failovers::freeze_beside_lag},
      {"lag-stuck", &Failovers::freeze_beside_stuck_member},
      {"lag-move", &Failovers::move_beside_lag},
      {"lag-session", &Failovers::open_sessions_beside_lag},
      {"lag-silence", &Failovers::freeze_clients_beside_lag},
      {"full-buffers", &Failovers::depose_beside_full_buffers},
      {"backlog-stop", &Failovers::stop_with_backlog},
      {"lag-stop", &Failovers::stop_beside_lag},
      {"distant-stop", &Failovers::stop_across_cells},
      {"slowing-links", &Failovers::slow_down_links},
      {"one-disk-stall", &Failovers::stall_one_disk, 15},
      {"stalled-voter", &Failovers::elect_beside_stalled_voter, 15},
      {"unflushed-winner", &Failovers::elect_member_with_unflushed_log, 15},
      {"busy-greeting", &Failovers::pause_in_greeting},
      {"re-election", &Failovers::elect_twice},
      {"bad-minority", &Failovers::degrade_minority, 15},
      {"flood", &Failovers::flood_one_member, 15},
  };
}

std::vector<std::string> Failovers::names() {
  std::vector<std::string> names;
  for (const Scenario& scenario : scenarios()) names.emplace_back(scenario.name);
  return names;
}

void Failovers::play(const std::string& name) {
  const std::vector<Scenario> all = scenarios();
  Scenario scenario = all[mischief_.random().index(all.size())];
  for (const Scenario& one : all) {
    if (one.name == name) scenario = one;
  }
  // All restart, so that none remembers an eviction or passes for an earlier version.
  for (const auto& member : mischief_.members()) {
    member->set_onlooker({});
    member->imitate(Release::kCurrent);
    member->set_sync_limit(scenario.sync_limit_ticks);
    member->crash(Stop::kProcess);
  }
  for (const auto& member : mischief_.members()) {
    if (!member->is_there()) continue;
    member->start();
    if (mischief_.configuration().names(member->id())) voters_.push_back(member.get());
  }
  const bool are_whole = voters_.size() == mischief_.configuration().quorum.voters().size() &&
                         std::ranges::none_of(voters_, &Member::is_rotten);
  if (voters_.size() < 3 || !are_whole || !await(kSettledUs, [&] { return all_serve(); })) return;
  if (mischief_.random().chance(500)) {
    for (const auto& client : mischief_.clients()) client->resume_asking();
  }
  pass(3 * kSecond);  // for the links between followers, and for clients to come back
  leader_ = mischief_.leader();
  if (world().violation() || leader_ == nullptr || !all_serve()) return;
  // With such weights, a follower that is cut off from the leader is in no healthy cell.
  const auto is_leader = [&](ServerId id) { return id == leader_->id(); };
  if (mischief_.configuration().quorum.reached(is_leader)) return;
  followers_ = voters_;
  std::erase(followers_, leader_);
  std::swap(followers_[0], followers_[mischief_.random().index(followers_.size())]);
  epoch_ = zab_of(leader_).promises().current_epoch;
  searches_ = searches_of(voters_);

  for (const auto& client : mischief_.clients()) {
    const state::Session* session = history_.reference().sessions.find(client->session());
    if (client->is_live() && client->keeps_session() && session != nullptr &&
        session->attachment.server != leader_->id()) {
      healthy_.push_back(session->id);
    }
  }
  world().note("failovers", std::string_view(scenario.name));
  (this->*scenario.play)();
  for (Member* const voter : voters_) {
    voter->resume();
    voter->start();
  }
  mischief_.network().heal_all();
  expect(await(kSettledUs, [&] { return all_serve(); }), "not all voters serve after the repair");
  pass(kSecond);
  expect(history_.expiries_of(healthy_) == 0, "a session in a healthy cell expires");
  for (const auto& client : mischief_.clients()) client->stop_asking();
}

void Failovers::silence_leader() {
  if (!is_quorum_without(*leader_)) return;
  const uint64_t die = mischief_.random().below(3);
  if (die == 0) cut(mischief_.cuts_around(*leader_, true));
  if (die == 1) leader_->pause();
  if (die == 2) {
    for (const auto& [from, to] : mischief_.cuts_around(*leader_, false)) cut({{to, from}});
  }
  const bool resumes =
      await(die == 2 ? kPartialLinksUs : kSilentLeaderUs, [&] { return has_new_leader(); });
  expect(resumes, die == 2 ? "a deaf leader is not replaced in time"
                           : "a silent leader is not replaced in time");
  pass(mischief_.random().between(0, 8 * kSecond));
}

void Failovers::cut_star() {
  Member& hub = *followers_[0];
  const bool keeps_quorum = mischief_.configuration().quorum.reached(
      [&](ServerId id) { return id == hub.id() || id == leader_->id(); });
  if (keeps_quorum || !is_quorum_without(*leader_)) return;
  cut(mischief_.cuts_but_for(hub));
  expect(await(kPartialLinksUs, [&] { return has_new_leader(); }), "a star elects nobody in time");
}

void Failovers::cut_follower() {
  if (!is_quorum_without(*followers_[0])) return;
  cut(between(*leader_, *followers_[0]));
  pass(kSuspiciousUs);
  expect(zab_of(followers_[0]).suspects_since_ms() || zab_of(followers_[0]).following() == nullptr,
         "a follower does not suspect its silent leader");
  mischief_.network().heal_all();
  pass(kSuspiciousUs);
  expect_no_change("one follower was cut off from it");
}

// One follower suspects and recovers, but the other one only hears the former.
void Failovers::suspect_in_turns() {
  Member& first = *followers_[0];
  Member& second = *followers_[1];
  if (!is_quorum_without(first) || !is_quorum_without(second)) return;
  cut(between(*leader_, first));
  pass(kSuspiciousUs);
  cut(between(first, second));
  mischief_.heal(between(*leader_, first));
  pass(kSuspiciousUs / 2);
  cut(between(*leader_, second));
  pass(kSuspiciousUs);
  expect_no_change("two followers were cut off from it one after the other");
}

void Failovers::pause_all() {
  for (const auto& member : mischief_.members()) member->pause();
  pass(kSuspiciousUs);
  for (Member* const follower : followers_) follower->resume();
  // With a tick of its own, and nothing from the leader yet.
  pass(110 * kMillisecond);
  for (const auto& member : mischief_.members()) member->resume();
  pass(kSuspiciousUs);
  expect_no_change("all members stood still together");
}

void Failovers::move_leader() {
  Member* const successor = followers_[0];
  voters_[mischief_.random().index(voters_.size())]->move_leader(successor->id());
  expect(await(kSilentLeaderUs, [&] { return has_new_leader(); }), "the leader does not move");
  pass(kSuspiciousUs);
  expect(mischief_.leader() == successor, "another voter than the named one succeeds");
  expect(zab_of(successor).promises().current_epoch.value() == epoch_.value() + 1,
         "a leader transfer takes several elections");
}

// Members of an earlier version stay with each other for almost syncLimit. The sessions of the
// shortest timeout would run out meanwhile.
void Failovers::part_old_members() {
  for (Member* const follower : followers_) follower->imitate(Release::kWithoutDetection);
  for (Member* const follower : followers_) {
    mischief_.network().reset_all(leader_->place(), follower->place());
    pass(2 * kSecond);
  }
  if (!await(kSettledUs, [&] { return all_serve(); }) || mischief_.leader() != leader_) return;
  for (const auto& member : mischief_.members()) cut(mischief_.cuts_around(*member, false));
  pass(4'900 * kMillisecond);
}

void Failovers::cut(const Cuts& cuts) {
  for (const auto& [from, to] : cuts) mischief_.network().cut(from, to);
}

Cuts Failovers::between(const Member& one, const Member& other) {
  return {{one.place(), other.place()}, {other.place(), one.place()}};
}

bool Failovers::is_quorum_without(const Member& one) const {
  return mischief_.configuration().quorum.reached([&](ServerId id) { return id != one.id(); });
}

bool Failovers::all_serve() const {
  return std::ranges::all_of(voters_, [](const Member* member) {
    return member->is_running() && member->replica()->serving() &&
           zab_of(member).membership().votes() && zab_of(member).membership().is_settled();
  });
}

bool Failovers::has_new_leader() const {
  return mischief_.configuration().quorum.reached([&](ServerId id) {
    const Member* const member = &mischief_.member(id);
    return member->replica()->serving() && zab_of(member).promises().current_epoch > epoch_;
  });
}

void Failovers::expect_no_change(const std::string& after) {
  expect(searches_of(voters_) == searches_, "a member leaves its leader after " + after);
}

void Failovers::expect(bool holds, const std::string& otherwise) {
  if (!holds && !world().violation()) world().violated("failovers", otherwise);
}

bool Failovers::await(int64_t within_us, const std::function<bool()>& condition) {
  const int64_t deadline_us = world().now_us() + within_us;
  while (!world().violation() && !condition() && world().now_us() < deadline_us) {
    pass(kFailoverGlanceUs);
  }
  return !world().violation() && condition();
}

}  // namespace topod::sim
