#include "tools/ctl/top/estimate.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <map>

namespace topod::ctl::top {

namespace {

// Sums of such numbers do not overflow, whatever a server says.
constexpr double kCountMax = 1e12;

int64_t count_of(double value) { return value > 0 ? std::llround(std::min(value, kCountMax)) : 0; }

// Nothing if the server has started anew, or its counters were reset.
int64_t growth(const Sample& before, const Sample& now, const std::string& key) {
  const auto metric = [&key](const Sample& sample) {
    const auto found = sample.report.mntr.find(key);
    return found == sample.report.mntr.end() ? 0 : std::strtod(found->second.c_str(), nullptr);
  };
  return count_of(metric(now) - metric(before));
}

doctor::Durations durations(const Sample& before, const Sample& now, const std::string& name) {
  const int64_t count = growth(before, now, "cnt_" + name);
  if (count == 0) return {};
  return {.count = count, .p99_ms = (growth(before, now, "sum_" + name) + count - 1) / count};
}

std::vector<doctor::ClientUse> clients_between(const Sample& before, const Sample& now) {
  std::map<std::string, int64_t> received;
  for (const Connection& one : before.connections) received[one.peer + one.session] = one.received;
  std::map<std::string, doctor::ClientUse> by_address;
  std::map<std::string, int64_t> busiest;
  for (const Connection& one : now.connections) {
    if (one.session.empty()) continue;
    doctor::ClientUse& use = by_address[one.address];
    const auto known = received.find(one.peer + one.session);
    const bool is_new = known == received.end();
    const int64_t requests = std::max<int64_t>(one.received - (is_new ? 0 : known->second), 0);
    use.who = one.address;
    use.requests += requests;
    use.begun += is_new ? 1 : 0;
    use.session = ++use.sessions == 1 ? one.session : "";
    if (requests > busiest[one.address]) {
      busiest[one.address] = requests;
      use.mostly = one.last_op;
    }
  }
  std::vector<doctor::ClientUse> clients;
  clients.reserve(by_address.size());
  for (auto& [address, use] : by_address) clients.push_back(std::move(use));
  return clients;
}

}  // namespace

doctor::Minute estimate(const Sample& before, const Sample& now) {
  const auto number = [&](const char* key) { return now.report.number(key).value_or(0); };
  doctor::Minute minute;
  minute.from_ms = before.at_ms;
  minute.to_ms = now.at_ms;
  minute.role = now.report.is_waiting ? "looking" : now.report.mode;
  minute.free_bytes = number("data_disk_free_bytes");
  minute.connections = number("num_alive_connections");
  minute.watches = number("watch_count");
  minute.znodes = number("znode_count");
  minute.requests = growth(before, now, "packets_received");
  minute.reads = durations(before, now, "readlatency");
  minute.writes = durations(before, now, "updatelatency");
  minute.flushes = durations(before, now, "fsynctime");
  minute.clients = clients_between(before, now);
  return minute;
}

}  // namespace topod::ctl::top
