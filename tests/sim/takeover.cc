#include "tests/sim/takeover.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "server/state/path.h"
#include "server/state/takeover.h"
#include "server/state/tree_writer.h"
#include "tests/sim/member.h"
#include "tools/zookeeper/zxids.h"

namespace topod::sim {

namespace {
constexpr uint64_t kEarlierAttempt = 1;
constexpr uint64_t kAttempt = 2;
// ZooKeeper's next epoch begins a new epoch of topod.
constexpr uint32_t kLastEpochOfByte = 255;
constexpr uint64_t kFlawedPerMille = 400;
constexpr int64_t kFlawedAttemptUs = 3 * kSecond;
}  // namespace

Zxid Takeover::Server::zxid() const { return zookeeper::ranked_zxid(log.back(), current_epoch); }

Takeover::Takeover(World& world, History& history, std::vector<zab::Voter> voters)
    : world_(world), history_(history), quorum_(std::move(voters)) {
  Random& random = world_.random();
  uint32_t epoch = random.chance(500) ? 1 : kLastEpochOfByte - 1;
  for (const zab::Voter& voter : quorum_.voters()) {
    servers_[voter.id] = {
        {zookeeper::zxid_of(epoch, 1), zookeeper::zxid_of(epoch, 2)}, epoch, kAttempt};
  }
  earlier_ = servers_;
  for (int64_t left = random.between(1, 3); left > 0; --left) run_epoch(++epoch);
}

void Takeover::run_epoch(uint32_t epoch) {
  Random& random = world_.random();
  std::set<ServerId> present;
  while (!quorum_.reached([&](ServerId id) { return present.contains(id); }) ||
         random.chance(300)) {
    present.insert(quorum_.voters()[random.index(quorum_.voters().size())].id);
  }
  const ServerId leader = std::ranges::max(present, {}, [&](ServerId id) {
    return std::pair(servers_[id].current_epoch, servers_[id].log.back());
  });
  proposed_ = committed_ = servers_[leader].log;
  const size_t count = random.index(4);
  for (uint32_t i = 1; i <= count; ++i) proposed_.push_back(zookeeper::zxid_of(epoch, i));
  for (const ServerId id : present) {
    Server& server = servers_[id];
    server.current_epoch = epoch;
    server.log = proposed_;
    if (id != leader) server.log.resize(committed_.size() + random.index(count + 1));
  }
  while (committed_.size() < proposed_.size() && quorum_.reached([&](ServerId id) {
    return present.contains(id) && servers_[id].log.size() > committed_.size();
  })) {
    committed_.push_back(proposed_[committed_.size()]);
  }
}

state::State Takeover::state_of(const Server& server) {
  state::State state = state::State::initial();
  state.applied = server.zxid();
  state.feature_level = state::kFeatureLevel;
  state::TreeWriter writer(state);
  const auto add = [&](std::string_view path, Zxid zxid) {
    state::NodeFields fields;
    fields.czxid = fields.mzxid = fields.pzxid = zxid;
    fields.acl = writer.intern(state::world_acl(kPermAll));
    writer.add_child(state.tree.find(state::parent_path(path)), state::last_component(path), "",
                     fields);
  };
  for (const Zxid zxid : server.log) add("/converted-" + std::to_string(zxid.value()), zxid);
  add(state::kTakeoverPath, state.applied);
  state.changes.clear();
  return state;
}

// Either one founder is left over from an earlier attempt, or it has the zxid of another founder
// without all of that one's writes (ZOOKEEPER-4643).
Takeover::Servers Takeover::flawed_servers() {
  Random& random = world_.random();
  const std::vector<zab::Voter>& voters = quorum_.voters();
  const size_t index = random.index(voters.size());
  Servers servers = servers_;
  Server& flawed = servers[voters[index].id];
  if (random.chance(500)) {
    flawed = earlier_[voters[index].id];
    flawed.attempt = kEarlierAttempt;
  } else {
    flawed = servers[voters[(index + 1) % voters.size()].id];
    flawed.log.erase(flawed.log.begin());
  }
  return servers;
}

void Takeover::convert(const Servers& servers,
                       const std::vector<std::unique_ptr<Member>>& members) {
  for (const auto& member : members) {
    const auto server = servers.find(member->id());
    if (server == servers.end()) continue;
    world_.note("is converted", member->id(), server->second.zxid());
    const state::State state = state_of(server->second);
    history_.converted(state);
    member->convert(state, server->second.attempt);
  }
}

void Takeover::install(const std::vector<std::unique_ptr<Member>>& members) {
  const bool is_flawed = servers_.size() > 1 && world_.random().chance(kFlawedPerMille);
  convert(is_flawed ? flawed_servers() : servers_, members);
  for (const auto& member : members) member->install();
  if (!is_flawed) return;
  world_.run_until(world_.now_us() + kFlawedAttemptUs);
  for (const auto& member : members) {
    if (member->replica()->zab().membership().has_founders()) {
      return world_.violated("takeover", "an ensemble is founded from a flawed conversion");
    }
  }
  for (const auto& member : members) {
    member->crash(Stop::kProcess);
    member->wipe();
  }
  convert(servers_, members);
  for (const auto& member : members) member->start();
}

void Takeover::established(const state::State& state) {
  if (std::exchange(has_begun_, true)) return;
  const auto chosen = std::ranges::find_if(
      servers_, [&](const auto& one) { return state_of(one.second).digest == state.digest; });
  if (chosen == servers_.end()) {
    return world_.violated("takeover", "the first leader has a state that no founder had");
  }
  const std::vector<Zxid>& log = chosen->second.log;
  if (!std::ranges::includes(log, committed_)) {
    return world_.violated("takeover", "the first leader lacks a write that was committed");
  }
  if (!std::ranges::includes(proposed_, log)) {
    return world_.violated("takeover", "the first leader has a write that ZooKeeper had discarded");
  }
  history_.begin_with(state_of(chosen->second));
}

}  // namespace topod::sim
