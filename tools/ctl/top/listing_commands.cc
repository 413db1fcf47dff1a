// topoctl sessions and topoctl watches: lists that each member has only for its own clients.
#include <algorithm>
#include <map>

#include "proto/base/address.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/reports/connections.h"
#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

namespace {

using MemberVisitor = std::function<Result<void>(const MemberReport&, const Asking&)>;

// Returns the exit code, which is that of the last member that had to be skipped.
Result<int> visit_members(const Target& target, const MemberVisitor& visit) {
  const auto servers = TRY(find_servers(target));
  int code = kDone;
  for (const MemberReport& member : ask_members(servers.addresses, servers.asking)) {
    if (const auto done = visit(member, servers.asking); !done) {
      target.console().warn(name_of(member) + " was skipped: " + done.error().what);
      code = static_cast<int>(done.error().code);
    }
  }
  return code;
}

Json member_id_json(const MemberReport& member) { return member.id ? Json(*member.id) : Json(); }

// ---- sessions ----------------------------------------------------------------------------------

struct SessionsOptions {
  std::string address;
};

void declare_sessions(CLI::App& app, SessionsOptions& options) {
  app.add_option("address", options.address, "show only the sessions from this IP address")
      ->type_name("ADDRESS");
}

// What the members have said about one etcd lease.
struct ListedLease {
  int64_t ttl_ms = 0;
  int64_t keys = 0;
  std::string prefix;
  // These describe its latest grant or renewal that a member remembers.
  std::optional<int64_t> idle_ms;
  std::string user;  // a name in the list of clients
  std::string client;
  std::string server;
  std::optional<uint32_t> server_id;
};

void read_leases(const std::string& listing, const MemberReport& member,
                 std::map<std::string, ListedLease>& leases) {
  for (const std::string& line : split<std::string>(listing, '\n')) {
    auto fields = fields_in(line, ' ');
    if (!fields.contains("lease")) continue;
    ListedLease& lease = leases[fields["lease"]];
    lease.ttl_ms = parse_number(fields["ttlMs"]).value_or(0);
    lease.keys = parse_number(fields["keys"]).value_or(0);
    lease.prefix = fields["prefix"];
    const int64_t idle_ms = parse_number(fields["idleMs"]).value_or(-1);
    if (idle_ms < 0 || idle_ms >= lease.idle_ms.value_or(INT64_MAX)) continue;
    lease.idle_ms = idle_ms;
    lease.user = fields["user"];
    lease.client = fields["client"];
    lease.server = member.address;
    lease.server_id = member.id;
  }
}

// A lease has every field of a session, so that a script can treat both alike.
void add_lease(const std::string& id, const ListedLease& lease, Table& table, Json& json) {
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : text; };
  const std::string what = "lease" + (lease.prefix.empty() ? "" : " of " + lease.prefix) +
                           " with " + count_text(static_cast<size_t>(lease.keys), "key") +
                           (lease.user.empty() ? "" : ", used by " + lease.user);
  table.add({id, or_dash(lease.client), or_dash(lease.server), "-", std::to_string(lease.ttl_ms),
             "0", what});
  json.push_back({{"session", id},
                  {"kind", "lease"},
                  {"client", lease.client},
                  {"server", lease.server},
                  {"serverId", lease.server_id ? Json(*lease.server_id) : Json()},
                  {"established", 0},
                  {"timeoutMs", lease.ttl_ms},
                  {"received", 0},
                  {"last", "lease"},
                  {"keys", lease.keys},
                  {"prefix", lease.prefix},
                  {"user", lease.user},
                  {"idleMs", lease.idle_ms ? Json(*lease.idle_ms) : Json()}});
}

Result<int> run_sessions(const Target& target, const SessionsOptions& options) {
  Table table({"SESSION", "CLIENT", "SERVER", "CONNECTED", "TIMEOUT ms", "REQUESTS", "LAST"});
  table.right(3).right(4).right(5);
  Json json = Json::array();
  std::map<std::string, ListedLease> leases;
  const auto add = [&](const MemberReport& member, const Asking& asking) -> Result<void> {
    const std::string cons = TRY(ask_listing(member, "cons", asking));
    std::vector<Connection> connections = connections_in(cons);
    std::ranges::stable_sort(connections, {}, &Connection::established_ms);
    for (const Connection& one : connections) {
      const bool is_wanted = options.address.empty() || one.address == options.address;
      if (one.session.empty() || !is_wanted) continue;
      table.add({one.session, one.peer, member.address, age_text(wall_ms() - one.established_ms),
                 std::to_string(one.timeout_ms), std::to_string(one.received), one.last_op});
      json.push_back({{"session", one.session},
                      {"kind", "session"},
                      {"client", one.peer},
                      {"server", member.address},
                      {"serverId", member_id_json(member)},
                      {"established", one.established_ms},
                      {"timeoutMs", one.timeout_ms},
                      {"received", one.received},
                      {"last", one.last_op}});
    }
    // Only a member that knows the command counts the leases.
    if (member.metrics().etcd_leases() > 0) {
      read_leases(TRY(ask_listing(member, "leas", asking)), member, leases);
    }
    return {};
  };
  const int code = TRY(visit_members(target, add));
  for (const auto& [id, lease] : leases) {
    std::string_view peer = lease.client;
    if (options.address.empty() || take_host(peer) == options.address) {
      add_lease(id, lease, table, json);
    }
  }
  target.console().print(table, json);
  if (table.empty() && code == kDone) {
    target.console().note("no session is connected" +
                          (options.address.empty() ? "" : " from " + options.address));
  }
  return code;
}

