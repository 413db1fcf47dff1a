#include "tests/sim/simulation.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "server/state/etcd/requests.h"
#include "tests/sim/client.h"
#include "tests/sim/copies.h"
#include "tests/sim/epilogues.h"
#include "tests/sim/etcd_client.h"
#include "tests/sim/etcd_lock_client.h"
#include "tests/sim/failovers.h"
#include "tests/sim/faults.h"
#include "tests/sim/history.h"
#include "tests/sim/liveness.h"
#include "tests/sim/lock_client.h"
#include "tests/sim/member.h"
#include "tests/sim/network.h"
#include "tests/sim/operator.h"
#include "tests/sim/takeover.h"

namespace topod::sim {

namespace {

// In a world whose members change.
constexpr size_t kMachines = 9;
constexpr size_t kClients = 20;
constexpr size_t kLockClients = 3;
constexpr size_t kEtcdClients = 4;
constexpr size_t kEtcdLockClients = 2;
// In a world of locks.
constexpr size_t kClientsBeside = 1;
constexpr size_t kLockClientsMany = 8;
constexpr int64_t kLockWorldUs = 600 * kSecond;
// Healed, a majority has a leader within this time, and everything is answered within that.
constexpr int64_t kLeaderWithinUs = 10 * kSecond;
constexpr int64_t kAnsweredWithinUs = 60 * kSecond;
// What lives for a few seconds, wherever the leader's round is.
constexpr int64_t kReapedWithinUs = 15 * kSecond;
constexpr int64_t kGlanceUs = 100 * kMillisecond;
constexpr uint64_t kInvariantsAlwaysEvery = 10;  // worlds
constexpr uint64_t kCountFromZeroEvery = 4;      // where the first server is 0, else 1
constexpr uint64_t kTwoOperatorsEvery = 5;       // of worlds with changes
constexpr uint64_t kEtcdEvery = 3;               // where clients of etcd are served, too
constexpr uint64_t kReplaysEvery = 7;            // where members archive and replay their logs
// Of those with changes: logs are short, so that voters need whole trees.
constexpr uint64_t kShortLogsEvery = 3;
constexpr size_t kShortLogBytes = size_t{128} * 1024;
// Per mille of those with changes: one server begins; files say beginsEmpty=false; a single server
// has no line at first.
constexpr uint64_t kBeginsAlone = 200;
constexpr uint64_t kHasKey = 400;
constexpr uint64_t kHasNoLines = 500;
// Founders that can be called wait for 5 s. Mostly nothing disturbs them until just before that.
constexpr uint64_t kFoundersLeftAlone = 900;
constexpr int64_t kFoundersWaitUs = 4'900 * kMillisecond;
constexpr int64_t kStandstillMaxUs = 31 * kSecond;

// All that is drawn before anything happens.
struct Shape {
  Shape(Random& random, const SimulationOptions& options, uint32_t first) : first_id(first) {
    const uint64_t die = random.below(10);
    members = options.members != 0 ? options.members : die < 1 ? 1 : die < 7 ? 3 : 5;
    if (members > 1 && random.chance(250)) observers = 1 + random.index(2);
    safety_us = random.between(35, 55) * kSecond;
    workload.pause_max_us = random.between(100, 350) * kMillisecond;
    workload.burst_max = 1 + random.below(6);
    workload.write_per_mille = static_cast<uint64_t>(random.between(300, 900));
    workload.watch_per_mille = static_cast<uint64_t>(random.between(0, 500));
    workload.large_per_mille = random.chance(300) ? 30 : 0;
    workload.registers = random.index(20) + 2;
    workload.timeout_ms = static_cast<int32_t>(random.between(4, 10)) * 1'000;
    network.delay_max_us = random.chance(300) ? 20'000 : 600;
    disk.flush_max_us = random.chance(300) ? 20'000 : 1'500;
    // Short logs: who was away needs a whole tree. Short batches: much happens between flushes.
    if (random.chance(300)) retain_bytes = segment_bytes = kShortLogBytes;
    if (random.chance(300)) batch_records = 1 + random.index(8);
    read_only_service = random.chance(400);
    // Down to one entry in a turn.
    if (random.chance(400)) apply_budget = 1 + random.below(random.chance(500) ? 1 : 50);
    // Down to directories of two names, and a block for each.
    if (random.chance(500)) {
      index = {static_cast<uint32_t>(random.between(2, 8)),
               static_cast<uint32_t>(random.between(1, 64))};
    }
    draw_voters(random);
    // Ordinary worlds would never fill the window, so no write would wait for its admission.
    if (random.chance(250)) log_window_max = 1 + random.below(4);
    faults = FaultMenu::draw(random);
    for (const std::string& family : options.always) faults.turn_on(family);
    if (faults.slow_applies && !apply_budget) apply_budget = 1;
    faults.changes &= !options.locks && !options.takeover;
    faults.old_members &= !options.takeover;
    // A world has one ending, and the one that was asked for comes first.
    if (faults.copies && std::ranges::count(options.always, "failovers") == 0)
      faults.failovers = false;
    if (faults.changes && options.members == 0 && random.chance(kBeginsAlone)) {
      members = 1;
      observers = 0;
      voters.resize(1);
    }
    has_key = faults.changes && random.chance(kHasKey);
    has_no_lines = faults.changes && members == 1 && !has_key && random.chance(kHasNoLines);
    // Whoever has only one voter in its file refuses to start with damaged data.
    if (members == 1) faults.rot &= !faults.changes;
    if (!options.locks) return;
    clients = kClientsBeside;
    lock_clients = kLockClientsMany;
    safety_us = kLockWorldUs;
  }

