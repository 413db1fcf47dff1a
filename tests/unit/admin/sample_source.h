// A server as the samples of ZooKeeper 3.8's answers show one.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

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
  ConnectionInfo client;
  client.peer = "127.0.0.1:53070";
  client.interest_bits = 1;
  client.session = SessionId(0x10000340c0b0001);
  client.timeout_ms = 10'000;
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

  [[nodiscard]] Stats stats() const override { return now; }
  [[nodiscard]] MachineStats machine_stats() const override { return {{1, 2}, {3, 4}, 5}; }
  [[nodiscard]] std::vector<NamespaceQuota> quotas() const override {
    return {{"vitess", 100, -1, 7, 93}};
  }
  [[nodiscard]] int64_t trace_mask() const override { return 306; }
  [[nodiscard]] std::vector<ConnectionInfo> connections() const override {
    return sample_connections();
  }
  [[nodiscard]] Settings settings() const override {
    return {config, 2181, 0, "/var/lib/topod", "/var/lib/topod", 0, 0};
  }
  [[nodiscard]] DirectorySizes directory_sizes() const override { return {67109337, 67109338}; }
  [[nodiscard]] Environment environment() const override {
    return {"localhost", "Linux", "amd64", "6.1.0", "topod", "/home/topod", "/", {198, 247}};
  }
  [[nodiscard]] SessionsDump sessions() const override {
    SessionsDump dump;
    dump.expiring_at_ms[1795415319000] = {SessionId(0x10000340c0b0000),
                                          SessionId(0x10000340c0b0001)};
    return dump;
  }
  [[nodiscard]] ConnectionsDump connection_expiry() const override {
    ConnectionsDump dump;
    dump.expiring_at_ms[1795415326000] = {{"127.0.0.1:53104", SessionId(0)},
                                          {"127.0.0.1:53070", SessionId(0x10000340c0b0001)}};
    return dump;
  }
  [[nodiscard]] std::map<SessionId, std::vector<std::string>> ephemerals() const override {
    return {{SessionId(0x10000340c0b0000), {"/e1"}}};
  }
  [[nodiscard]] state::Watches::Summary watch_summary() const override { return {1, 1, 1}; }
  [[nodiscard]] std::map<std::string, std::set<SessionId>> watches_by_path() const override {
    return {{"/a", {SessionId(0x10000340c0b0001)}}};
  }
  [[nodiscard]] std::vector<DigestEntry> digest_log() const override {
    return {{Zxid(0x80), 55156810721}};
  }
  [[nodiscard]] std::string past(int64_t since_ms) const override {
    return "since " + std::to_string(since_ms) + "\n";
  }
};

}  // namespace topod::admin