// ---- watches -----------------------------------------------------------------------------------

struct WatchesOptions {
  std::string path = "/";
  std::string session;
};

void declare_watches(CLI::App& app, WatchesOptions& options) {
  add_path(app, options.path)->description("show only the watches in this subtree");
  app.add_option("--session", options.session, "show only the watches of this session")
      ->type_name("ID")
      ->check([](const std::string& text) {
        return parse_number(text) ? "" : "a session id is a number such as 0x1f: " + text;
      });
}

struct ListedWatch {
  std::string path;
  std::string session;
  std::string client;
  std::string server;
  auto operator<=>(const ListedWatch&) const = default;
};

// In wchc and wche, each watcher is followed by its paths, which are indented by a tab.
template <class Visit>
void for_each_watch(const std::string& listing, const std::string& subtree, Visit visit) {
  std::string watcher;
  for (const std::string& line : split<std::string>(listing, '\n')) {
    if (!line.starts_with('\t')) {
      watcher = line;
      continue;
    }
    const std::string path = line.substr(1);
    if (subtree == "/" || path == subtree || path == subtree + "*" || is_below(path, subtree)) {
      visit(watcher, path);
    }
  }
}

Result<int> run_watches(const Target& target, const WatchesOptions& options) {
  TRY(target.check_route());
  std::vector<ListedWatch> watches;
  const auto add = [&](const MemberReport& member, const Asking& asking) -> Result<void> {
    const std::string wchc = TRY(ask_listing(member, "wchc", asking));
    std::map<std::string, std::string> clients;
    for (const Connection& one : connections_in(ask_listing(member, "cons", asking).value_or(""))) {
      clients[one.session] = one.peer;
    }
    for_each_watch(wchc, options.path, [&](const std::string& session, const std::string& path) {
      if (options.session.empty() || parse_number(session) == parse_number(options.session)) {
        watches.push_back({path, session, clients[session], member.address});
      }
    });
    if (!options.session.empty()) return {};
    if (!member.has(status::ETCD_LISTINGS)) {
      target.console().note(name_of(member) + " cannot list etcd watches: that needs topod 0.3.0");
      return {};
    }
    const std::string wche = TRY(ask_listing(member, "wche", asking));
    for_each_watch(wche, options.path, [&](const std::string& peer, const std::string& key) {
      watches.push_back({key, "etcd", peer, member.address});
    });
    return {};
  };
  const int code = TRY(visit_members(target, add));
  // A watch that changes during the listing may be listed twice.
  std::ranges::sort(watches);
  watches.erase(std::unique(watches.begin(), watches.end()), watches.end());
  Table table({"PATH", "SESSION", "CLIENT", "SERVER"});
  Json json = Json::array();
  for (const auto& [path, session, peer, server] : watches) {
    if (target.console().is_json()) {
      json.push_back({{"path", path}, {"session", session}, {"client", peer}, {"server", server}});
    } else {
      table.add({path, session, peer, server});
    }
  }
  target.console().print(table, json);
  if (watches.empty() && code == kDone)
    target.console().note("there are no watches in " + options.path);
  return code;
}

}  // namespace

std::vector<Command> listing_commands() {
  return {
      {"sessions", group::kConnections, "list the connected sessions and the leases of all members",
       "An etcd lease is shown with the connection that last granted or renewed it, while that is\n"
       "open. A session between two connections is not listed. If a member cannot be asked, the\n"
       "others are still listed, and the exit code is not 0.",
       "topoctl sessions\n"
       "topoctl sessions 10.0.3.7 -o json\n"
       "topoctl find --session 0x100000a3f2b0001    # its ephemeral znodes",
       reading(declare_sessions, run_sessions), kOnServers},
      {"watches", group::kConnections, "list the watched paths of all members, with their sessions",
       "Requires wchc in 4lw.commands.whitelist. As in ZooKeeper, one-time watches on children "
       "are\n"
       "not listed. A watch of an etcd client has the session \"etcd\", and ends in * if it covers "
       "a\n"
       "range of keys. `topoctl top --sort watches` shows the number of watches for each client.",
       "topoctl watches /vitess/zone1\n"
       "topoctl watches --session 0x100000a3f2b0001 -o json",
       reading(declare_watches, run_watches), kOnOnePath},
  };
}

}  // namespace topod::ctl
