#include "tools/ctl/doctor/members_compared.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/base/address.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/causes.h"

namespace topod::ctl {

namespace {

constexpr double kClockWarningMs = 500;
constexpr double kClockProblemMs = 10'000;
constexpr int64_t kSessionTimeoutOfVitessMs = 30'000;
constexpr int64_t kQuotaWarningPercent = 90;
// Backups that follow each other sooner are no schedule.
constexpr int64_t kBackupsApartMinS = 600;
// A history that begins this soon after the start of its server has had no gap since.
constexpr int64_t kHistoryBeginsWithinMs = 60'000;
// The largest integer up to which a double holds every value.
constexpr int64_t kExactDoubleMax = int64_t{1} << 53;

// A member's own entry may have a wildcard in place of the host that the others know.
bool is_same_peer(const std::string& one, const std::string& other) {
  const auto is_wildcard = [](std::string_view text) {
    return is_any_address(take_host(text).value_or(""));
  };
  const auto port_of = [](const std::string& text) { return text.substr(text.rfind(':') + 1); };
  return one == other ||
         ((is_wildcard(one) || is_wildcard(other)) && port_of(one) == port_of(other));
}

// Client addresses are each member's own business.
bool has_same_members(const std::vector<ConfiguredMember>& a,
                      const std::vector<ConfiguredMember>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const ConfiguredMember& x, const ConfiguredMember& y) {
                      return x.id == y.id && is_same_peer(x.peer_address, y.peer_address) &&
                             x.is_observer == y.is_observer && x.weight == y.weight &&
                             x.group == y.group && x.cell == y.cell;
                    });
}

bool is_topod(const MemberReport& report) {
  return report.version.find("topod") != std::string::npos;
}

// Empty: its word conf has no such line.
std::string told(const MemberReport& report, const std::string& key) {
  const auto found = report.conf.find(key);
  return found == report.conf.end() ? "" : found->second;
}

// A file only adds members by itself. What else it says may as well be out of date.
std::string how_to_follow_file(const MemberReport& report) {
  static constexpr std::pair<const char*, const char*> kCommands[] = {{"addedInFile", "add"},
                                                                      {"votersInFile", "promote"},
                                                                      {"observersInFile", "demote"},
                                                                      {"missingInFile", "remove"},
                                                                      {"movedInFile", "move"}};
  std::string commands;
  for (const auto& [key, command] : kCommands) {
    const std::string ids = told(report, key);
    if (ids.empty()) continue;
    commands += fmt::format("{}topoctl member {}", commands.empty() ? "" : "; ", command);
    for (const std::string& id : split<std::string>(ids, ',')) {
      commands +=
          " " + shell_word(id) + (command == std::string_view("move") ? "=VALUE_IN_THE_FILE" : "");
    }
  }
  return commands.empty() ? "" : "if the file is right: " + commands;
}

class DataComparison : doctor::Findings {
 public:
  std::vector<Finding> run(const std::vector<MemberReport>& reports) {
    std::multimap<int64_t, const MemberReport*, std::greater<>> by_znodes;
    for (const MemberReport& report : reports) {
      if (report.is_given_up) add(Cause::kServerGivenUp, report);
      if (report.own_znodes) by_znodes.emplace(*report.own_znodes, &report);
    }
    for (const auto& [znodes, report] : by_znodes) {
      const auto& [most, kept] = *by_znodes.begin();
      if (report == kept) {
        add(Cause::kDataOwnAwaits, *report, {{"znodes", znodes}});
        continue;
      }
      add(Cause::kDataOwn, *report,
          {{"znodes", znodes}, {"other", name_of(*kept)}, {"most", most}});
    }
    return std::move(findings_);
  }
};

class Comparison : doctor::Findings {
 public:
  Comparison(const std::vector<MemberReport>& reports,
             const std::vector<ConfiguredMember>& configured)
      : reports_(reports), configured_(configured) {}

  std::vector<Finding> run() {
    judge_states();
    judge_configurations();
    judge_changes();
    judge_files();
    judge_versions();
    judge_settings();
    judge_clocks();
    judge_session_timeouts();
    judge_quotas();
    judge_backups();
    judge_missing_backups();
    judge_history();
    judge_zxids();
    return std::move(findings_);
  }