  // Mostly all are equal; in some worlds they have weights, or stand in groups.
  void draw_voters(Random& random) {
    const bool is_weighted = random.chance(120);
    const bool is_grouped = members == 5 && random.chance(200);
    for (uint32_t i = 0; i < members; ++i) {
      zab::Voter& voter = voters.emplace_back();
      voter.id = ServerId(first_id + i);
      if (is_weighted) voter.weight = 1 + static_cast<uint32_t>(random.index(3));
      if (is_grouped) voter.group = static_cast<uint32_t>(random.index(3));
    }
  }

  uint32_t first_id = 1;  // of the servers
  size_t members = 1;     // that vote
  std::vector<zab::Voter> voters;
  size_t observers = 0;
  size_t clients = kClients;
  size_t lock_clients = kLockClients;
  int64_t safety_us = 0;
  Workload workload;
  NetworkSpeed network;
  DiskSpeed disk;
  size_t segment_bytes = size_t{256} * 1024;
  size_t retain_bytes = size_t{1} * 1024 * 1024;
  size_t batch_records = 256;
  std::optional<uint64_t> apply_budget;
  std::optional<uint64_t> log_window_max;
  state::IndexOptions index;
  bool read_only_service = false;
  bool has_key = false;
  bool has_no_lines = false;
  FaultMenu faults;
};

class Simulation {
 public:
  Simulation(uint64_t seed, const SimulationOptions& options)
      : world_(seed, options.trace),
        shape_(world_.random(), options, seed % kCountFromZeroEvery == 0 ? 0U : 1U),
        network_(world_),
        configurations_(zab::Quorum(shape_.voters)),
        history_(world_, configurations_),
        durable_logs_(world_, configurations_),
        mischief_(world_, network_, members_, clients_, configurations_),
        epilogue_(options.epilogue),
        failover_(options.failover) {
    network_.set_speed(shape_.network);
    ensemble_.founders = shape_.members + shape_.observers;
    ensemble_.voters = shape_.voters;
    ensemble_.segment_bytes = shape_.segment_bytes;
    ensemble_.retain_bytes = shape_.retain_bytes;
    ensemble_.batch_records = shape_.batch_records;
    ensemble_.read_only_service = shape_.read_only_service;
    ensemble_.apply_budget = shape_.apply_budget;
    if (!shape_.faults.failovers) ensemble_.log_window_max = shape_.log_window_max;
    ensemble_.index = shape_.index;
    ensemble_.local_sessions = options.local_sessions;
    if (seed % kInvariantsAlwaysEvery == 0) ensemble_.checks_every_turn = true;
    ensemble_.changes = shape_.faults.changes;
    ensemble_.has_key = shape_.has_key;
    if (ensemble_.changes && seed % kShortLogsEvery == 0) {
      ensemble_.retain_bytes = ensemble_.segment_bytes = kShortLogBytes;
    }
    if (options.replays || seed % kReplaysEvery == 0) ensemble_.replay_seed = seed;
    ensemble_.serves_etcd = options.etcd || seed % kEtcdEvery == 0;
    if (options.takeover) ensemble_.takeover = &takeover_.emplace(world_, history_, shape_.voters);
    const size_t machines = ensemble_.changes ? kMachines : ensemble_.founders;
    for (uint32_t i = 0; i < machines; ++i) {
      ensemble_.machines.emplace_back(shape_.first_id + i);
    }
    for (const ServerId id : ensemble_.machines) {
      members_.push_back(std::make_unique<Member>(world_, network_, history_, configurations_,
                                                  durable_logs_, ensemble_, id));
      members_.back()->disk_speed() = shape_.disk;
      if (members_.size() <= ensemble_.founders) servers_.push_back(members_.back()->place());
    }
    Place place = kFirstClient;
    for (size_t i = 0; i < shape_.clients; ++i) {
      clients_.push_back(
          std::make_unique<Client>(world_, network_, history_, place++, servers_, shape_.workload));
    }
    const bool suffers = options.locks || !shape_.faults.is_empty();
    for (size_t i = 0; i < shape_.lock_clients; ++i) {
      lock_clients_.push_back(std::make_unique<LockClient>(
          world_, network_, history_, place++, servers_, shape_.workload.timeout_ms, suffers));
    }
    Place etcd_place = kFirstEtcdClient;
    for (size_t i = 0; i < (ensemble_.serves_etcd ? kEtcdClients : 0); ++i) {
      etcd_clients_.push_back(
          std::make_unique<EtcdClient>(world_, network_, history_, etcd_place++, servers_));
    }
    for (size_t i = 0; i < (ensemble_.serves_etcd ? kEtcdLockClients : 0); ++i) {
      etcd_lock_clients_.push_back(
          std::make_unique<EtcdLockClient>(world_, network_, etcd_place++, servers_));
    }
    const size_t operators = !ensemble_.changes ? 0 : seed % kTwoOperatorsEvery == 0 ? 2 : 1;
    for (size_t i = 0; i < operators; ++i) {
      operators_.push_back(
          std::make_unique<Operator>(mischief_, history_, durable_logs_, place++, servers_,
                                     [this] { return members_may_be_changing(); }));
    }
  }

