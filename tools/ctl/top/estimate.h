// What can be told of a server that keeps no record, such as ZooKeeper: the differences of what its
// words mntr and cons say at two moments. Clients are known by their addresses alone, and who comes
// and goes in between is not seen. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "tools/ctl/doctor/records.h"
#include "tools/ctl/reports/connections.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::top {

struct Sample {
  int64_t at_ms = 0;
  MemberReport report;
  std::vector<Connection> connections = {};
};
// Latencies are means.
[[nodiscard]] doctor::Minute estimate(const Sample& before, const Sample& now);

}  // namespace topod::ctl::top
