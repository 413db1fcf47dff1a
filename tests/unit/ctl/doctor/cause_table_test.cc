// The table of causes, and the files that must agree with it: the alerts and their inhibit rules.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <string>

#include "proto/limits.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/doctor/thresholds.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::doctor {
namespace {

std::vector<CauseRow> all_cause_rows() {
  std::vector<CauseRow> rows(fault_causes().begin(), fault_causes().end());
  rows.insert(rows.end(), risk_causes().begin(), risk_causes().end());
  return rows;
}

std::vector<std::string> lines_in_conf(const std::string& file) {
  return split<std::string>(read_file(TOPOD_CONF_DIRECTORY "/" + file).value(), '\n');
}

TEST(CauseTable, EachCauseHasAnIdASentenceAndAnImpact) {
  for (const CauseRow& row : all_cause_rows()) {
    SCOPED_TRACE(row.sentence);
    Json numbers = Json::object();
    std::string words = std::string(row.sentence) + std::string(row.advice.on_machine);
    std::erase(words, '$');
    for (const std::string& part : split<std::string>(words, '{'))
      numbers[part.substr(0, part.find('}'))] = 7;
    const Finding finding = finding_of(row.cause, kEnsemble, numbers);
    EXPECT_NE(finding.id(), "");
    EXPECT_THAT(finding.what, testing::MatchesRegex("[^{}]*[^{}.]"));
    EXPECT_TRUE(row.severity >= Finding::Severity::kNote || !finding.impact.empty());
    // A value that follows a command is quoted.
    EXPECT_THAT(std::string(row.advice.on_machine),
                testing::Not(testing::ContainsRegex("topoctl [^;`]*[{][a-z]")));
    setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1", 1);
    EXPECT_THAT(finding_of(row.cause, kEnsemble, numbers).advice,
                testing::Not(testing::ContainsRegex("systemctl|journalctl")));
    unsetenv("KUBERNETES_SERVICE_HOST");
  }
}

TEST(CauseTable, AdviceThatDestroysDataBeginsWithABackup) {
  for (const CauseRow& row : all_cause_rows()) {
    for (const std::string_view advice : {row.advice.on_machine, row.advice.in_pod}) {
      EXPECT_THAT(
          std::string(
              advice.substr(0, std::min(advice.find("topoctl backup"), advice.find("back up")))),
          testing::Not(testing::ContainsRegex(
              "empty its|an empty data|rebuild|[Ww]ipe|data away|topoctl restore|member recover")));
    }
  }
}

TEST(CauseTable, ACausePrecedesTheIdsThatItExplains) {
  std::map<Cause, Cause> last_with_id;
  const std::vector<CauseRow> rows = all_cause_rows();
  for (const CauseRow& row : rows) last_with_id[id_owner_of(row.cause)] = row.cause;
  for (const CauseRow& row : rows) {
    for (const CauseRow& effect : rows) {
      if (!row.explains.contains(effect.cause)) continue;
      EXPECT_LE(row.cause, last_with_id.at(effect.cause)) << row.sentence << ": " << effect.id.name;
    }
  }
}

TEST(CauseTable, EachIdHasOneOwner) {
  std::set<std::string_view> ids;
  for (const CauseRow& row : all_cause_rows()) {
    EXPECT_TRUE(row.id.name.empty() || ids.insert(row.id.name).second) << row.id.name;
  }
}

// An alert has no cause if doctor cannot see its condition.
std::optional<Cause> cause_of_alert(const std::string& alert) {
  using enum Cause;
  static const std::map<std::string, std::optional<Cause>> kCauses = {
      {"TopodDown", kServerSilent},
      {"TopodLoopStuck", kServerPaused},
      {"TopodRestarts", kServerDied},
      {"TopodNotServing", kServerWaits},
      {"TopodNoMetrics", kCellSilent},
      {"TopodSlowWrites", kRequestsSlowMean},
      {"TopodStarved", kServerPausedOften},
      {"TopodRepeatedStalls", kServerPaused},
      {"TopodSessionLeak", kClientSessions},
      {"TopodWriteLoop", kClientRequestsBytes},
      {"TopodRetryLoop", kClientRequestsFailing},
      {"TopodBackupFailed", kBackupOldFailed},
      {"TopodNoLeader", kQuorumLost},
      {"TopodWriteOutage", kQuorumLost},
      {"TopodQuorumAtRisk", kQuorumThin},
      {"TopodSlowDisk", kDiskSlow},
      {"TopodNoDiskSpace", kDiskFull},
      {"TopodFollowerLags", kServerLags},
      {"TopodPeerUnlinked", kLinkLost},
      {"TopodLeaderChanges", kLeaderChanged},
      {"TopodDiverged", kDiverged},
      {"TopodCheckpointOld", kDiskSlowCheckpoint},
      {"TopodStoreNearlyFull", kDiskLowMap},
      {"TopodFilesRunOut", kFilesShort},
      {"TopodCertificateEnds", kCertificateEnds},
      {"TopodRevocationListEnds", kRevocationsEnd},
      {"TopodSessionsLost", kSessionsLeft},
      {"TopodMemoryFull", kMemoryFull},
      {"TopodMemoryHigh", kMemoryHigh},
      {"TopodLockWait", kLockWait},
      {"TopodLockTimeouts", kLockWait},
      {"TopodLockAbandoned", kLockAbandoned},
      {"TopodDiskLow", kDiskLow},
      {"TopodInodesLow", kDiskLowInodes},
      {"TopodDataDirectoryLost", kDataRemoved},
      {"TopodBackupOld", kBackupOld},
      {"TopodHistoryInterrupted", kHistoryFailed},
      {"TopodRestartWouldFail", kStartAtRisk},
      {"TopodFileDiffers", std::nullopt},
      {"TopodDuplicateServer", kServerCloned},
      {"TopodClientCertificateExpires", kCertificateEnds},
      {"TopodCaExpires", kCertificateEndsCa},
      {"TopodClientsRefused", kRequestsLimitedOwn},
      {"TopodClientLosesSessions", kSessionsLost},
      {"TopodLargeReplies", kRepliesLarge},
      {"TopodHandshakesRefused", kConnectionsRefusedTls},
      {"TopodRequestsDenied", kRequestsDenied},
      {"TopodRequestsTooLarge", kRequestsTooLarge},
      {"TopodForeignServer", kEnsembleDiffers},
      {"TopodRevocationMissing", kRevocationsDiffer},
      {"TopodProxyDown", kProxyDown},
      {"TopodProxyNoMember", kProxyUnserved},
      {"TopodProxyCellNotServed", kProxyUnserved},
      {"TopodProxySessionsDisconnected", std::nullopt},
      {"TopodProxyStalls", kRequestsSlowProxy},
      {"TopodProxyRefusesClients", std::nullopt},
      {"TopodProxyRestartWouldFail", kStartAtRiskProxy},
      {"TopodProxyCertificateExpires", kCertificateEndsProxy}};
  EXPECT_TRUE(kCauses.contains(alert)) << alert;
  return kCauses.at(alert);
}

TEST(CauseTable, TheAlertsHaveTheThresholdsOfDoctor) {
  std::map<std::string, std::string> rules;
  std::string* rule = &rules[""];
  for (const std::string& line : lines_in_conf("prometheus/topod_alerts.yml")) {
    if (trimmed(line).starts_with("- alert: ")) rule = &rules[split<std::string>(line, ' ').back()];
    *rule += line + " ";
  }
  const auto expect = [&]<class... Values>(const char* alert, fmt::format_string<Values...> text,
                                           Values&&... values) {
    EXPECT_THAT(rules.at(alert),
                testing::HasSubstr(fmt::format(text, std::forward<Values>(values)...)));
  };
  const auto share = [](int64_t percent) { return static_cast<double>(percent) / 100; };
  const int64_t minutes = kFailureWindowMs / 60'000;
  expect("TopodSlowWrites", ") > {} ", kSlowWriteMs / 1'000);
  expect("TopodSlowDisk", ") > {} ", kSlowFsyncMs / 1'000);
  expect("TopodStarved", ") > {} ", share(kStarvedPercent));
  expect("TopodRepeatedStalls", " offset {}m)", kPauseWindowMs / 60'000);
  expect("TopodRepeatedStalls", ") >= {} ", +kRepeatedPauses);
  expect("TopodRepeatedStalls", ") > {} ", share(kStarvedPercent));
  expect("TopodSessionLeak", ") >= {} ", +kManySessions);
  expect("TopodSessionLeak", "> {} * max_over_time", 1 + kLeakShare);
  expect("TopodWriteLoop", ") > {} * 2^20", kWrittenBytesPerSecond / (1 << 20));
  expect("TopodRetryLoop", ") > {} ", +kFailedWritesPerSecond);
  for (const char* alert : {"TopodWriteLoop", "TopodRetryLoop"}) {
    // The rate of a minute is reported during the next one.
    expect(alert, "for: {}s ", 60 + kLongWritingMs / 1'000);
  }
  expect("TopodFollowerLags", "lag_seconds > {} ", limits::kMemberLagMs / 1'000);
  expect("TopodDiskLow", "size_bytes < {} ", share(kLowDiskPercent));
  expect("TopodDiskLow", "free_bytes < {} * 2^30", kPlentyOfDiskBytes >> 30);
  expect("TopodDiskLow", "free_bytes < {} * 2^30", kLowDiskBytes >> 30);
  expect("TopodQuorumAtRisk", "free_bytes < {} * 2^20", kFreeProblemBytes >> 20);
  expect("TopodInodesLow", "inodes < {} ", +kLowInodes);
  expect("TopodMemoryHigh", ") > {} ", share(kHighMemoryPercent));
  expect("TopodFilesRunOut", " > {} ", share(kHighOpenFilesPercent));
  expect("TopodStoreNearlyFull", " > {} ", share(kFullStorePercent));
  expect("TopodCheckpointOld", " > {} ", kOldCheckpointMs / 1'000);
  expect("TopodBackupOld", " > {} * 86400", +kOldBackupDays);
  for (const char* alert :
       {"TopodCertificateEnds", "TopodClientCertificateExpires", "TopodProxyCertificateExpires"}) {
    expect(alert, "< {} * 86400", +kCertificateWarningDays);
  }
  expect("TopodCaExpires", "< {} * 86400", +kCaWarningDays);
  expect("TopodLockWait", ") > {} ", kLongLockWaitMs / 1'000);
  expect("TopodSessionsLost", "[{}m])) >= {} ", kExpiryWindowMs / 60'000, +kManyExpiries);
  for (const char* alert : {"TopodHandshakesRefused", "TopodRequestsDenied"}) {
    expect(alert, "[{}m])) >= {} ", +minutes, +kManyRefusals);
  }
  expect("TopodClientsRefused", "session_unknown\"}}) >= {} ", +kManyRefusals);
  expect("TopodClientLosesSessions", "\"other\"}}) >= {} ", +kRepeatedLosses);
  for (const char* alert : {"TopodClientsRefused", "TopodClientLosesSessions"}) {
    expect(alert, "[{}m:{}s]", +minutes, kRepeatsSpreadMs / 1'000);
  }
}

TEST(CauseTable, AnAlertInhibitsWhatItsCauseExplainsButATicketInhibitsNoPage) {
  const auto last_word = [](const std::string& line) {
    return split<std::string>(split<std::string>(line, ' ').back(), '\'').front();
  };
  std::vector<std::pair<std::string, bool>> alerts;
  for (const std::string& line : lines_in_conf("prometheus/topod_alerts.yml")) {
    if (trimmed(line).starts_with("- alert: ")) alerts.emplace_back(last_word(line), false);
    if (line.ends_with("{severity: page}")) alerts.back().second = true;
  }
  std::set<std::pair<std::string, std::string>> wanted;
  for (const auto& [source, source_pages] : alerts) {
    for (const auto& [target, target_pages] : alerts) {
      const auto cause = cause_of_alert(source);
      const auto effect = cause_of_alert(target);
      if (source == target || !cause || !effect || (target_pages && !source_pages)) continue;
      if (row_of(*cause).explains.contains(*effect)) wanted.emplace(source, target);
    }
  }
  std::set<std::pair<std::string, std::string>> inhibited;
  std::vector<std::string> sources;
  for (const std::string& line : lines_in_conf("prometheus/topod_inhibit_rules.yml")) {
    if (trimmed(line).starts_with("- source_matchers"))
      sources = split<std::string>(last_word(line), '|');
    if (!trimmed(line).starts_with("target_matchers")) continue;
    for (const std::string& target : split<std::string>(last_word(line), '|')) {
      for (const std::string& source : sources) inhibited.emplace(source, target);
    }
  }
  EXPECT_FALSE(wanted.empty());
  EXPECT_THAT(inhibited, testing::ContainerEq(wanted));
}

}  // namespace
}  // namespace topod::ctl::doctor
