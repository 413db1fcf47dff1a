// Failovers beside a member that lags or a link that has a backlog.
#include <algorithm>
#include <cstdint>

#include "tests/sim/failovers.h"

namespace topod::sim {

namespace {
// A burst takes 12 s on a narrow link of 2 Mbit/s.
constexpr size_t kBurstWrites = 50;
constexpr size_t kBurstWriteBytes = 60'000;
constexpr int64_t kNarrowBytesPerMs = 250;
constexpr int64_t kFarRoundTripUs = 70 * kMillisecond;
constexpr int64_t kFailoverUs = 1'500 * kMillisecond;
}  // namespace

bool Failovers::take_writer_and_probe(const Member& probed) {
  writer_ = take_client_of(*leader_);
  probe_ = take_client_of(probed);
  return writer_ != nullptr && probe_ != nullptr;
}

bool Failovers::make_minority_lag() {
  if (!take_writer_and_probe(*followers_.back())) return false;
  const auto is_current = [&](ServerId id) {
    return std::ranges::count(lagging_, id, &Member::id) == 0;
  };
  for (size_t i = 0; i + 1 < followers_.size(); ++i) {
    lagging_.push_back(followers_[i]);
    if (!mischief_.configuration().quorum.reached(is_current)) lagging_.pop_back();
  }
  for (const Member* const far : lagging_) {
    mischief_.network().narrow(far->place(), kNarrowBytesPerMs);
    for (const Member* const other : voters_) {
      mischief_.network().set_round_trip(far->place(), other->place(), kFarRoundTripUs);
    }
  }
  if (lagging_.empty()) return false;
  // A client can try the lagging members, one after the other, for its whole timeout.
  healthy_.clear();
  writer_->write_burst(kBurstWrites, kBurstWriteBytes);
  expect(await(3 * kSecond, [&] { return !writer_->is_waiting(); }), "a slow member delays writes");
  return !world().violation();
}

void Failovers::widen_windows() {
  writer_->write_burst(kBurstWrites, kBurstWriteBytes);
  await(kSettledUs, [&] { return !writer_->is_waiting(); });
}

void Failovers::expect_writes(int64_t for_us, int64_t within_us, const std::string& after) {
  const int64_t end_us = world().now_us() + for_us;
  const StreamId stream = probe_->stream();
  while (world().now_us() < end_us && !world().violation()) {
    probe_->write_burst(1, 100);
    expect(
        await(within_us, [&] { return !probe_->is_waiting(); }) && probe_->is_live() &&
            probe_->stream() == stream,
        "writes pause for over " + std::to_string(within_us / kMillisecond) + " ms after " + after);
  }
}

// The leader returns before, during or after the election, with one entry more than the others.
void Failovers::freeze_beside_lag() {
  if (!make_minority_lag()) return;
  leader_->pause();
  writer_->write_burst(1, 100);
  pass(mischief_.random().between(100, 1'300) * kMillisecond);
  leader_->resume();
  expect_writes(2 * kSecond, kFailoverUs, "a frozen leader has returned beside a lagging member");
}

// The lagging members help to elect a leader, and then freeze or stall in some phase of its epoch.
void Failovers::freeze_beside_stuck_member() {
  if (!make_minority_lag()) return;
  leader_->pause();
  writer_->write_burst(1, 100);
  await(2 * kSecond, [&] {
    const zab::Follower* const follower = zab_of(lagging_[0]).following();
    return follower != nullptr && follower->leader() != leader_->id();
  });
  leader_->resume();
  pass(mischief_.random().skewed(1, 300 * kMillisecond));
  const bool freezes = mischief_.random().chance(500);
  for (Member* const far : lagging_) {
    if (freezes) far->pause();
    far->disk_speed().frozen_until_us = world().now_us() + 6 * kSecond;
  }
  expect(await(2 * kSecond, [&] { return followers_.back()->replica()->serving(); }),
         "a stuck member delays the election of the others");
}

void Failovers::move_beside_lag() {
  if (!make_minority_lag()) return;
  pass(3 * kSecond);
  expect_no_change("one member fell behind");
  if (world().violation()) return;
  const auto lag_of = [&](const Member* member) {
    return zab_of(leader_).lag_ms(zab_of(leader_).leading()->learners().at(member->id()));
  };
  expect(lag_of(lagging_[0]) > 2'500 && lag_of(followers_.back()) < 500, "the lag is wrong");
  expect(zab_of(lagging_[0]).following()->lag_ms() > limits::kMemberLagMs,
         "a member is not told its lag");
  // An accepted move to the lagging member would block the second move.
  leader_->move_leader(lagging_[0]->id());
  leader_->move_leader(followers_.back()->id());
  expect_writes(kSecond, kFailoverUs, "a leader move beside a lagging member");
  expect(zab_of(lagging_[0]).leader() != leader_->id(), "a lagging member follows a former leader");
}

// A new session expires before the lagging member applies its creation, and the expiry waits
// behind a second burst. The member's own oracle finds a connection that is served in between.
void Failovers::open_sessions_beside_lag() {
  if (!make_minority_lag()) return;
  pass(mischief_.random().between(0, 4) * kSecond);
  for (const auto& client : mischief_.clients()) {
    if (client.get() == writer_) continue;
    client->die(1);
    pass(10 * kMillisecond);
    // A running client would give up before its reply arrives.
    client->freeze(13 * kSecond);
  }
  pass(500 * kMillisecond);
  if (writer_->is_live()) writer_->write_burst(kBurstWrites, kBurstWriteBytes);
  pass(20 * kSecond);
}

// Clients speak again at about the time at which the leader expires their sessions. The lagging
// member applies those expiries only seconds later.
void Failovers::freeze_clients_beside_lag() {
  if (!make_minority_lag()) return;
  for (const auto& client : mischief_.clients()) {
    if (client.get() == writer_ || !client->is_live()) continue;
    client->freeze(client->timeout_us() + mischief_.random().between(-500, 1'500) * kMillisecond);
  }
  pass(12 * kSecond);
}

// A proxy between the members holds the whole backlog, and delivers it while the leader is frozen.
void Failovers::depose_beside_full_buffers() {
  const Member* const far = followers_[0];
  const auto stays = [&](ServerId id) { return id != far->id() && id != leader_->id(); };
  if (!mischief_.configuration().quorum.reached(stays) ||
      !take_writer_and_probe(*followers_.back()))
    return;
  healthy_.clear();
  mischief_.network().set_buffer_bytes(SIZE_MAX);
  widen_windows();
  mischief_.network().narrow(far->place(), kNarrowBytesPerMs);
  widen_windows();
  leader_->pause();
  expect_writes(2 * kSecond, kFailoverUs, "the leader has frozen beside a lagging member");
  expect(zab_of(far).leader() != leader_->id(), "a lagging member follows a deposed leader");
}

void Failovers::stop_with_backlog() {
  if (!is_quorum_without(*leader_) || !take_writer_and_probe(*followers_[0])) return;
  // The followers share a cell, so that the bound is almost all for the leader.
  mischief_.network().set_speed({});
  for (const Member* const one : followers_) {
    for (const Member* const other : followers_)
      mischief_.network().set_round_trip(one->place(), other->place(), 0);
  }
  mischief_.network().narrow(leader_->place(), kNarrowBytesPerMs);
  writer_->write_burst(kBurstWrites, kBurstWriteBytes);
  pass(mischief_.random().between(1, 1'000) * kMillisecond);
  leader_->stop([] {});
  expect_writes(2 * kSecond, kSecond, "the leader was stopped with a backlog");
  await(kSettledUs, [&] { return !leader_->is_running(); });
}

// The stopping leader completes the quorum of its successor while the lagging members catch up.
void Failovers::stop_beside_lag() {
  if (!is_quorum_without(*leader_) || !make_minority_lag()) return;
  pass(kSecond);
  leader_->stop([] {});
  expect_writes(3 * kSecond, kFailoverUs, "the leader was stopped beside a lagging member");
  mischief_.network().heal_all();
  await(kSettledUs, [&] { return !leader_->is_running(); });
}

// The leader shares a cell with one follower, two are 20 ms away, and the last is 70 ms away.
void Failovers::stop_across_cells() {
  constexpr int64_t kRoundTripsMs[3][3] = {{0, 20, 70}, {20, 0, 40}, {70, 40, 0}};
  const bool is_plain = std::ranges::all_of(
      mischief_.configuration().quorum.voters(),
      [](const zab::Voter& voter) { return voter.weight == 1 && voter.group == 0; });
  if (voters_.size() != 5 || !is_plain) return;
  std::vector<Member*> members = followers_;
  members.insert(members.begin(), leader_);
  mischief_.network().set_speed({});
  for (size_t a = 0; a < members.size(); ++a) {
    for (size_t b = 0; b < a; ++b) {
      mischief_.network().set_round_trip(members[a]->place(), members[b]->place(),
                                         kRoundTripsMs[a / 2][b / 2] * kMillisecond);
    }
  }
  pass(2 * kSecond);
  if (!take_writer_and_probe(*members.back())) return;
  leader_->stop([] {});
  expect_writes(kSecond, 330 * kMillisecond, "the leader of three cells was stopped");
  await(kSettledUs, [&] { return !leader_->is_running(); });
}

// The leader's links become narrow in the middle of an import. At 1 Mbit/s the socket's buffer
// alone delays each heartbeat by a second, which is too much for the shortest sessions.
void Failovers::slow_down_links() {
  if (!take_writer_and_probe(*followers_[0])) return;
  widen_windows();
  const bool is_slowest = mischief_.random().chance(500);
  mischief_.network().narrow(leader_->place(), kNarrowBytesPerMs / (is_slowest ? 2 : 1));
  writer_->write_burst(kBurstWrites / 2, kBurstWriteBytes);
  if (!is_slowest) return expect_connections_stay(*writer_, 15 * kSecond, "links that became slow");
  healthy_.clear();
  pass(15 * kSecond);
  expect_no_change("links became very slow");
}

void Failovers::stall_one_disk() {
  Member* const stalled = mischief_.random().chance(300) ? leader_ : followers_[0];
  if (!is_quorum_without(*stalled) || !take_writer_and_probe(*followers_[1])) return;
  Client* const client = take_client_of(*stalled);
  if (client == nullptr) return;
  const StreamId stream = client->stream();
  stalled->disk_speed().frozen_until_us = world().now_us() + 8 * kSecond;
  probe_->write_burst(1, 100);
  expect(await(3 * kSecond, [&] { return client->stream() != stream; }),
         "a member with a stalled disk keeps its clients");
  expect_writes(kSecond, kFailoverUs, "the disk of one member has stalled");
}

// The vote of the stalled member arrives long before the distant leader, which has the longest log,
// can join a round of the election. Its round trip exceeds the wait for a better candidate.
void Failovers::elect_beside_stalled_voter() {
  if (!is_quorum_without(*followers_[0]) || !take_writer_and_probe(*followers_[1])) return;
  healthy_.clear();
  followers_[0]->disk_speed().frozen_until_us = world().now_us() + 10 * kSecond;
  expect_writes(3 * kSecond, kFailoverUs, "the disk of one member has stalled");
  leader_->pause();
  writer_->write_burst(1, 100);
  pass(mischief_.random().between(500, 900) * kMillisecond);
  for (const Member* const follower : followers_) {
    mischief_.network().set_round_trip(leader_->place(), follower->place(), 300 * kMillisecond);
  }
  leader_->resume();
  expect(await(4 * kSecond, [&] { return has_new_leader() || zab_of(followers_[1]).leader(); }),
         "a stalled voter keeps the others from electing a leader");
}

// The leader has the longest log and wins again. No single fsync of its disk is slow, but it needs
// 8 s of them before it can apply what its followers have applied.
void Failovers::elect_member_with_unflushed_log() {
  if (!is_quorum_without(*leader_) || !take_writer_and_probe(*followers_[0])) return;
  healthy_.clear();
  const DiskSpeed speed =
      std::exchange(leader_->disk_speed(), {350 * kMillisecond, 400 * kMillisecond});
  writer_->write_burst(24, 40'000);
  pass(200 * kMillisecond);
  writer_->write_burst(1, 100);  // With this entry, the followers log that the burst is committed.
  pass(100 * kMillisecond);
  for (Member* const follower : followers_) follower->pause();
  writer_->write_burst(1, 100);
  pass(200 * kMillisecond);
  for (Member* const follower : followers_) follower->crash(Stop::kProcess);
  pass(200 * kMillisecond);
  for (Member* const follower : followers_) {
    follower->start();
    await(kSecond, [&] { return zab_of(leader_).promises().accepted_epoch > epoch_; });
  }
  expect(await(5 * kSecond, [&] { return has_new_leader(); }),
         "the unflushed log of one member keeps the others from electing a leader");
  leader_->disk_speed() = speed;
}

// Lasting faults hit a minority at any moment of an election. The rule of liveness.h is the judge.
void Failovers::degrade_minority() {
  constexpr int64_t kLastsUs = 9 * kSecond;
  Random& random = mischief_.random();
  healthy_.clear();
  for (const auto& client : mischief_.clients()) client->resume_asking();
  for (int round = 0; round < 3 && await(kSettledUs, [&] { return all_serve(); }); ++round) {
    leader_ = mischief_.leader();
    if (leader_ == nullptr) return;
    const uint64_t cause = random.below(3);
    if (cause == 0) leader_->move_leader(std::nullopt);
    if (cause == 1) leader_->crash(Stop::kProcess);
    if (cause == 2) leader_->pause();
    const auto is_elected = [&](const Member* one) {
      return one != leader_ && zab_of(one).leading() != nullptr;
    };
    const int64_t deadline_us = world().now_us() + 2 * kSecond;
    while (std::ranges::none_of(voters_, is_elected) && world().now_us() < deadline_us &&
           !world().violation()) {
      pass(200);
    }
    leader_->resume();
    leader_->start();
    std::vector<Member*> victims = voters_;
    while (victims.size() > (voters_.size() - 1) / 2) {
      Member* const spared = victims[random.index(victims.size())];
      std::erase(victims, spared);
    }
    for (Member* const victim : victims) {
      pass(random.between(0, int64_t{1} << random.between(8, 18)));
      degrade(*victim, kLastsUs);
    }
    pass(kLastsUs);
    mischief_.network().heal_all();
    for (Member* const victim : victims) {
      victim->resume();
      victim->free_disk();
      victim->disk_speed() = {};
    }
    pass(3 * kSecond);
  }
}

void Failovers::degrade(Member& member, int64_t for_us) {
  Random& random = mischief_.random();
  const uint64_t kind = random.below(8);
  world().note("degraded", member.id(), kind);
  switch (kind) {
    case 0: return member.pause();
    case 1: member.disk_speed().frozen_until_us = world().now_us() + for_us; return;
    case 2: member.disk_speed() = {400 * kMillisecond, 1'900 * kMillisecond}; return;
    case 3: member.fill_disk(); break;
    case 4: mischief_.network().drop_large(member.place()); break;
    case 5: mischief_.network().narrow(member.place(), kNarrowBytesPerMs); break;
    default:
      for (const auto& way : mischief_.cuts_around(member, true)) {
        if (random.chance(500)) cut({way});
      }
      return;
  }
  mischief_.some_client().write_burst(kBurstWrites / 2, kBurstWriteBytes);
}

}  // namespace topod::sim
