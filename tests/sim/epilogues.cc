#include "tests/sim/epilogues.h"

#include <algorithm>
#include <string>
#include <vector>

namespace topod::sim {

namespace {
// By then two servers are linked of which one knows the other, and have told each other everything.
constexpr int64_t kLinkedUs = 3 * kSecond;
// Longer than a blank server waits for a call.
constexpr int64_t kFoundedUs = 7 * kSecond;
// Slow enough that who has lost its links is back before an epoch is promised.
constexpr DiskSpeed kSluggish{500 * kMillisecond, 600 * kMillisecond};
constexpr int64_t kSluggishLeaderUs = 20 * kSecond;
constexpr int64_t kMomentUs = 100 * kMillisecond;
}  // namespace

void Epilogues::play() {
  for (const auto& member : mischief_.members()) member->set_onlooker({});
  Member* const leader = mischief_.leader();
  if (leader == nullptr) return;
  const uint64_t die = mischief_.random().below(7);
  world().note("epilogue", die);
  switch (die) {
    case 0: return bring_stray(*leader);
    case 1: return bring_successor(*leader);
    case 2: return bring_guest_with_promise(*leader);
    case 3: return remove_leader();
    default: return empty_the_founders();
  }
}

bool Epilogues::await(int64_t within_us, const std::function<bool()>& condition) {
  const int64_t deadline_us = world().now_us() + within_us;
  while (!condition() && !world().violation() && world().now_us() < deadline_us) pass(kMomentUs);
  return condition();
}

Member* Epilogues::spare(const Lines& lines, state::MemberRole role) {
  const Lines& members = mischief_.configuration().members;
  for (const auto& member : mischief_.members()) {
    if (std::ranges::count(members, member->id(), &state::ConfiguredMember::id) > 0) continue;
    member->destroy();
    member->dictate(with_line(lines, member->id(), role));
    return member.get();
  }
  return nullptr;
}

// They find each other at once. Of those who have data, one calls them a moment later; with the key
// nobody has to.
void Epilogues::empty_the_founders() {
  const Members& members = mischief_.members();
  const size_t founders = ensemble_.voters.size();
  const Lines file = members.front()->founders();
  std::vector<Member*> living;
  for (size_t i = founders; i < members.size(); ++i) {
    const Member& member = *members[i];
    if (member.is_running() && member.replica()->serving() && !member.is_rotten()) {
      living.push_back(members[i].get());
    }
  }
  if (living.empty() && !ensemble_.has_key) return;
  for (const auto& member : members) member->crash(Stop::kProcess);
  for (size_t i = 0; i < founders; ++i) {
    members[i]->destroy();
    members[i]->dictate(file);
    members[i]->install();
  }
  pass(mischief_.random().between(0, 2 * kSecond));
  if (!ensemble_.has_key) {
    Member& caller = *living[mischief_.random().index(living.size())];
    caller.dictate(with_line(file, caller.id(), state::MemberRole::kObserver));
    caller.start();
  }
  pass(kFoundedUs);
}

void Epilogues::bring_stray(const Member& leader) {
  Member* const stray = spare({line_of(leader.id())}, state::MemberRole::kParticipant);
  if (stray == nullptr) return;
  stray->install_foreign({});
  pass(kLinkedUs);
}

// Only the leader need hear it, and only once.
void Epilogues::bring_successor(const Member& leader) {
  Member* const successor = spare({line_of(leader.id())}, state::MemberRole::kParticipant);
  if (successor == nullptr) return;
  successor->install_foreign(history_.ensemble());
  pass(kLinkedUs);
  expect_that_nobody_serves("though its ensemble was given up");
  successor->destroy();
  for (const auto& member : mischief_.members()) member->crash(Stop::kPower);
  for (const auto& member : mischief_.members()) member->start();
  pass(kLinkedUs);
  expect_that_nobody_serves("after a restart, though its ensemble was given up");
}

void Epilogues::expect_that_nobody_serves(const char* when) {
  for (const auto& member : mischief_.members()) {
    if (!member->is_running() || !member->replica()->serving()) continue;
    world().violated("one ensemble",
                     "server " + std::to_string(member->id().value()) + " serves " + when);
  }
}

void Epilogues::bring_guest_with_promise(const Member& leader) {
  Member* const guest = spare(mischief_.configuration().members, state::MemberRole::kObserver);
  if (guest == nullptr) return;
  const zab::Zab& zab = leader.replica()->zab();
  const uint64_t searches = zab.searches();
  guest->install_with_promise(Epoch(zab.leading()->epoch().value() + 1));
  const bool has_ended = await(kLinkedUs, [&] { return zab.searches() != searches; });
  if (has_ended && zab.last_change().starts_with(zab::name_of(guest->id()) + " ")) {
    world().violated("reigns", "a guest ends a reign: " + zab.last_change());
  }
}

// The others get the change, and nothing behind it. Then the leader loses its links, and comes back
// as the quickest of all to follow.
void Epilogues::remove_leader() {
  for (const auto& member : mischief_.members()) member->start();
  pass(kLinkedUs);
  if (mischief_.leader() == nullptr || mischief_.configuration().quorum.voters().size() < 2) return;
  Member& leader = *mischief_.leader();
  Network& network = mischief_.network();
  const zab::Membership& membership = leader.replica()->zab().membership();
  const Cuts cuts = mischief_.cuts_around(leader, false);
  leader.set_onlooker([&] {
    if (!membership.has_changes()) return;
    for (const auto& [from, to] : cuts) network.cut(from, to);
  });
  operator_.remove_now(leader.id());
  const bool has_left = await(kSecond, [&] { return membership.has_left(); });
  leader.set_onlooker({});
  if (!has_left) return;
  for (const auto& member : mischief_.members()) {
    if (member.get() == &leader) continue;
    member->disk_speed() = kSluggish;
    network.reset_all(leader.place(), member->place());
  }
  pass(kMomentUs);
  network.heal_all();
  const auto is_led = [&] {
    return mischief_.leader() != nullptr && mischief_.leader() != &leader;
  };
  if (!await(kSluggishLeaderUs, is_led)) {
    world().violated("liveness", "nobody leads beside a leader that was removed and knows more");
  }
}

}  // namespace topod::sim
