// What can be told of a server that keeps no record, such as ZooKeeper: the differences of what its
// words mntr and cons say at two moments. Clients are known by their addresses alone, and who comes
// and goes in between is not seen. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/member.h"
#include "tools/ctl/past/records.h"

namespace topod::ctl::top {

// A line of cons.
struct Connection {
  std::string peer;     // "10.0.0.1:53164"
  std::string address;  // as servers name their clients: IPv6 without brackets
  std::string session;  // empty: it has none
  std::string last_op;
  int64_t received = 0;
  int64_t sent = 0;
  int64_t queued = 0;
  int64_t established_ms = 0;
};
[[nodiscard]] std::vector<Connection> connections_in(std::string_view cons);

struct Sample {
  int64_t at_ms = 0;
  MemberReport report;
  std::vector<Connection> connections = {};
};
// Latencies are means.
[[nodiscard]] past::Minute estimate(const Sample& before, const Sample& now);

}  // namespace topod::ctl::top