 private:
  void judge_states() {
    std::map<int64_t, std::map<int64_t, std::string>> names;  // by zxid and digest
    for (const MemberReport& report : reports_) {
      const auto zxid = report.number("state_zxid");
      const auto digest = report.number("state_digest");
      if (!zxid || !digest) continue;
      std::string& group = names[*zxid][*digest];
      group += (group.empty() ? "" : " and ") + name_of(report);
    }
    for (const auto& [zxid, groups] : names) {
      if (groups.size() < 2) continue;
      std::string list;
      for (const auto& [digest, group] : groups) list += (list.empty() ? "" : " against ") + group;
      add(Cause::kDivergedNow, kEnsemble, {{"zxid", fmt::format("{:#x}", zxid)}, {"groups", list}});
    }
  }

  void judge_configurations() {
    for (const MemberReport& report : reports_) {
      // What was agreed on reaches all of them, if not in the same moment.
      if (!report.answers() || report.has_agreed() || report.conf.empty()) continue;
      if (has_same_members(report.configured, configured_)) continue;
      add(Cause::kFileOtherMembers, report);
    }
  }

  void judge_changes() {
    if (std::any_of(reports_.begin(), reports_.end(), changes_members)) {
      add(Cause::kMembersChanging, kEnsemble);
    }
    for (const MemberReport& report : reports_) {
      for (const ConfiguredMember& guest : report.guests) {
        add(Cause::kServerGuest, "server " + std::to_string(guest.id), {{"guest", guest.id}})
            .servers = {guest.id};
      }
    }
  }

  void judge_files() {
    std::string without_key;
    for (const MemberReport& report : reports_) {
      if (const std::string voters = told(report, "votersInData"); !voters.empty()) {
        add(Cause::kFileOtherVoters, report, {{"voters", voters}});
      }
      if (const std::string ids = told(report, "differsInFile"); !ids.empty()) {
        add(Cause::kGoodMembers, report,
            {{"differs", ids}, {"remedy", how_to_follow_file(report)}});
      }
      const std::string begins_empty = told(report, "beginsEmpty");
      if (begins_empty == "true") {
        add(Cause::kFileBeginsEmpty, report);
      } else if (begins_empty.empty() && report.id && report.has_agreed() && is_topod(report)) {
        without_key += (without_key.empty() ? "" : ", ") + std::to_string(*report.id);
      }
    }
    if (without_key.empty() || configured_.size() < 2) return;
    add(Cause::kGoodBeginning, kEnsemble, {{"without", without_key}});
  }

  void judge_versions() {
    std::map<std::string, std::string> versions;
    for (const MemberReport& report : reports_) {
      if (report.version.empty()) continue;
      std::string& who = versions[report.version];
      who += (who.empty() ? "" : ", ") + report.address;
    }
    if (versions.empty()) return;
    if (versions.size() == 1) {
      add(Cause::kGoodVersions, "versions", {{"version", versions.begin()->first}});
      return;
    }
    std::string list;
    for (const auto& [version, who] : versions) {
      list += (list.empty() ? "" : "; ") + version + " on " + who;
    }
    add(Cause::kVersionsDiffer, "versions", {{"versions", list}});
  }

  // A server lists the settings that should be equal, unless they have their default. Older servers
  // list none, and are recognized by their missing ensemble id.
  void judge_settings() {
    constexpr std::string_view kPrefix = "setting.";
    std::vector<const MemberReport*> members;
    std::set<std::string> keys;
    for (const MemberReport& report : reports_) {
      if (!report.id || report.conf.empty() || report.text("ensemble_id").empty()) continue;
      if (!members.empty() && report.text("ensemble_id") != members.front()->text("ensemble_id"))
        continue;
      members.push_back(&report);
      for (const auto& [key, value] : report.conf) {
        if (key.starts_with(kPrefix)) keys.insert(key);
      }
    }
    for (const std::string& key : keys) {
      std::map<std::string, std::vector<int64_t>> by_value;
      for (const MemberReport* member : members) {
        by_value[member->conf.contains(key) ? told(*member, key) : "the default"].push_back(
            member->id.value_or(0));
      }
      if (by_value.size() < 2) continue;
      std::vector<std::string> values;
      values.reserve(by_value.size());
      for (const auto& [value, ids] : by_value) {
        values.push_back(fmt::format("{} on server {}", value, fmt::join(ids, ", ")));
      }
      const auto rarest =
          std::ranges::min_element(by_value, {}, [](const auto& one) { return one.second.size(); });
      add(Cause::kSettingsDiffer, kEnsemble,
          {{"setting", key.substr(kPrefix.size())},
           {"values", fmt::to_string(fmt::join(values, "; "))}})
          .servers = rarest->second;
    }
  }

