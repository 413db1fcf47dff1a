#include "server/app/server.h"

#include <malloc.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "proto/base/local_socket.h"
#include "server/app/check_files.h"
#include "server/app/options.h"
#include "server/config/changes.h"
#include "server/config/config_node.h"
#include "server/config/last_members.h"
#include "server/config/text_file.h"
#include "server/config/version.h"
#include "server/loop/network_backup.h"
#include "server/loop/network_history.h"
#include "server/recovery/feature_level.h"
#include "server/recovery/founding_zxid.h"
#include "server/recovery/listed_members.h"
#include "server/recovery/replica_config.h"
#include "server/state/configuration.h"
#include "server/state/etcd/requests.h"
#include "server/system/bus_errors.h"
#include "server/system/clock.h"
#include "server/system/crash_trace.h"
#include "server/system/logging.h"
#include "storage/atomic_file.h"
#include "storage/backup.h"
#include "storage/descriptors.h"

namespace topod::server {

namespace {

using std::chrono::milliseconds;

// Some 30 bytes of a multi delete a znode, and its checkpoint may copy a page for that. So fewer
// bytes may be outstanding while memory is short.
constexpr size_t kCheckpointBytesPerRequestByte = 64;
// A stop waits this long for proxies that are distant, busy, or older than 0.4.0.
constexpr int64_t kProxyNoticeMs = 500;
constexpr int64_t kTickMsMin = 10;
constexpr int64_t kTickMsMax = 100;
// A member of an ensemble must notice a silent leader soon.
constexpr int64_t kMemberTickMsMax = 50;
// After this time a stop no longer waits for clients that do not read their replies.
constexpr auto kStopMax = milliseconds(5'000);
// A stop first serves waiting requests for at most so many turns, because a flood never ends.
constexpr int kLastTurnsMax = 256;
constexpr auto kRecordMax = milliseconds(1'000);

// The disk's content is unknown after an error; the next start reads it again.
[[noreturn]] void die(const char* part, const std::string& why) {
  system::log(system::Event::kFatal, system::LogLevel::kError, part, "fatal error, exiting",
              {{"why", why}});
  system::abort_without_trace();
}

std::string port_text(uint16_t port) { return port == 0 ? "none" : std::to_string(port); }

}  // namespace

Server::Server(config::Config config, std::function<config::LoadResult()> read_config,
               bool discard_damaged)
    : config_(std::move(config)),
      read_config_(std::move(read_config)),
      discard_damaged_(discard_damaged) {}

// A start that has failed goes on with a record that is there, and begins none.
Server::~Server() {
  std::error_code ignored;
  if (std::filesystem::exists(record::files_in(config_.data_dir).back(), ignored)) {
    record_.open(config_.data_dir);
  }
}

Result<> Server::start() {
  open_files_max_ = net::raise_open_file_limit();
  // Otherwise the first hash would read OpenSSL's configuration files on the event loop.
  OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, nullptr);
  TRY(listen());
  if (config_.audits) {
    audit_log_ =
        TRY(audit::AuditLog::open(config_.audit_file, config_.audit_format, config_.server_id));
    audit_log_->note_server("serverStart", clock_.now().wall_ms);
  }
  const bool is_level_given = config_.feature_level_max > 0;
  auto data = TRY(recovery::open_data_once_there_is_space(
      config_,
      {.discard_damaged = discard_damaged_,
       .feature_level = is_level_given ? config_.feature_level_max : state::kFeatureLevel},
      entropy_));
  record_.open(config_.data_dir);
  if (!is_level_given) {
    config_.feature_level_max = TRY(recovery::feature_level_of(data));
  }
  data.feature_level = config_.feature_level_max;
  TRY(load(data));
  credentials_.connect({&*replica_, listener_.get()});
  credentials_.watch_peer_secrets();
  TRY(prepare_logins());
  credentials_.follow_client_list();
  TRY(links_.listen(data.identity));
  wire_components(std::move(data));
  serve();
  // Who is killed in its first moment has started all the same.
  record_.flush(kRecordMax);
  return {};
}

// Before anything is loaded: a port that is taken shows at once, and clients that come meanwhile
// wait in the backlog.
Result<> Server::listen() {
  net::ClientOptions clients = client_options(config_, open_files_max_);
  if (clients.secure || clients.takes_tls_on_plain_port) {
    clients.tls.keys = TRY(credentials_.load_client_keys());
  }
  listener_ = std::make_unique<net::ClientListener>(io_, std::move(clients));
  TRY(listener_->listen());
  return monitoring_.listen(credentials_);
}

Result<> Server::load(recovery::OpenedData& data) {
  replica::ReplicaConfig replica = recovery::replica_config(config_, data.identity);
  const config::OwnAddresses own =
      config::own_addresses(config_, listener_->port(), listener_->secure_port());
  if (own.plain) replica.own_addresses.set_plain(to_string(*own.plain));
  if (own.secure) replica.own_addresses.set_secure(to_string(*own.secure));
  replica.own_addresses.set_overrides_line(own.overrides_line);
  replica.peer_port_is_secure = config_.dials_peers_by_tls;
  replica.first_zxid = recovery::founding_zxid(clock_.now().wall_ms);
  if (config::members_may_change(config_)) {
    replica.newly_listed = TRY(recovery::newly_listed(config_, data));
    awaits_listed_ = !replica.newly_listed.empty();
  }
  replica_.emplace(std::move(replica), std::move(*data.state), Incarnation(entropy_.number()));
  tree_ = std::make_unique<loop::TreeAdapter>(
      io_, std::move(*data.store), data.generation, config_, data.identity,
      loop::TreeAdapter::Events{
          .log_trimmable = [this](storage::LogPosition keep) { log_->trim(keep); },
          .fatal = [](const std::string& why) { die("store", why); }});
  apply_limits();
  const auto replayed = TRY(recovery::replay_log(
      data, *replica_, [&](const state::State& state, const state::Changes& changes) {
        tree_->collect(state, changes);
        look_at_memory(clock_.now().monotonic_ms());
        tree_->checkpoint_replayed(state, data.promises,
                                   data.replay_from.value_or(storage::LogPosition{}));
      }));
  loaded_ = {data.load_ms, replayed.milliseconds, replayed.transactions};
  log_summary(data, replayed);
  // A founder that lost its disk has a file that names it alone.
  const bool is_blank = data.identity.replaces_lost || replica_->state().applied == Zxid();
  const bool has_others = config_.members.size() > 1 ||
                          replica_->zab().membership().has_configuration() ||
                          (is_blank && config::members_may_change(config_));
  if (has_others || data.is_alone) return {};
  return failure(config_.data_dir +
                 " holds the data of an ensemble member, but the configuration lists no other "
                 "server: add the ensemble's server.N entries, or create a standalone data "
                 "directory with topoctl backup and restore");
}

Result<> Server::prepare_logins() {
  if (config_.digest_users_file.empty() && !config::serves_sasl(config_)) return {};
  logins_ = std::make_unique<loop::LoginAdapter>(
      io_, config_, entropy_,
      loop::LoginAdapter::Events{
          .answered =
              [this](replica::LoginAnswer answer) { loop_->login_answered(std::move(answer)); },
          .digest_users_read =
              [this](const state::DigestUsers& users) { credentials_.set_users_of_file(users); }});
  credentials_.watch_logins(*logins_);
  return logins_->start();
}

void Server::serve() {
  links_.start(*replica_);
  // In a moment; or when it is sure that no ensemble misses it.
  const zab::Bootstrap& bootstrap = replica_->zab().bootstrap();
  const auto founds = [&] {
    return is_alone() && !bootstrap.is_missed() && !bootstrap.seeks_lost_data();
  };
  const auto lacks_space = [&] { return log_->disk_space() == zab::DiskSpace::kNone; };
  while (founds() && !replica_->serving() && !lacks_space() && !stopping_) turn();
  if (stopping_) return;
  listener_->start(*loop_);
  serve_operator();
  if (founds() && !replica_->serving()) {
    system::log_warn("start", "waiting for disk space: the server cannot write its first log entry",
                     {{"port", port_text(listener_->port())},
                      {"securePort", port_text(listener_->secure_port())}});
    return;
  }
  if (founds()) {
    system::log_info("start", "serving clients",
                     {{"port", port_text(listener_->port())},
                      {"securePort", port_text(listener_->secure_port())},
                      {"epoch", replica_->zab().promises().current_epoch.value()},
                      {"zxid", system::hex(replica_->state().applied.value())}});
    return;
  }
  system::log_info("start", "waiting for the other members",
                   {{"port", port_text(listener_->port())},
                    {"securePort", port_text(listener_->secure_port())},
                    {"members", replica_->zab().membership().members().size()}});
  warn_of_what_keeps_it_from_voting();
}

// topoctl needs the socket of a server with secrets, and of one whose file it has written.
void Server::serve_operator() {
  const bool has_secrets =
      !config_.peer_secret_file.empty() || !config_.client_tls.authority_file.empty();
  if (!has_secrets && (config_.begins_empty || config_.own_id < 0)) return;
  const auto served = listener_->serve_operator(config_.data_dir + "/" + kOperatorSocketName);
  if (served) return;
  system::log_warn("start",
                   "cannot open the socket for topoctl, so no server can join through this one",
                   {{"why", served.error().what}});
}

void Server::warn_of_what_keeps_it_from_voting() const {
  if (replica_->zab().bootstrap().seeks_lost_data() && !config_.begins_empty) {
    system::log_info(
        "start",
        "waiting for members with data: beginsEmpty=false, and the data directory is empty",
        {{"dataDir", config_.data_dir}});
  } else if (replica_->zab().bootstrap().seeks_lost_data()) {
    system::log_warn("start",
                     "this server has lost its data and is waiting for a member that still has it. "
                     "If none does, the ensemble stays down until it is restored: see topoctl "
                     "restore --help. The old files are in damaged-<n>",
                     {{"dataDir", config_.data_dir}});
  }
}

void Server::wire_components(recovery::OpenedData data) {
  log_ = std::make_unique<loop::LogAdapter>(
      io_, std::move(data.log),
      loop::LogAdapter::Events{
          .durable =
              [this](const storage::LogDurable& durable) {
                loop_->log_durable(durable.last_sequence);
              },
          .fatal = [](const Error& error) { die("log", error.what); },
          .history_read = [this](
                              LinkId link, std::vector<zab::HistoryEntry> entries,
                              bool gone) { loop_->history_read(link, std::move(entries), gone); }},
      config_.flush_warning_ms);
  log_->start_positions(data.replay_from.value_or(storage::LogPosition{}));
  // Frees segments at once: on a full disk the log reuses them, and a start needs some space.
  if (data.replay_from) log_->trim(*data.replay_from);
  const std::string identity = config_.data_dir + "/" + std::string(storage::kIdentityName);
  disk_monitor_.emplace(
      *log_, *tree_,
      loop::DiskMonitor::Facts{.share_a_disk = config::mark_of(config_.data_dir).device ==
                                               config::mark_of(data.log_dir).device,
                               .replayed_from = data.replay_from.value_or(storage::LogPosition{})});
  housekeeper_.emplace(
      system::SampledPaths{.data_dir = config_.data_dir,
                           .tree_dir = tree_->path(),
                           .log_dir = data.log_dir,
                           .identity_file = std::filesystem::exists(identity) ? identity : "",
                           .damaged_prefix = std::string(storage::kDamagedPrefix)});
  archiver_.emplace(config_, data.log_dir, data.log_identity, *tree_, *log_);
  loop_.emplace(loop_limits(config_), *replica_, *listener_, *log_, *tree_, clock_, entropy_);
  administration_.emplace(
      config_,
      monitor::Administration::Facts{.client_port = listener_->port(),
                                     .secure_client_port = listener_->secure_port(),
                                     .metrics_port = monitoring_.metrics_port(),
                                     .metrics_https_port = monitoring_.metrics_https_port(),
                                     .log_dir = data.log_dir,
                                     .started = clock_.now(),
                                     .start = loaded_},
      *replica_, *listener_, *log_, *tree_, clock_);
  ensemble_log_.emplace(*replica_, *administration_, service_manager_);
  administration_->set_memory(memory_monitor_.stats());
  administration_->set_housekeeper(*housekeeper_);
  administration_->set_history([this] { return archiver_->stats(); });
  administration_->set_certificates(credentials_.stats());
  loop_->set_administrator(*administration_);
  // Before etcd's clients can write, they are served only where they are asked for.
  if (config_.etcd_port >= 0 || config::feature_level(config_) >= state::kEtcdLevel) {
    loop_->set_etcd(listener_->etcd());
    listener_->etcd().serve_downloads(loop::backups_of(*tree_, *replica_, config_.data_dir),
                                      loop::histories_of(*archiver_, *replica_));
    listener_->etcd().start(*loop_);
  }
  if (audit_log_) loop_->set_auditor(*audit_log_);
  links_.connect({*loop_, *tree_, *log_, *administration_, dir_});
  if (logins_) loop_->set_logins(*logins_);
  serve_monitoring();
  replica_->start(clock_.now());
  dir_ = std::move(data.dir);
  loop_->end_turn();
  schedule_tick();
  watch_config();
  await_signal();
}

void Server::serve_monitoring() {
  meters_.emplace(*replica_, config_.metrics_path_depth, config_.max_frame_bytes,
                  clock_.now().monotonic_us);
  loop_->set_observer(*meters_);
  recorder_.emplace(monitor::Recorder::Parts{config_, record_, log_copy_, *meters_, [this] {
                                               return monitor::Reading{
                                                   administration_->stats(), loop_->rejections(),
                                                   administration_->free_bytes()};
                                             }});
  administration_->set_locks(meters_->locks());
  administration_->set_recorder(*recorder_);
  slow_turns_.emplace(*replica_, thread_cpu_us);
  monitoring_.serve_metrics_on(listener_->etcd());
  monitoring_.serve({*administration_, *loop_, *tree_, *meters_, *recorder_});
}

void Server::log_summary(const recovery::OpenedData& data,
                         const recovery::Replayed& replayed) const {
  const storage::LogScan& scan = data.log->recovered();
  system::log(system::Event::kStart, system::LogLevel::kInfo, "start", "loaded",
              {{"version", config::topod_version()},
               {"dataDir", config_.data_dir},
               {"new", data.created},
               {"znodes", replica_->state().tree.size()},
               {"sessions", replica_->state().sessions.size()},
               {"treeMs", data.load_ms},
               {"replayed", replayed.transactions},
               {"uncommitted", replayed.uncommitted},
               {"replayMs", replayed.milliseconds},
               {"tornTail", scan.verdict == storage::LogVerdict::kTornTail},
               {"zxid", system::hex(replica_->state().applied.value())},
               {"openFilesMax", open_files_max_},
               {"memoryCapBytes", memory_monitor_.stats().cap.bytes}},
              {{"server", config_.server_id.value()}});
}

Result<> Server::write_port_file(const std::string& path) const {
  const uint16_t port = listener_->port() > 0 ? listener_->port() : listener_->secure_port();
  return storage::write_whole_file(storage::posix_file_system(), path, std::to_string(port) + "\n",
                                   {.use = storage::FileUse::kOutput});
}

// One turn: everything that is ready, for a limited time, then its consequences.
void Server::turn() {
  if (more_to_do_) {
    io_.poll_one();
  } else {
    io_.run_one();
  }
  const int64_t began_ms = system::coarse_ms();
  for (int handlers = 1; handlers < limits::kMaxHandlersPerTurn; ++handlers) {
    if (io_.poll_one() == 0 || system::coarse_ms() - began_ms >= limits::kFrameBudgetMs) break;
  }
  const int64_t began_us = loop_->now().monotonic_us;
  more_to_do_ = loop_->end_turn();
  links_.end_turn(*replica_);
  credentials_.follow_client_list();
  tree_->set_position(log_->restart_position(replica_->state().applied));
  const Moment now = clock_.now();
  recorder_->turn_took(now.monotonic_us - began_us);
  slow_turns_->turn_ended(began_us, now.monotonic_us, loop_->take_slowest_request(),
                          replica_->take_heaviest_entry());
  // Yielding the core without a leader would delay the election.
  const bool may_yield = more_to_do_ && replica_->serving();
  core_sharing_.note_handshakes(listener_->stats().handshakes, now.monotonic_us);
  core_sharing_.turn_ended(began_us, now.monotonic_us, may_yield, replica_->in_flight());
  const int64_t now_ms = now.monotonic_ms();
  // Turns that apply nothing share one check of the memory and the disk in each millisecond.
  const std::pair checked(now_ms, replica_->state().applied);
  if (std::exchange(resources_checked_, checked) == checked) return;
  look_at_memory(now_ms);
  tree_->checkpoint_if_due(*replica_, now_ms);
  replica_->set_disk_space(disk_monitor_->look(now_ms));
}

void Server::look_at_memory(int64_t now_ms) {
  const size_t checkpoint_bytes = memory_monitor_.look(
      *replica_, listener_->port_stats(), {tree_->memory_bytes(), tree_->page_bytes()},
      housekeeper_ ? housekeeper_->resident_bytes() : 0, now_ms);
  tree_->set_memory_limit(checkpoint_bytes);
  if (!loop_) return;  // during the replay
  loop::LoopLimits window = loop_limits(config_);
  const size_t fitting_bytes = checkpoint_bytes / kCheckpointBytesPerRequestByte;
  if (fitting_bytes < window.max_outstanding_bytes &&
      !config_.values.contains("maxOutstandingBytes")) {
    window.max_outstanding_bytes = fitting_bytes;
  }
  loop_->set_limits(window);
}

int Server::run() {
  const int64_t now_ms = clock_.now().monotonic_ms();
  if (!stopping_) readiness_.emplace(config_, *replica_, service_manager_, now_ms);
  while (!stopping_) turn();
  dismiss_proxies();
  serve_waiting_requests();
  stop_serving();
  do {
    turn();
  } while (!stopped());
  finish();
  record_.flush(kRecordMax);
  // All is on disk. Taking the parts down would wait for a name server that may never answer.
  if (links_.await_name()) std::_Exit(0);
  return 0;
}

void Server::schedule_tick() {
  const int64_t period_ms = std::clamp<int64_t>(config_.tick_time_ms / 4, kTickMsMin,
                                                is_alone() ? kTickMsMax : kMemberTickMsMax);
  tick_timer_.expires_after(milliseconds(period_ms));
  tick_timer_.async_wait([this, period_ms](const asio::error_code& error) {
    if (error) return;
    loop_->tick();
    links_.tick(*replica_);
    const bool commits = replica_->serving() && !replica_->zab().outage_since_ms();
    recorder_->tick(clock_.now(), commits, thread_cpu_us(), period_ms);
    ensemble_log_->tick(clock_.now().monotonic_ms());
    if (readiness_ && !stopping_) readiness_->tick(clock_.now().monotonic_ms());
    note_listed();
    note_members();
    note_quorum(commits);
    credentials_.tick(clock_.now().wall_ms);
    quota_warning_.tick(replica_->state(), clock_.now().monotonic_ms());
    const loop::ClientPortStats& port = listener_->port_stats();
    const loop::MemoryStats& memory = memory_monitor_.stats();
    if (heap_trimmer_.tick(replica_->state().tree, port.secure_connections + port.shaking_hands) ||
        heap_trimmer_.is_due_for_uncounted(memory.use.other,
                                           memory.own != zab::MemorySpace::kEnough,
                                           clock_.now().monotonic_ms())) {
      housekeeper_->post([] { malloc_trim(0); });
    }
    housekeeper_->set_tree_dir(tree_->path());
    const system::FileSample files = housekeeper_->sample();
    disk_monitor_->set_missing_file(files.missing_file, files.is_remounted);
    set_restart_error(files.error.empty() ? config_error_ : files.error);
    archiver_->tick();
    schedule_tick();
  });
}

// Whoever is removed from now on stays so, though the file still names it.
void Server::note_listed() {
  if (!awaits_listed_ || replica_->member_changes().awaits_listed()) return;
  awaits_listed_ = false;
  housekeeper_->post([config = config_] {
    const auto noted = recovery::note_listed(config);
    if (noted) return;
    system::log_warn("ensemble", "cannot record that the configured servers have joined",
                     {{"why", noted.error().text()}});
  });
}

void Server::note_quorum(bool has_quorum) {
  if (std::exchange(noted_quorum_, has_quorum) == has_quorum) return;
  housekeeper_->post([dir = config_.data_dir, has_quorum] {
    const auto noted = storage::note_quorum(dir, has_quorum);
    if (noted) return;
    system::log_info("ensemble", "cannot record the state of the quorum for local backups",
                     {{"why", noted.error().text()}});
  });
}

void Server::note_members() {
  // A server without a leader may not have heard the client addresses of the others yet.
  if (!replica_->serving() || replica_->zab().membership().version() == Zxid()) return;
  if (noted_members_ == replica_->published().lines) return;
  noted_members_ = replica_->published().lines;
  housekeeper_->post([dir = config_.data_dir, lines = noted_members_] {
    if (config::read_small_file(dir + "/" + config::kLastMembersName) == lines) return;
    const auto written = storage::replace_small_file(storage::posix_file_system(), dir,
                                                     config::kLastMembersName, lines);
    if (written) return;
    system::log_info("ensemble", "cannot save the member list for topoctl",
                     {{"why", written.error().text()}});
  });
}

// Only SIGHUP applies the configuration. Whether the server could restart is checked periodically.
void Server::watch_config() {
  config_reloader_.add({.load = [this]() -> loop::Reloader::Apply {
    return [this, result = read_config_()](bool) { take_config(result); };
  }});
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(config_.file, ignored))
    return;  // A pipe is read only once.
  const auto check = [this]() -> loop::Reloader::Apply {
    return [this, error = why_start_fails(read_config_())](bool) { config_error_ = error; };
  };
  config_reloader_.add({.is_due = [] { return true; }, .load = check});
}

void Server::set_restart_error(const std::string& error) {
  if (restart_error_ == error) return;
  restart_error_ = error;
  administration_->set_restart_error(restart_error_);
  if (error.empty()) {
    system::log_info("config", "the configuration, key and data files are usable again");
  } else {
    system::log_warn("config", "this server would not survive a restart", {{"why", error}});
  }
}

void Server::await_signal() {
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) signals_.add(signal);
  signals_.async_wait([this](const asio::error_code& error, int signal) {
    if (error) return;
    if (signal != SIGHUP) {
      begin_stop(signal);
      return;
    }
    system::log_info("config", "reloading the configuration, key and user files");
    config_reloader_.reload_all();
    credentials_.reload();
    await_signal();
  });
}