  Outcome run() {
    history_.set_calm(shape_.faults.is_empty());
    Faults faults(mischief_, shape_.faults);
    if (shape_.has_no_lines) members_.front()->dictate({});
    if (takeover_) {
      takeover_->install(members_);
    } else {
      for (size_t i = 0; i < ensemble_.founders; ++i) members_[i]->install();
    }
    const bool may_wait = !takeover_ && (ensemble_.changes || ensemble_.serves_etcd);
    if (may_wait && world_.random().chance(kFoundersLeftAlone)) world_.run_until(kFoundersWaitUs);
    for (const auto& client : clients_) client->start();
    for (const auto& client : lock_clients_) client->start();
    for (const auto& client : etcd_clients_) client->start();
    for (const auto& client : etcd_lock_clients_) client->start();
    faults.begin();
    liveness_.watch();
    for (const auto& one : operators_) one->begin(shape_.has_key);
    if (world_.run_until(world_.now_us() + shape_.safety_us)) heal(faults);
    return outcome();
  }

 private:
  void heal(Faults& faults) {
    draw_core();
    faults.heal(running());
    servers_.clear();
    for (const size_t i : core_) servers_.push_back(members_[i]->place());
    for (const auto& client : lock_clients_) client->heal();
    const bool is_led = run_until(kLeaderWithinUs, [&] { return is_led_everywhere(); });
    // A disk had decayed or was lost, and a change made its server indispensable before anybody
    // noticed.
    if (!is_led && (shape_.faults.rot || counts_on_the_lost()) && !can_go_on(core_)) return;
    if (!is_led) return complain(describe_unserved());
    // A little more work, for which nothing may stand in the way.
    world_.run_until(world_.now_us() + 2 * kSecond);
    for (const auto& client : clients_) client->stop_asking();
    for (const auto& client : lock_clients_) client->stop_asking();
    for (const auto& client : etcd_clients_) client->stop_asking();
    for (const auto& client : etcd_lock_clients_) client->stop_asking();
    const bool is_answered = run_until(kAnsweredWithinUs, [&] { return is_quiet(); });
    if (!is_answered) return complain(describe_waiting());
    ensemble_.replay_seed.reset();
    expire_the_dead();
    compare_stored_trees();
    if (!run_until(kLeaderWithinUs, [&] { return lists_client_ports(); })) {
      complain("a member lists an old client port of a peer");
    }
    survive_blackout(faults);
    if (world_.violation() || members_may_be_changing()) return;
    if (shape_.faults.failovers && epilogue_.empty()) {
      return Failovers(mischief_, history_).play(failover_);
    }
    if (shape_.faults.copies && epilogue_.empty()) return Copies(mischief_, ensemble_).play();
    if (operators_.empty() || !has_configuration()) return;
    Operator rival(mischief_, history_, durable_logs_, kFirstEtcdClient - 1, servers_,
                   [] { return true; });
    Epilogues(mischief_, ensemble_, history_, *operators_[0], rival).play(epilogue_);
  }