  void judge_session_timeouts() {
    std::optional<int64_t> least_ms;
    for (const MemberReport& report : reports_) {
      const auto found = report.conf.find("maxSessionTimeout");
      const auto most_ms = found == report.conf.end() ? std::nullopt : parse_number(found->second);
      if (most_ms) least_ms = std::min(least_ms.value_or(*most_ms), *most_ms);
    }
    if (!least_ms || *least_ms >= kSessionTimeoutOfVitessMs) return;
    add(Cause::kSessionsShort, kEnsemble,
        {{"granted", *least_ms}, {"asked", kSessionTimeoutOfVitessMs}});
  }

  // Returns the highest value that a member reports for each top-level path, from its mntr lines
  // with this suffix.
  [[nodiscard]] std::map<std::string, int64_t> by_namespace(std::string_view suffix) const {
    std::map<std::string, int64_t> values;
    for (const MemberReport& report : reports_) {
      for (const auto& [key, text] : report.mntr) {
        if (!key.ends_with(suffix)) continue;
        int64_t& value = values["/" + key.substr(0, key.size() - suffix.size())];
        value = std::max(value, parse_number(text).value_or(0));
      }
    }
    return values;
  }

  void judge_quotas() {
    auto percents = by_namespace("_quota_fullest_percent");
    for (const auto& [path, is_unenforced] : by_namespace("_quota_unenforced")) {
      const int64_t percent = percents[path];
      add(percent > 100 ? Cause::kQuotaUnenforced : Cause::kQuotaUnenforcedWithin, path,
          {{"percent", percent}, {"path", path}});
    }
    for (const auto& [path, percent] : percents) {
      if (percent < kQuotaWarningPercent) continue;
      add(Cause::kQuotaNear, path, {{"percent", percent}, {"path", path}});
    }
    for (const auto& [path, bytes] : by_namespace("_share_exceeded_bytes")) {
      add(Cause::kPrefixShare, path, {{"heldBytes", bytes}, {"path", path}});
    }
    for (const auto& [path, bytes] : by_namespace("_watches_exceeded_bytes")) {
      add(Cause::kPrefixShareOfWatches, path, {{"heldBytes", bytes}, {"path", path}});
    }
  }

  // Three at even distances are a schedule; one before an upgrade is not. One member is enough.
  void judge_backups() {
    std::optional<Finding> overdue;
    for (const MemberReport& report : reports_) {
      std::vector<int64_t> ages_s;
      const int64_t now_s = report.number("wall_clock").value_or(0) / 1'000;
      for (const std::string& time : split<std::string>(told(report, "backups"), ',')) {
        if (const auto time_s = parse_number(time); time_s > 0) ages_s.push_back(now_s - *time_s);
      }
      if (ages_s.size() < 3 || ages_s[0] < 0) continue;
      const int64_t every_s = ages_s[1] - ages_s[0];
      if (every_s < kBackupsApartMinS || ages_s[2] < ages_s[1] ||
          4 * std::abs(ages_s[2] - ages_s[1] - every_s) > every_s) {
        continue;
      }
      if (ages_s[0] <= 2 * every_s) return;
      overdue = doctor::finding_of(Cause::kBackupOld, name_of(report),
                                   {{"ageMs", ages_s[0] * 1'000}, {"everyMs", every_s * 1'000}});
      if (report.id) overdue->servers = {*report.id};
    }
    if (overdue) findings_.push_back(std::move(*overdue));
  }

  // A member that does not answer may be the one that takes the backups.
  void judge_missing_backups() {
    bool has_none = true;
    for (const MemberReport& report : reports_) {
      const std::string why = told(report, "backupError");
      if (!why.empty()) add(Cause::kBackupOldFailed, report, {{"why", why}});
      if (told(report, "backups") == "unreadable") {
        add(Cause::kServerUnaskedCheck, report,
            {{"check", "the backups"}, {"why", "the server cannot read its file backup-times"}});
      }
      has_none &= why.empty() && is_topod(report) && !report.conf.empty() &&
                  !report.conf.contains("backups");
    }
    if (has_none) add(Cause::kBackupNone, kEnsemble);
  }

