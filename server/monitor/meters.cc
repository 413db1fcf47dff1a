#include "server/monitor/meters.h"

#include <algorithm>
#include <utility>

namespace topod::monitor {

namespace {

using replica::Connection;

// At least; so a look at few connections happens all at its end.
constexpr size_t kVisitsPerLook = 10'000;
constexpr size_t kWhoBytesMax = 128;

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
    : replica_(replica), load_(path_depth), locks_(std::max(path_depth, 1)) {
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
}

void Meters::client_closes(ConnectionId id) {
  for (const auto* connections : {&replica_.clients().by_id(), &replica_.etcd().by_id()}) {
    const auto found = connections->find(id);
    if (found == connections->end()) continue;
    Connection& connection = *found->second;
    take_usage(connection);
    // Whoever expires that session does not know whose it was.
    const bool leaves = connection.phase == Connection::Phase::kLive && !connection.close_requested;
    if (leaves) client_usage_.sketches[ClientUsage::kLeft].add(who_, 1);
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

ClientUsage Meters::end_look() {
  while (visit_next()) {
  }
  visited_ = {};
  visits_ = 0;
  load_.take_paths([this](std::string_view path, uint64_t requests, uint64_t bytes) {
    client_usage_.path_requests.add(path, requests);
    client_usage_.path_bytes.add(path, bytes);
  });
  return std::exchange(client_usage_, {});
}

}  // namespace topod::monitor
