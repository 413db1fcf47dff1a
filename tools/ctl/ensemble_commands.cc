// Commands on the servers themselves: status, doctor, record, four.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <functional>
#include <future>

#include "tools/client/core/tls_end.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/command.h"
#include "tools/ctl/diagnosis.h"
#include "tools/ctl/member.h"
#include "tools/ctl/past/moments.h"
#include "tools/ctl/past/sources.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/text.h"

namespace topod::ctl {

namespace {

struct Servers {
  std::vector<client::Address> addresses;
  std::shared_ptr<client::Tls> tls;
  Asking asking;
};

Result<Servers> find_servers(Context& context) {
  const auto list = TRY(context.addresses());
  auto addresses = client::parse_addresses(list);
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  const auto tls = TRY(context.tls());
  return Servers{std::move(*addresses), tls, {context.timeout_ms(), tls.get()}};
}

// ---- status ------------------------------------------------------------------------------------

const ConfiguredMember* configured(const std::vector<MemberReport>& reports,
                                   std::optional<uint32_t> id) {
  for (const MemberReport& report : reports) {
    for (const ConfiguredMember& member : report.configured) {
      if (member.id == id) return &member;
    }
  }
  return nullptr;
}

std::string id_text(const MemberReport& report) {
  return report.id ? std::to_string(*report.id) : "";
}

// Transactions behind the leader, as the leader counts them.
std::string lag_of(const std::vector<MemberReport>& reports, const MemberReport& member) {
  if (member.mode == "leader" || member.mode == "standalone") return "0";
  for (const MemberReport& report : reports) {
    if (report.mode != "leader") continue;
    const auto lag = report.number("learner_lag_" + id_text(member));
    if (lag) return std::to_string(*lag);
  }
  return "";
}

std::string figure(const MemberReport& report, const char* key) {
  const auto found = report.mntr.find(key);
  return found == report.mntr.end() ? "" : found->second;
}

// For want of disk space; deletes go on.
bool refuses_writes(const MemberReport& report) {
  return report.number("writes_refused").value_or(0) != 0;
}

std::string free_text(const MemberReport& report) {
  const auto free = report.number("data_disk_free_bytes");
  if (!free) return "";
  return size_text(static_cast<uint64_t>(*free)) + (refuses_writes(report) ? ", no writes" : "");
}

// Also of one that does not serve, if it tells: zero where the data are lost.
std::string zxid_text(const MemberReport& report) {
  return report.zxid ? hex_number(report.zxid->value()) : "";
}

// As it says itself; it does not know that it is a guest.
std::string role_of(const std::vector<MemberReport>& reports, const MemberReport& report) {
  return report.answers() && is_guest(reports, report) ? "guest" : report.mode;
}

Cell mode_cell(const std::vector<MemberReport>& reports, const MemberReport& report) {
  if (report.is_waiting) return Cell("not serving", Colour::kBad);
  if (report.is_unknown()) return Cell("unknown", Colour::kWarning);
  if (!report.answers()) return Cell("down", Colour::kBad);
  if (report.mode == "read-only") return Cell(report.mode, Colour::kWarning);
  return Cell(role_of(reports, report), report.mode == "leader" ? Colour::kGood : Colour::kNone);
}

bool nobody_runs(const std::vector<MemberReport>& reports) {
  return std::none_of(reports.begin(), reports.end(),
                      [](const auto& report) { return report.runs; });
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
  const std::string lag = lag_of(reports, report);
  if (!lag.empty()) json["lag"] = parse_number(lag).value_or(0);
  json["version"] = report.version;
  json["answerMs"] = std::round(report.answer_ms * 1000) / 1000;
  const ConfiguredMember* member = configured(reports, report.id);
  json["cell"] = member == nullptr ? "" : member->cell;
  const std::array<std::pair<const char*, const char*>, 6> figures = {
      {{"sessions", "global_sessions"},
       {"connections", "num_alive_connections"},
       {"znodes", "znode_count"},
       {"dataBytes", "approximate_data_size"},
       {"diskFreeBytes", "data_disk_free_bytes"},
       {"uptimeMs", "uptime"}}};
  for (const auto& [name, key] : figures) {
    if (const auto value = report.number(key)) json[name] = *value;
  }
  if (report.number("writes_refused")) json["refusesWrites"] = refuses_writes(report);
  return json;
}

Result<int> run_status(Context& context, const NoOptions& options) {
  (void)options;
  const auto servers = TRY(find_servers(context));
  const auto reports = ask_members(servers.addresses, servers.asking);
  Table table({"ID", "ADDRESS", "CELL", "ROLE", "ZXID", "LAG", "SESSIONS", "CONNECTIONS", "ZNODES",
               "DISK FREE", "VERSION", "ANSWER"});
  table.right(5).right(6).right(7).right(8).right(9).right(11);
  Json json = Json::array();
  size_t answer = 0;
  size_t lead = 0;
  for (const MemberReport& report : reports) {
    const ConfiguredMember* member = configured(reports, report.id);
    answer += report.answers() ? 1U : 0U;
    lead += report.mode == "leader" || report.mode == "standalone" ? 1U : 0U;
    table.add({id_text(report), report.address, member == nullptr ? "" : member->cell,
               mode_cell(reports, report), zxid_text(report), lag_of(reports, report),
               figure(report, "global_sessions"), figure(report, "num_alive_connections"),
               figure(report, "znode_count"), free_text(report), report.version,
               report.answers() ? fmt::format("{:.1f} ms", report.answer_ms) : ""});
    json.push_back(report_json(reports, report));
  }
  context.out().print(table, json);
  if (std::any_of(reports.begin(), reports.end(), changes_members)) {
    context.out().note("A change of the members is under way.");
  }
  for (const MemberReport& report : reports) {
    if (!report.answers()) context.warn(report.address + ": " + report.unreachable);
  }
  if (nobody_runs(reports)) return static_cast<int>(ExitCode::kUnreachable);
  return answer == reports.size() && lead == 1 ? kDone : kFound;
}

// ---- doctor ------------------------------------------------------------------------------------

struct DoctorOptions {
  bool quiet = false;
};

void declare_doctor(CLI::App& app, DoctorOptions& options) {
  app.add_flag("-q,--quiet", options.quiet, "only what is wrong");
}

// The quickest of a few: what the way takes, not what it waits for.
template <class Call>
std::optional<double> quickest_ms(const Call& call) {
  using std::chrono::steady_clock;
  constexpr int kAttempts = 5;
  std::optional<double> best;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const auto began = steady_clock::now();
    if (!call()) return std::nullopt;
    const double took =
        std::chrono::duration<double, std::milli>(steady_clock::now() - began).count();
    best = std::min(best.value_or(took), took);
  }
  return best;
}

// How far the members are from each other: what a sync takes longer than a read.
void measure_agreement(MemberReport& report, const Servers& servers) {
  if (!report.answers()) return;
  client::Options options;
  options.servers = report.address;
  options.call_timeout_ms = static_cast<int32_t>(servers.asking.timeout_ms);
  options.tls = servers.tls;
  auto client = client::Client::connect(std::move(options));
  if (!client) return;
  report.read_ms = quickest_ms([&] { return (*client)->exists("/").has_value(); });
  const auto sync_ms = quickest_ms([&] { return (*client)->sync("/").has_value(); });
  if (report.read_ms && sync_ms) report.agreement_ms = std::max(0.0, *sync_ms - *report.read_ms);
}

Result<int> run_doctor(Context& context, const DoctorOptions& options) {
  const auto servers = TRY(find_servers(context));
  auto reports = ask_members(servers.addresses, servers.asking);
  std::vector<std::future<void>> measurements;
  measurements.reserve(reports.size());
  for (MemberReport& report : reports) {
    measurements.push_back(std::async(std::launch::async,
                                      [&report, &servers] { measure_agreement(report, servers); }));
  }
  for (auto& measurement : measurements) measurement.get();
  std::vector<Finding> findings = diagnose(reports, context.options().cell.empty());
  if (servers.addresses.front().is_local()) {
    for (Finding& finding : ending_clients(context)) findings.push_back(std::move(finding));
  }
  const bool trouble = any_trouble(findings);
  if (options.quiet) {
    std::erase_if(findings, [](const Finding& finding) {
      return finding.severity == Finding::Severity::kGood;
    });
  }
  print_findings(context.out(), findings);
  if (nobody_runs(reports)) return static_cast<int>(ExitCode::kUnreachable);
  return trouble ? kFound : kDone;
}

// ---- record ------------------------------------------------------------------------------------

struct RecordOptions {
  std::string since;
};

void declare_record(CLI::App& app, RecordOptions& options) {
  app.add_option("--since", options.since, "03:00, '2026-12-24 03:00Z', -2h: not what is older")
      ->type_name("TIME");
}

Result<int> run_record(Context& context, const RecordOptions& options) {
  int64_t since_ms = 0;
  if (!options.since.empty()) since_ms = TRY(past::parse_moment(options.since, wall_ms()));
  const auto servers = TRY(find_servers(context));
  const auto reports = ask_members(servers.addresses, servers.asking);
  const std::string text = past::ask_past(reports, since_ms, servers.asking);
  bool is_told = false;
  for (const past::Record& record : past::read_records(text)) {
    is_told = is_told || record.is_told;
    if (record.is_told) continue;
    const std::string why = record.silent + record.untold;
    context.warn(record.address + ": " + (why.empty() ? "it keeps no record" : why));
  }
  if (nobody_runs(reports)) return static_cast<int>(ExitCode::kUnreachable);
  context.out().print_raw(text);
  return is_told ? kDone : static_cast<int>(ExitCode::kFailed);
}

// ---- four --------------------------------------------------------------------------------------

struct FourOptions {
  std::string word;
};

void declare_four(CLI::App& app, FourOptions& options) {
  app.add_option("word", options.word, "ruok, srvr, mntr, conf, cons, wchs, ...")
      ->type_name("WORD")
      ->required()
      ->check([](const std::string& word) {
        return word.size() == 4 ? "" : "a four-letter word has four letters: " + word;
      });
}

using Inquiry = std::function<tl::expected<std::string, std::string>(const std::string& word)>;

// Why this is no answer to the word; empty: it is one. Servers close the connection at a word that
// they do not know, and at all words where they speak TLS. To `hash` a new one has no answer yet.
std::string why_refused(const std::string& word, const std::string& answer, const Inquiry& ask) {
  if (answer.find(" is not executed because it is not in the whitelist") != std::string::npos) {
    return word + " is not in its 4lw.commands.whitelist";
  }
  if (!answer.empty()) return "";
  const auto known = ask("srvr");  // which all know
  if (!known || known->empty()) return client::why_unanswered({});
  return word == "hash" ? "" : word + " is a word that it does not know";
}

Result<int> run_four(Context& context, const FourOptions& options) {
  const auto servers = TRY(find_servers(context));
  Json json = Json::object();
  bool all = true;
  bool refused = false;
  for (const client::Address& server : servers.addresses) {
    const Inquiry ask = [&](const std::string& word) {
      return client::four_letter_word(server, word, std::chrono::milliseconds(context.timeout_ms()),
                                      servers.tls.get());
    };
    const auto answer = ask(options.word);
    if (!answer) {
      context.warn(answer.error());
      all = false;
      continue;
    }
    if (const std::string why = why_refused(options.word, *answer, ask); !why.empty()) {
      context.warn(server.text() + ": " + why);
      refused = true;
      continue;
    }
    json[server.text()] = *answer;
    if (context.out().is_json()) continue;
    if (servers.addresses.size() > 1 && context.out().format() == Format::kTable) {
      context.out().print_line(context.out().coloured("== " + server.text(), Colour::kTitle));
    }
    context.out().print_raw(*answer);
    if (!answer->ends_with('\n') && !answer->empty()) context.out().print_line("");
  }
  if (context.out().is_json()) context.out().print_json(json);
  if (!all) return static_cast<int>(ExitCode::kUnreachable);
  return refused ? static_cast<int>(ExitCode::kFailed) : kDone;
}

}  // namespace