// Gives each part its limits, at startup and at every reload.
void Server::apply_limits() {
  memory_monitor_.set_cap(config_);
  replica_->set_limits(recovery::replica_limits(config_));
  listener_->set_limits(client_options(config_, open_files_max_));
  // The limits of the event loop also depend on how much memory is free.
  if (loop_) look_at_memory(clock_.now().monotonic_ms());
}

void Server::take_config(const config::LoadResult& result) {
  if (!result) {
    for (const config::ConfigError& error : result.error()) {
      system::log_error("config", config::to_string(error));
    }
    system::log_error("config",
                      "reload failed: the configuration has errors, so nothing was changed");
    return;
  }
  for (const config::ConfigRemark& remark : result->remarks) {
    system::log(remark.level, "config", config::to_string(remark));
  }
  const system::LogLevel level = config_.log_level;
  const config::Changes changes = config::take_changes(config_, result->config);
  apply_limits();
  administration_->words_changed();
  monitoring_.words_changed();
  // What has changed is told by the level that tells more.
  system::set_log_level(std::min(level, config_.log_level));
  system::log(system::Event::kConfigRead, system::LogLevel::kInfo, "config",
              "configuration reloaded", {{"changed", config::listed(changes.taken)}});
  if (!changes.need_restart.empty()) {
    system::log_warn("config", "some changed settings take effect only after a restart",
                     {{"keys", config::listed(changes.need_restart)}});
  }
  system::set_log_level(config_.log_level);
}

