// Commands on what is wrong, and on what was: doctor, record.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>

#include "server/config/config.h"
#include "server/state/path.h"
#include "server/state/takeover.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/doctor/checks/certificates.h"
#include "tools/ctl/doctor/checks/locks.h"
#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/doctor/machine.h"
#include "tools/ctl/doctor/proxies.h"
#include "tools/ctl/doctor/sources.h"
#include "tools/ctl/doctor/thresholds.h"
#include "tools/ctl/locks/queues.h"
#include "tools/ctl/members/maintenance.h"
#include "tools/ctl/reports/servers.h"
#include "tools/ctl/vitess/validation.h"

namespace topod::ctl {

namespace {

// ---- doctor ------------------------------------------------------------------------------------

struct DoctorOptions {
  bool quiet = false;
  bool lists = false;
  bool cells = false;
  SpanOptions when;
  std::vector<std::string> records;
  double wait_s = -1;  // negative: not given

  // A proxy has no record of the past, and must not hold up a rolling restart of the servers.
  [[nodiscard]] bool covers_proxies() const {
    return wait_s < 0 && when.at.empty() && when.between.empty();
  }
};

void declare_doctor(CLI::App& app, DoctorOptions& options) {
  app.add_flag("-q,--quiet", options.quiet, "show only problems and warnings");
  // A script with a variable that is not set must not be told of another time.
  const auto not_empty = [](const std::string& text) -> std::string {
    return text.empty() ? "the time is empty" : "";
  };
  auto* at =
      app.add_option("--at", options.when.at, "examine the five minutes before and after TIME")
          ->type_name("TIME")
          ->check(not_empty);
  auto* since = app.add_option("--since", options.when.since,
                               "examine everything since TIME, and the current state")
                    ->type_name("TIME")
                    ->check(not_empty)
                    ->excludes(at);
  auto* between =
      app.add_option("--between", options.when.between, "examine the period between two times")
          ->type_name("TIME")
          ->expected(2)
          ->excludes(at)
          ->excludes(since);
  auto* record =
      app.add_option("--record", options.records,
                     "work offline on a `topoctl record` file, or on each member's dataDir")
          ->type_name(kFileType);
  app.add_option("--wait", options.wait_s,
                 "first wait up to S seconds until all members have rejoined")
      ->type_name("S")
      ->expected(0, 1)
      ->default_str("600")
      ->transform(duration_in_seconds())
      ->excludes(at, since, between, record)
      ->group("");  // `status --wait` replaces it.
  app.add_flag("--list", options.lists,
               "list all possible findings with their ids, and check nothing")
      ->excludes(at, since, between, record);
  app.add_flag("--cells", options.cells,
               "examine the global ensemble, all cells and the Vitess records")
      ->excludes(record);
}

// The quickest of a few: what the way takes, not what it waits for.
template <class Call>
std::optional<double> quickest_ms(const Call& call, std::string& error) {
  using std::chrono::steady_clock;
  constexpr int kAttempts = 5;
  // Where each takes seconds, the next would only tell the same later.
  const auto enough = steady_clock::now() + std::chrono::seconds(2);
  std::optional<double> best;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (attempt > 1 && steady_clock::now() > enough) break;
    const auto began = steady_clock::now();
    if (const auto done = call(); !done) {
      error = done.error().text();
      return std::nullopt;
    }
    const double took =
        std::chrono::duration<double, std::milli>(steady_clock::now() - began).count();
    best = std::min(best.value_or(took), took);
  }
  return best;
}

// How far the members are from each other: what a sync takes longer than a read.
void measure_agreement(MemberReport& report, const Servers& servers) {
  // A lagging member would open the session only after it has caught up.
  if (!report.answers() || report.lags() || report.status.has_stalled_wal_ms()) return;
  client::Options options;
  options.servers = report.endpoint();
  options.call_timeout_ms = static_cast<int32_t>(servers.asking.timeout_ms);
  options.tls = servers.tls;
  auto client = Connections::open(options);
  if (!client) {
    report.agreement_error = client.error().what;
    return;
  }
  // No ACL denies this read.
  const auto read_ms =
      quickest_ms([&] { return (*client)->exists(state::kConfigPath); }, report.agreement_error);
  if (!read_ms) return;
  const auto sync_ms = quickest_ms([&] { return (*client)->sync("/"); }, report.agreement_error);
  if (sync_ms) report.agreement_ms = std::max(0.0, *sync_ms - *read_ms);
  report.is_taken_over =
      sync_ms && (*client)->exists(state::kTakeoverPath).value_or(std::nullopt).has_value();
}

// Of those that it has made since `report` was asked for.
void measure_flushes(MemberReport& report, const Servers& servers) {
  if (!report.answers()) return;
  const status::Metrics later = ask_again(report, servers.asking, UpTo::kMetrics).metrics();
  const int64_t count = later.cnt_fsynctime() - report.metrics().cnt_fsynctime();
  const int64_t sum_ms = later.sum_fsynctime() - report.metrics().sum_fsynctime();
  if (count > 0) report.flush_ms = static_cast<double>(sum_ms) / static_cast<double>(count);
}

void measure(std::vector<MemberReport>& reports, const Servers& servers) {
  const auto at_all = [&](void (*measure_one)(MemberReport&, const Servers&)) {
    std::vector<std::future<void>> measurements;
    measurements.reserve(reports.size());
    for (MemberReport& report : reports) {
      measurements.push_back(
          std::async(std::launch::async, measure_one, std::ref(report), std::cref(servers)));
    }
    for (auto& measurement : measurements) measurement.get();
  };
  at_all(measure_agreement);
  const auto is_far = [](const auto& report) { return report.agreement_ms > doctor::kSlowWriteMs; };
  if (std::any_of(reports.begin(), reports.end(), is_far)) at_all(measure_flushes);
}

int tell(Console& console, const DoctorOptions& options, std::vector<Finding> findings) {
  if (options.quiet) {
    std::erase_if(findings, [](const Finding& finding) {
      return finding.severity >= Finding::Severity::kNote;
    });
  }
  if (console.is_for_person() && !options.quiet) {
    print_report(console, findings, !options.when.is_given());
  } else {
    print_findings(console, findings);
  }
  return any_trouble(findings) ? kFound : kDone;
}

// A server that refuses its configuration exits before it opens its flight recorder.
void explain_by_config(const Target& target, const DoctorOptions& options,
                       std::vector<Finding>& findings) {
  const std::string& named = target.options().topod_config;
  const auto local = find_local_server(named.empty() ? usual_topod_config() : named);
  if (!local || !*local || (*local)->config_error.empty()) return;
  const config::Config& settings = *(*local)->settings;
  const auto is_its_data_dir = [&](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::equivalent(path, settings.data_dir, ignored);
  };
  if (std::ranges::none_of(options.records, is_its_data_dir)) return;
  for (Finding& finding : findings) {
    if (finding.cause != Cause::kServerStoppedStill) continue;
    if (finding.servers != std::vector<int64_t>{settings.server_id.value()}) continue;
    Finding cause = doctor::finding_of(Cause::kStartFailedConfig, finding.where,
                                       {{"why", (*local)->config_error}});
    cause.servers = finding.servers;
    cause.with.push_back(std::move(finding));
    finding = std::move(cause);
  }
}

// The findings that need an operator's credentials.
std::vector<Finding> ask_as_superuser(const Target& target, const LocalServer* local,
                                      const std::vector<MemberReport>& reports) {
  const auto own = std::ranges::find_if(
      reports, [](const MemberReport& one) { return !one.socket.empty() && one.has_leader(); });
  std::vector<Finding> findings = ending_clients(target, reports);
  if (own == reports.end() || local == nullptr) return findings;
  for (Finding& finding : unfinished_rekey(target, *local, *own)) {
    findings.push_back(std::move(finding));
  }
  return findings;
}

// Adds the locks that need an operator. The tree is only searched if the members report one.
void add_abandoned_locks(const Target& target, const Owners& owners,
                         std::vector<Finding>& findings) {
  const auto is_fine = [&](const auto& owner) { return owners.trouble_of(owner.first).empty(); };
  if (std::ranges::all_of(owners.by_session, is_fine)) return;
  const auto queues = target.znodes().and_then([](Znodes* znodes) {
    znodes->leave_out_unreadable();
    return read_queues(*znodes, "/");
  });
  if (!queues) return target.console().warn("the locks cannot be read: " + queues.error().what);
  doctor::check_abandoned_locks(*queues, owners, target.cell(), findings);
}

Result<int> judge_files(const Target& target, const DoctorOptions& options) {
  if (!target.cell().empty()) {
    return failure(ExitCode::kUsage, "--record works offline, so --cell has no effect: remove it");
  }
  const auto records = TRY(doctor::load_records(options.records));
  const Span span = TRY(parse_span(options.when, doctor::end_of(records)));
  std::vector<Finding> findings = doctor::diagnose(records, {}, span, false);
  explain_by_config(target, options, findings);
  return tell(target.console(), options, std::move(findings));
}

struct Checkup {
  std::vector<Finding> findings;
  std::vector<MemberReport> reports;  // empty for a time in the past
  std::string missing;                // why not all members have rejoined
  bool is_unreachable = false;
  bool takes_sessions = false;
};

Result<Checkup> examine(const Target& target, const DoctorOptions& options) {
  Span span = TRY(parse_span(options.when, wall_ms()));
  const auto servers = TRY(find_servers(target));
  const LocalServer* local = servers.asking.local;
  const auto have_rejoined = [](const auto& latest) { return why_not_rejoined(latest).empty(); };
  auto reports = poll_members(servers, options.wait_s, have_rejoined);
  const std::string missing = why_not_rejoined(reports);
  const bool is_unreachable = nobody_runs(reports);
  const bool takes_sessions = std::ranges::any_of(reports, [](const MemberReport& one) {
    return one.has_leader() && !one.metrics().sessions_refused() &&
           !one.metrics().memory_refuses_writes();
  });
  const bool is_of_now =
      is_unreachable || (options.when.at.empty() && options.when.between.empty());
  // Before the measurements, which can take long: both tell of the same moment.
  const auto records = doctor::read_records(
      doctor::ask_past(reports, span.from_ms - doctor::kComparedWithMs, servers.asking));
  if (is_of_now) {
    span.to_ms = wall_ms();
    measure(reports, servers);
    for (MemberReport& report : reports) {
      if (report.is_local && local != nullptr) examine_machine(*local, servers.asking, report);
    }
  } else {
    reports.clear();
  }
  const std::vector<Finding> of_superuser = ask_as_superuser(target, local, reports);
  std::vector<Finding> findings = doctor::diagnose(records, reports, span, target.cell().empty());
  findings.insert(findings.end(), of_superuser.begin(), of_superuser.end());
  if (takes_sessions)
    add_abandoned_locks(target, ask_owners(reports, servers.asking, false), findings);
  if (!options.when.is_given()) findings = doctor::as_of_now(std::move(findings));
  return Checkup{std::move(findings), std::move(reports), missing, is_unreachable, takes_sessions};
}

// Prints the findings, and returns the exit code.
int conclude(const Target& target, const DoctorOptions& options, Checkup all) {
  if (options.covers_proxies()) {
    std::ranges::move(doctor::examine_proxies(target, all.reports),
                      std::back_inserter(all.findings));
  }
  const bool has_problem =
      std::ranges::count(all.findings, Finding::Severity::kProblem, &Finding::severity) > 0;
  int code = tell(target.console(), options, std::move(all.findings));
  if (options.wait_s >= 0) {
    // A warning, such as that versions differ during an upgrade, must not end a rolling restart.
    code = has_problem || !all.missing.empty() ? kFound : kDone;
    if (!all.missing.empty())
      target.console().warn("not all members have rejoined: " + all.missing);
  }
  return all.is_unreachable ? static_cast<int>(ExitCode::kUnreachable) : code;
}

// The findings of `topoctl validate`. Those of the `down` cells have been reported already.
std::vector<Finding> examine_topology(const Target& target, const std::set<std::string>& down) {
  const auto topology = read_topology(target, {.down = down});
  if (!topology && topology.error().code == ExitCode::kNotFound) {
    // Only a deployment with cells is certain to have had a topology.
    const auto deployment = target.deployment();
    if (!deployment || (*deployment)->cells.empty()) return {};
  }
  std::vector<Finding> found;
  if (topology) {
    found = validate_topology(target, *topology);
  } else {
    found.push_back({Finding::Severity::kWarning, "the topology",
                     "it cannot be read: " + topology.error().what,
                     "run `topoctl validate`; `topoctl history -r /` shows deletions"});
  }
  std::vector<Finding> findings;
  for (const Finding& one : found) {
    if (down.contains(one.unreadable_cell)) continue;
    findings
        .emplace_back(doctor::finding_of(Cause::kTopologyInvalid, one.where,
                                         {{"text", one.what}, {"remedy", one.advice}}))
        .severity = one.severity;
  }
  return findings;
}

// One line replaces the passed checks of an ensemble, so that its problems stay on the screen.
std::vector<Finding> findings_of_cluster(const Cluster& cluster, const std::string& deployment,
                                         const Result<Checkup>& examined) {
  std::vector<Finding> findings =
      examined ? examined->findings
               : std::vector{doctor::finding_of(Cause::kCellUnasked, kEnsemble,
                                                {{"why", examined.error().what}})};
  if (cluster.is_unregistered) {
    findings.push_back(doctor::finding_of(
        Cause::kCellUnregistered, kEnsemble,
        {{"deployment", deployment}, {"remedy", how_to_register(deployment, cluster.name)}}));
  }
  if (examined && !examined->reports.empty()) {
    std::erase_if(findings,
                  [](const Finding& one) { return one.severity == Finding::Severity::kGood; });
    if (!any_trouble(findings)) {
      findings.push_back(doctor::finding_of(Cause::kGoodEnsemble, kEnsemble,
                                            {{"members", examined->reports.size()}}));
    }
  }
  for (Finding& finding : findings) finding.cluster = cluster.name;
  return findings;
}

Result<int> examine_all(const Target& target, const DoctorOptions& options) {
  auto clusters = TRY(find_clusters(target));
  const auto examined =
      for_each_cluster(clusters, [&](Cluster& one) { return examine(one.target, options); });
  Checkup all;
  all.is_unreachable = true;
  std::vector<doctor::ClusterReports> registered;
  std::set<std::string> down;
  for (size_t i = 0; i < clusters.size(); ++i) {
    const Cluster& cluster = clusters[i];
    const Result<Checkup>& one = examined[i];
    std::ranges::move(findings_of_cluster(cluster, clusters.front().identity.deployment, one),
                      std::back_inserter(all.findings));
    if (!one || !one->takes_sessions ||
        std::ranges::any_of(one->reports, &MemberReport::is_foreign)) {
      down.insert(cluster.cells.begin(), cluster.cells.end());
    }
    if (!one) continue;
    all.is_unreachable &= one->is_unreachable;
    all.reports.insert(all.reports.end(), one->reports.begin(), one->reports.end());
    if (!one->missing.empty())
      all.missing += (all.missing.empty() ? "" : "; ") + cluster.name + ": " + one->missing;
    if (!cluster.identity.empty()) registered.push_back({cluster.name, one->reports});
  }
  std::vector<Finding> of_all = doctor::compare_clusters(registered);
  if (const auto& global = examined.front();
      global && global->takes_sessions && !global->reports.empty()) {
    std::ranges::move(examine_topology(target, down), std::back_inserter(of_all));
  }
  std::erase_if(all.findings, [&](const Finding& good) {
    return good.kind == Cause::kGoodEnsemble &&
           std::ranges::any_of(of_all, [&](const Finding& one) {
             return one.cluster == good.cluster && one.severity < Finding::Severity::kNote;
           });
  });
  std::ranges::move(of_all, std::back_inserter(all.findings));
  return conclude(target, options, std::move(all));
}

int list_findings(Output& out) {
  Table table({"ID", "SEVERITY", "FINDING"});
  Json json = Json::array();
  for (const auto rows : {doctor::fault_causes(), doctor::risk_causes()}) {
    for (const doctor::CauseRow& row : rows) {
      const doctor::CauseId& id = doctor::row_of(doctor::id_owner_of(row.cause)).id;
      table.add({id.name, name_of(row.severity), row.sentence});
      json.push_back({{"id", id.name},
                      {"severity", name_of(row.severity)},
                      {"what", row.sentence},
                      {"impact", id.impact},
                      {"advice", row.advice.on_machine}});
    }
  }
  out.print(table, json);
  return kDone;
}

Result<int> run_doctor(const Target& target, const DoctorOptions& options) {
  if (options.lists) return list_findings(target.console());
  if (!options.records.empty()) return judge_files(target, options);
  TRY(parse_span(options.when, wall_ms()));
  if (options.covers_proxies()) {
    if (auto findings = doctor::examine_proxies_alone(target)) {
      return tell(target.console(), options, std::move(*findings));
    }
  }
  if (options.cells) {
    auto code = examine_all(target, options);
    if (code || code.error().code != ExitCode::kUnreachable) return code;
    target.console().warn("the cells cannot be listed, so only the global servers are examined: " +
                          code.error().what);
    Checkup global = TRY(examine(target, options));
    const int of_global = conclude(target, options, std::move(global));
    return of_global == kDone ? kFound : of_global;
  }
  Checkup examined = TRY(examine(target, options));
  const std::string cells = examined.takes_sessions ? other_cells(target) : "";
  if (!cells.empty()) {
    examined.findings.push_back(
        doctor::finding_of(Cause::kCellsUnchecked, "cells", {{"cells", cells}}));
  }
  return conclude(target, options, std::move(examined));
}

// ---- record ------------------------------------------------------------------------------------

struct RecordOptions {
  std::string since;
};

void declare_record(CLI::App& app, RecordOptions& options) {
  app.add_option("--since", options.since,
                 "export only data since TIME: 03:00, '2026-12-24 03:00Z' or -2h")
      ->type_name("TIME");
}

Result<int> run_record(const Target& target, const RecordOptions& options) {
  int64_t since_ms = 0;
  if (!options.since.empty()) since_ms = TRY(parse_moment(options.since, wall_ms()));
  const auto servers = TRY(find_servers(target));
  const auto reports = ask_members(servers.addresses, servers.asking);
  const std::string text = doctor::ask_past(reports, since_ms, servers.asking);
  bool is_told = false;
  for (const doctor::Record& record : doctor::read_records(text)) {
    is_told = is_told || record.is_told;
    if (record.is_told) continue;
    const std::string why = record.silent + record.untold;
    target.console().warn(record.address + ": " +
                          (why.empty() ? "the server has no flight recorder" : why));
  }
  if (nobody_runs(reports)) return static_cast<int>(ExitCode::kUnreachable);
  target.console().print_json_text(text);
  return is_told ? kDone : static_cast<int>(ExitCode::kFailed);
}

}  // namespace

