// topoctl top: who uses the servers now, or did at some time.
#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <thread>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/doctor/sources.h"
#include "tools/ctl/reports/servers.h"
#include "tools/ctl/top/estimate.h"
#include "tools/ctl/top/terminal.h"
#include "tools/ctl/top/view.h"

namespace topod::ctl::top {

namespace {

constexpr int64_t kRoundMs = 2'000;
// Of a screen: all that is not a server or a client.
constexpr size_t kOtherRows = 10;

struct TopOptions {
  std::string who;
  std::string sort = "requests";
  std::string at;
  std::vector<std::string> records;
  std::optional<int64_t> server;
  std::optional<int64_t> rounds;
  bool cells = false;
  bool json = false;
};

void declare_top(CLI::App& app, TopOptions& options) {
  CLI::Option* who =
      app.add_option("who", options.who, "list the connections from this client address instead")
          ->type_name("WHO");
  app.add_option("--sort", options.sort,
                 "requests (default), bytes, sessions, new, left, refused, watches, znodes, locks")
      ->type_name("BY")
      ->check([](const std::string& word) {
        return measure_named(word) ? "" : "clients cannot be sorted by " + word;
      });
  CLI::Option* at =
      app.add_option("--at", options.at, "show a past minute: 03:00, '2026-12-24 03:00Z' or -2h")
          ->type_name("TIME")
          ->excludes(who);
  CLI::Option* cells =
      app.add_flag("--cells", options.cells, "show one row per cell, and the clients of all cells");
  app.add_option("--record", options.records,
                 "read a `topoctl record` file or a dataDir instead of the servers")
      ->type_name(kFileType)
      ->allow_extra_args(false)
      ->excludes(who, cells);
  app.add_option("--server", options.server, "show only this member")
      ->type_name("ID")
      ->excludes(cells);
  app.add_option("--rounds", options.rounds,
                 "number of refreshes, also without a terminal; 0 means no limit")
      ->type_name("N")
      ->check(not_negative())
      ->excludes(at, who);
  app.add_flag("--json", options.json, "same as -o json");
}

// The servers of a cell, or of global.
class Ensemble {
 public:
  Ensemble(std::string cell, std::vector<client::Address> servers, std::shared_ptr<client::Tls> tls,
           const TopOptions& options, int64_t timeout_ms)
      : cell_(std::move(cell)),
        servers_(std::move(servers)),
        tls_(std::move(tls)),
        only_(options.server),
        timeout_ms_(timeout_ms) {}

  [[nodiscard]] std::vector<MemberReport> members() const {
    std::vector<MemberReport> reports = ask_members(servers_, asking());
    std::erase_if(reports, [&](const MemberReport& one) { return only_ && one.id != only_; });
    return reports;
  }

  [[nodiscard]] std::vector<doctor::Record> records(const std::vector<MemberReport>& reports,
                                                    int64_t since_ms) const {
    return doctor::read_records(doctor::ask_past(reports, since_ms, asking()));
  }

  [[nodiscard]] Result<std::vector<Connection>> connections(const MemberReport& report) const {
    return ask_connections(report, asking());
  }

  // Who has no look to tell, as it keeps no record or has just started, has no stats before the
  // second round.
  [[nodiscard]] std::vector<Server> now() {
    const std::vector<MemberReport> reports = members();
    const std::vector<doctor::Record> told = records(reports, wall_ms());
    std::vector<Server> all;
    std::map<std::string, Sample> before = std::exchange(samples_, {});
    for (const MemberReport& report : reports) {
      Server& server = all.emplace_back(Server{cell_, report.id.value_or(0), report.address});
      const auto record = std::ranges::find(told, report.address, &doctor::Record::address);
      if (record != told.end() && record->look) {
        server.time = record->look;
        if (server.id == 0) server.id = record->server;
      } else if (!report.runs) {
        server.why = report.is_unknown() ? "unknown" : "silent";
      } else {
        const auto listed = connections(report);
        if (!listed && listed.error().code == ExitCode::kForbidden) {
          server.withheld = listed.error().what;
        }
        server.why = "refused";
        if (!report.status.has_metrics() && !server.withheld.empty()) continue;
        const Sample& sample = samples_[report.address] = {
            wall_ms(), report, listed.value_or(std::vector<Connection>())};
        const auto last = before.find(report.address);
        if (last != before.end()) server.time = estimate(last->second, sample);
        server.why = "asking";
        server.is_estimated = true;
      }
    }
    return all;
  }

