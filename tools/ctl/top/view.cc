#include "tools/ctl/top/view.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <tuple>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl::top {

namespace {

constexpr size_t kPathsShown = 4;
// The order in which columns give way on a narrow terminal.
constexpr std::string_view kDispensableOfServers[] = {"ZNODES", "WATCHES",  "FREE",    "CONNS",
                                                      "BUSY",   "FLUSH ms", "WRITE ms"};
constexpr std::string_view kDispensableOfClients[] = {
    "LOCKS", "ZNODES", "LEFT/s", "REFUSED", "BYTES/s", "NEW/s", "MOSTLY", "WATCH", "SESS", "REQ/s"};

// Each member counts its own connections, so they are added.
struct Client {
  std::string who;
  std::array<double, kMeasures.size()> stats{};
  std::string mostly = {};
  double most_requests = 0;  // at one server
  std::string session = {};
};

std::vector<Client> clients_of(const View& view) {
  std::map<std::string, Client> by_name;
  for (const Server& server : view.servers) {
    if (!server.time) continue;
    for (const doctor::ClientUse& use : server.time->clients) {
      Client& client = by_name.try_emplace(use.who, Client{use.who}).first->second;
      for (size_t at = 0; at < kMeasures.size(); ++at) {
        const double seconds = kMeasures[at].is_rate ? server.time->seconds() : 1;
        client.stats[at] += static_cast<double>(use.*kMeasures[at].metric) / seconds;
      }
      if (static_cast<double>(use.requests) > client.most_requests) {
        client.most_requests = static_cast<double>(use.requests);
        client.mostly = use.mostly;
      }
      if (use.sessions > 0) client.session = use.session;
    }
  }
  std::vector<Client> all;
  all.reserve(by_name.size());
  for (auto& [who, client] : by_name) {
    if (client.stats[*measure_named("sessions")] > 1) client.session.clear();
    all.push_back(std::move(client));
  }
  std::ranges::stable_sort(all, [&](const Client& one, const Client& other) {
    return std::tie(other.stats[view.sorted_by], other.stats[0]) <
           std::tie(one.stats[view.sorted_by], one.stats[0]);
  });
  if (all.size() > view.clients_max) all.resize(view.clients_max);
  return all;
}

// A server's line, or that of a cell: rates and what each has for itself are added, of the rest the
// worst counts.
struct Row {
  std::string name;
  std::string state;
  bool is_well = true;
  bool is_known = false;
  double requests = 0;
  double writes = 0;
  int64_t write_ms = 0;
  int64_t flush_ms = 0;
  std::optional<int64_t> busy_percent = {};
  double connections = 0;
  double watches = 0;
  int64_t znodes = 0;
  std::optional<int64_t> free_bytes = {};

