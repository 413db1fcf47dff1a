// From a data directory and a simulated log to a running member.
#include <algorithm>
#include <filesystem>
#include <utility>

#include "server/recovery/listed_members.h"
#include "server/recovery/lost_data.h"
#include "server/recovery/replay.h"
#include "server/recovery/replica_config.h"
#include "server/state/etcd/requests.h"
#include "storage/wal/log_recovery.h"
#include "tests/sim/process.h"

namespace topod::sim {

namespace {
constexpr int64_t kStartAgainUs = 500 * kMillisecond;
// A start is that of a newer binary.
constexpr uint64_t kUpgradePerMille = 500;
// A founder has a binary that can change members; of the others, some are upgraded later.
constexpr uint64_t kFoundsNewPerMille = 950;
constexpr uint64_t kPresentFilePerMille = 400;
constexpr uint64_t kEditedFilePerMille = 200;
// Where it does no harm.
constexpr uint64_t kFileOfItsOwnPerMille = 200;
// A start changes the log's disk about so often.
constexpr uint64_t kStartCallsMax = 16;
// About a dozen events.
constexpr size_t kShortEtcdHistoryBytes = 4'096;
}  // namespace

replica::ReplicaConfig Member::replica_config(const recovery::OpenedData& data) const {
  replica::ReplicaConfig config = recovery::replica_config(config_, data.identity);
  config.can_be_called = true;  // there are no strangers here, and so no secret
  config.feature_level = feature_level_;
  config.own_addresses.set_plain("clients:" + std::to_string(client_port()));
  config.apply_budget = ensemble_.apply_budget.value_or(config.apply_budget);
  config.log_window_max = ensemble_.log_window_max.value_or(config.log_window_max);
  // Events then wait for several turns, because each turn serves only one connection.
  if (id_.value() % 3 != 0) config.delivery_budget = 1;
  // Watches then resume before the history without a restart, too.
  if (id_.value() % 2 == 0) config.etcd_history_bytes = kShortEtcdHistoryBytes;
  if (feature_level_ >= state::kConfigurationLevel) {
    config.newly_listed = recovery::newly_listed(config_, data).value();
  }
  return config;
}

namespace {
state::State with_index(state::State state, const state::IndexOptions& options) {
  state.tree.set_index_options(options);
  return state;
}
}  // namespace

Member::Process::Process(Member& member, replica::ReplicaConfig config, recovery::OpenedData opened)
    : data(std::move(opened)),
      deliver([&member](std::function<void()> input) { member.deliver(std::move(input)); }),
      sockets(member),
      etcd_sockets(member),
      links(
          member.world_, member.network_, member.place(),
          {.instance = data.identity.instance,
           .run = uint64_t{member.machine().value()} << 32 | member.life_,
           .server = static_cast<Place>(member.id_.value())},
          kMillisecond * member.config_.sync_limit_ticks * member.ensemble_.tick_ms,
          [&member] { return member.monotonic_us(); }, deliver),
      replica(std::move(config), with_index(std::move(*data.state), member.ensemble_.index),
              Incarnation(member.world_.random().next())),
      tree(io, std::move(*data.store), data.generation, member.config_, data.identity,
           {.log_trimmable = [this](storage::LogPosition keep) { log.trim(keep); },
            .fatal = [&member](const std::string& why) { member.broken("durability", why); }},
           storage::posix_file_system(), /*has_threads=*/false),
      log(member.world_, *member.disk_, *data.log, member.disk_speed_,
          member.ensemble_.batch_records, data.replay_from.value_or(storage::LogPosition{}),
          member.log_events()),
      snapshots(member.world_, tree, log.index(), member.config_, member.feature_level_, deliver,
                {.sent = [this](LinkId link, Zxid zxid,
                                bool ok) { event_loop.snapshot_sent(link, zxid, ok); },
                 .received =
                     [this](LinkId link, replica::ReceivedSnapshot snapshot) {
                       event_loop.snapshot_received(link, std::move(snapshot));
                     }}),
      event_loop({}, replica, sockets, log, tree, member, member),
      rules(member.configurations_, member.durable_logs_),
      generation(data.generation) {
  event_loop.set_etcd(etcd_sockets);
  links.judge_copies(member.ensemble_.has_copies, [&member] { member.end_as_copy(); });
  links.imitate(member.release_);
  snapshots.set_net(event_loop.peer_channels());
}

LogStore::Events Member::log_events() {
  return {.durable =
              [this](uint64_t last) {
                durable_logs_.durable(machine(), last);
                deliver([this, last] { process_->event_loop.log_durable(last); });
              },
          .failed =
              [this](const Error&) {
                world_.after(0, [this, life = life_] {
                  if (life != life_) return;
                  crash(Stop::kProcess);
                  disk_failed_();
                });
              },
          .history =
              [this](LinkId link, std::vector<zab::HistoryEntry> entries, bool gone) {
                deliver([this, link, moved = std::move(entries), gone] {
                  process_->event_loop.history_read(link, moved, gone);
                });
              },
          .no_space =
              [this](bool none) {
                world_.note(none ? "no log space" : "log space again", id_);
                process_->replica.set_disk_space(none ? zab::DiskSpace::kReserve
                                                      : zab::DiskSpace::kEnough);
              },
          .added = [this](const zab::Append& record) { logged(record); }};
}

Result<recovery::OpenedData> Member::open_data() {
  write_file();
  return recovery::open_data(config_,
                             {.log_files = disk_.get(),
                              .segment_bytes = ensemble_.segment_bytes,
                              .feature_level = feature_level_},
                             *this);
}

Lines Member::founders() const {
  Lines lines;
  for (size_t i = 0; i < ensemble_.founders; ++i) {
    state::ConfiguredMember& line = lines.emplace_back(line_of(ensemble_.machines[i]));
    if (i >= ensemble_.voters.size()) {
      line.role = state::MemberRole::kObserver;
      continue;
    }
    line.weight = ensemble_.voters[i].weight;
    line.group = ensemble_.voters[i].group;
  }
  return lines;
}

// The founders, or the members of today. Whoever is not among them adds its own line, as an
// observer. Without the key, a server with an empty disk must be told of a voter of today: else it
// founds another ensemble if nobody reaches it in time.
Lines Member::draw_lines() {
  Random& random = world_.random();
  const Configuration& today = configurations_.last();
  Lines lines = founders();
  if (!today.members.empty()) {
    // Converted or restored data with such a file are how an operator asks for a single server.
    if (!config_.begins_empty && !knows_founders_ && !is_converted_ &&
        random.chance(kFileOfItsOwnPerMille)) {
      return {line_of(id_)};
    }
    const bool may_found = config_.begins_empty && !knows_founders_ &&
                           std::ranges::none_of(ensemble_.voters, [&](const zab::Voter& voter) {
                             return voter.id != id_ && today.names(voter.id);
                           });
    if (may_found || random.chance(kPresentFilePerMille)) lines = today.members;
  }
  lines = with_line(lines, id_, state::MemberRole::kObserver);
  // A server that has always been alone would wait for whomever it is told of.
  const bool may_differ = knows_members_ || (knows_founders_ && ensemble_.voters.size() > 1);
  if (!may_differ || !random.chance(kEditedFilePerMille)) return lines;
  return edited(lines, id_, ensemble_.machines, random);
}

void Member::write_file() { config_.members = dictated_ ? *dictated_ : draw_lines(); }

// Who comes later brings the newest binary: the ensemble may have gone on to its level.
void Member::install() {
  CHECK(!is_there_);
  is_there_ = true;
  const bool is_founder =
      id_ <= ensemble_.machines[ensemble_.founders - 1] && history_.ensemble() == EnsembleId{};
  if (ensemble_.changes && (!is_founder || world_.random().chance(kFoundsNewPerMille))) {
    feature_level_ = state::kFeatureLevel;
  }
  if (ensemble_.serves_etcd || ensemble_.takeover != nullptr) feature_level_ = state::kFeatureLevel;
  if (ensemble_.takeover != nullptr) config_.begins_empty = false;
  const bool is_made_first = ensemble_.has_key && is_founder && ensemble_.founders == 1;
  if (is_made_first) CHECK(open_data().has_value());
  if (is_made_first || (ensemble_.has_key && !is_founder)) config_.begins_empty = false;
  start();
}

void Member::prepare_disk(
    const std::function<void(const storage::DirectoryIdentity&, storage::RecordBatch&)>& write) {
  const recovery::OpenedData data = open_data().value();
  storage::RecordBatch batch;
  write(data.identity, batch);
  const std::string_view piece = batch.bytes();
  CHECK(data.log->append({&piece, 1}).has_value());
}

void Member::install_foreign(std::optional<EnsembleId> succeeded) {
  prepare_disk([&](const storage::DirectoryIdentity& identity, storage::RecordBatch& batch) {
    entry::Founding founding = recovery::founding_alone(identity, identity.ensemble);
    if (succeeded) founding.add_succeeds(succeeded->value());
    batch.add(LogRecordKind::kFounding, Zxid(), 0, founding.SerializeAsString());
    batch.add(LogRecordKind::kAcceptedEpoch, Zxid(), 1, {});
    batch.add(LogRecordKind::kCurrentEpoch, Zxid(), 1, {});
    durable_logs_.comes_with(identity.instance, Epoch(1), Epoch(1));
  });
  is_foreign_ = true;
  install();
}

void Member::install_with_promise(Epoch epoch) {
  prepare_disk([&](const storage::DirectoryIdentity& identity, storage::RecordBatch& batch) {
    batch.add(LogRecordKind::kAcceptedEpoch, Zxid(), epoch.value(), {});
    durable_logs_.comes_with(identity.instance, epoch, Epoch());
  });
  install();
}

void Member::convert(const state::State& state, uint64_t attempt) {
  recovery::OpenedData data = open_data().value();
  is_converted_ = true;
  const Epoch current = epoch_of(state.applied);
  const auto skipped = limits::kRestoredEpochs + static_cast<uint32_t>(world_.random().index(2));
  const zab::Promises promises{Epoch(current.value() + skipped), current, {}};
  storage::RecordBatch batch;
  batch.add(LogRecordKind::kSnapshot, state.applied, data.generation, {});
  batch.add(LogRecordKind::kAcceptedEpoch, Zxid(), promises.accepted_epoch.value(), {});
  batch.add(LogRecordKind::kCurrentEpoch, Zxid(), current.value(), {});
  const std::string_view piece = batch.bytes();
  const storage::LogPosition end = data.log->append({&piece, 1}).value();

  storage::DirectoryIdentity identity = data.identity;
  identity.replaces_lost = false;
  identity.takeover = {attempt, current};
  CHECK(data.dir.replace_identity(identity) && storage::name_owner(*disk_, data.log_dir, identity));
  data.store.reset();
  const std::string tree = data.dir.tree_path(data.generation);
  std::filesystem::remove_all(tree);
  CHECK(recovery::create_stored_tree(tree, {.map_bytes = config_.map_bytes}, state,
                                     recovery::checkpoint_meta(state, promises, identity, end))
            .has_value());
  durable_logs_.comes_with(identity.instance, promises.accepted_epoch, current, state.applied);
}

void Member::start() {
  if (process_ != nullptr || !is_there_) return;
  if (world_.random().chance(kUpgradePerMille) && ensemble_.changes) {
    feature_level_ = state::kFeatureLevel;
  }
  auto data = open_data();
  if (!data) return refused(data.error());
  look_for_rot(*data);
  ++life_;
  replica::ReplicaConfig config = replica_config(*data);
  newly_listed_ = config.newly_listed;
  process_ = std::make_unique<Process>(*this, std::move(config), std::move(*data));
  replay();
  Process& process = *process_;
  if (process.data.replay_from) process.log.trim(*process.data.replay_from);
  if (ensemble_.machines.size() > 1) process.event_loop.set_peers(process.links, process.snapshots);
  process.links.set_handler(process.event_loop);
  link_with_members();
  process.replica.start(now());
  process.event_loop.end_turn();
  schedule_tick();
}

void Member::refused(const Error& error) {
  if (!is_full_ || error.kind == Error::kDamaged) return broken("durability", error.what);
  world_.note("no space to start", id_);
  world_.after(kStartAgainUs, [this] { start(); });
}

// Damage that stands before the checkpoint is met later, or never.
void Member::look_for_rot(const recovery::OpenedData& data) {
  if (instance_ != InstanceId{} && instance_ != data.identity.instance) {
    if (!is_rotten_) broken("durability", "gives up all that it has stored");
    world_.note("its log is damaged", id_);
    data_are_lost();
  }
  instance_ = data.identity.instance;
  if (!is_rotten_) return;
  const auto scan = storage::scan_log(*disk_, data.log_dir, data.log_identity, std::nullopt);
  is_rotten_ = !scan || scan->damage;
}

void Member::crash_in_start() {
  if (process_ != nullptr || !is_there_) return;
  struct Crash {};
  Random& random = world_.random();
  const auto phase = static_cast<storage::CallPhase>(random.below(3));
  disk_->crash_at_call(disk_->calls() + 1 + random.below(kStartCallsMax), phase,
                       [] { throw Crash{}; });
  try {
    static_cast<void>(open_data());
  } catch (const Crash&) {
  }
  world_.note("crash in start", id_);
  stop_disk(random.chance(500) ? Stop::kPower : Stop::kProcess);
}

void Member::replay() {
  Process& process = *process_;
  const recovery::OpenedData& data = process.data;
  const state::State& state = process.replica.state();
  world_.note("start", id_, state.applied, data.log->contents().committed(),
              data.log->contents().last_zxid());
  const auto count = history_.count_at(state.applied);
  if (!count) broken("durability", "its checkpoint holds what was never applied");
  applied_count_ = count.value_or(0);
  history_.has_state(id_, applied_count_, state);
  DurableLogs::Found found{
      data.promises.accepted_epoch, data.promises.current_epoch, state.applied, {}};
  const auto replayed = recovery::replay_log(
      data, process.replica,
      [&](const state::State&, const state::Changes& changes) {
        process.tree.collect(state, changes);
      },
      [&](const storage::LogRecordView& entry, bool committed) {
        found.zxids.push_back(entry.zxid);
        if (committed) {
          history_.applied(id_, applied_count_, entry.zxid, entry.payload);
        } else {
          process.logged.emplace_back(entry.zxid, std::string(entry.payload));
        }
      });
  if (!replayed) return broken("durability", replayed.error().what);
  durable_logs_.started(machine(), data.identity.instance, std::move(found));
  history_.has_state(id_, applied_count_, state);
}

// Entries wait here until they are applied.
void Member::logged(const zab::Append& record) {
  const zab::Follower* follower = process_->replica.zab().following();
  durable_logs_.appended(machine(), record, follower == nullptr ? id_ : follower->leader());
  auto& logged = process_->logged;
  switch (record.kind) {
    case LogRecordKind::kTransaction:
      logged.emplace_back(record.zxid, std::string(record.payload));
      if (process_->replica.zab().role() == zab::Role::kLeading) {
        history_.proposed(id_, record.zxid, record.payload);
      }
      break;
    case LogRecordKind::kTruncate:
      while (!logged.empty() && logged.back().first > record.zxid) logged.pop_back();
      break;
    case LogRecordKind::kSnapshot: logged.clear(); break;
    default: break;
  }
}

}  // namespace topod::sim