Command doctor_command() {
  return {
      "doctor",
      group::kHealth,
      "diagnose current or past problems of the ensemble, and suggest fixes",
      "Checks the members, the leader, fault tolerance (including the loss of any one cell, from\n"
      "cell.N in the configuration), clocks, versions, disks, and clients that use too many\n"
      "resources or are refused. Each finding says what is wrong, the impact, and what to do "
      "next.\n"
      "As root on a member, also finds out why its server does not start. With --cell, checks "
      "that\n"
      "cell's own ensemble. With --cells, checks all ensembles, compares their CAs and\n"
      "revocations, and runs validate. On the machine of a proxy, also checks that proxy.\n\n"
      "The exit code is 7 if there is a problem or a warning. An incident of the last 15 minutes\n"
      "that is over is only a note. With a TIME, the exit code is 7 if anything was wrong then.\n"
      "TIME is 03:00, 03:00:15Z for UTC, '2026-12-24 03:00' or -2h.",
      "topoctl doctor\n"
      "topoctl doctor --cells\n"
      "topoctl --cell zone1 doctor --quiet\n"
      "topoctl doctor --at 03:00\n"
      "topoctl doctor --between 02:50 03:20\n"
      "topoctl doctor --record /var/lib/topod --since -2h",
      with_options(declare_doctor, run_doctor),
      {.chroot = Traits::Chroot::kIgnored, .reports_config_error = true}};
}

Command record_command() {
  return {
      "record",
      group::kHealth,
      "export a diagnostics bundle from the flight recorders of all members",
      "Prints the last one to three days as JSON lines, and notes which members did not respond.\n"
      "The output contains user names and log lines, but no znode data, passwords or keys.",
      "topoctl record > zone1.record\n"
      "topoctl doctor --record zone1.record --since 03:00",
      with_options(declare_record, run_record),
      kOnServers};
}

}  // namespace topod::ctl