void Server::begin_stop(int signal) {
  system::log(system::Event::kStop, system::LogLevel::kInfo, "stop",
              "shutting down: finishing the requests already received", {{"signal", signal}});
  stopping_ = true;
  administration_->set_stopping();
  service_manager_.tell("STOPPING=1");
}

// A proxy cannot know the outcome of a write that this server leaves unread.
void Server::dismiss_proxies() {
  const int64_t deadline_ms = clock_.now().monotonic_ms() + kProxyNoticeMs;
  replica_->etcd(clock_.now()).announce_stop();
  more_to_do_ = true;
  while (replica_->etcd().has_proxies() && clock_.now().monotonic_ms() < deadline_ms) turn();
}

// Requests that arrived before the signal may still wait for their turn. One idle turn proves
// nothing, because it may have resumed a connection whose socket is read only in the next.
void Server::serve_waiting_requests() {
  for (int turns = 0, idle_turns = 0; turns < kLastTurnsMax && idle_turns < 2; ++turns) {
    more_to_do_ = true;
    turn();
    idle_turns = more_to_do_ ? 0 : idle_turns + 1;
  }
}

void Server::stop_serving() {
  replica_->etcd(clock_.now()).prepare_stop();
  loop_->end_turn();  // what is unsent when a stream ends is dropped
  listener_->stop_reading();
  // Hands leadership over first, and follows until its clients are answered.
  if (!is_alone()) replica_->hand_over(clock_.now());
  more_to_do_ = true;
  stop_timer_.expires_after(kStopMax);
  stop_timer_.async_wait([this](const asio::error_code& error) {
    if (!error) stop_overdue_ = true;
  });
}

bool Server::stopped() const {
  const bool idle = is_alone()
                        ? loop_->idle()
                        : replica_->clients().outstanding_total() == 0 &&
                              replica_->etcd().outstanding() == 0 && replica_->zab().may_stop();
  const bool has_events = replica_->clients().events().undelivered_bytes() > 0;
  return stop_overdue_ || (idle && !has_events && listener_->all_sent());
}

void Server::finish() {
  recorder_->stop();
  listener_->close_after_sending_all();
  while (listener_->socket_count() > 0 && !stop_overdue_) turn();
  tick_timer_.cancel();
  listener_->close_all();
  loop_->end_turn();
  system::stop_waiting_for_space();
  storage::stop_waiting_for_descriptors();
  links_.stop();
  monitoring_.stop();
  archiver_->stop();
  housekeeper_->stop();
  log_->stop();
  tree_->stop(*replica_);
  if (audit_log_) audit_log_->note_server("serverStop", clock_.now().wall_ms);
  system::log_info("stop", "stopped",
                   {{"zxid", system::hex(replica_->state().applied.value())},
                    {"znodes", replica_->state().tree.size()}});
}

}  // namespace topod::server
