#include "tools/ctl/top/estimate.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <map>

#include "tools/ctl/text.h"

namespace topod::ctl::top {

namespace {

// Sums of such numbers do not overflow, whatever a server says.
constexpr double kCountMax = 1e12;

int64_t count_of(double value) { return value > 0 ? std::llround(std::min(value, kCountMax)) : 0; }

// Nothing if the server has started anew, or its counters were reset.
int64_t growth(const Sample& before, const Sample& now, const std::string& key) {
  const auto figure = [&key](const Sample& sample) {
    const auto found = sample.report.mntr.find(key);
    return found == sample.report.mntr.end() ? 0 : std::strtod(found->second.c_str(), nullptr);
  };
  return count_of(figure(now) - figure(before));
}

past::Durations durations(const Sample& before, const Sample& now, const std::string& name) {
  const int64_t count = growth(before, now, "cnt_" + name);
  if (count == 0) return {};
  return {.count = count, .p99_ms = (growth(before, now, "sum_" + name) + count - 1) / count};
}

std::vector<past::ClientUse> clients_between(const Sample& before, const Sample& now) {
  std::map<std::string, int64_t> received;
  for (const Connection& one : before.connections) received[one.peer + one.session] = one.received;
  std::map<std::string, past::ClientUse> by_address;
  std::map<std::string, int64_t> busiest;
  for (const Connection& one : now.connections) {
    if (one.session.empty()) continue;
    past::ClientUse& use = by_address[one.address];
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
  std::vector<past::ClientUse> clients;
  clients.reserve(by_address.size());
  for (auto& [address, use] : by_address) clients.push_back(std::move(use));
  return clients;
}

}  // namespace

// " /10.0.0.1:53164[1](queued=0,recved=5,sent=5,sid=0x1,lop=GETD,est=1797900480000,...)"
std::vector<Connection> connections_in(std::string_view cons) {
  std::vector<Connection> all;
  for (const std::string& line : split(cons, '\n')) {
    const size_t slash = line.find('/');
    const size_t open = line.find("](");
    const size_t bracket = line.rfind('[', open);
    if (open == std::string::npos || bracket == std::string::npos || slash >= bracket) continue;
    std::map<std::string, std::string> fields;
    for (const std::string& field : split(line.substr(open + 2, line.rfind(')') - open - 2), ',')) {
      const size_t equals = field.find('=');
      if (equals != std::string::npos) fields[field.substr(0, equals)] = field.substr(equals + 1);
    }
    const auto count = [&](const char* key) {
      return count_of(static_cast<double>(parse_number(fields[key]).value_or(0)));
    };
    Connection one{.peer = line.substr(slash + 1, bracket - slash - 1),
                   .address = {},
                   .session = fields["sid"],
                   .last_op = fields["lop"],
                   .received = count("recved"),
                   .sent = count("sent"),
                   .queued = count("queued"),
                   .established_ms = std::max<int64_t>(parse_number(fields["est"]).value_or(0), 0)};
    one.address = one.peer.substr(0, one.peer.rfind(':'));
    std::erase_if(one.address, [](char c) { return c == '[' || c == ']'; });
    all.push_back(std::move(one));
  }
  return all;
}

past::Minute estimate(const Sample& before, const Sample& now) {
  const auto number = [&](const char* key) { return now.report.number(key).value_or(0); };
  past::Minute minute;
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
