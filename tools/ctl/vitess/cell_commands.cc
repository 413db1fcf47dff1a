// Commands on the cells of a topology: cells, and its add, update and delete.
#include <fmt/format.h>

#include <chrono>

#include "tools/ctl/archive/past.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/super_znode.h"
#include "tools/ctl/reports/servers.h"
#include "tools/ctl/vitess/cell_members.h"
#include "tools/ctl/vitess/registry_sync.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

// ---- cells -------------------------------------------------------------------------------------

struct CellsOptions {
  bool check = false;
};

void declare_cells(CLI::App& app, CellsOptions& options) {
  app.add_flag("--check", options.check,
               "also check that each cell's servers respond, and are its members");
}

std::string aliases_of(const Topology& topology, const std::string& cell) {
  std::string names;
  for (const auto& [name, alias] : topology.aliases) {
    for (const Json& member : alias.value.value("cells", Json::array())) {
      if (member == cell) names += (names.empty() ? "" : ",") + name;
    }
  }
  return names;
}

// "12 ms", or why not.
std::pair<bool, std::string> ask_cell(const Target& target, const std::string& name,
                                      const CellView& cell) {
  using std::chrono::steady_clock;
  const auto began = steady_clock::now();
  const auto znodes = servers_of(target, name, cell);
  const auto there = znodes ? (*znodes)->exists(cell.root.empty() ? "/" : cell.root)
                            : tl::unexpected(znodes.error());
  if (!there) return {false, there.error().what};
  const auto took =
      std::chrono::duration_cast<std::chrono::milliseconds>(steady_clock::now() - began);
  const std::string time = std::to_string(took.count()) + " ms";
  return {true, *there ? time : time + ", nothing at " + cell.root};
}

Result<int> run_cells(const Target& target, const CellsOptions& options) {
  if (options.check && target.reads_past()) {
    return failure(ExitCode::kUsage, "--check asks the present servers: remove --at or --from");
  }
  const auto topology = TRY(read_topology(target, {.keyspaces = false, .cells = false}));
  std::vector<std::string> headings = {"CELL", "SERVERS", "ROOT", "VERSION", "ALIASES"};
  if (options.check) headings.emplace_back("ANSWER");
  Table table(headings);
  Json json = Json::array();
  bool all_answer = true;
  std::vector<Finding> mismatches;
  for (const auto& [name, cell] : topology.cells) {
    const std::string servers = cell.recorded_servers();
    std::vector<Cell> row = {name, servers, cell.root, std::to_string(cell.info.stat.version),
                             aliases_of(topology, name)};
    Json entry = {{"cell", name}, {"servers", servers}, {"root", cell.root}};
    entry["version"] = cell.info.stat.version;
    const std::string aliases = aliases_of(topology, name);
    entry["aliases"] =
        aliases.empty() ? std::vector<std::string>() : split<std::string>(aliases, ',');
    if (options.check) {
      const auto [answers, answer] = ask_cell(target, name, cell);
      row.emplace_back(answer, answers ? Colour::kGood : Colour::kBad);
      entry["answers"] = answers;
      entry["answer"] = answer;
      all_answer = all_answer && answers;
      if (auto found = answers ? check_members(target, name, cell) : std::nullopt) {
        entry["members"] = to_json(*found);
        mismatches.push_back(std::move(*found));
      }
    }
    table.add(std::move(row));
    json.push_back(std::move(entry));
  }
  target.console().print(table, json);
  if (table.empty()) target.console().note("there are no cells in " + topology.root);
  for (const Finding& found : mismatches) {
    target.console().warn(found.what + "; " + found.advice);
  }
  return all_answer && !any_trouble(mismatches) ? kDone : kFound;
}

// ---- cells add, update, delete -----------------------------------------------------------------

// A local proxy serves the global ensemble on this port.
constexpr uint16_t kGlobalProxyPort = 2180;

struct CellOptions {
  std::string name;
  std::string servers;
  std::string root;
  uint16_t proxy_port = 0;
  int32_t version = kAnyVersion;
  bool force = false;
  bool ensure = false;
};

void declare_cell_name(CLI::App& app, CellOptions& options) {
  app.add_option("name", options.name, "cell name")->type_name("CELL")->required();
}

