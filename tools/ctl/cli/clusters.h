// Runs a task on the global ensemble and on the ensemble of every cell, for `--cells`. Only topoctl
// crosses ensembles: their servers never talk to each other.
#pragma once

#include <future>
#include <string>
#include <vector>

#include "tools/ctl/cli/target.h"

namespace topod::ctl {

struct Cluster {
  std::string name;  // "global", or that of a cell's ensemble
  // The cells that it serves. Those on the global ensemble are left out.
  std::vector<std::string> cells;
  ClusterIdentity identity;      // empty outside a deployment, and for an unregistered cell
  bool is_unregistered = false;  // it has a CellInfo in a deployment that does not list it
  Target target;                 // It selects this ensemble, and may be used on another thread.
};

// The global ensemble, followed by each other ensemble that the registry or a CellInfo names.
[[nodiscard]] Result<std::vector<Cluster>> find_clusters(const Target& target);

// The cells that other ensembles than the global one serve, as "zone1, zone2". Empty if there are
// none, or if they cannot be listed.
[[nodiscard]] std::string other_cells(const Target& target);

// What to do about an unregistered cell.
[[nodiscard]] std::string how_to_register(const std::string& deployment, const std::string& cell);

// Calls `task` for all of them at once, and returns the results in their order.
template <class Task>
[[nodiscard]] auto for_each_cluster(std::vector<Cluster>& clusters, const Task& task) {
  using Value = decltype(task(clusters.front()));
  std::vector<std::future<Value>> running;
  running.reserve(clusters.size());
  for (Cluster& cluster : clusters) {
    running.push_back(std::async(std::launch::async, [&] { return task(cluster); }));
  }
  std::vector<Value> results;
  results.reserve(running.size());
  for (auto& result : running) results.push_back(result.get());
  return results;
}

// Combines the exit codes of the ensembles: 0 if all are 0, 3 if all are 3, and otherwise 7. Warns
// of unregistered cells, which also give 7.
[[nodiscard]] int code_of_all(Console& console, const std::vector<Cluster>& clusters,
                              const std::vector<int>& codes);

}  // namespace topod::ctl
