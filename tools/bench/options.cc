#include "tools/bench/options.h"

#include <CLI/CLI.hpp>

#include <array>

#include "server/config/decimal_options.h"
#include "tools/bench/request.h"
#include "tools/bench/workload.h"

namespace topod::bench {

namespace {

struct CommandDescription {
  Command command;
  const char* name;
  const char* help;
};

constexpr std::array kCommands = {
    CommandDescription{Command::kReads, "reads", "getData of znodes chosen at random"},
    CommandDescription{Command::kWrites, "writes", "setData of znodes chosen at random"},
    CommandDescription{Command::kMixed, "mixed", "reads and writes in the given proportion"},
    CommandDescription{Command::kMulti, "multi", "transactions of several setData"},
    CommandDescription{Command::kChildren, "children", "getChildren of a parent of all znodes"},
    CommandDescription{Command::kCreateDelete, "create-delete",
                       "alternating create and delete; each counts as an operation"},
    CommandDescription{Command::kLocks, "locks",
                       "create a sequential ephemeral znode, getChildren, delete it"},
    CommandDescription{Command::kContendedLocks, "contended-locks",
                       "all connections contend for one lock; latency is the hand-over time"},
    CommandDescription{Command::kSessions, "sessions", "open and close sessions"},
    CommandDescription{Command::kWatches, "watches",
                       "all connections watch one znode that changes; counts delivered events"},
    CommandDescription{Command::kIdle, "idle", "connections that only ping"},
    CommandDescription{Command::kLoad, "load", "create many znodes quickly, and keep them"},
    CommandDescription{Command::kFirstRead, "first-read",
                       "measure the time until a server answers its first read"},
    CommandDescription{Command::kQuiet, "quiet",
                       "one request at a time beside another load; reports the longest wait"},
    CommandDescription{Command::kProbeDisk, "probe-disk",
                       "measure how many small writes per second a disk can fsync"},
    CommandDescription{Command::kProbeLoopback, "probe-loopback",
                       "run a workload against a no-op server, as a baseline"},
};

// Before a command's options are parsed: what is usual for it.
void set_defaults(Options& options, const CommandDescription& description) {
  options.command = description.command;
  options.command_name = description.name;
  switch (description.command) {
    case Command::kWatches: options.connections = 100; break;
    case Command::kChildren: options.znodes = 100; break;
    case Command::kIdle: options.connections = 1'000; break;
    case Command::kProbeDisk: options.value_bytes = 4'096; break;
    case Command::kFirstRead: options.seconds = 300; break;
    case Command::kQuiet: options.root = "/topobench-quiet"; break;
    case Command::kLoad:
      options.root = "/topobench-load";
      options.znodes = 100'000;
      options.batch = 100;
      options.connections = 4;
      options.window = 8;
      options.seconds = 900;
      options.warmup_seconds = 0;
      options.keep = true;
      break;
    default: break;
  }
}

void add_server_options(CLI::App& app, Options& options) {
  app.add_option("--servers", options.servers, "comma-separated host:port addresses");
  app.add_option("--tls-ca", options.tls.ca, "use TLS, and trust the CA certificates in this file");
  app.add_option("--tls-cert", options.tls.certificate, "client certificate in PEM format");
  app.add_option("--tls-key", options.tls.key,
                 "private key of the client certificate, if it is in a separate file");
}

void add_load_options(CLI::App& app, Options& options) {
  add_server_options(app, options);
  app.add_option("--connections", options.connections, "number of client connections")
      ->check(CLI::Range(1u, 60'000u));
  app.add_option("--window", options.window, "outstanding operations per connection")
      ->check(CLI::Range(1u, 10'000u));
  app.add_option("--threads", options.threads, "number of generator threads")
      ->check(CLI::Range(1u, 256u));
  app.add_option("--value-size", options.value_bytes, "bytes of data in each znode")
      ->check(CLI::Range(0u, 1'000'000u));
  app.add_option("--znodes", options.znodes, "number of znodes to work on")
      ->check(CLI::Range(uint64_t{1}, kZnodesMax));
  app.add_option("--batch", options.batch, "operations in one multi")
      ->check(CLI::Range(1u, 1'000u));
  app.add_option("--read-share", options.read_share, "fraction of reads in the mixed workload")
      ->check(CLI::Range(0.0, 1.0));
  app.add_option("--rate", options.rate, "operations per second (open loop); 0 runs a closed loop")
      ->check(CLI::Range(0.0, 1e8));
  if (options.command != Command::kLoad) {
    app.add_option("--warmup", options.warmup_seconds, "seconds to run before measuring")
        ->check(CLI::Range(0.0, 3600.0));
  }
  app.add_option("--session-timeout", options.session_timeout_ms, "session timeout in milliseconds")
      ->check(CLI::Range(1, 3'600'000));
  app.add_option("--server-pid", options.server_pid,
                 "also measure the CPU time of this local process");
  app.add_option("--root", options.root, "parent znode, created for the run and then deleted");
  app.add_flag("--keep", options.keep, "do not delete the znodes afterwards");
}

void add_options(CLI::App& app, Options& options) {
  app.option_defaults()->always_capture_default();
  app.add_option("--seconds", options.seconds, "maximum seconds to measure")
      ->check(CLI::Range(0.1, 86'400.0));
  app.add_option("--seed", options.seed, "random seed for values and znode order");
  app.add_flag("--json", options.json, "print one JSON object");
  switch (options.command) {
    case Command::kProbeDisk:
      app.add_option("directory", options.directory, "directory to write in");
      app.add_option("--value-size", options.value_bytes, "bytes of each write")
          ->check(CLI::Range(512u, 1'048'576u));
      break;
    case Command::kFirstRead:
      add_server_options(app, options);
      app.add_option("--path", options.path, "the znode to read");
      break;
    case Command::kQuiet:
      add_server_options(app, options);
      app.add_flag("--writes", options.also_writes,
                   "write after each read, and count the entries ordered between the two");
      app.add_option("--server-pid", options.server_pid,
                     "also report the CPU time per read of this process's main thread");
      app.add_option("--root", options.root, "the ephemeral znode to create, read and write");
      break;
    case Command::kProbeLoopback:
      app.add_option("--workload", options.probed, "workload to run")
          ->check(CLI::IsMember({"reads", "writes", "sessions"}));
      add_load_options(app, options);
      break;
    default: add_load_options(app, options);
  }
}

// CLI11 would print a default as "=16" after the option's type.
void describe_defaults(CLI::App& app) {
  for (CLI::Option* option : app.get_options()) {
    const std::string value = option->get_default_str();
    if (value.empty() || option->get_expected_min() == 0) continue;
    option->description(option->get_description() + " (default: " + value + ")");
    option->default_str("");
  }
}

// Finds the servers, and reads the files of TLS. What is wrong, or nothing.
std::string prepare_addresses(Options& options) {
  auto addresses = resolve(options.servers);
  if (!addresses) return addresses.error();
  options.addresses = std::move(*addresses);
  if (options.tls.ca.empty()) {
    const bool is_useless = !options.tls.certificate.empty() || !options.tls.key.empty();
    return is_useless ? "--tls-cert and --tls-key need --tls-ca, the CA of the servers" : "";
  }
  const auto tls = client::Tls::load(options.tls);
  if (!tls) return tls.error();
  for (SocketAddress& address : options.addresses) address.tls = *tls;
  return {};
}

// What no single option can know; empty when all is well.
std::string complaint_about(const Options& options) {
  const bool closed_only =
      options.command == Command::kSessions || options.command == Command::kWatches ||
      options.command == Command::kContendedLocks || options.command == Command::kLoad;
  if (closed_only && options.is_open_loop()) return options.command_name + " takes no --rate";
  const bool one_thread =
      options.command == Command::kWatches || options.command == Command::kContendedLocks;
  if (one_thread && options.threads > 1) {
    return options.command_name + " must be timed in one thread: use --threads 1";
  }
  if (options.command == Command::kLoad &&
      (kZnodesPerParent % options.batch != 0 || options.znodes % options.batch != 0)) {
    return "--batch must divide 1000 and --znodes";
  }
  if (options.threads > options.connections) return "--threads cannot exceed --connections";
  if (options.root.size() < 2 || options.root.front() != '/' || options.root.back() == '/') {
    return "--root must be a path such as /topobench";
  }
  return {};
}

}  // namespace

tl::expected<Options, ExitEarly> parse_options(int argc, char** argv) {
  // Each command has options of its own, with its own defaults.
  std::array<Options, kCommands.size()> options;
  std::array<CLI::App*, kCommands.size()> apps{};
  CLI::App app("Load generator for servers that speak the ZooKeeper protocol", "topobench");
  app.require_subcommand(1);
  for (size_t i = 0; i < kCommands.size(); ++i) {
    apps[i] = app.add_subcommand(kCommands[i].name, kCommands[i].help);
    set_defaults(options[i], kCommands[i]);
    add_options(*apps[i], options[i]);
    describe_defaults(*apps[i]);
    config::use_decimal_numbers(*apps[i]);
  }
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return tl::unexpected(ExitEarly{app.exit(error) == 0 ? 0 : 2});
  }
  size_t chosen = 0;
  while (!apps[chosen]->parsed()) ++chosen;
  Options& result = options[chosen];

  std::string complaint = complaint_about(result);
  if (complaint.empty()) complaint = prepare_addresses(result);
  if (complaint.empty()) return result;
  std::fprintf(stderr, "topobench: %s\n", complaint.c_str());
  return tl::unexpected(ExitEarly{2});
}

}  // namespace topod::bench
