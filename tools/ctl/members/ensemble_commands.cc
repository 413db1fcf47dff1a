// Commands on the servers themselves: status, four.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <functional>
#include <map>

#include "tools/client/core/tls_end.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/members/maintenance.h"
#include "tools/ctl/reports/member.h"
#include "tools/ctl/reports/servers.h"
#include "tools/ctl/reports/text_status.h"

namespace topod::ctl {

namespace {

// ---- status ------------------------------------------------------------------------------------

std::string id_text(const MemberReport& report) {
  return report.id ? std::to_string(*report.id) : "";
}

// Transactions behind the leader, as the leader counts them.
std::string lag_of(const MemberReport& member) {
  if (member.leads()) return "0";
  return member.lag_transactions ? std::to_string(*member.lag_transactions) : "";
}

std::string free_text(const MemberReport& report) {
  const status::Metrics& disks = report.metrics();
  if (!disks.has_data_disk_free_bytes()) return "";
  return size_text(static_cast<uint64_t>(disks.data_disk_free_bytes())) +
         (disks.writes_refused() ? ", no writes" : "");
}

// Also of one that does not serve, if it tells: zero where the data are lost.
std::string zxid_text(const MemberReport& report) {
  return report.status.has_zxid() ? hex_number(report.status.zxid()) : "";
}

// As it says itself; it does not know that it is a guest.
std::string role_of(const std::vector<MemberReport>& reports, const MemberReport& report) {
  return report.answers() && is_guest(reports, report) ? "guest" : name_of(report.mode());
}

Cell mode_cell(const std::vector<MemberReport>& reports, const MemberReport& report) {
  if (report.is_foreign) return Cell("foreign", Colour::kBad);
  if (report.is_waiting()) return Cell("not serving", Colour::kBad);
  if (report.is_unknown()) return Cell("unknown", Colour::kWarning);
  if (!report.answers()) return Cell("down", Colour::kBad);
  if (report.mode() == status::READ_ONLY) return Cell(name_of(report.mode()), Colour::kWarning);
  return Cell(role_of(reports, report),
              report.mode() == status::LEADER ? Colour::kGood : Colour::kNone);
}

// From this member to each of the others, by their ids, as far as it has measured them.
std::map<uint32_t, double> round_trips_ms(const MemberReport& report) {
  std::map<uint32_t, double> trips_ms;
  for (const status::Peer& peer : report.peers()) {
    if (peer.has_round_trip_us())
      trips_ms[peer.id()] = static_cast<double>(peer.round_trip_us()) / 1000;
  }
  return trips_ms;
}

// Each pair once. A busy member makes a measurement too long, so the shorter of the two counts.
std::string round_trips_text(const std::vector<MemberReport>& reports) {
  std::map<std::pair<uint32_t, uint32_t>, double> pairs;
  for (const MemberReport& report : reports) {
    if (!report.id) continue;
    for (const auto& [peer, trip_ms] : round_trips_ms(report)) {
      double& shortest_ms = pairs.emplace(std::minmax(*report.id, peer), trip_ms).first->second;
      shortest_ms = std::min(shortest_ms, trip_ms);
    }
  }
  std::string text;
  for (const auto& [pair, trip_ms] : pairs) {
    text += fmt::format("{}{}-{} {:.1f} ms", text.empty() ? "Round trips between members: " : ", ",
                        pair.first, pair.second, trip_ms);
  }
  return text;
}

Json report_json(const std::vector<MemberReport>& reports, const MemberReport& report) {
  Json json;
  json["id"] = report.id ? Json(*report.id) : Json();
  json["address"] = report.address;
  json["answers"] = report.answers();
  json["runs"] = report.runs;
  if (!report.answers()) json["why"] = report.unreachable;
  json["role"] = role_of(reports, report);
  json["zxid"] = zxid_text(report);
  const std::string lag = lag_of(report);
  if (!lag.empty()) json["lag"] = parse_number(lag).value_or(0);
  if (report.lags() || (report.has_leader() && !lag.empty())) json["lagMs"] = report.lag_ms;
  json["version"] = report.status.version();
  json["answerMs"] = std::round(report.answer_ms * 1000) / 1000;
  const status::Member* member = entry_of(reports, report.id);
  json["cell"] = member == nullptr ? "" : member->cell();
  const status::Metrics& metrics = report.metrics();
  if (metrics.has_global_sessions()) json["sessions"] = metrics.global_sessions();
  if (metrics.has_num_alive_connections()) json["connections"] = metrics.num_alive_connections();
  if (metrics.has_znode_count()) json["znodes"] = metrics.znode_count();
  if (metrics.has_approximate_data_size()) json["dataBytes"] = metrics.approximate_data_size();
  if (metrics.has_data_disk_free_bytes()) json["diskFreeBytes"] = metrics.data_disk_free_bytes();
  if (metrics.has_uptime()) json["uptimeMs"] = metrics.uptime();
  if (metrics.has_writes_refused()) json["refusesWrites"] = metrics.writes_refused();
  for (const auto& [peer, trip_ms] : round_trips_ms(report)) {
    json["roundTripsMs"][std::to_string(peer)] = trip_ms;
  }
  return json;
}

struct StatusOptions {
  bool cells = false;
  double wait_s = -1;  // negative: not given
};

void declare_status(CLI::App& app, StatusOptions& options) {
  app.add_flag("--cells", options.cells, "show the global ensemble and those of all cells");
  app.add_option("--wait", options.wait_s,
                 "first wait up to S seconds until all members have rejoined")
      ->type_name("S")
      ->expected(0, 1)
      ->default_str("600")
      ->transform(duration_in_seconds());
}

Result<std::vector<MemberReport>> ask_status(const Target& target, const StatusOptions& options) {
  const auto servers = TRY(find_servers(target));
  return poll_members(servers, options.wait_s,
                      [](const auto& reports) { return why_not_rejoined(reports).empty(); });
}

Table status_table(bool with_cluster) {
  std::vector<std::string> headings = {"ID",     "ADDRESS",   "CELL",     "ROLE",
                                       "ZXID",   "LAG",       "SESSIONS", "CONNECTIONS",
                                       "ZNODES", "DISK FREE", "VERSION",  "ANSWER"};
  if (with_cluster) headings.insert(headings.begin(), "ENSEMBLE");
  Table table(headings);
  for (const size_t column : {5U, 6U, 7U, 8U, 9U, 11U})
    table.right(column + (with_cluster ? 1 : 0));
  return table;
}

// `cluster` is empty without --cells.
void add_status_rows(const std::string& cluster, const std::vector<MemberReport>& reports,
                     Table& table, Json& json) {
  for (const MemberReport& report : reports) {
    const status::Member* member = entry_of(reports, report.id);
    json.push_back(report_json(reports, report));
    const auto count = [&](const char* name) {
      return json.back().contains(name) ? json.back()[name].dump() : "";
    };
    std::vector<Cell> row = {id_text(report),
                             report.address,
                             member == nullptr ? "" : member->cell(),
                             mode_cell(reports, report),
                             zxid_text(report),
                             Cell(lag_of(report), report.lags() ? Colour::kWarning : Colour::kNone),
                             count("sessions"),
                             count("connections"),
                             count("znodes"),
                             free_text(report),
                             report.status.version(),
                             report.answers() ? fmt::format("{:.1f} ms", report.answer_ms) : ""};
    if (!cluster.empty()) {
      row.insert(row.begin(), cluster);
      json.back()["ensemble"] = cluster;
    }
    table.add(std::move(row));
  }
}

// Reports what is wrong, after `prefix`, and returns the exit code.
int judge_status(Console& console, const StatusOptions& options, const std::string& prefix,
                 const std::vector<MemberReport>& reports) {
  if (std::ranges::any_of(reports, &MemberReport::changes_members)) {
    console.note(prefix + "A membership change is in progress.");
  }
  for (const MemberReport& report : reports) {
    if (!report.answers()) console.warn(prefix + report.address + ": " + report.unreachable);
    if (report.lags() && options.wait_s < 0) console.warn(prefix + lag_text(report));
  }
  if (nobody_runs(reports)) return static_cast<int>(ExitCode::kUnreachable);
  if (options.wait_s >= 0) {
    const std::string missing = why_not_rejoined(reports);
    if (!missing.empty()) console.warn(prefix + "not all members have rejoined: " + missing);
    return missing.empty() ? kDone : kFound;
  }
  const auto leaders = std::ranges::count_if(reports, &MemberReport::leads);
  const bool all_answer = std::ranges::all_of(reports, &MemberReport::answers);
  const std::string unknown = why_members_unknown(reports);
  if (unknown.empty()) return all_answer && leaders == 1 ? kDone : kFound;
  console.warn(prefix + "only the given servers are shown, because " + unknown);
  // The leader, or a member that is down, may be among those that were not asked.
  const auto is_well = [](const MemberReport& report) {
    return report.has_leader() && std::ranges::all_of(report.peers(), is_linked);
  };
  if (all_answer && leaders <= 1 && std::ranges::all_of(reports, is_well)) return kDone;
  for (const MemberReport& report : reports) {
    for (const status::Peer& peer : report.peers()) {
      if (!is_linked(peer)) console.warn(prefix + report.address + ": " + text_of(peer));
    }
  }
  return kFound;
}

Result<int> run_status_of_cells(const Target& target, const StatusOptions& options) {
  auto clusters = TRY(find_clusters(target));
  const auto answers =
      for_each_cluster(clusters, [&](Cluster& one) { return ask_status(one.target, options); });
  Table table = status_table(true);
  Json json = Json::array();
  for (size_t i = 0; i < clusters.size(); ++i) {
    if (answers[i]) add_status_rows(clusters[i].name, *answers[i], table, json);
  }
  target.console().print(table, json);
  std::vector<int> codes;
  for (size_t i = 0; i < clusters.size(); ++i) {
    const std::string prefix = clusters[i].name + ": ";
    if (!answers[i]) target.console().warn(prefix + answers[i].error().what);
    codes.push_back(answers[i] ? judge_status(target.console(), options, prefix, *answers[i])
                               : kFound);
  }
  return code_of_all(target.console(), clusters, codes);
}

Result<int> run_status(const Target& target, const StatusOptions& options) {
  if (options.cells) return run_status_of_cells(target, options);
  const auto reports = TRY(ask_status(target, options));
  Table table = status_table(false);
  Json json = Json::array();
  add_status_rows("", reports, table, json);
  target.console().print(table, json);
  const std::string round_trips = round_trips_text(reports);
  if (!round_trips.empty() && target.console().format() == Format::kTable) {
    target.console().print_line(round_trips);
  }
  return judge_status(target.console(), options, "", reports);
}

// ---- four --------------------------------------------------------------------------------------

struct FourOptions {
  std::string word;
};

void declare_four(CLI::App& app, FourOptions& options) {
  app.add_option("word", options.word,
                 "four-letter command: ruok, srvr, mntr, conf, cons, wchs, ...")
      ->type_name("WORD")
      ->required()
      ->check([](const std::string& word) {
        return word.size() == 4 ? "" : "a four-letter command must have four letters: " + word;
      });
}

using Inquiry = std::function<tl::expected<std::string, std::string>(const std::string& word)>;

// Why this is no answer to the word; empty: it is one. Servers close the connection at a word that
// they do not know, and at all words where they speak TLS. To `hash` a new one has no answer yet.
std::string why_no_answer(const std::string& word, const std::string& answer, const Inquiry& ask) {
  if (!answer.empty()) return why_refused(word, access_in(answer));
  const auto known = ask("srvr");  // which all know
  if (!known || known->empty()) return client::why_unanswered({});
  return word == "hash" ? "" : word + " is not a command that the server knows";
}

Result<int> run_four(const Target& target, const FourOptions& options) {
  const auto servers = TRY(find_servers(target));
  Json json = Json::object();
  bool all = true;
  bool refused = false;
  for (const client::Address& server : servers.addresses) {
    const Inquiry ask = [&](const std::string& word) {
      return client::four_letter_word(server, word, std::chrono::milliseconds(target.timeout_ms()),
                                      servers.tls.get());
    };
    const auto answer = ask(options.word);
    if (!answer) {
      target.console().warn(answer.error());
      all = false;
      continue;
    }
    if (const std::string why = why_no_answer(options.word, *answer, ask); !why.empty()) {
      target.console().warn(server.text() + ": " + why);
      refused = true;
      continue;
    }
    json[server.text()] = *answer;
    if (target.console().is_json()) continue;
    if (servers.addresses.size() > 1 && target.console().format() == Format::kTable) {
      target.console().print_coloured_line({Cell("== " + server.text(), Colour::kTitle)});
    }
    target.console().print_data(*answer);
    if (!answer->ends_with('\n') && !answer->empty()) target.console().print_line("");
  }
  if (target.console().is_json()) target.console().print_json(json);
  if (!all) return static_cast<int>(ExitCode::kUnreachable);
  return refused ? static_cast<int>(ExitCode::kFailed) : kDone;
}

}  // namespace

std::vector<Command> ensemble_commands() {
  return {
      {"status", group::kHealth,
       "show each member's role, zxid, lag, sessions, version and free disk",
       "Also queries the members that the given servers know of, and shows the round trips "
       "between\n"
       "them. The exit code is 0 if all respond and one is the leader, 3 if none responds, and 7\n"
       "otherwise.\n\n"
       "With --wait, the exit code is 0 once every member serves, votes and lags by at most 1 s.",
       "topoctl status\n"
       "topoctl status --cells\n"
       "topoctl status --wait\n"
       "topoctl --cell zone1 status\n"
       "topoctl status -o json | jq '.[] | select(.role == \"leader\").address'",
       with_options(declare_status, run_status), kOnServers},
      doctor_command(),
      record_command(),
      {"four", group::kConnections, "send a four-letter command to each server", "",
       "topoctl four ruok\n"
       "topoctl --servers topo1:2181 four mntr | grep zk_synced",
       with_options(declare_four, run_four), kOnServers},
  };
}

}  // namespace topod::ctl
