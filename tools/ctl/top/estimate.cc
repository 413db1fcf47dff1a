#include "tools/ctl/top/estimate.h"

#include <algorithm>
#include <map>

namespace topod::ctl::top {

namespace {

// Returns 0 if the server has started anew, or its counters were reset. The result is bounded, so
// that no sum overflows.
int64_t growth(int64_t before, int64_t now) {
  constexpr int64_t kCountMax = 1'000'000'000'000;
  return before < 0 || now < before ? 0 : std::min(now - before, kCountMax);
}

doctor::Durations mean_of(int64_t count, int64_t sum_ms) {
  return {.count = count, .p99_ms = count == 0 ? 0 : (sum_ms + count - 1) / count};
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
  const status::Metrics& first = before.report.metrics();
  const status::Metrics& last = now.report.metrics();
  doctor::Minute minute;
  minute.from_ms = before.at_ms;
  minute.to_ms = now.at_ms;
  minute.role = now.report.is_waiting() ? "looking" : name_of(now.report.mode());
  minute.free_bytes = last.data_disk_free_bytes();
  minute.connections = last.num_alive_connections();
  minute.watches = last.watch_count();
  minute.znodes = last.znode_count();
  minute.requests = growth(first.packets_received(), last.packets_received());
  minute.reads = mean_of(growth(first.cnt_readlatency(), last.cnt_readlatency()),
                         growth(first.sum_readlatency(), last.sum_readlatency()));
  minute.writes = mean_of(growth(first.cnt_updatelatency(), last.cnt_updatelatency()),
                          growth(first.sum_updatelatency(), last.sum_updatelatency()));
  minute.flushes = mean_of(growth(first.cnt_fsynctime(), last.cnt_fsynctime()),
                           growth(first.sum_fsynctime(), last.sum_fsynctime()));
  minute.clients = clients_between(before, now);
  return minute;
}

}  // namespace topod::ctl::top
