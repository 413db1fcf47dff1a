// A server as the samples of ZooKeeper 3.8's answers show one.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "server/admin/listings.h"
#include "server/admin/view.h"

namespace topod::admin {

inline Stats sample_stats() {
  Stats stats;
  stats.is_serving = true;
  stats.clients.received = 14;
  stats.clients.sent = 13;
  stats.clients.latency = {.count = 6, .sum_us = 79'000, .min_us = 1'000, .max_us = 53'000};
  stats.connections = 3;
  stats.applied = stats.newest = Zxid(4);
  stats.znodes = 7;
  stats.ephemerals = 1;
  return stats;
}

inline std::vector<ConnectionInfo> sample_connections() {
  ConnectionInfo asking;
  asking.peer = "127.0.0.1:53164";
  asking.stats.received = 1;
  asking.deadline_ms = 1795415326000;
  ConnectionInfo client;
  client.peer = "127.0.0.1:53070";
  client.interest_bits = 1;
  client.session = SessionId(0x10000340c0b0001);
  client.timeout_ms = 10'000;
  client.id = ConnectionId(2);
  client.deadline_ms = 1795415326000;
  client.has_watches = true;
  client.stats = {.received = 3,
                  .sent = 3,
                  .last_op = OpCode::kGetChildren2,
                  .last_xid = 2,
                  .last_zxid = 4,
                  .last_response_ms = 3412486,
                  .established_wall_ms = 1795415309029,
                  .last_latency_us = 1'000,
                  .latency = {.count = 3, .sum_us = 9'000, .min_us = 0, .max_us = 7'000}};
  return {asking, client};
}

inline state::ConfiguredMember sample_member(uint32_t id, const std::string& host) {
  state::ConfiguredMember member;
  member.id = ServerId(id);
  member.addresses = {{host, 2888, 3888}};
  member.client = HostPort{host, 2181};
  return member;
}

inline config::Config sample_config() {
  config::Config config;
  config.tick_time_ms = 2'000;
  config.max_connections_per_address = 60;
  config.min_session_timeout_ms = 4'000;
  config.max_session_timeout_ms = 40'000;
  return config;
}

class SampleSource : public AdminSource {
 public:
  Stats now = sample_stats();
  config::Config config = sample_config();
  std::vector<ConnectionInfo> connections = sample_connections();
  SessionTables tables;
  std::vector<SessionInfo> sessions = {{SessionId(0x10000340c0b0000), 10'000, 1795415319000, true},
                                       {SessionId(0x10000340c0b0001), 10'000, 1795415319000}};
  std::vector<SessionInfo> local_sessions;
  state::Watches watches;
  mutable size_t rows_read = 0;
  mutable std::vector<std::string> resets;

  SampleSource() { watches.add(ConnectionId(2), "/a", state::Watches::kData); }

  [[nodiscard]] Stats stats() const override { return now; }
  [[nodiscard]] MachineStats machine_stats() const override {
    return {system::DiskSize{1, 2}, system::DiskSize{3, 4}, 5};
  }
  [[nodiscard]] std::vector<NamespaceQuota> quotas() const override {
    return {{"vitess", 100, -1, 7, 93}};
  }
  [[nodiscard]] LongText etcd_locks() const override { co_yield "\n"; }
  [[nodiscard]] LongText etcd_leases() const override { co_yield "\n"; }
  [[nodiscard]] LongText etcd_watches() const override { co_yield "\n"; }
  [[nodiscard]] int64_t trace_mask() const override { return 306; }
  [[nodiscard]] Settings settings() const override {
    return {config, 2181, 0, "/var/lib/topod", "/var/lib/topod", 0, 0};
  }
  [[nodiscard]] DirectorySizes directory_sizes() const override { return {67109337, 67109338}; }
  [[nodiscard]] Environment environment() const override {
    return {"localhost", "Linux", "amd64", "6.1.0", "topod", "/home/topod", "/", {198, 247}};
  }
  [[nodiscard]] SessionTables session_tables() const override { return tables; }
  [[nodiscard]] state::Watches::Summary watch_summary() const override { return watches.summary(); }
  [[nodiscard]] std::optional<ConnectionInfo> next_connection(
      state::Cursor& cursor) const override {
    return next_of(connections, cursor);
  }
  [[nodiscard]] std::optional<SessionInfo> next_session(state::Cursor& cursor) const override {
    return next_of(sessions, cursor);
  }
  [[nodiscard]] std::optional<SessionInfo> next_local_session(
      state::Cursor& cursor) const override {
    return next_of(local_sessions, cursor);
  }
  [[nodiscard]] std::vector<std::string> ephemerals(SessionId,
                                                    state::Cursor& cursor) const override {
    cursor.is_at_end = true;
    ++rows_read;
    return {"/e1"};
  }
  [[nodiscard]] std::vector<std::string> watched_paths(ConnectionId connection,
                                                       state::Cursor& cursor) const override {
    auto piece = watches.paths_of(connection, cursor);
    rows_read += cursor.visited;
    return piece;
  }
  // Connection N has the session 0x10000340c0b0000 + N - 1.
  [[nodiscard]] std::map<std::string, std::set<SessionId>> watches_by_path(
      state::Cursor& cursor) const override {
    std::map<std::string, std::set<SessionId>> piece;
    for (const auto& [path, watchers] : watches.by_path(cursor)) {
      for (const ConnectionId id : watchers) {
        piece[path].insert(SessionId(0x10000340c0b0000 + static_cast<int64_t>(id.value()) - 1));
      }
    }
    rows_read += cursor.visited;
    return piece;
  }
  [[nodiscard]] std::vector<DigestEntry> digest_log() const override {
    return {{Zxid(0x80), 55156810721}};
  }
  [[nodiscard]] std::string past(int64_t since_ms) const override {
    return "since " + std::to_string(since_ms) + "\n";
  }
  void reset_connection_stats() const override { resets.emplace_back("connections"); }
  void reset_server_stats() const override { resets.emplace_back("server"); }

 private:
  template <class Row>
  std::optional<Row> next_of(const std::vector<Row>& rows, state::Cursor& cursor) const {
    cursor.last = cursor.last.value_or(-1) + 1;
    if (*cursor.last >= std::ssize(rows)) return std::nullopt;
    ++rows_read;
    return rows[static_cast<size_t>(*cursor.last)];
  }
};

inline std::string whole(LongText listing) {
  std::string text;
  const MoreText more = std::move(listing).start(text);
  while (more && more(text)) {
  }
  return text;
}

}  // namespace topod::admin