  // The sessions of those who are no more end within their timeout and two ticks; time in which the
  // leader stood still or its disk was full does not count.
  void expire_the_dead() {
    world_.run_until(world_.now_us() + shape_.workload.timeout_ms * kMillisecond +
                     3 * ensemble_.tick_ms * kMillisecond +
                     (shape_.faults.is_empty() ? 0 : kStandstillMaxUs));
    std::set<SessionId> alive;
    for (const auto& client : clients_) alive.insert(client->session());
    for (const auto& client : lock_clients_) alive.insert(client->session());
    for (const auto& [id, session] : history_.reference().sessions) {
      if (!alive.contains(history_.known_as(id)))
        complain("session " + text_of(Zxid(id.value())) + " lives on");
    }
    const bool is_reaped = run_until(kReapedWithinUs, [&] { return !has_ttl_nodes(); });
    if (!is_reaped) complain("a znode outlives its time");
    // All have left their queues, or ended.
    const std::string left = history_.witness().somebody_waiting();
    if (!left.empty()) complain("nobody knows of the place in a queue " + left);
  }

  [[nodiscard]] bool lists_client_ports() const {
    for (const size_t i : core_) {
      if (!members_[i]->is_running()) continue;
      const replica::Replica& replica = *members_[i]->replica();
      for (const state::ConfiguredMember& listed : replica.published().members) {
        if (!replica.zab().is_linked(listed.id)) continue;
        const Member& peer = *members_[listed.id.value() - shape_.first_id];
        if (!listed.client || listed.client->port != peer.client_port()) return false;
      }
    }
    return true;
  }

  // By now all have stored the last entry, and then the same rows, byte by byte.
  void compare_stored_trees() {
    std::map<Zxid, storage::SnapshotSums> first_at;
    for (const size_t i : core_) {
      const auto [zxid, sums] = members_[i]->stored_tree();
      const auto [it, is_first] = first_at.emplace(zxid, sums);
      if (is_first || sums == it->second) continue;
      if (!world_.violation()) {
        world_.violated("rows", "members have stored different trees at " + text_of(it->first));
      }
    }
  }

  // What was answered is on the disks of a majority, and nowhere else need it be.
  void survive_blackout(Faults& faults) {
    const size_t entries = history_.size();
    for (const size_t i : core_) members_[i]->crash(Stop::kPower);
    faults.heal(running());
    const bool is_back = run_until(kLeaderWithinUs, [&] {
      return is_led_everywhere() && std::all_of(core_.begin(), core_.end(), [&](size_t i) {
               return members_[i]->applied_count() >= entries;
             });
    });
    if (!is_back) complain("the core does not come back from a blackout with all that it had");
  }

