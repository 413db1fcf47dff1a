#include "tests/scenario/one_node.h"

#include <algorithm>
#include <ostream>
#include <set>
#include <utility>

#include <asio/executor_work_guard.hpp>

#include "proto/base/check.h"
#include "proto/frame.h"
#include "server/system/clock.h"
#include "server/system/entropy.h"
#include "tests/unit/loop/surroundings.h"

namespace topod {

using state::request_of;

namespace {

constexpr const char* kLogDir = "/log";
constexpr int64_t kTickMs = 100;
constexpr size_t kStatBytes = 68;

class TestClock final : public system::Clock {
 public:
  explicit TestClock(const Moment& now) : now_(now) {}
  [[nodiscard]] Moment now() const override { return now_; }

 private:
  const Moment& now_;
};

// Never twice the same, over all runs.
class CountingEntropy final : public system::Entropy {
 public:
  void fill(std::span<uint8_t> bytes) override {
    ++count_;
    for (size_t index = 0; index < bytes.size(); ++index) {
      bytes[index] = static_cast<uint8_t>(count_ >> 8 * (index % 4));
    }
  }
  uint64_t next_number() { return ++count_; }

 private:
  uint64_t count_ = 0;
};

}  // namespace

replica::ReplicaConfig identified(replica::ReplicaConfig config,
                                  const storage::DirectoryIdentity& identity) {
  config.instance = identity.instance;
  config.fresh_ensemble = identity.ensemble;
  return config;
}

// What lives as long as the process.
struct OneNode::Run {
  Run(OneNode& owner, recovery::OpenedData opened)
      : data(std::move(opened)),
        replica(identified(owner.replica_config, data.identity), std::move(*data.state),
                Incarnation(static_cast<CountingEntropy&>(*owner.entropy_).next_number())),
        tree(io, std::move(*data.store), data.generation, owner.config, data.identity,
             {.log_trimmable =
                  [this](storage::LogPosition keep) { disk_failed |= !log().trim(keep); },
              .fatal = [](const std::string& why) { CHECK_MSG(false, why.c_str()); }}),
        node({}, replica, net, queue, tree, *owner.clock_, *owner.entropy_) {}

  [[nodiscard]] storage::Log& log() const { return *data.log; }

