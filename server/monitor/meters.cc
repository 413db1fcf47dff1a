#include "server/monitor/meters.h"

#include <algorithm>
#include <utility>

#include "proto/base/address.h"
#include "proto/base/path_prefix.h"
#include "server/monitor/lock_owner.h"
#include "server/monitor/request_path.h"
#include "server/system/clock.h"

namespace topod::monitor {

namespace {

using replica::Connection;

// At least; so a look at few connections happens all at its end.
constexpr size_t kVisitsPerLook = 10'000;
constexpr size_t kWhoBytesMax = 128;
constexpr size_t kFailurePathBytesMax = 256;
constexpr int64_t kRecordedLockWaitMinUs = 1'000'000;

Connection* after(const std::map<ConnectionId, Connection*>& connections, ConnectionId id) {
  const auto next = connections.upper_bound(id);
  return next == connections.end() ? nullptr : next->second;
}

void keep_greater(ClientUsage::Peak& peak, const replica::Usage::Peak& other,
                  const std::string& who) {
  if (other.value > peak.value) peak = {other.value, other.op, who};
}

}  // namespace

Meters::Meters(const replica::Replica& replica, int path_depth, int64_t now_us)
    : replica_(replica),
      path_depth_(path_depth),
      load_(path_depth),
      locks_(std::max(path_depth, 1)) {
  locks_.restart(replica.state(), now_us);
}

void name_client(const Connection& connection, std::string& name) {
  name = connection.address;
  for (const state::AuthId& id : connection.ids) {
    if (id.scheme == state::kSchemeIp) continue;
    name.append(" ").append(id.scheme);
    if (!id.id.empty()) name.append(":").append(replica::without_secret(id.scheme, id.id));
  }
  if (name.size() > kWhoBytesMax) name.resize(kWhoBytesMax);
}

void Meters::take_usage(Connection& connection) {
  name_client(connection, who_);
  const replica::Usage usage = std::exchange(connection.usage, {});
  auto& sketches = client_usage_.sketches;
  sketches[ClientUsage::kRequests].add(who_, usage.requests, usage.mostly);
  sketches[ClientUsage::kBytes].add(who_, usage.bytes_in + usage.bytes_out);
  sketches[ClientUsage::kNew].add(who_, usage.has_begun ? 1 : 0);
  sketches[ClientUsage::kZnodes].add(who_,
                                     static_cast<uint64_t>(std::max<int64_t>(usage.znodes, 0)));
  keep_greater(client_usage_.slowest_us, usage.slowest_us, who_);
  keep_greater(client_usage_.largest_bytes, usage.largest_bytes, who_);
  load_.used(connection.id, usage.requests, usage.bytes_in);
  if (usage.denied.count > 0) note_denied(usage.denied);
}

std::string Meters::recorded(std::string_view path) const {
  if (path.empty() || path_depth_ == 0) return {};
  return std::string(first_components(path, path_depth_).substr(0, kFailurePathBytesMax));
}

void Meters::note_denied(const replica::Usage::Denied& denied) {
  const std::string_view op = name_of_op(denied.op);
  const std::string_view path = path_in_body(denied.op, denied.body);
  failure_counts_.denied += denied.count;
  client_usage_.failures.add("noAuth", who_, denied.count, {.op = op, .path = recorded(path)});
  log_.log(system::coarse_ms(), system::LogLevel::kInfo, "denied a request",
           {{"client", who_}, {"operation", op}, {"path", path}, {"times", denied.count}});
}

void Meters::note_failure(const loop::Failure& failure) {
  Failures& failures = client_usage_.failures;
  switch (failure.kind) {
    case loop::Failure::Kind::kHandshake:
      who_ = failure.address;
      if (!failure.subject.empty()) who_.append(" x509:").append(failure.subject);
      failures.add("tls." + std::string(failure.reason), who_.substr(0, kWhoBytesMax), 1,
                   {.why = std::string(failure.why)});
      return;
    case loop::Failure::Kind::kTooLarge: {
      const Connection* const connection = find(failure.connection);
      if (connection == nullptr) return;
      name_client(*connection, who_);
      const int32_t op = op_in_request(failure.frame);
      ++failure_counts_.oversized;
      failures.add("tooLarge", who_, 1,
                   {.op = op == 0 ? std::string_view() : name_of_op(op),
                    .path = recorded(path_in_request(failure.frame)),
                    .bytes = failure.bytes});
      return;
    }
    case loop::Failure::Kind::kClone: {
      std::string_view address = failure.address;  // its port changes with each attempt
      ++failure_counts_.clones;
      failures.add("clone", take_host(address).value_or(std::string(failure.address)), 1,
                   {.why = std::string(failure.why), .server = failure.server});
      return;
    }
  }
}

Connection* Meters::find(ConnectionId id) const {
  for (const auto* connections : {&replica_.clients().by_id(), &replica_.etcd().by_id()}) {
    if (const auto found = connections->find(id); found != connections->end()) return found->second;
  }
  return nullptr;
}

std::vector<admin::LockWait> Meters::longest_lock_waits(size_t count, int64_t min_us,
                                                        int64_t now_us) const {
  auto waits = locks_.longest_waits(replica_.state().tree, count, min_us, now_us);
  if (path_depth_ == 0 && !waits.empty()) {
    // Paths are not wanted. One truncated path remains, so that the wait is still reported.
    waits.resize(1);
    waits[0].path = std::string(first_components(waits[0].path, 1));
  }
  return waits;
}

std::map<std::string, bool> Meters::lasting_locks(size_t count, Moment now) const {
  const state::Tree& tree = replica_.state().tree;
  std::map<std::string, bool> locks;
  NodeId last;
  while (const auto key = locks_.next_etcd_key(last)) {
    const LockOwner owner = owner_of_lock(replica_, *key, now);
    const state::NodeSlot queue = tree.by_id(key->queue);
    if (!owner.is_lasting || queue == state::kNoNode) continue;
    const std::string path = tree.path(queue);
    locks.emplace(path_depth_ == 0 ? first_components(path, 1) : path, owner.seems_abandoned);
    if (locks.size() == count) break;
  }
  return locks;
}

void Meters::client_closes(ConnectionId id) {
  if (Connection* const connection = find(id)) {
    take_usage(*connection);
    // The server that expires this session does not know whose it was.
    if (connection->phase == Connection::Phase::kLive && !connection->close_requested) {
      client_usage_.sketches[ClientUsage::kLeft].add(who_, 1);
    }
  }
  load_.closed(id);
}

bool Meters::visit_next() {
  Connection* connection = after(replica_.clients().by_id(), visited_);
  Connection* const of_etcd = after(replica_.etcd().by_id(), visited_);
  if (connection == nullptr || (of_etcd != nullptr && of_etcd->id < connection->id)) {
    connection = of_etcd;
  }
  if (connection == nullptr) return false;
  visited_ = connection->id;
  ++visits_;
  take_usage(*connection);
  auto& sketches = client_usage_.sketches;
  sketches[ClientUsage::kWatches].add(who_, connection == of_etcd
                                                ? replica_.etcd().watches().count_of(visited_)
                                                : replica_.clients().watches().count_of(visited_));
  if (connection->phase != Connection::Phase::kLive) return true;
  sketches[ClientUsage::kSessions].add(who_, 1, connection->shown_session().value());
  sketches[ClientUsage::kLocks].add(who_, locks_.held_by(connection->session));
  return true;
}

void Meters::resume_sampling(int64_t left_ms) {
  const size_t all = replica_.clients().by_id().size() + replica_.etcd().by_id().size();
  const size_t later = std::max(all, kVisitsPerLook) * static_cast<size_t>(left_ms) / kLookMs;
  while (visits_ + later < all && visit_next()) {
  }
}

ClientUsage Meters::end_look(int64_t now_us) {
  while (visit_next()) {
  }
  visited_ = {};
  visits_ = 0;
  load_.take_paths([this](std::string_view path, uint64_t requests, uint64_t bytes) {
    client_usage_.path_requests.add(path, requests);
    client_usage_.path_bytes.add(path, bytes);
  });
  auto waits = longest_lock_waits(1, kRecordedLockWaitMinUs, now_us);
  if (!waits.empty()) client_usage_.lock_wait = std::move(waits.front());
  log_.tick(system::coarse_ms());
  return std::exchange(client_usage_, {});
}

}  // namespace topod::monitor