  // All, or fewer with a quorum of those who vote. While members may still change, nobody can tell
  // who that is.
  void draw_core() {
    const bool grows_by_files = shape_.has_no_lines && !has_configuration();
    const bool may_change = members_may_be_changing() || grows_by_files;
    for (size_t i = 0; i < members_.size(); ++i) {
      if (!members_[i]->is_there()) continue;
      if (is_guest(members_[i]->id())) {
        if (may_change || world_.random().chance(500)) guests_.push_back(i);
      } else {
        core_.push_back(i);
      }
    }
    if (may_change) return;
    while (world_.random().chance(ensemble_.changes ? 700 : 400)) {
      std::vector<size_t> fewer = core_;
      fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(world_.random().index(fewer.size())));
      if (!can_go_on(fewer)) return;
      core_ = fewer;
    }
  }
  [[nodiscard]] bool members_may_be_changing() const {
    return std::any_of(operators_.begin(), operators_.end(),
                       [](const auto& one) { return one->may_be_changing(); });
  }
  [[nodiscard]] std::vector<size_t> running() const {
    std::vector<size_t> running = core_;
    running.insert(running.end(), guests_.begin(), guests_.end());
    return running;
  }
  // No configuration names it. It may run on, and wait for the next leader as long as it likes.
  [[nodiscard]] bool is_guest(ServerId id) const {
    if (!has_configuration()) return false;
    const auto needed = needed_configurations();
    return std::none_of(needed.begin(), needed.end(), [&](const Configuration* configuration) {
      return configuration->names(id) ||
             std::any_of(configuration->members.begin(), configuration->members.end(),
                         [&](const auto& line) { return line.id == id; });
    });
  }
  [[nodiscard]] bool has_configuration() const { return !configurations_.last().members.empty(); }
  [[nodiscard]] std::vector<const Configuration*> needed_configurations() const {
    return configurations_.needed([&](Zxid zxid) {
      return std::any_of(members_.begin(), members_.end(), [&](const auto& member) {
        return member->is_there() && durable_logs_.stands_in_log_of(member->id(), zxid);
      });
    });
  }
  // What has decayed will not vote after the next start.
  [[nodiscard]] bool can_go_on(const std::vector<size_t>& machines) const {
    const auto needed = needed_configurations();
    return std::all_of(needed.begin(), needed.end(), [&](const Configuration* configuration) {
      return configuration->quorum.reached([&](ServerId id) {
        const size_t i = id.value() - shape_.first_id;
        const Member& member = *members_[i];
        return std::find(machines.begin(), machines.end(), i) != machines.end() &&
               !member.is_rotten() && configuration->names(id, member.directory()) &&
               (member.is_voter() || has_configuration());
      });
    });
  }

  [[nodiscard]] bool counts_on_the_lost() const {
    const auto needed = needed_configurations();
    return std::any_of(members_.begin(), members_.end(), [&](const auto& member) {
      return std::any_of(needed.begin(), needed.end(), [&](const Configuration* configuration) {
        return member->is_missed_by(*configuration);
      });
    });
  }