  void add(const Server& server) {
    if (!server.time) return;
    const doctor::Minute& time = *server.time;
    is_known = true;
    requests += static_cast<double>(time.requests) / time.seconds();
    writes += static_cast<double>(time.writes.count) / time.seconds();
    write_ms = std::max(write_ms, time.writes.p99_ms);
    flush_ms = std::max(flush_ms, time.flushes.p99_ms);
    connections += static_cast<double>(time.connections);
    watches += static_cast<double>(time.watches);
    znodes = std::max(znodes, time.znodes);
    if (!server.is_estimated) busy_percent = std::max(busy_percent.value_or(0), time.busy_percent);
    if (time.is_full || time.free_bytes > 0) {
      free_bytes = std::min(free_bytes.value_or(time.free_bytes), time.free_bytes);
    }
  }
};

bool serves(const Server& server) {
  return server.time && !server.time->role.empty() && server.time->role != "looking" &&
         server.time->role != "read-only";
}

Row row_of(const Server& server) {
  Row row{server.id != 0 ? std::to_string(server.id) : server.address,
          server.time ? server.time->role : server.why, serves(server)};
  row.add(server);
  return row;
}

// "2 of 3 serve, server 2 leads"
Row row_of(const std::string& cell, const std::vector<Server>& servers) {
  Row row{cell, ""};
  size_t count = 0;
  size_t serving = 0;
  std::string leader;
  for (const Server& server : servers) {
    if (server.cell != cell) continue;
    row.add(server);
    ++count;
    serving += serves(server) ? 1U : 0U;
    if (server.time && server.time->role == "leader") {
      leader = fmt::format(", server {} leads", server.id);
    }
  }
  row.state = fmt::format("{} of {} serve{}", serving, count, leader);
  row.is_well = serving == count;
  return row;
}

std::vector<Row> rows_of(const View& view) {
  std::vector<Row> rows;
  for (const Server& server : view.servers) {
    if (!view.is_by_cells) {
      rows.push_back(row_of(server));
    } else if (rows.empty() || rows.back().name != server.cell) {
      rows.push_back(row_of(server.cell, view.servers));
    }
  }
  return rows;
}

// With their shares of all requests, the busiest first.
std::vector<std::pair<double, std::string>> paths_of(const View& view) {
  std::map<std::string, double> requests;
  double all = 0;
  double named = 0;
  for (const Server& server : view.servers) {
    if (!server.time) continue;
    all += static_cast<double>(server.time->requests);
    for (const doctor::PathUse& use : server.time->paths) {
      requests[use.path] += static_cast<double>(use.requests);
      named += static_cast<double>(use.requests);
    }
  }
  std::vector<std::pair<double, std::string>> shares;
  for (const auto& [path, count] : requests) {
    // They are estimates, and may be more than there were.
    if (path.starts_with('/') && count > 0) shares.emplace_back(count / std::max(all, named), path);
  }
  std::ranges::sort(shares, std::greater());
  if (shares.size() > kPathsShown) shares.resize(kPathsShown);
  return shares;
}

Span span_of(const View& view) {
  Span span;
  for (const Server& server : view.servers) {
    if (server.time && server.time->to_ms - server.time->from_ms > span.to_ms - span.from_ms) {
      span = {server.time->from_ms, server.time->to_ms};
    }
  }
  return span;
}

// "0.2", "240", "6.4k", "130k", "1.2M".
std::string short_text(double value) {
  if (value > 0 && value < 0.95) return fmt::format("{:.1f}", std::max(value, 0.1));
  if (value < 999.5) return fmt::format("{:.0f}", value);
  std::string_view units = "kMGT";
  for (value /= 1'000; value >= 999.5 && units.size() > 1; units.remove_prefix(1)) value /= 1'000;
  return fmt::format("{:.{}f}{}", value, value < 99.95 ? 1 : 0, units[0]);
}

Json number_of(double value) {
  constexpr double kExactMax = 1e15;
  value = std::round(value * 10) / 10;
  const bool is_whole = value == std::floor(value) && std::abs(value) < kExactMax;
  return is_whole ? Json(static_cast<int64_t>(value)) : Json(value);
}

std::string heading_of(const View& view) {
  const Span span = span_of(view);
  std::string text;
  if (!view.is_by_cells && !view.servers.empty()) {
    const Row all = row_of(view.servers.front().cell, view.servers);
    text = (all.name.empty() ? "" : all.name + "  ") + all.state + "    ";
  }
  if (span.to_ms == 0) return text;
  const std::string when =
      view.is_past
          ? moment_text(span.from_ms, wall_ms()) + " to " + moment_text(span.to_ms, span.from_ms)
          : fmt::format("{}  last {} s", moment_text(span.to_ms, span.to_ms),
                        (span.to_ms - span.from_ms + 500) / 1'000);
  return fmt::format("{}{}, by {}", text, when, kMeasures[view.sorted_by].name);
}

Table servers_table(const View& view) {
  Table table({view.is_by_cells ? "CELL" : "ID", view.is_by_cells ? "STATE" : "ROLE", "REQ/s",
               "WRITE/s", "WRITE ms", "FLUSH ms", "BUSY", "CONNS", "WATCHES", "ZNODES", "FREE"});
  constexpr size_t kColumns = 11;
  for (size_t column = 2; column < kColumns; ++column) table.right(column);
  const auto ms = [](int64_t value) { return value > 0 ? std::to_string(value) : ""; };
  for (const Row& row : rows_of(view)) {
    std::vector<Cell> cells = {
        row.name,
        Cell(row.state, row.is_well ? Colour::kNone : Colour::kBad),
        short_text(row.requests),
        short_text(row.writes),
        ms(row.write_ms),
        ms(row.flush_ms),
        row.busy_percent ? fmt::format("{}%", *row.busy_percent) : "",
        short_text(row.connections),
        short_text(row.watches),
        short_text(static_cast<double>(row.znodes)),
        row.free_bytes ? size_text(static_cast<uint64_t>(*row.free_bytes)) : ""};
    if (!row.is_known) std::fill(cells.begin() + 2, cells.end(), Cell(""));
    table.add(std::move(cells));
  }
  table.fit(view.width, kDispensableOfServers);
  return table;
}

// Programs get whole numbers.
Table clients_table(const View& view, bool is_for_people) {
  std::vector<std::string> headings = {"WHO"};
  for (const Measure& measure : kMeasures) headings.emplace_back(measure.heading);
  headings.emplace_back("MOSTLY");
  Table table(std::move(headings));
  for (size_t column = 1; column <= kMeasures.size(); ++column) table.right(column);
  for (const Client& client : clients_of(view)) {
    std::vector<Cell> cells = {client.who};
    for (const double metric : client.stats) {
      cells.emplace_back(is_for_people ? short_text(metric) : number_of(metric).dump());
    }
    cells.emplace_back(client.mostly);
    table.add(std::move(cells));
  }
  std::vector dispensable(std::begin(kDispensableOfClients), std::end(kDispensableOfClients));
  std::erase(dispensable, kMeasures[view.sorted_by].heading);
  if (is_for_people) table.fit(view.width, dispensable);
  return table;
}

Json json_of(const Server& server) {
  const Row row = row_of(server);
  Json json = {{"cell", server.cell}, {"id", server.id}, {"address", server.address}};
  json["role"] = row.state;
  if (!row.is_known) return json;
  json.update({{"requestsPerSecond", number_of(row.requests)},
               {"writesPerSecond", number_of(row.writes)},
               {"writeMs", row.write_ms},
               {"flushMs", row.flush_ms},
               {"connections", number_of(row.connections)},
               {"watches", number_of(row.watches)},
               {"znodes", row.znodes},
               {"estimated", server.is_estimated}});
  if (row.busy_percent) json["busyPercent"] = *row.busy_percent;
  if (row.free_bytes) json["diskFreeBytes"] = *row.free_bytes;
  return json;
}

}  // namespace

std::vector<std::string> omissions(const View& view) {
  std::vector<std::string> notes;
  for (const Server& server : view.servers) {
    if (server.withheld.empty()) continue;
    notes.push_back("The clients of " + server.address + " are not shown: " + server.withheld);
  }
  return notes;
}

std::optional<size_t> measure_named(std::string_view word) {
  for (size_t at = 0; at < kMeasures.size(); ++at) {
    if (word == kMeasures[at].name || word == std::string_view(&kMeasures[at].key, 1)) return at;
  }
  return std::nullopt;
}

std::vector<Server> servers_at(const std::string& cell, const std::vector<doctor::Record>& records,
                               int64_t at_ms) {
  // A minute begins with the first tick after that of the clock, and the last look is not yet in
  // it.
  constexpr int64_t kLateMs = 1'000;
  constexpr int64_t kUntoldMs = 10'000;
  std::vector<Server> all;
  for (const doctor::Record& record : records) {
    Server& server = all.emplace_back(Server{cell, record.server, record.address});
    server.is_unrecorded = record.is_told || record.silent.empty();
    server.why = server.is_unrecorded ? "no record" : "silent";
    if (record.is_withheld) {
      server.why = "refused";
      server.withheld = record.untold;
    }
    for (const doctor::Minute& minute : record.minutes) {
      const int64_t end_ms = minute.to_ms + (&minute == &record.minutes.back() ? kUntoldMs : 0);
      if (minute.from_ms - kLateMs <= at_ms && at_ms <= end_ms) server.time = minute;
    }
  }
  return all;
}

Json to_json(const View& view) {
  const Span span = span_of(view);
  Json json = {{"from", span.from_ms},
               {"to", span.to_ms},
               {"servers", Json::array()},
               {"clients", Json::array()},
               {"paths", Json::array()}};
  for (const Server& server : view.servers) json["servers"].push_back(json_of(server));
  for (const Client& client : clients_of(view)) {
    Json one = {{"who", client.who}};
    for (size_t at = 0; at < kMeasures.size(); ++at) {
      one[std::string(kMeasures[at].json_key)] = number_of(client.stats[at]);
    }
    one["mostly"] = client.mostly;
    if (!client.session.empty()) one["session"] = client.session;
    json["clients"].push_back(std::move(one));
  }
  for (const auto& [share, path] : paths_of(view)) {
    json["paths"].push_back({{"path", path}, {"percent", number_of(100 * share)}});
  }
  return json;
}

void print(Output& out, const View& view) {
  if (out.is_json()) return out.print_json_line(to_json(view));
  if (out.format() == Format::kText) return out.print(clients_table(view, false), {});
  out.print_line(heading_of(view));
  out.print(servers_table(view), {});
  if (const Table clients = clients_table(view, true); !clients.empty()) {
    out.print_line("");
    out.print(clients, {});
  }
  std::string paths;
  int64_t rest = 100;
  for (const auto& [share, path] : paths_of(view)) {
    const int64_t percent = std::llround(100 * share);
    const std::string entry = fmt::format("{} {} %   ", path, percent);
    if (percent == 0 || display_width(escaped(paths + entry + "other 100 %")) > view.width) break;
    paths += entry;
    rest -= percent;
  }
  if (!paths.empty()) {
    out.print_line("");
    out.print_line(fmt::format("{}other {} %", paths, std::max<int64_t>(rest, 0)));
  }
  for (const std::string& note : omissions(view)) {
    out.print_line("");
    out.print_coloured_line({Cell(note, Colour::kWarning)});
  }
  if (std::ranges::any_of(view.servers, [](const Server& one) {
        return one.is_estimated && one.withheld.empty();
      })) {
    out.print_line("");
    out.print_coloured_line(
        {Cell("Servers with an empty BUSY have no flight recorder: their rows show means, requests "
              "and sessions from mntr and cons.",
              Colour::kDim)});
  }
}

}  // namespace topod::ctl::top