  // Each member keeps its own history, so one member with a long one is enough.
  void judge_history() {
    const MemberReport* longest = nullptr;
    int64_t longest_ms = 0;
    for (const MemberReport& report : reports_) {
      const int64_t retention_ms = report.number("history_retain_ms").value_or(0);
      if (retention_ms <= 0) continue;
      const int64_t begin_ms = report.number("history_begin_ms").value_or(0);
      if (report.number("history_lacks_space") > 0) {
        add(Cause::kHistoryShortSpace, report);
        continue;
      }
      if (begin_ms <= 0 && report.number("history_failures") > 0) {
        add(Cause::kHistoryFailed, report);
      }
      if (begin_ms <= 0) continue;
      const int64_t window_ms =
          std::max<int64_t>(report.number("wall_clock").value_or(0) - begin_ms, 1'000);
      const int64_t due_ms = std::min(retention_ms, report.number("uptime").value_or(0));
      if (window_ms < due_ms - kHistoryBeginsWithinMs) {
        add(Cause::kHistoryShort, report, {{"windowMs", window_ms}, {"retentionMs", retention_ms}});
      }
      if (window_ms <= longest_ms) continue;
      longest = &report;
      longest_ms = window_ms;
    }
    if (longest == nullptr) return;
    add(Cause::kGoodHistory, "history", {{"windowMs", longest_ms}, {"member", name_of(*longest)}});
  }

  void judge_zxids() {
    const auto is_large = [](const MemberReport& report) {
      return is_topod(report) && report.zxid > Zxid(kExactDoubleMax);
    };
    if (std::ranges::any_of(reports_, is_large)) add(Cause::kZxidLarge, kEnsemble);
  }

  // By how much the clock in the middle is ahead of ours, which has a say where they would be even.
  static double usual_ahead_ms(std::vector<double> ahead) {
    if (ahead.size() % 2 == 0) ahead.push_back(0);
    const auto middle = ahead.begin() + static_cast<ptrdiff_t>(ahead.size() / 2);
    std::nth_element(ahead.begin(), middle, ahead.end());
    return *middle;
  }

  // With whose clocks are not as the usual one.
  void add_apart(double apart_ms, double usual_ms, double error_ms) {
    std::string who;
    std::vector<int64_t> servers;
    for (const MemberReport& report : reports_) {
      const double off_ms = report.clock_ahead_ms.value_or(usual_ms) - usual_ms;
      if (std::abs(off_ms) - 2 * error_ms <= kClockWarningMs) continue;
      who += fmt::format(", {} is {:.1f} s {}", name_of(report), std::abs(off_ms) / 1000,
                         off_ms > 0 ? "ahead" : "behind");
      if (report.id) servers.push_back(*report.id);
    }
    add(apart_ms - 2 * error_ms > kClockProblemMs ? Cause::kClocksApartFar : Cause::kClocksApart,
        "clocks", {{"apartMs", std::llround(apart_ms)}, {"who", who}})
        .servers = servers;
  }

  void judge_clocks() {
    std::vector<double> ahead;
    double error = 0;
    for (const MemberReport& report : reports_) {
      if (!report.clock_ahead_ms) continue;
      ahead.push_back(*report.clock_ahead_ms);
      error = std::max(error, report.clock_error_ms);
    }
    if (ahead.empty()) return;
    const auto [least, most] = std::minmax_element(ahead.begin(), ahead.end());
    const double ours = std::max(std::abs(*most), std::abs(*least)) - error;
    if (*most - *least - 2 * error > kClockWarningMs) {
      add_apart(*most - *least, usual_ahead_ms(ahead), error);
    } else if (ours > kClockWarningMs) {
      add(Cause::kClocksHere, "clocks", {{"apartMs", std::llround(ours)}});
    } else {
      add(Cause::kGoodClocks, "clocks");
    }
  }

  const std::vector<MemberReport>& reports_;
  const std::vector<ConfiguredMember>& configured_;
};

}  // namespace

std::vector<Finding> compare_members(const std::vector<MemberReport>& reports,
                                     const std::vector<ConfiguredMember>& configured) {
  return Comparison(reports, configured).run();
}

std::vector<Finding> compare_data(const std::vector<MemberReport>& reports) {
  return DataComparison().run(reports);
}

}  // namespace topod::ctl
