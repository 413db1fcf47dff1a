#include "tests/sim/epilogues.h"

#include <algorithm>
#include <array>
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
// One is usual. Who gives up for every better history uses dozens, until chance helps.
constexpr uint32_t kEpochsAfterLeaverMax = 3;
constexpr int64_t kMomentUs = 100 * kMillisecond;
// The first one has several ways to go wrong, and is drawn so many times more.
constexpr std::array<std::string_view, 8> kEpilogues{"empty-founders", "stray",      "successor",
                                                     "promised-guest", "leaver",     "newcomer",
                                                     "lost-change",    "two-changes"};
constexpr uint64_t kMoreOfTheFirst = 4;
}  // namespace

std::vector<std::string> Epilogues::names() { return {kEpilogues.begin(), kEpilogues.end()}; }

void Epilogues::play(std::string_view name) {
  for (const auto& member : mischief_.members()) member->set_onlooker({});
  Member* const leader = mischief_.leader();
  if (leader == nullptr) return;
  if (name.empty()) {
    const uint64_t die = mischief_.random().below(kEpilogues.size() + kMoreOfTheFirst);
    name = kEpilogues[die < kEpilogues.size() ? die : 0];
  }
  world().note("epilogue", name);
  if (name == "empty-founders") empty_the_founders();
  if (name == "stray") bring_stray(*leader);
  if (name == "successor") bring_successor(*leader);
  if (name == "promised-guest") bring_guest_with_promise(*leader);
  if (name == "leaver") bring_back_leaver();
  if (name == "newcomer") bring_newcomer_to_leaver();
  if (name == "lost-change") lose_change();
  if (name == "two-changes") ask_twice();
}

bool Epilogues::await(int64_t within_us, const std::function<bool()>& condition) {
  const int64_t deadline_us = world().now_us() + within_us;
  while (!condition() && !world().violation() && world().now_us() < deadline_us) pass(kMomentUs);
  return condition();
}

Member* Epilogues::spare(const Lines& lines, state::MemberRole role, const Member* except) {
  const Lines& members = mischief_.configuration().members;
  for (const auto& member : mischief_.members()) {
    if (std::ranges::count(members, member->id(), &state::ConfiguredMember::id) > 0) continue;
    if (member.get() == except) continue;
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
  // A line that the operator has added to the leader's file asks for the guest to become a voter.
  const bool is_to_vote = leader.lists_as_new(guest->id());
  guest->install_with_promise(Epoch(zab.leading()->epoch().value() + 1));
  const bool has_ended = await(kLinkedUs, [&] { return zab.searches() != searches; });
  const std::string name = zab::name_of(guest->id());
  const bool was_asked_for = is_to_vote && zab.last_change().starts_with(name + " is to vote ");
  // The change for such a line may have been under way already, and a member may end an epoch.
  const bool is_member = is_to_vote && !zab.membership().is_guest(guest->id());
  if (has_ended && !was_asked_for && !is_member && zab.last_change().starts_with(name + " ")) {
    world().violated("reigns", "a guest ends a reign: " + zab.last_change());
  }
  const auto is_served = [&] { return zab.searches() != searches || guest->replica()->serving(); };
  if (!await(kSluggishLeaderUs, is_served) && !world().violation()) {
    world().violated("liveness", "a guest that has accepted a later epoch is not served");
  }
}

Member* Epilogues::leader_of_all() {
  for (const auto& member : mischief_.members()) member->start();
  pass(kLinkedUs);
  return mischief_.configuration().quorum.voters().size() < 2 ? nullptr : mischief_.leader();
}

ServerId Epilogues::voter_beside(const Member& leader) const {
  const std::vector<zab::Voter>& voters = mischief_.configuration().quorum.voters();
  return (voters.front().id != leader.id() ? voters.front() : voters.back()).id;
}

Member* Epilogues::remove_leader() {
  if (leader_of_all() == nullptr) return nullptr;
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
  return has_left ? &leader : nullptr;
}

// It loses its links, and comes back as the quickest of all to follow.
void Epilogues::bring_back_leaver() {
  const Member* const leaver = remove_leader();
  if (leaver == nullptr) return;
  const Member& leader = *leaver;
  const Epoch last = leader.replica()->zab().promises().accepted_epoch;
  Network& network = mischief_.network();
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
    return;
  }
  const auto used = mischief_.leader()->replica()->zab().leading()->epoch().value() - last.value();
  if (used > kEpochsAfterLeaverMax) {
    world().violated("reigns", "it takes " + std::to_string(used) +
                                   " epochs to go on beside a removed leader that knows more");
  }
}

void Epilogues::bring_newcomer_to_leaver() {
  const Member* const leaver = remove_leader();
  if (leaver == nullptr) return;
  Member* const newcomer = spare({line_of(leaver->id())}, state::MemberRole::kObserver, leaver);
  if (newcomer == nullptr) return;
  Network& network = mischief_.network();
  for (const auto& [from, to] : mischief_.cuts_around(*newcomer, true)) network.cut(from, to);
  network.heal(newcomer->place(), leaver->place());
  network.heal(leaver->place(), newcomer->place());
  newcomer->install();
  const auto is_stray = [&] {
    const zab::Zab& zab = newcomer->replica()->zab();
    return zab.promises().accepted_epoch != Epoch{} &&
           zab.membership().ensemble() != history_.ensemble();
  };
  if (await(kLinkedUs, is_stray)) {
    world().violated("one ensemble", "a server follows its leader, and does not belong to it");
  }
}

// The session of who asks is the last thing that the others hear of.
void Epilogues::lose_change() {
  Member* const leader = leader_of_all();
  if (leader == nullptr) return;
  Network& network = mischief_.network();
  const state::Sessions& sessions = leader->replica()->state().sessions;
  const Cuts cuts = mischief_.cuts_around(*leader, false);
  leader->set_onlooker([&, before = sessions.size()] {
    if (sessions.size() <= before) return;
    for (const auto& [from, to] : cuts) network.cut(from, to);
  });
  operator_.remove_now(voter_beside(*leader));
  pass(kSecond);
  leader->set_onlooker({});
  leader->crash(Stop::kPower);
  network.heal_all();
  await(kSluggishLeaderUs, [&] { return mischief_.leader() != nullptr; });
  leader->start();
  pass(kLinkedUs);
}

void Epilogues::ask_twice() {
  const Member* const leader = leader_of_all();
  if (leader == nullptr) return;
  for (const auto& member : mischief_.members()) member->disk_speed() = kSluggish;
  operator_.remove_now(voter_beside(*leader));
  rival_.remove_now(voter_beside(*leader));
  pass(2 * kLinkedUs);
}

}  // namespace topod::sim
