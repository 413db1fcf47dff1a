#include "tests/sim/member.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <utility>

#include "proto/base/check.h"
#include "server/recovery/listed_members.h"
#include "server/replica/known_members.h"
#include "storage/wal/log_segment.h"
#include "tests/sim/process.h"
#include "tests/sim/takeover.h"
#include "tests/unit/replica/invariants.h"

namespace topod::sim {

namespace {
constexpr int64_t kTickUs = 100 * kMillisecond;
// Of the loop: from an input to the turn that takes it.
constexpr int64_t kTurnMinUs = 5;
constexpr int64_t kTurnMaxUs = 60;
constexpr int64_t kStopMaxUs = 5 * kSecond;
constexpr int64_t kWallStartMs = 1'700'000'000'000;
constexpr const char* kLogDir = "/log";
constexpr size_t kMapBytes = size_t{1} << 30;
constexpr size_t kTreeExtendBytes = size_t{256} * 1024;
constexpr size_t kPieceBytes = size_t{1} << 20;
constexpr int kRotTries = 256;
// Of the invariants; and of those that take time in proportion to the history.
constexpr uint64_t kTurnsPerCheck = 32;
constexpr uint64_t kTurnsPerWholeCheck = 512;
// Some checks read all unapplied entries. A member that applies one entry in each turn would make
// that quadratic, so a longer backlog is read only in whole checks.
constexpr size_t kLongBacklog = 512;
// Two clocks can drift apart by a second within the longest session timeout.
constexpr int kExpiredTicksMax = 12;
// A member whose clock has stopped misjudges the timeouts that were running then.
constexpr int64_t kMisjudgesUs = 12 * kSecond;
}  // namespace

Member::Member(World& world, Network& network, History& history, Configurations& configurations,
               DurableLogs& durable_logs, const Ensemble& ensemble, ServerId id)
    : world_(world),
      network_(network),
      history_(history),
      configurations_(configurations),
      durable_logs_(durable_logs),
      ensemble_(ensemble),
      id_(id) {
  network_.attach(place(), this);
  config_.server_id = id;
  config_.data_dir = folder_ / "data";
  config_.log_dir = kLogDir;
  config_.log_retain_bytes = ensemble.retain_bytes;
  config_.map_bytes = kMapBytes;
  config_.tree_extend_bytes = kTreeExtendBytes;
  config_.scrub_period_ms = 0;
  config_.read_only_enabled = ensemble.read_only_service;
  config_.local_sessions = config_.local_sessions_upgrade = ensemble.local_sessions;
  config_.skip_acl = ensemble.changes;  // so that operators have the permission
  config_.tick_time_ms = ensemble.tick_ms;
  config_.container_check_interval_ms = 3 * ensemble.tick_ms;
  config_.container_max_never_used_ms = 10 * ensemble.tick_ms;
  config_.init_limit_ticks = 10;
  config_.sync_limit_ticks = 5;
  config_.min_session_timeout_ms = 2 * ensemble.tick_ms;
  config_.max_session_timeout_ms = 20 * ensemble.tick_ms;
  new_disk();
}

Member::~Member() = default;

const replica::Replica* Member::replica() const {
  return process_ == nullptr ? nullptr : &process_->replica;
}

std::pair<Zxid, storage::SnapshotSums> Member::stored_tree() const {
  auto source =
      storage::SnapshotSource::open(*process_->tree.store()->snapshot(), kPieceBytes).value();
  storage::SnapshotPiece piece;
  while (source.next(piece).value()) {
  }
  return {source.meta().zxid, source.sums()};
}

size_t Member::flushing_bytes() const {
  return process_ == nullptr ? 0 : process_->log.flushing_bytes();
}

void Member::broken(const char* oracle, std::string what) {
  // The folder has another name in each run of the same world.
  const std::string folder = folder_.path();
  for (size_t at = 0; (at = what.find(folder, at)) != std::string::npos;) {
    what.erase(at, folder.size());
  }
  world_.violated(oracle, "server " + std::to_string(id_.value()) + ": " + what);
}

void Member::stop_clock(int64_t for_us) {
  if (world_.now_us() < clock_resumes_us_) return;
  world_.note("clock stops", id_, for_us);
  clock_lost_us_ += clock_resumes_us_ - clock_stopped_us_;
  clock_stopped_us_ = world_.now_us();
  clock_resumes_us_ = clock_stopped_us_ + for_us;
}

void Member::free_clock() { clock_resumes_us_ = std::min(clock_resumes_us_, world_.now_us()); }

int64_t Member::monotonic_us() const {
  const int64_t lost_us =
      clock_lost_us_ + std::min(world_.now_us(), clock_resumes_us_) - clock_stopped_us_;
  const int64_t us = world_.now_us() - lost_us;
  return us + us * drift_per_million_ / 1'000'000;
}

Moment Member::now() const {
  const int64_t us = monotonic_us();
  return {us, kWallStartMs + wall_offset_ms_ + us / 1'000};
}

void Member::fill(std::span<uint8_t> bytes) {
  for (uint8_t& byte : bytes) byte = static_cast<uint8_t>(world_.random().next());
}

// ---- the machine ---------------------------------------------------------------------------

void Member::destroy() {
  crash(Stop::kPower);
  wipe();
  is_there_ = false;
}

// ---- faults --------------------------------------------------------------------------------

void Member::crash(Stop kind) {
  if (process_ == nullptr) return;
  world_.note(kind == Stop::kPower ? "power cut" : "crash", id_);
  network_.drop_all(place(), kind == Stop::kProcess);
  process_->log.interrupt();
  process_.reset();
  ++life_;
  is_paused_ = false;
  stop_disk(kind);
}

void Member::stop(std::function<void()> ended) {
  if (process_ == nullptr || process_->stopped) return;
  world_.note("stop", id_);
  process_->stopped = std::move(ended);
  process_->stop_deadline_us = world_.now_us() + kStopMaxUs;
  deliver([this] {
    if (!process_->replica.zab().membership().is_alone()) process_->replica.hand_over(now());
  });
}

// The conditions are those of server/app/server.cc.
void Member::exit_if_stopped() {
  if (process_ == nullptr || !process_->stopped) return;
  const replica::Replica& replica = process_->replica;
  const bool is_idle = replica.clients().outstanding_total() == 0 && replica.zab().may_stop();
  if (!is_idle && world_.now_us() < process_->stop_deadline_us) return;
  const std::function<void()> ended = process_->stopped;
  crash(Stop::kProcess);
  ended();
}

bool Member::is_stopping() const { return process_ != nullptr && process_->stopped; }

bool Member::is_healthy() const {
  constexpr int64_t kFlushMaxUs = 20 * kMillisecond;
  if (process_ == nullptr || process_->stopped || is_paused_ || has_stopped_clock()) return false;
  return !is_full_ && !is_rotten_ && apply_us_ == 0 && disk_speed_.flush_max_us <= kFlushMaxUs &&
         disk_speed_.frozen_until_us <= world_.now_us() &&
         !process_->log.is_blocked_until(world_.now_us() + kFlushMaxUs);
}

int64_t Member::log_backlog_us() const { return process_ ? process_->log.backlog_us() : 0; }

void Member::stop_disk(Stop kind) {
  if (kind == Stop::kPower) {
    disk_->restart();
  } else {
    disk_->restart_process();
  }
}

void Member::pause() {
  if (process_ == nullptr || is_paused_) return;
  world_.note("pause", id_);
  is_paused_ = true;
}

void Member::resume() {
  if (!is_paused_) return;
  world_.note("resume", id_);
  is_paused_ = false;
  if (process_ == nullptr) return;
  process_->turn_is_due = false;
  if (std::exchange(process_->is_tick_overdue, false)) deliver([this] { tick(); });
  schedule_turn();
}

void Member::move_leader(std::optional<ServerId> successor) {
  if (process_ == nullptr) return;
  world_.note("moves the leader", id_, successor.value_or(id_));
  deliver(
      [this, successor] { static_cast<void>(process_->replica.move_leader(successor, now())); });
}

void Member::change_state() {
  world_.note("its state changes", id_);
  const_cast<state::State&>(process_->replica.state()).digest.add({1, 1});
  changed_in_search_ = process_->replica.zab().searches();
  history_.allow_mismatches();
}

void Member::fill_disk() {
  if (std::exchange(is_full_, true)) return;
  world_.note("disk is full", id_);
  // Every second time, even the prepared segments cannot be written.
  disk_->set_copies_on_write(disk_->calls() % 2 == 0);
  disk_->set_capacity(UINT64_MAX - disk_->free_bytes(kLogDir).value());
}

void Member::free_disk() {
  is_full_ = false;
  disk_->set_capacity(UINT64_MAX);
}

void Member::fail_disk(std::function<void()> ended) {
  world_.note("its disk fails", id_);
  disk_->fail_call(disk_->calls() + 1, EIO);
  disk_failed_ = std::move(ended);
}

void Member::rot() {
  const auto segments = storage::list_segments(*disk_, kLogDir).value();
  if (segments.empty()) return;
  Random& random = world_.random();
  const std::string path = storage::segment_path(kLogDir, segments[random.index(segments.size())]);
  const std::string bytes = disk_->contents(path);
  for (int tries = 0; tries < kRotTries; ++tries) {
    const size_t place = random.index(bytes.size());
    if (bytes[place] == 0) continue;
    if (random.chance(300)) {
      disk_->make_unreadable(path, place / limits::kSectorBytes);
    } else {
      disk_->flip(path, place, static_cast<uint8_t>(1 << random.index(8)));
    }
    is_rotten_ = true;
    return world_.note("rot", id_);
  }
}

void Member::new_disk() {
  disk_ = std::make_unique<storage::SimulatedFileSystem>(world_.random().next());
  CHECK(disk_->make_dir(kLogDir).has_value() && disk_->sync_dir("/").has_value());
}

void Member::wipe() {
  CHECK(process_ == nullptr);
  world_.note("wipe", id_);
  lost_directory_ = instance_;
  lost_under_ = configurations_.last().made_by;
  std::filesystem::remove_all(config_.data_dir);
  new_disk();
  is_full_ = false;
  instance_ = {};
  data_are_lost();
}

void Member::data_are_lost() {
  is_rotten_ = stays_voter_ = knows_founders_ = knows_members_ = is_foreign_ = false;
  is_converted_ = false;
}

// ---- the network ---------------------------------------------------------------------------

bool Member::stream_opened(StreamId stream, Place from) {
  if (process_ == nullptr) return false;
  deliver([this, stream, from] {
    if (from >= kFirstEtcdClient) {
      process_->etcd_sockets.opened(stream, from);
    } else if (from >= kFirstClient) {
      process_->sockets.opened(stream, from);
    } else {
      process_->links.opened(stream, from);
    }
  });
  return true;
}

void Member::stream_received(StreamId stream, std::string bytes) {
  if (process_ == nullptr) return;
  deliver([this, stream, moved = std::move(bytes)] {
    if (process_->links.received(stream, moved)) return;
    if (!process_->etcd_sockets.received(stream, moved)) process_->sockets.received(stream, moved);
  });
}

void Member::stream_trickles(StreamId stream) {
  if (process_ != nullptr) deliver([this, stream] { process_->links.trickles(stream); });
}

void Member::stream_closed(StreamId stream) {
  if (process_ == nullptr) return;
  deliver([this, stream] {
    if (process_->links.closed(stream)) return;
    process_->etcd_sockets.closed(stream);
    process_->sockets.closed(stream);
  });
}

void Member::Sockets::opened(StreamId stream, Place from) {
  const ConnectionId id(++last_id_);
  sockets_[id].stream = stream;
  ids_[stream] = id;
  member_.process_->event_loop.client_opened(id, "10.0.0." + std::to_string(from), 0);
}

void Member::Sockets::received(StreamId stream, const std::string& frame) {
  const auto id = ids_.find(stream);
  if (id == ids_.end()) return;
  Socket& socket = sockets_.at(id->second);
  socket.unread.push_back(frame);
  if (socket.is_read) socket.is_read = member_.process_->event_loop.may_read_socket(id->second);
  if (socket.is_read) resume_reading(id->second);
}

void Member::Sockets::read(ConnectionId id, Socket& socket, const std::string& frame) {
  socket.is_read = member_.process_->event_loop.client_frame(id, frame);
  const replica::Connection* connection = member_.process_->replica.clients().find(id);
  // Who has asked to close is not kept alive by what he asks then.
  if (connection != nullptr && connection->session != SessionId{} && !connection->close_requested) {
    member_.process_->heard.push_back(connection->session);
    if (!socket.expired_ticks && connection->phase == replica::Connection::Phase::kLive &&
        member_.history_.has_expired(connection->session)) {
      socket.expired_ticks = 0;
    }
  }
}

void Member::Sockets::tick() {
  const int64_t resumed_us = member_.clock_resumes_us_;
  if (resumed_us > 0 && member_.world_.now_us() < resumed_us + kMisjudgesUs) return;
  for (auto& [id, socket] : sockets_) {
    if (!socket.expired_ticks || ++*socket.expired_ticks <= kExpiredTicksMax) continue;
    const SessionId session = member_.process_->replica.clients().find(id)->session;
    member_.broken("sessions",
                   "keeps serving the expired session " + text_of(Zxid(session.value())));
  }
}

void Member::Sockets::closed(StreamId stream) {
  const auto id = ids_.find(stream);
  if (id == ids_.end()) return;
  member_.process_->event_loop.client_closed(id->second, {});
  sockets_.erase(id->second);
  ids_.erase(id);
}

size_t Member::Sockets::send(ConnectionId id, replica::ClientBytes& bytes) {
  if (const auto socket = sockets_.find(id); socket != sockets_.end()) {
    member_.network_.send(socket->second.stream, member_.place(), bytes.text());
  }
  bytes.clear();
  return 0;
}

void Member::Sockets::close_after_sending(ConnectionId id) {
  const auto socket = sockets_.find(id);
  if (socket == sockets_.end()) return;
  member_.network_.close(socket->second.stream, member_.place());
  ids_.erase(socket->second.stream);
  sockets_.erase(socket);
  member_.deliver([&member = member_, id] { member.process_->event_loop.client_closed(id, {}); });
}

void Member::Sockets::resume_reading(ConnectionId id) {
  const auto found = sockets_.find(id);
  if (found == sockets_.end()) return;
  Socket& socket = found->second;
  socket.is_read = true;
  while (socket.is_read && !socket.unread.empty()) {
    const std::string frame = std::move(socket.unread.front());
    socket.unread.pop_front();
    read(id, socket, frame);
  }
}

// ---- the loop ------------------------------------------------------------------------------

void Member::deliver(std::function<void()> input) {
  process_->inbox.push_back(std::move(input));
  schedule_turn();
}

void Member::schedule_turn() {
  if (process_->turn_is_due || is_paused_) return;
  process_->turn_is_due = true;
  const int64_t busy_us = process_->replica.zab().has_backlog() ? apply_us_ : 0;
  world_.after(busy_us + world_.random().between(kTurnMinUs, kTurnMaxUs), [this, life = life_] {
    if (life == life_ && process_ != nullptr && !is_paused_) turn();
  });
}

void Member::turn() {
  process_->turn_is_due = false;
  std::vector<std::function<void()>> inputs;
  inputs.swap(process_->inbox);
  for (const auto& input : inputs) input();
  if (process_->event_loop.end_turn()) schedule_turn();
  if (world_.violation()) return;  // a real process would have ended; there may be no tree
  link_with_members();
  observe();
  for (const SessionId session : process_->heard) history_.heard(session, id_);
  process_->heard.clear();
  write_checkpoint_if_due();
  if (ensemble_.replay_seed) check_replays();
  if (onlooker_) onlooker_();
  exit_if_stopped();
}

void Member::schedule_tick() {
  world_.after(kTickUs, [this, life = life_] {
    if (life != life_ || process_ == nullptr) return;
    // A loop that stands still ticks once when it goes on.
    process_->is_tick_overdue = is_paused_;
    if (!is_paused_) deliver([this] { tick(); });
    schedule_tick();
  });
}

void Member::tick() {
  process_->event_loop.tick();
  process_->sockets.tick();
  note_listed();
  if (process_->departed != departed_servers()) process_->followed = 0;
  process_->links.tick();
}

// As server/app/server.cc does it.
void Member::note_listed() {
  const zab::Membership& membership = process_->replica.zab().membership();
  knows_members_ |= membership.has_configuration();
  knows_founders_ |= process_->replica.serving();
  if (knows_members_) dictated_.reset();
  if (knows_founders_ && ensemble_.has_key) config_.begins_empty = false;
  const bool awaits = process_->replica.member_changes().awaits_listed();
  if (std::exchange(process_->awaits_listed, awaits) && !awaits) {
    CHECK(recovery::note_listed(config_).has_value());
  }
}

std::set<ServerId> Member::departed_servers() const {
  return replica::departed_servers(process_->replica, config_.members, config_.begins_empty);
}

// As server/app/member_links.h does it.
void Member::link_with_members() {
  if (replica::is_catching_up(process_->replica)) return;
  const uint64_t revision = process_->replica.zab().members_revision();
  if (revision == process_->followed) return;
  process_->followed = revision;
  process_->departed = departed_servers();
  std::set<Place> places;
  for (const state::ConfiguredMember& member :
       replica::known_members(process_->replica, config_.members)) {
    if (member.id == id_ || process_->departed.contains(member.id)) continue;
    places.insert(static_cast<Place>(member.id.value()));
  }
  process_->links.set_members(std::move(places));
}

// What was applied in this turn, entry by entry, against the history.
void Member::observe() {
  const replica::Replica& replica = process_->replica;
  const Zxid applied = replica.state().applied;
  for (const auto& [id, session] : replica.clients().local_sessions().by_id()) {
    history_.has_local(id, session.secret);
  }
  const bool is_installed = process_->generation != process_->tree.generation();
  if (is_installed) observe_installation();
  auto& logged = process_->logged;
  bool is_new = false;
  // These entries follow a snapshot, which may be older than the state that it is about to replace.
  const zab::Follower* follower = replica.zab().following();
  const bool is_installing = follower != nullptr && follower->is_installing();
  while (!is_installing && !logged.empty() && logged.front().first <= applied) {
    const bool is_first = applied_count_ == history_.size();
    history_.applied(id_, applied_count_, logged.front().first, logged.front().second);
    if (is_first) durable_logs_.committed(id_, followed_epoch(), logged.front().first);
    logged.pop_front();
    is_new = true;
  }
  if (is_new && !has_changed_state()) history_.has_state(id_, applied_count_, replica.state());
  if (has_changed_state() && replica.serving() && replica.zab().searches() != changed_in_search_) {
    broken("equal states", "has joined a leader, and serves a different state");
  }
  if (history_.count_at(applied) != applied_count_) {
    broken("integrity", "has applied up to " + text_of(applied) + " what is not in its log");
  }
  // Faults of disks and networks never make states differ.
  if (replica.comparison().mismatches().count > 0 && !history_.allows_mismatches())
    broken("digests", replica.comparison().mismatches().last);
  const std::string refusal = process_->links.take_refusal();
  if (!refusal.empty() && !history_.allows_refusals()) broken("links", "refuses " + refusal);
  const bool votes = replica.zab().membership().votes();
  if (votes) configurations_.founded(replica.zab().promises().founding);
  const EnsembleId ensemble = replica.zab().membership().ensemble();
  if (votes && !is_foreign_) history_.votes(id_, ensemble);
  if (replica.serving()) history_.serves(id_, ensemble);
  stays_voter_ |= votes && replica.zab().membership().is_settled();
  if (replica.zab().leading() != nullptr) observe_leader();
  const bool is_whole = ++turns_ % kTurnsPerWholeCheck == 0 || is_installed;
  const bool reads_log = is_whole || replica.zab().history().unapplied() <= kLongBacklog;
  if (const std::string what = process_->rules.look_at(replica.zab(), reads_log); !what.empty()) {
    broken("reigns", what);
  }
  if (reads_log && (is_whole || turns_ % kTurnsPerCheck == 0 || ensemble_.checks_every_turn)) {
    const std::string what = replica::violated_invariant(replica, is_whole);
    if (!what.empty()) broken("invariants", what);
  }
  const replica::Clients& clients = replica.clients();
  if (clients.outstanding_total() > limits::kMaxOutstandingTotal + clients.by_id().size() ||
      process_->log.queued_bytes() > 2 * limits::kMaxOutstandingBytes ||
      process_->tree.gathered_bytes() > 2 * limits::kMaxGatheredBytes) {
    broken("bounds", "more is outstanding than allowed");
  }
}

void Member::observe_leader() {
  led_us_ = world_.now_us();
  const zab::Leader& leader = *process_->replica.zab().leading();
  if (leader.phase() >= zab::Leader::Phase::kSynchronising && synchronising_ != leader.epoch()) {
    synchronising_ = leader.epoch();
    durable_logs_.promised(id_, leader.epoch());
  }
  if (!leader.established() || established_ == leader.epoch()) return;
  established_ = leader.epoch();
  history_.leads(id_, leader.epoch());
  if (ensemble_.takeover != nullptr) ensemble_.takeover->established(process_->replica.state());
  durable_logs_.established(id_, leader.epoch(), history_.last_zxid());
}

Epoch Member::followed_epoch() const {
  const replica::Replica& replica = process_->replica;
  if (replica.zab().leading() != nullptr && replica.zab().leading()->established()) {
    return replica.zab().leading()->epoch();
  }
  const zab::Follower* follower = replica.zab().following();
  return follower != nullptr && follower->up_to_date() ? follower->epoch() : Epoch{};
}

// The state has been replaced by a tree of another member.
void Member::observe_installation() {
  changed_in_search_.reset();
  process_->generation = process_->tree.generation();
  const Zxid zxid = process_->tree.store()->snapshot()->meta()->zxid;
  world_.note("installs a tree", zxid, process_->generation);
  const auto count = history_.count_at(zxid);
  if (!count) broken("durability", "installs what was never applied");
  applied_count_ = count.value_or(0);
}

// It takes no time: a crash in it would leave the one checkpoint or the other.
void Member::check_replays() {
  const storage::Log& log = *process_->data.log;
  if (replays_ == nullptr || !replays_->is_of(log.identity())) {
    replays_ =
        std::make_unique<Replays>(history_, log.identity(), *ensemble_.replay_seed + id_.value());
  }
  const std::string what =
      replays_->step({log, *process_->tree.store(), process_->replica.state().applied, life_},
                     world_.now_us() / kMillisecond);
  if (!what.empty()) broken("replay", what);
}

void Member::write_checkpoint_if_due() {
  Process& process = *process_;
  process.tree.set_position(process.log.index().restart_position(process.replica.state().applied));
  process.tree.checkpoint_if_due(process.replica, now().monotonic_ms());
  while (process.tree.is_busy()) process.io.run_one();
}

}  // namespace topod::sim