  [[nodiscard]] const std::string& cell() const { return cell_; }

 private:
  [[nodiscard]] Asking asking() const { return {timeout_ms_, tls_.get()}; }

  std::string cell_;
  std::vector<client::Address> servers_;
  std::shared_ptr<client::Tls> tls_;
  std::optional<int64_t> only_;
  int64_t timeout_ms_;
  std::map<std::string, Sample> samples_;  // by address
};

Result<std::vector<Ensemble>> ensembles_of(const Target& target, const TopOptions& options,
                                           int64_t timeout_ms) {
  std::vector<Ensemble> all;
  const auto add = [&](const std::string& name, const Target& of_cluster) -> Result<void> {
    auto servers = TRY(find_servers(of_cluster));
    all.emplace_back(name, std::move(servers.addresses), servers.tls, options, timeout_ms);
    return {};
  };
  if (!options.cells) {
    TRY(add(target.cell(), target));
    return all;
  }
  auto clusters = TRY(find_clusters(target));
  for (Cluster& cluster : clusters) {
    const auto added = add(cluster.name, cluster.target);
    if (!added) target.console().warn("cell " + cluster.name + ": " + added.error().what);
  }
  return all;
}

// Of all ensembles at once.
template <class Ask>
std::vector<Server> servers_of(std::vector<Ensemble>& ensembles, const Ask& ask) {
  std::vector<std::future<std::vector<Server>>> answers;
  answers.reserve(ensembles.size());
  for (Ensemble& one : ensembles)
    answers.push_back(std::async(std::launch::async, ask, std::ref(one)));
  std::vector<Server> all;
  for (auto& answer : answers) std::ranges::move(answer.get(), std::back_inserter(all));
  return all;
}

Result<int> code_of(const View& view, const TopOptions& options) {
  if (view.servers.empty() && options.server) {
    return failure(ExitCode::kNotFound, "there is no server " + std::to_string(*options.server));
  }
  const auto& all = view.servers;
  if (std::ranges::any_of(all, [](const Server& one) { return one.time.has_value(); }))
    return kDone;
  for (const Server& one : all) {
    if (one.withheld.empty()) continue;
    return failure(ExitCode::kForbidden, one.address + ": " + one.withheld);
  }
  if (std::ranges::any_of(all, &Server::is_unrecorded)) {
    return failure(ExitCode::kNotFound,
                   "nothing is recorded for that time. Servers return the last few days; use "
                   "--record with a dataDir for the last few weeks");
  }
  return failure(ExitCode::kUnreachable, "no server responds: topoctl status shows why");
}

Result<int> show_past(const Target& target, Output& out, const TopOptions& options, View view) {
  view.is_past = true;
  if (!options.records.empty()) {
    auto records = TRY(doctor::load_records(options.records));
    const int64_t end_ms = doctor::end_of(records);
    int64_t at_ms = end_ms;
    if (!options.at.empty()) at_ms = TRY(parse_moment(options.at, end_ms));
    std::erase_if(records,
                  [&](const auto& one) { return options.server && one.server != options.server; });
    view.servers = servers_at("", records, at_ms);
  } else {
    const int64_t at_ms = TRY(parse_moment(options.at, wall_ms()));
    auto ensembles = TRY(ensembles_of(target, options, target.timeout_ms()));
    view.servers = servers_of(ensembles, [at_ms](const Ensemble& one) {
      return servers_at(one.cell(), one.records(one.members(), at_ms - kMinuteMs), at_ms);
    });
  }
  TRY(code_of(view, options));
  print(out, view);
  return kDone;
}

Result<int> show_connections(const Target& target, Output& out, const TopOptions& options) {
  const std::string address = options.who.substr(0, options.who.find(' '));
  Table table({"SERVER", "CLIENT", "SESSION", "AGE", "RECEIVED", "SENT", "QUEUED", "LAST"});
  table.right(3).right(4).right(5).right(6);
  Json json = Json::array();
  Result<int> ended = failure(ExitCode::kNotFound, "there is no such server");
  const auto ensembles = TRY(ensembles_of(target, options, target.timeout_ms()));
  for (const Ensemble& ensemble : ensembles) {
    for (const MemberReport& report : ensemble.members()) {
      auto connections = ensemble.connections(report);
      if (!connections) {
        target.console().warn(report.address + ": " + connections.error().what);
        if (ended != kDone) ended = static_cast<int>(connections.error().code);
        continue;
      }
      ended = kDone;
      std::ranges::stable_sort(*connections, std::greater(), &Connection::received);
      for (const Connection& one : *connections) {
        const bool is_this_question = one.session.empty() && one.received == 1 && one.sent == 0;
        if (one.address != address || is_this_question) continue;
        table.add({report.address, one.peer, one.session,
                   one.established_ms > 0 ? age_text(wall_ms() - one.established_ms) : "",
                   std::to_string(one.received), std::to_string(one.sent),
                   std::to_string(one.queued), one.last_op});
        json.push_back({{"server", report.address},
                        {"client", one.peer},
                        {"session", one.session},
                        {"established", one.established_ms},
                        {"received", one.received},
                        {"sent", one.sent},
                        {"queued", one.queued},
                        {"last", one.last_op}});
      }
    }
  }
  if (ended != kDone) return ended;
  out.print(table, json);
  if (table.empty()) out.note("no client is connected from " + address);
  return kDone;
}

Result<int> show_on_screen(const Target& target, Output& out, const TopOptions& options,
                           View view) {
  // A member that is silent must not hold up the others for long.
  auto ensembles = TRY(ensembles_of(target, options, std::min(target.timeout_ms(), kRoundMs)));
  const Terminal terminal;
  while (true) {
    view.servers = servers_of(ensembles, [](Ensemble& one) { return one.now(); });
    if (view.servers.empty()) return code_of(view, options);
    const size_t taken = kOtherRows + (view.is_by_cells ? ensembles.size() : view.servers.size());
    for (std::optional<char> key = ' '; key; key = terminal.key(kRoundMs)) {
      if (key == Terminal::kQuit) return kDone;
      view.sorted_by = measure_named({&*key, 1}).value_or(view.sorted_by);
      view.clients_max = std::max(Terminal::rows(), taken + 3) - taken;
      view.width = Terminal::columns();
      Terminal::clear();
      print(out, view);
      out.print_line("");
      out.print_coloured_line(
          {Cell("r k s n l f w z o sort by these columns, q quits", Colour::kDim)});
      out.flush();
    }
  }
}

Result<int> show_rounds(const Target& target, Output& out, const TopOptions& options, View view) {
  const int64_t rounds = options.rounds.value_or(Terminal::is_there() && out.is_json() ? 0 : 1);
  auto ensembles = TRY(ensembles_of(target, options, target.timeout_ms()));
  const auto ask = [&] {
    view.servers = servers_of(ensembles, [](Ensemble& one) { return one.now(); });
  };
  const auto step = [&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(kRoundMs));
    ask();
  };
  ask();
  if (std::ranges::any_of(view.servers, &Server::is_estimated)) step();
  TRY(code_of(view, options));
  if (out.format() != Format::kTable) {
    for (const std::string& note : omissions(view)) target.console().warn(note);
  }
  for (int64_t round = 1;; ++round, step()) {
    print(out, view);
    out.flush();
    if (round == rounds || out.failed()) return kDone;
  }
}

Result<int> run_top(const Target& target, const TopOptions& options) {
  Output json(Format::kJson, false);
  Output& out = options.json ? json : target.console();
  const View view{.servers = {},
                  .sorted_by = *measure_named(options.sort),
                  .is_by_cells = options.cells,
                  .width = Terminal::columns()};
  if (!options.who.empty()) return show_connections(target, out, options);
  if (!options.at.empty() || !options.records.empty()) return show_past(target, out, options, view);
  const bool is_watched = Terminal::is_there() && out.format() == Format::kTable && !options.rounds;
  return (is_watched ? show_on_screen : show_rounds)(target, out, options, view);
}

}  // namespace

}  // namespace topod::ctl::top

topod::ctl::Command topod::ctl::top_command() {
  return {
      "top",
      group::kHealth,
      "show the load on each server and the busiest clients, now or in the past",
      "Shows the last 5 s and refreshes every 2 s; prints once without a terminal. Durations are\n"
      "p99. For a client, ZNODES counts the znodes that it added in that time, and LEFT counts\n"
      "its connections that ended without closing their session.",
      "topoctl top\n"
      "topoctl top --at 03:00 --sort watches\n"
      "topoctl top 10.0.3.7\n"
      "topoctl top -o json | jq -r '.clients[0].who'",
      reading(top::declare_top, top::run_top),
      kOnServers};
}