std::vector<Command> ensemble_commands() {
  return {
      {"status", group::kServers, "every member: role, zxid, lag, sessions, version, disk",
       "Members that the servers know of are asked as well. Exit code 0 if all answer and one\n"
       "leads, 7 if not, 3 if nobody answers.",
       "topoctl status\n"
       "topoctl --cell zone1 status\n"
       "topoctl status -o json | jq '.[] | select(.role == \"leader\").address'",
       with_options(declare_nothing, run_status)},
      {"doctor", group::kServers, "what is wrong with the ensemble, in plain words, and what to do",
       "Members, leader, how many failures it survives and whether that of any one cell (cell.N\n"
       "in the configuration), clocks, versions, disks, latency between members. Exit code 7 if\n"
       "anything is wrong. With --cell the cell's own ensemble.",
       "topoctl doctor\n"
       "topoctl --cell zone1 doctor --quiet",
       with_options(declare_doctor, run_doctor)},
      {"record", group::kServers,
       "what all members have recorded, for somebody who helps from afar",
       "One to three days, a JSON object a line; it also says who was silent. It has names of "
       "users\n"
       "and lines of the log, but no data, passwords or keys.",
       "topoctl record > zone1.record\n"
       "topoctl doctor --record zone1.record --since 03:00",
       with_options(declare_record, run_record)},
      {"four", group::kServers, "a four-letter word to each server", "",
       "topoctl four ruok\n"
       "topoctl --servers topo1:2181 four mntr | grep zk_synced",
       with_options(declare_four, run_four)},
  };
}

}  // namespace topod::ctl
