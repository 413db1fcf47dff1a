// Whether the records of a topology agree with each other, and what to do where they do not. Pure.
#pragma once

#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

// Of a topology that was read whole.
[[nodiscard]] std::vector<Finding> check_topology(const Topology& topology);

// The parts of `check_topology` that follow a query. The first checks the VSchemas, the routing
// rules and each cell's SrvVSchema. The second checks the serving shards and each SrvKeyspace.
void check_routing(const Topology& topology, std::vector<Finding>& findings);
void check_serving(const Topology& topology, std::vector<Finding>& findings);

// The tables, as "keyspace.table", whose writes are routed to a shard that denies them.
[[nodiscard]] std::set<std::string> tables_routed_to_denial(const Topology& topology);
// Vitess writes rules in no fixed order, so two records are compared in this form.
[[nodiscard]] std::multiset<std::string> unordered_rules(const Json& record);

// Whether the record at this path exists, but could not be decoded.
[[nodiscard]] bool is_corrupt(const Topology& topology, const std::string& path);
// Vitess changes a source and its copies one after another, under a lock. While this directory
// below the global root is locked, the findings from index `first` on become notes.
void excuse_if_locked(const Topology& topology, const std::string& directory,
                      std::vector<Finding>& findings, size_t first);
// The JSON as one word of a shell command.
[[nodiscard]] std::string json_word(const Json& json);

}  // namespace topod::ctl
