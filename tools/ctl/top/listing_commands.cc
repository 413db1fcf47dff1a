// topoctl sessions and topoctl watches: lists that each member has only for its own clients.
#include <algorithm>
#include <map>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/reports/connections.h"
#include "tools/ctl/reports/servers.h"
#include "tools/ctl/top/sessions.h"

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

// ---- sessions ----------------------------------------------------------------------------------

struct SessionsOptions {
  std::string address;
};

void declare_sessions(CLI::App& app, SessionsOptions& options) {
  app.add_option("address", options.address, "show only the sessions from this IP address")
      ->type_name("ADDRESS");
}

// "lease of /app with 2 keys, used by app"
std::string lease_text(const Json& lease) {
  const auto part = [&](const char* before, const char* field) {
    const std::string text = lease[field];
    return text.empty() ? "" : before + text;
  };
  return "lease" + part(" of ", "prefix") + " with " +
         count_text(lease["keys"].get<size_t>(), "key") + part(", used by ", "user");
}

Result<int> run_sessions(const Target& target, const SessionsOptions& options) {
  top::SessionList list;
  const int code = TRY(visit_members(target, std::bind_front(&top::SessionList::add, &list)));
  const Json json = list.to_json(options.address);
  Table table({"SESSION", "CLIENT", "SERVER", "CONNECTED", "TIMEOUT ms", "REQUESTS", "LAST"});
  table.right(3).right(4).right(5);
  for (const Json& one : json) {
    const auto text = [&](const char* field) {
      const std::string value = one[field];
      return value.empty() ? "-" : value;
    };
    const bool is_lease = one["kind"] == "lease";
    const std::string login = target.console().is_for_person() ? one.value("login", "") : "";
    table.add({text("session"), with_login(text("client"), login), text("server"),
               is_lease ? "-" : age_text(wall_ms() - one["established"].get<int64_t>()),
               one["timeoutMs"].dump(), one["received"].dump(),
               is_lease ? lease_text(one) : one["last"].get<std::string>()});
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