void declare_cell_version(CLI::App& app, CellOptions& options) {
  app.add_option("--version", options.version, "proceed only if the record has this version")
      ->type_name("N");
}

void declare_proxy_port(CLI::App& app, CellOptions& options) {
  app.add_option("--proxy-port", options.proxy_port,
                 "give Vitess 127.0.0.1:PORT, and keep the servers' addresses in the registry")
      ->type_name("PORT")
      ->check(CLI::Range(1, 65'535).description(""));
}

void declare_cell_add(CLI::App& app, CellOptions& options) {
  declare_cell_name(app, options);
  app.add_option("--cell-servers", options.servers,
                 "comma-separated addresses of the cell's servers")
      ->type_name("HOST:PORT,...");
  declare_proxy_port(app, options);
  app.add_option("--cell-root", options.root, "root path of the cell's topology on those servers")
      ->type_name(kPathType)
      ->required();
  app.add_flag("--force", options.force, "proceed even if the cell's servers do not respond");
  app.add_flag("--ensure", options.ensure, "succeed without a change if the same record exists");
}

void declare_cell_update(CLI::App& app, CellOptions& options) {
  declare_cell_name(app, options);
  app.add_option("--cell-servers", options.servers, "new addresses of the cell's servers")
      ->type_name("HOST:PORT,...");
  declare_proxy_port(app, options);
  app.add_option("--cell-root", options.root, "new root path of the cell's topology")
      ->type_name(kPathType);
  declare_cell_version(app, options);
  app.add_flag("--force", options.force,
               "proceed even if the servers do not respond, or if they replace a proxy");
}

void declare_cell_delete(CLI::App& app, CellOptions& options) {
  declare_cell_name(app, options);
  declare_cell_version(app, options);
  app.add_flag("--force", options.force,
               "proceed even if the cell has tablets or its servers do not respond");
}

Result<std::string> cell_path(const Target& target, const std::string& name) {
  if (name.empty() || name.find('/') != std::string::npos) {
    return failure(ExitCode::kUsage, "\"" + name + "\" is not a valid cell name");
  }
  const auto root = TRY(target.root());
  return cell_info_path(root, name);
}

// A session shows only one of the servers.
Result<void> must_be_one_ensemble(const Target& target, const std::string& cell,
                                  const std::string& list) {
  const Target of_cell = target.of_cell(cell, list);
  if (of_cell.expected_identity().empty()) return {};
  const Servers servers = TRY(find_servers(of_cell));
  for (const MemberReport& report : ask_members(servers.addresses, servers.asking)) {
    if (report.is_foreign)
      return failure(ExitCode::kConflict, report.address + ": " + report.unreachable);
  }
  return {};
}

// Checks --proxy-port, and returns the address for the record. `servers` are the cell's own.
Result<std::string> proxy_address(const Target& target, const CellOptions& options,
                                  const std::string& servers) {
  const std::string port = std::to_string(options.proxy_port);
  const std::string address = "127.0.0.1:" + port;
  if (options.proxy_port == kGlobalProxyPort) {
    return failure(ExitCode::kUsage, "the proxy serves the global ensemble on port " + port +
                                         ": choose another --proxy-port");
  }
  const Deployment& deployment = *TRY(target.deployment());
  if (!deployment.identity.is_global()) {
    return failure(ExitCode::kUsage,
                   "--proxy-port needs the registry of a deployment, and these servers have none: "
                   "see topoctl cells adopt --help");
  }
  if (!deployment.cells.contains(options.name) && options.servers.empty()) {
    return failure(ExitCode::kUsage,
                   "cell " + options.name +
                       " is not in the registry of the deployment: also give --cell-servers");
  }
  if (!names_proxy(address, servers)) {
    return failure(ExitCode::kConflict, address + " is a server of cell " + options.name +
                                            ": choose another --proxy-port");
  }
  return address;
}

// The ensemble at these addresses. Servers that do not answer are taken to be the registered one.
Result<ClusterIdentity> identity_at(const Target& target, const std::string& cell,
                                    const std::string& servers) {
  const ClusterIdentity registered = TRY(target.deployment())->identity_of(cell);
  return target.servers(servers)
      .and_then([](Znodes* znodes) { return read_identity(*znodes); })
      .value_or(registered);
}

// Cells may share a port only if one ensemble serves them.
Result<void> must_have_own_port(const Target& target, const CellOptions& options,
                                const ClusterIdentity& identity) {
  const Deployment& deployment = *TRY(target.deployment());
  const std::string port = std::to_string(options.proxy_port);
  for (const auto& [other, recorded] : TRY(target.listed_cells())) {
    if (other == options.name || loopback_port(recorded) != port) continue;
    if (deployment.identity_of(other).id == identity.id) continue;
    return failure(ExitCode::kConflict,
                   fmt::format("cell {} uses port {} for another ensemble: choose another "
                               "--proxy-port",
                               other, port));
  }
  return {};
}

// Puts the options into the record, and checks the result. Returns the cell's own addresses.
Result<std::string> fill_record(const Target& target, const CellOptions& options, Json& record) {
  if (!options.root.empty()) record["root"] = options.root;
  const std::string root = string_of(record, "root");
  if (!root.starts_with('/')) {
    return failure(ExitCode::kUsage, "the root of a cell must start with /: " + root);
  }
  const std::string recorded = string_of(record, "server_address");
  const Registry& registry = TRY(target.deployment())->cells;
  const std::string before = direct_servers(registry, options.name, recorded);
  std::string servers = options.servers.empty() ? before : options.servers;
  if (options.proxy_port != 0) {
    if (options.servers.empty() && registry.contains(options.name)) {
      servers = registry.at(options.name).servers;
    }
    record["server_address"] = TRY(proxy_address(target, options, servers));
  } else if (!options.servers.empty()) {
    if (names_proxy(recorded, before) && !options.force) {
      return failure(ExitCode::kConflict,
                     fmt::format("nothing was written, because Vitess reaches cell {} through a "
                                 "proxy at {}. To keep the proxy, add --proxy-port {}; to let "
                                 "Vitess connect directly, add --force",
                                 options.name, recorded, loopback_port(recorded)));
    }
    record["server_address"] = servers;
  }
  if (options.force) return servers;
  const auto usable = target.cell_znodes(options.name, servers).and_then([&](Znodes*) {
    return must_be_one_ensemble(target, options.name, servers);
  });
  if (usable) return servers;
  return failure(usable.error().code,
                 usable.error().what + ". Nothing was written; use --force to write it anyway");
}

// With --proxy-port, the registry is the only way to the cell, so it is written before the record.
// Returns whether it has changed.
Result<bool> register_for_proxy(const Target& target, const CellOptions& options,
                                const std::string& servers) {
  if (options.proxy_port == 0) return false;
  const Deployment& deployment = *TRY(target.deployment());
  const std::string& name = deployment.identity.deployment;
  const ClusterIdentity found = options.servers.empty()
                                    ? deployment.identity_of(options.name)
                                    : TRY(identity_at(target, options.name, servers));
  if (found.deployment != name) {
    return failure(ExitCode::kConflict, "nothing was written, because the servers of cell " +
                                            options.name + " are down or not part of deployment " +
                                            name + ": " + how_to_register(name, options.name));
  }
  TRY(must_have_own_port(target, options, found));
  if (options.servers.empty()) return false;
  auto changed =
      register_cell(*TRY(target.global()), options.name, {found.name, found.id, servers}, true);
  if (changed || changed.error().code != ExitCode::kForbidden) return changed;
  return failure(ExitCode::kForbidden,
                 "nothing was written, because only an administrator can update the registry of "
                 "the deployment: run this on a global member, or with an admin certificate");
}

// Without --proxy-port, the registry of a deployment follows the record. Returns whether it has
// changed.
Result<bool> follow_in_registry(const Target& target, const CellOptions& options) {
  const Deployment& deployment = *TRY(target.deployment());
  if (!deployment.identity.is_global() || options.servers.empty() || options.proxy_port != 0)
    return false;
  const std::string& name = deployment.identity.deployment;
  const std::string& cell = options.name;
  Znodes& global = *TRY(target.global());
  const ClusterIdentity found = TRY(identity_at(target, cell, options.servers));
  if (found.deployment != name) {
    target.console().warn("the servers of cell " + cell + " are not part of deployment " + name +
                          ", so revocations do not reach them: " + how_to_register(name, cell));
    return false;
  }
  auto changed = register_cell(global, cell, {found.name, found.id, options.servers}, true);
  if (changed || changed.error().code != ExitCode::kForbidden) return changed;
  target.console().warn(
      "only an administrator can update the registry of the deployment: run `topoctl cells adopt " +
      name + "` on a global member");
  return false;
}

Result<void> announce_cells(const Target& target, Znodes& global) {
  if (!TRY(target.deployment())->identity.is_global() || !is_superuser(global)) return {};
  announce_registry(target, global, TRY(target.root()), [&](const auto& cell, const auto& servers) {
    return target.session_options(cell, servers);
  });
  return {};
}

Result<int> run_cell_add(const Target& target, const CellOptions& options) {
  if (options.servers.empty() && options.proxy_port == 0) {
    return failure(ExitCode::kUsage, "--cell-servers or --proxy-port is required");
  }
  const auto path = TRY(cell_path(target, options.name));
  const auto znodes = TRY(target.global());
  Json record = {{"server_address", ""}};
  const std::string servers = TRY(fill_record(target, options, record));
  const auto exists =
      failure(ExitCode::kConflict,
              "cell " + options.name + " already exists: " + path + "; see `topoctl cells update`");
  if (const auto node = znodes->get_if_there(path).value_or(std::nullopt)) {
    if (!options.ensure || encode_record("CellInfo", record) != node->bytes()) return exists;
  }
  const bool was_registered = TRY(register_for_proxy(target, options, servers));
  const bool is_new = TRY(create_cell_info(target.console(), *znodes, path, record));
  if (!is_new && !options.ensure) return exists;
  const bool is_changed = TRY(follow_in_registry(target, options)) || was_registered || is_new;
  if (is_changed) TRY(announce_cells(target, *znodes));
  const std::string done = is_changed ? "added" : "unchanged";
  Json json = {{"cell", options.name}, {"done", done}, {"record", record}};
  if (options.ensure) json["changed"] = is_changed;
  target.console().print_done("cell " + options.name + " " + done, json);
  return kDone;
}

Result<int> run_cell_update(const Target& target, const CellOptions& options) {
  const auto path = TRY(cell_path(target, options.name));
  const auto znodes = TRY(target.global());
  const auto node = znodes->get(path);
  if (!node && node.error().code == ExitCode::kNotFound) return no_cell(options.name);
  if (!node) return tl::unexpected(node.error());
  const auto before = decode_record("CellInfo", node->bytes());
  if (!before) return failure(ExitCode::kFailed, path + ": " + before.error());
  if (options.servers.empty() && options.root.empty() && options.proxy_port == 0) {
    return failure(ExitCode::kUsage,
                   "nothing to change: give --cell-servers, --proxy-port or --cell-root");
  }
  Json record = *before;
  const std::string servers = TRY(fill_record(target, options, record));
  const auto bytes = encode_record("CellInfo", record);
  if (!bytes) return failure(ExitCode::kUsage, bytes.error());
  int32_t version = node->stat.version;
  if (options.version != kAnyVersion && options.version != version) {
    return tl::unexpected(Failure(client::Error{.code = ErrorCode::kBadVersion, .path = path}));
  }
  const bool was_registered = TRY(register_for_proxy(target, options, servers));
  const bool is_rewritten = record != *before;
  if (is_rewritten) {
    version = TRY(znodes->set(path, *bytes, version)).version;
    target.console().warn(
        "restart every Vitess process that already uses cell " + options.name +
        ". When a cell's record changes, a running vtgate stops watching that cell, and "
        "logs no error");
  }
  const bool is_changed = TRY(follow_in_registry(target, options)) || was_registered;
  if (is_changed || is_rewritten) TRY(announce_cells(target, *znodes));
  target.console().print_done(
      "cell " + options.name +
          (is_rewritten ? " updated, version " + std::to_string(version)
           : is_changed ? " updated in the registry; its record is unchanged"
                        : " unchanged"),
      {{"cell", options.name},
       {"done", "updated"},
       {"changed", is_rewritten || is_changed},
       {"version", version}});
  return kDone;
}

Result<int> run_cell_delete(const Target& target, const CellOptions& options) {
  const auto path = TRY(cell_path(target, options.name));
  const auto znodes = TRY(target.global());
  const bool is_registered = TRY(target.deployment())->cells.contains(options.name);
  // A client may have deleted the record of a cell that is still registered.
  const bool has_record = !is_registered || TRY(znodes->is_there(path));
  if (!options.force && has_record) {
    const TopologyParts parts{.keyspaces = false, .only_below = "tablets", .only = {options.name}};
    const auto topology = TRY(read_topology(target, parts));
    const CellView& cell = topology.cells.at(options.name);
    if (!cell.unreadable.empty()) {
      return failure(ExitCode::kUnreachable, "cannot check whether cell " + options.name +
                                                 " has tablets: " + cell.unreadable +
                                                 "; use --force to delete its record anyway");
    }
    if (!cell.tablets.empty()) {
      return failure(ExitCode::kConflict, "cell " + options.name + " has " +
                                              std::to_string(cell.tablets.size()) +
                                              " tablets; use --force to delete its record anyway");
    }
  }
  if (auto done = znodes->remove(path, options.version); !done && has_record) {
    if (done.error().code == ExitCode::kNotFound) return no_cell(options.name);
    return tl::unexpected(done.error());
  }
  // The directory goes with its file, as Vitess has it; somebody's else in it keeps it.
  (void)znodes->remove(std::string(parent_of(path)), kAnyVersion);
  if (is_registered && (!has_record || is_superuser(*znodes))) {
    TRY(unregister_cell(*znodes, options.name));
    TRY(announce_cells(target, *znodes));
  } else if (is_registered) {
    target.console().warn(
        "the cell stays in the registry of the deployment: repeat this as an administrator");
  }
  target.console().print_done("cell " + options.name + " deleted; the data on its servers is kept",
                              {{"cell", options.name}, {"done", "deleted"}});
  return kDone;
}

}  // namespace

std::vector<Command> cell_commands() {
  std::vector<Command> commands = {
      {"cells", group::kTopology, "list the cells with their servers and root paths", "",
       "topoctl cells\n"
       "topoctl cells --check && echo all cells answer",
       at_any_time(Reads::kTopology, reading(declare_cells, run_cells, Leniency::kGaps)),
       kWithoutCell},
      {"cells add", group::kTopology, "add a cell",
       "The cell's servers must respond, unless you give --force. With --proxy-port, Vitess "
       "reaches\n"
       "the cell through a proxy on its own machine, so the record never has to change. The cell\n"
       "must then be in the registry of the deployment, or --cell-servers must register it.",
       "topoctl cells add zone3 --cell-servers topo7:2181,topo8:2181 --cell-root /vitess/zone3",
       with_options(declare_cell_add, run_cell_add), kWithoutCell},
      {"cells update", group::kTopology, "change a cell's servers or root",
       "Restart all Vitess processes after the record has changed: a running vtgate stops "
       "watching\n"
       "the cell. With --proxy-port, --cell-servers changes only the registry of the "
       "deployment.\n\n"
       "A concurrent change is not overwritten (exit code 6). To edit the record as JSON, use\n"
       "`topoctl edit ROOT/cells/CELL/CellInfo`.",
       "topoctl cells update zone3 --proxy-port 2193\n"
       "topoctl cells update zone3 --cell-servers topo7:2181,topo9:2181",
       with_options(declare_cell_update, run_cell_update), kWithoutCell},
      {"cells delete", group::kTopology, "delete a cell",
       "Deletes the record in the global topology, and as an administrator also the entry in the\n"
       "registry of the deployment. The data on the cell's servers is kept.",
       "topoctl cells delete zone3", with_options(declare_cell_delete, run_cell_delete),
       kWithoutCell},
  };
  // "cell add" and the like are the names of release 0.2.0.
  for (Command alias : std::vector(commands.begin() + 1, commands.end())) {
    alias.name = "cell" + alias.name.substr(alias.name.find(' '));
    alias.heading = group::kHidden;
    commands.push_back(std::move(alias));
  }
  return commands;
}

}  // namespace topod::ctl