  template <class Condition>
  bool run_until(int64_t within_us, Condition condition) {
    const int64_t deadline_us = world_.now_us() + within_us;
    while (!condition()) {
      if (world_.now_us() >= deadline_us) return false;
      if (!world_.run_until(world_.now_us() + kGlanceUs)) return true;  // spoken already
    }
    return true;
  }
  [[nodiscard]] bool is_served(size_t i) const {
    return members_[i]->is_running() && members_[i]->replica()->serving();
  }
  [[nodiscard]] bool is_led_everywhere() const {
    return std::all_of(core_.begin(), core_.end(), [&](size_t i) { return is_served(i); });
  }
  [[nodiscard]] std::string describe_unserved() const {
    std::string ids;
    for (const size_t i : core_) {
      if (!is_served(i)) ids += " " + std::to_string(members_[i]->id().value());
    }
    return "of " + std::to_string(core_.size()) + " members no leader serves" + ids;
  }
  [[nodiscard]] bool has_ttl_nodes() const {
    const auto& reapable = history_.reference().reapable;
    return std::any_of(reapable.begin(), reapable.end(),
                       [](const auto& node) { return node.second == state::NodeKind::kTtl; });
  }
  // Nothing is asked or under way, and all members agree on all of it.
  [[nodiscard]] bool is_quiet() const {
    return std::all_of(clients_.begin(), clients_.end(),
                       [](const auto& c) { return c->is_live() && !c->is_waiting(); }) &&
           std::all_of(lock_clients_.begin(), lock_clients_.end(),
                       [](const auto& c) { return c->is_quiet(); }) &&
           std::all_of(etcd_clients_.begin(), etcd_clients_.end(),
                       [](const auto& c) { return c->is_quiet(); }) &&
           std::all_of(etcd_lock_clients_.begin(), etcd_lock_clients_.end(),
                       [](const auto& c) { return c->is_quiet(); }) &&
           std::all_of(core_.begin(), core_.end(),
                       [&](size_t i) { return members_[i]->applied_count() == history_.size(); });
  }

  void complain(std::string what) {
    if (!world_.violation()) world_.violated("liveness", std::move(what));
  }
  [[nodiscard]] std::string describe_waiting() const {
    for (const auto& client : clients_) {
      if (!client->is_live() || client->is_waiting()) return client->describe() + " still waits";
    }
    for (const auto& client : lock_clients_) {
      if (!client->is_quiet()) return client->describe() + " still waits";
    }
    for (const auto& client : etcd_clients_) {
      if (!client->is_quiet()) return client->describe() + " still waits";
    }
    for (const auto& client : etcd_lock_clients_) {
      if (!client->is_quiet()) return client->describe() + " still waits";
    }
    return "not all members have applied everything";
  }

  Outcome outcome() {
    Outcome outcome;
    outcome.violation = world_.violation();
    outcome.shape =
        std::to_string(shape_.members) + " members, " + std::to_string(shape_.observers) +
        " observers" + (is_plain() ? "" : ", weighted") +
        (shape_.has_key ? ", beginsEmpty=false" : "") + (shape_.has_no_lines ? ", no lines" : "") +
        (ensemble_.local_sessions ? ", local sessions" : "") + (takeover_ ? ", takeover" : "") +
        ", faults: " + shape_.faults.describe();
    outcome.trace_hash = world_.trace().hash();
    outcome.events = world_.events();
    outcome.simulated_us = world_.now_us();
    outcome.entries = history_.size();
    outcome.writes = history_.answered_writes();
    outcome.reads = history_.reads_checked() + history_.etcd().checked();
    outcome.replays = history_.replays_checked();
    outcome.locks = history_.witness().locks_used();
    return outcome;
  }

  [[nodiscard]] bool is_plain() const {
    return std::all_of(shape_.voters.begin(), shape_.voters.end(), [](const zab::Voter& voter) {
      return voter.weight == 1 && voter.group == 0;
    });
  }

  World world_;
  Shape shape_;
  Network network_;
  Configurations configurations_;
  History history_;
  DurableLogs durable_logs_;
  std::optional<Takeover> takeover_;
  Ensemble ensemble_;
  std::vector<std::unique_ptr<Member>> members_;
  std::vector<Place> servers_;  // where clients look for one
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<std::unique_ptr<LockClient>> lock_clients_;
  std::vector<std::unique_ptr<EtcdClient>> etcd_clients_;
  std::vector<std::unique_ptr<EtcdLockClient>> etcd_lock_clients_;
  Mischief mischief_;
  Liveness liveness_{mischief_, history_};
  std::string epilogue_;
  std::string failover_;
  std::vector<std::unique_ptr<Operator>> operators_;
  std::vector<size_t> core_;
  std::vector<size_t> guests_;
};

}  // namespace

Outcome simulate(uint64_t seed, const SimulationOptions& options) {
  return Simulation(seed, options).run();
}

}  // namespace topod::sim
