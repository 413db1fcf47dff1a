#include "server/monitor/meters.h"

#include <algorithm>
#include <utility>

#include "proto/base/address.h"
#include "proto/base/path_prefix.h"
#include "proto/limits.h"
#include "server/admin/stats.h"
#include "server/monitor/lock_owner.h"
#include "server/monitor/request_path.h"
#include "server/system/clock.h"

namespace topod::monitor {

namespace {

using replica::Connection;

// At least; so a look at few connections happens all at its end.
constexpr size_t kVisitsPerLook = 10'000;
constexpr size_t kFailurePathBytesMax = 256;
constexpr size_t kRecordedLockWaitsMax = 5;
constexpr int64_t kRecordedLockWaitMinUs = 1'000'000;

Connection* after(const std::map<ConnectionId, Connection*>& connections, ConnectionId id) {
  const auto next = connections.upper_bound(id);
  return next == connections.end() ? nullptr : next->second;
}

void keep_greater(ClientUsage::Peak& peak, const replica::Usage::Peak& other,
                  const std::string& who) {
  if (other.value > peak.value) peak = {other.value, other.op, who};
}

// Returns null if the close has nothing to do with that particular client.
const char* failure_of(replica::CloseReason reason) {
  using enum replica::CloseReason;
  switch (reason) {
    case kSessionMoved:
    case kSessionExpired:
    case kNoQuorum:
    case kDiverged:
    case kReadOnlyEnds:
    case kSnapshotInstalled: return nullptr;
    case kAuthenticationFailed: return "login";
    default: return admin::refusal_of(reason);
  }
}

}  // namespace

Meters::Meters(const replica::Replica& replica, int path_depth, int32_t max_frame_bytes,
               int64_t now_us)
    : replica_(replica),
      path_depth_(path_depth),
      max_frame_bytes_(max_frame_bytes),
      load_(path_depth),
      locks_(std::max(path_depth, 1)) {
  locks_.restart(replica.state(), now_us);
}

void Meters::client_refused(std::string_view address, std::string_view limit) {
  client_usage_.sketches[ClientUsage::kRefused].add(address, 1);
  client_usage_.failures.add(std::string(limit), std::string(address), 1, {});
}

// Only the member that had the client's last connection knows who it was.
void Meters::session_expired(const replica::ExpiredSession& expired) {
  if (!expired.is_loss || expired.client.empty()) return;
  client_usage_.failures.add("session_lost", expired.client, 1, {.path = recorded(expired.path)});
}

void Meters::take_usage(Connection& connection, bool is_dropped) {
  connection.name_client(who_);
  const replica::Usage usage = std::exchange(connection.usage, {});
  auto& sketches = client_usage_.sketches;
  sketches[ClientUsage::kRequests].add(who_, usage.requests, usage.mostly);
  sketches[ClientUsage::kBytes].add(who_, usage.bytes_in + usage.bytes_out);
  sketches[ClientUsage::kNew].add(who_, usage.has_begun ? 1 : 0);
  sketches[ClientUsage::kZnodes].add(who_,
                                     static_cast<uint64_t>(std::max<int64_t>(usage.znodes, 0)));
  keep_greater(client_usage_.slowest_us, usage.slowest_us, who_);
  keep_greater(client_usage_.largest_bytes, usage.largest_bytes, who_);
  if (const auto& written = usage.written_bytes; written.sum > 0) {
    client_usage_.writers.add_bytes(who_, written.sum, written.op,
                                    recorded(path_in_body(written.op, written.body)));
  }
  // Recipes expect some writes to fail, as when they create a znode before its parent.
  if (const auto& failed = usage.failed_writes; 2 * failed.sum > usage.writes) {
    client_usage_.writers.add_failed(who_, failed.sum, failed.op,
                                     recorded(path_in_body(failed.op, failed.body)));
  }
  load_.used(connection.id, usage.requests, usage.bytes_in);
  for (const replica::Usage::Failed& failed : usage.failed) note_failed(failed, is_dropped);
}

std::string Meters::recorded(std::string_view path) const {
  if (path.empty() || path_depth_ == 0) return {};
  return std::string(first_components(path, path_depth_).substr(0, kFailurePathBytesMax));
}

void Meters::note_failed(const replica::Usage::Failed& failed, bool is_dropped) {
  const std::string_view op = failed.op == 0 ? std::string_view() : name_of_op(failed.op);
  const std::string_view path = path_in_body(failed.op, failed.body);
  Failures::Details details{.op = op, .path = recorded(path), .bytes = failed.reply_bytes};
  if (failed.reason == replica::Usage::kLargeReply) {
    // A limit that was raised on the servers may have been forgotten in a client.
    if (is_dropped && failed.reply_bytes > limits::kMaxFrameBytes) {
      details.why = "disconnected";
    } else if (failed.reply_bytes < limits::large_reply_bytes(max_frame_bytes_)) {
      return;
    }
  }
  client_usage_.failures.add(std::string(failed.reason), who_, failed.count, std::move(details));
  if (failed.op == 0) return;
  const bool is_denied = failed.reason == replica::Usage::kDenied;
  if (is_denied) failure_counts_.denied += failed.count;
  const std::string_view message = is_denied                ? "denied a request"
                                   : failed.reply_bytes > 0 ? "sent a large reply"
                                                            : "refused a request";
  log_.log(system::coarse_ms(), system::LogLevel::kInfo, message,
           {{"client", who_},
            {"operation", op},
            {"path", path},
            {"times", failed.count},
            {"reason", failed.reason}});
}

void Meters::note_failure(const loop::Failure& failure) {
  Failures& failures = client_usage_.failures;
  switch (failure.kind) {
    case loop::Failure::Kind::kHandshake:
      who_ = failure.address;
      if (!failure.subject.empty()) who_.append(" x509:").append(failure.subject);
      failures.add("tls." + std::string(failure.reason),
                   who_.substr(0, replica::kClientNameBytesMax), 1,
                   {.why = std::string(failure.why)});
      return;
    case loop::Failure::Kind::kTooLarge: {
      const Connection* const connection = find(failure.connection);
      if (connection == nullptr) return;
      connection->name_client(who_);
      const int32_t op = op_in_request(failure.frame);
      ++failure_counts_.oversized;
      failures.add("tooLarge", who_, 1,
                   {.op = op == 0 ? std::string_view() : name_of_op(op),
                    .path = recorded(path_in_request(failure.frame)),
                    .bytes = failure.bytes});
      return;
    }
    case loop::Failure::Kind::kRefused: {
      Connection* const connection = find(failure.connection);
      // A connect request that times out while it waits for a leader says nothing of its client.
      if (connection == nullptr || connection->phase == Connection::Phase::kHeld ||
          connection->phase == Connection::Phase::kConnecting) {
        return;
      }
      connection->usage.fail(failure.reason);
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
                                                        int64_t now_us, bool with_unsure) const {
  auto waits = locks_.longest_waits(replica_.state().tree, count, min_us, now_us, with_unsure);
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
    if (const char* reason = failure_of(connection->close_reason)) connection->usage.fail(reason);
    const bool is_dropped =
        connection->phase == Connection::Phase::kLive && !connection->close_requested;
    take_usage(*connection, is_dropped);
    // The server that expires this session does not know whose it was.
    if (is_dropped) client_usage_.sketches[ClientUsage::kLeft].add(who_, 1);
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
  // A lease counts as a session only after a keep-alive, because caches use leases as a key's TTL.
  const auto& kept_leases = replica_.etcd().kept_leases();
  if (const auto leases = kept_leases.find(visited_); leases != kept_leases.end()) {
    sketches[ClientUsage::kSessions].add(who_, leases->second);
  }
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
  auto& waits = client_usage_.lock_waits;
  waits = longest_lock_waits(kRecordedLockWaitsMax, kRecordedLockWaitMinUs, now_us,
                             /*with_unsure=*/true);
  // The candidates of elections wait for ever, so only one queue that may be an election is kept.
  while (waits.size() > 1 && !waits[waits.size() - 2].is_lock) waits.pop_back();
  log_.tick(system::coarse_ms());
  return std::exchange(client_usage_, {});
}

}  // namespace topod::monitor
