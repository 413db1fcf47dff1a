// Faults in which a link, a disk or a member still works in part.
#include <algorithm>
#include <utility>

#include "tests/sim/failovers.h"

namespace topod::sim {

namespace {
// A second until a silent link is replaced, half a second to dial, and then a failover.
constexpr int64_t kRelinkedUs = 3'500 * kMillisecond;
}  // namespace

Client* Failovers::take_client_of(const Member& member) {
  for (const auto& client : mischief_.clients()) client->stop_asking();
  pass(2 * kSecond);
  for (const auto& client : mischief_.clients()) {
    if (!client->is_live() || client->server() != member.place()) continue;
    std::erase(healthy_, client->session());
    return client.get();
  }
  return nullptr;
}

void Failovers::expect_connections_stay(const Client& except, int64_t for_us,
                                        const std::string& during) {
  std::vector<std::pair<const Client*, StreamId>> before;
  for (const auto& client : mischief_.clients()) {
    if (client.get() != &except && client->is_live() &&
        std::ranges::count(voters_, client->server(), &Member::place) > 0) {
      before.emplace_back(client.get(), client->stream());
    }
  }
  pass(for_us);
  expect_no_change(during);
  for (const auto& [client, stream] : before) {
    expect(client->stream() == stream, client->describe() + " was disconnected by " + during);
  }
}

// The burst takes 12 s at 2 Mbit/s, which is longer than any session timeout.
void Failovers::narrow_links() {
  Client* const writer = take_client_of(*voters_[mischief_.random().index(voters_.size())]);
  if (writer == nullptr) return;
  mischief_.network().narrow(250);
  writer->write_burst(50, 60'000);
  expect_connections_stay(*writer, 15 * kSecond, "a burst on narrow links");
}

// The fault hits one leader after the other, so that the timeouts double.
void Failovers::stall_large_messages() {
  healthy_.clear();
  for (int round = 0; round < 7 && await(kSettledUs, [&] { return all_serve(); }); ++round) {
    leader_ = mischief_.leader();
    Client* const writer = take_client_of(*leader_);
    if (writer == nullptr || !is_quorum_without(*leader_)) return;
    epoch_ = zab_of(leader_).promises().current_epoch;
    mischief_.network().drop_large(leader_->place());
    writer->write_burst(1, 3'000);
    expect(await(kRelinkedUs, [&] { return has_new_leader(); }),
           "a leader that cannot send large messages is not replaced in time");
    mischief_.network().heal_all();
    pass(kRelinkedUs);
  }
}

// In half of the worlds the followers commit one more write before their disks stall too.
void Failovers::stall_disks() {
  Client* const writer = take_client_of(*leader_);
  if (writer == nullptr) return;
  const int64_t until_us = world().now_us() + 7 * kSecond;
  leader_->disk_speed().frozen_until_us = until_us;
  writer->write_burst(1, 100);
  if (mischief_.random().chance(500)) pass(200 * kMillisecond);
  for (Member* const follower : followers_) follower->disk_speed().frozen_until_us = until_us;
  expect_connections_stay(*writer, 10 * kSecond, "a stall of all disks");
}

void Failovers::damage_frame() {
  Client* const writer = take_client_of(*leader_);
  if (writer == nullptr) return;
  const size_t entries = history_.size();
  mischief_.network().damage_length(leader_->place(), followers_[0]->place());
  writer->write_burst(1, 100);
  expect(await(kRelinkedUs, [&] { return followers_[0]->applied_count() > entries; }),
         "a damaged frame length freezes a follower");
}

void Failovers::lengthen_route() {
  constexpr int64_t kLongerUs = 120 * kMillisecond;
  mischief_.network().set_round_trip(leader_->place(), followers_[0]->place(), kLongerUs);
  pass(10 * kSecond);
  expect_no_change("a route became longer");
  if (world().violation()) return;
  // Clocks drift by up to 5 %, and each direction adds a delay of up to 20 ms.
  const int64_t measured_us = zab_of(leader_).peers().at(followers_[0]->id()).round_trip_us;
  expect(measured_us > kLongerUs * 9 / 10 && measured_us < kLongerUs + 50 * kMillisecond,
         "the round trip does not follow a longer route");
}

// A busy member finds the end of a handshake, the peer's greeting and its own tick in one turn.
void Failovers::pause_in_greeting() {
  for (int round = 0; round < 10; ++round) {
    mischief_.network().reset_all(followers_[0]->place(), followers_[1]->place());
    pass(mischief_.random().between(100, 500));
    Member* const busy = followers_[mischief_.random().index(2)];
    busy->pause();
    pass(150 * kMillisecond);
    busy->resume();
    pass(1'500 * kMillisecond);
  }
  expect_no_change("two followers made their link anew");
}

// A server wins two elections before it hears the member that has followed it after each.
void Failovers::elect_twice() {
  healthy_.clear();
  cut({{followers_[0]->place(), followers_[1]->place()}});
  for (const Member* const successor : {followers_[1], leader_, followers_[1]}) {
    leader_->move_leader(successor->id());
    pass(kSecond);
  }
}

// Lost quorums double the timeout of the leader alone. It is then cut off with one follower, and
// the oracle of every world watches the sessions of that follower.
void Failovers::depose_leader() {
  const std::vector<Member*> others(followers_.begin() + 1, followers_.end());
  const auto is_other = [&](ServerId id) {
    return std::ranges::count(others, id, &Member::id) > 0;
  };
  if (!mischief_.configuration().quorum.reached(is_other)) return;
  healthy_.clear();
  for (int round = 0; round < 5; ++round) {
    for (Member* const other : others) other->pause();
    await(kSettledUs, [&] { return zab_of(leader_).leading() == nullptr; });
    for (Member* const other : others) other->resume();
    pass(3 * kSecond);
    leader_->move_leader(leader_->id());
    pass(2 * kSecond);
    if (mischief_.leader() != leader_ || !all_serve()) return;
  }
  for (Member* const other : others) {
    cut(between(*leader_, *other));
    cut(between(*followers_[0], *other));
  }
  pass(kSettledUs);
}

void Failovers::depose_old_leader() {
  leader_->imitate(Release::kWithoutRevision);
  depose_leader();
}

// The session expires while its member hears the leader but applies nothing.
void Failovers::freeze_client() {
  Client* const client = take_client_of(*followers_[0]);
  if (client == nullptr || !is_quorum_without(*followers_[0])) return;
  // The member would leave the leader if it knew that the disks of a quorum work.
  for (size_t i = 1; i < followers_.size(); ++i) {
    cut(between(*followers_[0], *followers_[i]));
    mischief_.network().reset_all(followers_[0]->place(), followers_[i]->place());
  }
  const int64_t expired_us = client->timeout_us() + 3 * kSecond;
  client->freeze(expired_us);
  followers_[0]->disk_speed().frozen_until_us = world().now_us() + expired_us + 2 * kSecond;
  pass(expired_us + 2 * kSecond);
}

void Failovers::rejoin_with_other_state() {
  Member& member = *followers_[0];
  Client* const writer = take_client_of(*leader_);
  if (writer == nullptr || !is_quorum_without(member)) return;
  healthy_.clear();
  member.change_state();
  writer->write_burst(1, 100);
  pass(kSecond);
  mischief_.network().reset_all(leader_->place(), member.place());
  expect(await(kSettledUs, [&] { return !member.has_changed_state(); }),
         "a member with a different state does not get a snapshot");
}

}  // namespace topod::sim