  asio::io_context io;
  // It has something to wait for even while no thread has posted anything.
  asio::executor_work_guard<asio::io_context::executor_type> work = asio::make_work_guard(io);
  recovery::OpenedData data;
  loop::RecordingNet net;
  std::set<ConnectionId> gone;  // closed, and the node has been told
  loop::RecordingLog queue;     // its records are those that are not durable
  uint64_t durable = 0;         // records of this run
  replica::Replica replica;
  loop::TreeAdapter tree;
  loop::EventLoop node;
  bool no_log_space = false;
  bool disk_failed = false;
};

// ---- life ---------------------------------------------------------------------------------------

OneNode::OneNode(size_t segment_bytes) : segment_bytes_(segment_bytes) {
  CHECK(log_disk_.make_dir(kLogDir).has_value() && log_disk_.sync_dir("/").has_value());
  config.data_dir = folder_ / "data";
  config.log_dir = kLogDir;
  config.server_id = ServerId(1);
  config.map_bytes = size_t{1} << 30;
  config.log_retain_bytes = 0;
  config.checkpoint_interval_ms = 0;
  replica_config.self = ServerId(1);
  replica_config.feature_level = state::kFirstFeatureLevel;  // nobody but the tests writes
  replica_config.tick_ms = 1'000;
  replica_config.min_session_timeout_ms = 2'000;
  replica_config.max_session_timeout_ms = 60'000;
  clock_ = std::make_unique<TestClock>(now_);
  entropy_ = std::make_unique<CountingEntropy>();
}

OneNode::~OneNode() = default;

Result<> OneNode::try_start(bool discard_damaged) {
  CHECK(!running());
  auto data = TRY(recovery::open_data(config,
                                      {.discard_damaged = discard_damaged,
                                       .log_files = &log_disk_,
                                       .segment_bytes = segment_bytes_},
                                      *entropy_));
  // As in the server: a tree that the start has made anew is at the newest level.
  replica_config.feature_level = std::max(replica_config.feature_level, data.state->feature_level);
  auto run = std::make_unique<Run>(*this, std::move(data));
  TRY(recovery::replay_log(run->data, run->replica,
                           [&](const state::State& state, const state::Changes& changes) {
                             run->tree.collect(state, changes);
                           }));
  run_ = std::move(run);
  run_->tree.set_position(run_->log().end());
  run_->replica.start(now_);
  end_turn();
  flush();
  if (!running()) return failure("the log's disk has failed");
  return {};
}

void OneNode::start() {
  const auto started = try_start();
  CHECK_MSG(started.has_value(), started.error().what.c_str());
  CHECK_MSG(run_->replica.serving() || run_->no_log_space, "it does not serve");
}

void OneNode::end_process() {
  run_.reset();
  unread_.clear();
}

void OneNode::crash() {
  end_process();
  log_disk_.restart();
}

void OneNode::kill() {
  end_process();
  log_disk_.restart_process();
}

void OneNode::stop() {
  flush();
  CHECK(run_->log().seal().has_value());
  run_->tree.stop(run_->replica);
  kill();
}

// ---- disk ---------------------------------------------------------------------------------------

std::string OneNode::tree_dir() const { return config.data_dir + "/tree.1"; }

std::unique_ptr<storage::Log> OneNode::open_log() {
  const auto dir = storage::DataDir::open_existing(storage::posix_file_system(), config.data_dir);
  CHECK(!running() && dir.has_value());
  auto log = storage::Log::open(log_disk_, kLogDir, {dir->identity().instance, config.server_id},
                                {.segment_bytes = segment_bytes_, .retain_bytes = 0}, std::nullopt);
  CHECK(log.has_value());
  return std::move(*log);
}

size_t OneNode::unflushed() const { return run_->queue.records.size(); }

void OneNode::flush() {
  while (running() && unflushed() > 0) {
    const uint64_t before = run_->durable;
    flush_some(std::min<size_t>(unflushed(), limits::kMaxBatchRecords));
    if (running() && run_->durable == before) return;  // no space
  }
  if (running()) prepare_log_space();
}

void OneNode::flush_some(size_t count) {
  const auto& queued = run_->queue.records;
  CHECK(count <= queued.size());
  storage::RecordBatch batch;
  for (size_t index = 0; index < count; ++index) {
    const LogRecord& record = queued[index];
    batch.add(record.kind, record.zxid, record.number, record.payload);
  }
  if (!run_->log().has_room(batch.bytes().size())) {
    prepare_log_space();
    if (!running() || run_->no_log_space) return;
  }
  const std::string_view piece = batch.bytes();
  const auto end = run_->log().append({&piece, 1});
  if (!end) {
    end_process();
    return;
  }
  run_->queue.records.erase(queued.begin(), queued.begin() + static_cast<std::ptrdiff_t>(count));
  run_->durable += count;
  run_->node.log_durable(run_->durable);
  run_->tree.set_position(*end);
  end_turn();
}

void OneNode::prepare_log_space() {
  constexpr size_t kStepBytes = size_t{1} << 20;
  while (true) {
    const auto ready = run_->log().prepare_spare(kStepBytes);
    if (!ready && ready.error().kind != Error::kNoSpace) {
      end_process();
      return;
    }
    run_->no_log_space = !ready;
    run_->replica.set_disk_space(run_->no_log_space ? zab::DiskSpace::kNone
                                                    : zab::DiskSpace::kEnough);
    if (!ready || *ready) return;
  }
}

void OneNode::checkpoint() {
  run_->tree.checkpoint_if_due(run_->replica, now_.monotonic_ms());
  while (run_->tree.is_busy()) run_->io.run_one();
  if (run_->disk_failed) end_process();
}

void OneNode::end_turn() {
  // Connections that are closed are gone with the next turn.
  for (int turn = 0; turn < 2; ++turn) {
    run_->node.end_turn();
    for (const ConnectionId id : run_->net.closed) {
      if (run_->gone.insert(id).second) run_->node.client_closed(id, {});
    }
  }
}

// ---- time ---------------------------------------------------------------------------------------

void OneNode::tick() {
  run_->node.tick();
  end_turn();
}

void OneNode::advance(int64_t ms) {
  for (int64_t done = 0; done < ms; done += kTickMs) {
    now_.monotonic_us += kTickMs * 1000;
    now_.wall_ms += kTickMs;
    tick();
  }
}

// ---- clients ------------------------------------------------------------------------------------

ConnectionId OneNode::open() {
  const ConnectionId id(++last_connection_);
  run_->node.client_opened(id, "127.0.0.1", 0);
  return id;
}

void OneNode::send_connect(ConnectionId id, const SessionKey& key, int64_t last_zxid,
                           int32_t timeout_ms) {
  ConnectRequest request;
  request.session = key.id;
  request.password = key.password;
  request.last_zxid_seen = last_zxid;
  request.timeout_ms = timeout_ms;
  request.has_read_only = true;
  send_frame(id, encode(request));
}

void OneNode::send_frame(ConnectionId id, const std::string& frame) {
  if (!run_->gone.contains(id)) run_->node.client_frame(id, frame);
  end_turn();
}

std::optional<SessionKey> OneNode::take_connect_answer(ConnectionId id) {
  const auto frame = take_frame(run_->net.sent[id]);
  if (!frame) return std::nullopt;
  JuteReader reader(*frame);
  ConnectResponse response;
  response.read(reader);
  CHECK(reader.ok());
  const SessionKey key{response.session, std::string(response.password)};
  keys_[id] = key;
  return key;
}

ConnectionId OneNode::connect(int32_t timeout_ms) {
  const ConnectionId id = open();
  send_connect(id, {}, 0, timeout_ms);
  flush();
  const auto key = take_connect_answer(id);
  CHECK(key && key->id != 0);
  return id;
}

ConnectionId OneNode::reconnect(const SessionKey& key, int64_t last_zxid) {
  const ConnectionId id = open();
  send_connect(id, key, last_zxid);
  flush();
  const auto answer = take_connect_answer(id);
  CHECK(answer && answer->id == key.id);
  return id;
}

void OneNode::drop(ConnectionId id) {
  run_->net.closed.insert(id);
  end_turn();
}

bool OneNode::closed(ConnectionId id) const { return run_->net.closed.contains(id); }

int32_t OneNode::send(ConnectionId id, const Request& request) {
  const int32_t xid = ++last_xid_;
  send_frame(id, encode(RequestHeader{xid, static_cast<int32_t>(request.op)}) + request.body);
  return xid;
}

std::vector<Message> OneNode::take(ConnectionId id) {
  std::vector<Message> messages = std::exchange(unread_[id], {});
  if (!running()) return messages;
  while (const auto frame = take_frame(run_->net.sent[id])) {
    messages.push_back({parse_reply(*frame)});
  }
  return messages;
}

std::vector<Event> OneNode::take_events(ConnectionId id) {
  std::vector<Event> events;
  for (const Message& message : take(id)) {
    if (message.is_event()) events.push_back(message.event());
  }
  return events;
}

std::vector<Message> OneNode::take_replies(ConnectionId id) {
  std::vector<Message> messages = take(id);
  std::erase_if(messages, [](const Message& message) { return message.is_event(); });
  return messages;
}

Message OneNode::call(ConnectionId id, const Request& request) {
  const int32_t xid = send(id, request);
  flush();
  CHECK_MSG(running(), "the disk has failed");
  std::vector<Message> messages = take(id);
  const auto reply = std::find_if(messages.begin(), messages.end(),
                                  [&](const Message& message) { return message.xid == xid; });
  CHECK_MSG(reply != messages.end(), "no reply");
  Message found = std::move(*reply);
  messages.erase(reply);
  unread_[id] = std::move(messages);
  return found;
}

const state::State& OneNode::state() const { return run_->replica.state(); }

replica::Replica& OneNode::replica() { return run_->replica; }

bool OneNode::has_node(const std::string& path) const {
  return state().tree.find(path) != state::kNoNode;
}

// ---- what clients read and write ----------------------------------------------------------------

Stat Message::stat() const {
  CHECK(body.size() >= kStatBytes);
  JuteReader reader(std::string_view(body).substr(body.size() - kStatBytes));
  Stat stat;
  stat.read(reader);
  return stat;
}

Event Message::event() const {
  JuteReader reader(body);
  WatchEvent event;
  event.read(reader);
  CHECK(is_event() && reader.ok());
  return {zxid, event.type, std::string(event.path.value_or(""))};
}

std::ostream& operator<<(std::ostream& out, const Event& event) {
  return out << "event " << static_cast<int>(event.type) << " of " << event.path << " at zxid "
             << event.zxid;
}

Request get_data(const std::string& path, bool watch) {
  return request_of(OpCode::kGetData, PathWatchRequest{path, watch});
}
Request exists(const std::string& path, bool watch) {
  return request_of(OpCode::kExists, PathWatchRequest{path, watch});
}
Request get_children(const std::string& path, bool watch) {
  return request_of(OpCode::kGetChildren2, PathWatchRequest{path, watch});
}
Request get_acl(const std::string& path) { return request_of(OpCode::kGetAcl, PathRequest{path}); }
Request authenticate(const std::string& scheme, const std::string& auth) {
  return request_of(OpCode::kAuth, AuthRequest{0, scheme, auth});
}
Request add_watch(const std::string& path, AddWatchMode mode) {
  return request_of(OpCode::kAddWatch, PathModeRequest{path, static_cast<int32_t>(mode)});
}
Request set_watches(const SetWatchesRequest& request) {
  return request_of(OpCode::kSetWatches2, request, true);
}
Request close_session() { return {OpCode::kCloseSession, {}}; }
Request create_ephemeral(const std::string& path, CreateMode mode) {
  return state::create(path, "", {.flags = static_cast<int32_t>(mode)});
}

}  // namespace topod
