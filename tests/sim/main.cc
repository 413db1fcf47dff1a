// topod_sim: simulated worlds by their seeds. See tools/sim.
#include <sys/statvfs.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>

#include "server/system/logging.h"
#include "tests/sim/epilogues.h"
#include "tests/sim/failovers.h"
#include "tests/sim/fault_menu.h"
#include "tests/sim/runner.h"

namespace topod::sim {
namespace {

int run_one(uint64_t seed, const SimulationOptions& options) {
  if (options.trace != nullptr) {
    // A broken CHECK must not take the last lines with it.
    *options.trace << std::unitbuf;
    system::start_logging(system::LogLevel::kWarn, options.trace);
  }
  const Outcome outcome = simulate(seed, options);
  std::cout.flush();
  if (options.replays) std::cout << outcome.replays << " replays checked" << std::endl;
  std::printf(
      "seed %llu: %s\n%.1f simulated seconds, %llu events, %llu entries, %llu writes and "
      "%llu reads checked, locks used %llu times, trace %016llx\n",
      static_cast<unsigned long long>(seed), outcome.shape.c_str(),
      static_cast<double>(outcome.simulated_us) / 1e6,
      static_cast<unsigned long long>(outcome.events),
      static_cast<unsigned long long>(outcome.entries),
      static_cast<unsigned long long>(outcome.writes),
      static_cast<unsigned long long>(outcome.reads),
      static_cast<unsigned long long>(outcome.locks),
      static_cast<unsigned long long>(outcome.trace_hash));
  if (!outcome.violation) return 0;
  std::printf("VIOLATION of %s after %.6f s: %s\n", outcome.violation->oracle.c_str(),
              static_cast<double>(outcome.violation->at_us) / 1e6, outcome.violation->what.c_str());
  return 1;
}

bool parse_range(const std::string& text, Runs& runs) {
  const size_t dots = text.find("..");
  if (dots == std::string::npos) return false;
  try {
    runs.first = std::stoull(text.substr(0, dots));
    runs.last = std::stoull(text.substr(dots + 2));
  } catch (const std::exception&) {
    return false;
  }
  return runs.first <= runs.last;
}

int run(int argc, char** argv) {
  CLI::App app("Simulated worlds of topod, each reproducible from its seed.");
  uint64_t seed = 0;
  bool brief = false;
  std::string range;
  Runs runs;
  std::string mutant;
  const auto* one = app.add_option("--seed", seed, "one world, with a line for each event");
  app.add_flag("--brief", brief, "with --seed: only the summary");
  app.add_option("--seeds", range, "many worlds: FIRST..LAST")->excludes("--seed");
  app.add_option("--jobs", runs.jobs, "processes to run them in")->check(CLI::Range(1, 256));
  app.add_option("--members", runs.options.members, "servers in each world; 0: drawn")
      ->check(CLI::Range(0, 7));
  app.add_flag("--locks", runs.options.locks, "worlds of ten minutes in which locks are taken");
  app.add_flag("--local-sessions", runs.options.local_sessions,
               "worlds in which only one server knows a session until it writes");
  app.add_flag("--replays", runs.options.replays,
               "members archive and replay their logs in every world");
  app.add_flag("--etcd", runs.options.etcd, "clients of etcd's API take part");
  app.add_flag("--takeover", runs.options.takeover,
               "the founders of every world are converted from ZooKeeper's files");
  app.add_option("--always", runs.options.always, "a family of faults that every world has")
      ->check(CLI::IsMember(FaultMenu::names()));
  app.add_option("--epilogue", runs.options.epilogue, "what every world with changes ends with")
      ->check(CLI::IsMember(Epilogues::names()));
  app.add_option("--failover", runs.options.failover, "what every world with failovers ends with")
      ->check(CLI::IsMember(Failovers::names()));
  const auto* mutants =
      app.add_option("--mutants", mutant, "all known bugs, or the one of this name, must be found")
          ->expected(0, 1);
  app.add_option("--failures", runs.failures_max, "stop after so many failures; 0: never");
  CLI11_PARSE(app, argc, argv);
  if (one->count() > 0) {
    if (!brief) runs.options.trace = &std::cout;
    return run_one(seed, runs.options);
  }
  if (mutants->count() > 0 && range.empty()) range = "1..10000";
  if (!parse_range(range, runs)) {
    std::fprintf(stderr, "topod_sim: give --seed N or --seeds FIRST..LAST\n");
    return 2;
  }
  if (mutants->count() > 0) return run_mutants(runs, mutant) ? 0 : 1;
  return run_seeds(runs) ? 0 : 1;
}

}  // namespace
}  // namespace topod::sim

int main(int argc, char** argv) {
  // A folder in memory: every member writes a checkpoint in every second of its world. Containers
  // may have too little of it, and a world would find its disks full.
  constexpr uint64_t kBytesPerProcess = 64 << 20;
  struct statvfs memory{};
  const bool has_room = ::statvfs("/dev/shm", &memory) == 0 &&
                        memory.f_bavail * memory.f_frsize >=
                            kBytesPerProcess * std::max(std::thread::hardware_concurrency(), 1U);
  if (has_room) ::setenv("TMPDIR", "/dev/shm", 0);
  return topod::sim::run(argc, argv);
}
