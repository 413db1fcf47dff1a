#include "tools/ctl/members_compared.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/text.h"

namespace topod::ctl {

namespace {

using Severity = Finding::Severity;

constexpr double kClockWarningMs = 500;
constexpr double kClockProblemMs = 10'000;
constexpr int64_t kSessionTimeoutOfVitessMs = 30'000;

// Client addresses are each member's own business.
bool has_same_members(const std::vector<ConfiguredMember>& a,
                      const std::vector<ConfiguredMember>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const ConfiguredMember& x, const ConfiguredMember& y) {
                      return x.id == y.id && x.peer_address == y.peer_address &&
                             x.is_observer == y.is_observer && x.weight == y.weight &&
                             x.group == y.group && x.cell == y.cell;
                    });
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
    for (const std::string& id : split(ids, ',')) {
      commands += " " + id + (command == std::string_view("move") ? "=WHAT_ITS_LINE_SAYS" : "");
    }
  }
  return commands.empty() ? "" : "if the file is right: " + commands;
}

// What follows in that line of its word srvr.
std::optional<std::string> said(const MemberReport& report, std::string_view beginning) {
  for (const std::string& line : report.peers) {
    if (line.starts_with(beginning)) return line.substr(beginning.size());
  }
  return std::nullopt;
}

class DataComparison : Findings {
 public:
  std::vector<Finding> run(const std::vector<MemberReport>& reports) {
    std::multimap<int64_t, const MemberReport*, std::greater<>> by_znodes;
    for (const MemberReport& report : reports) {
      if (said(report, "Given up")) {
        add(Severity::kProblem, report,
            "topoctl member recover has let another ensemble go on in the place of its own",
            "stop it; with an empty data directory it can join that one");
      }
      if (const auto own = said(report, "Own data: ")) {
        by_znodes.emplace(parse_number(own->substr(0, own->find(' '))).value_or(0), &report);
      }
    }
    for (const auto& [znodes, report] : by_znodes) {
      const auto& [most, kept] = *by_znodes.begin();
      if (report == kept) {
        add(Severity::kProblem, *report,
            fmt::format("it has {} znodes from when it was alone, and waits until the other "
                        "voters of its file have answered, none with data of its own",
                        znodes),
            "start them with empty data directories; doctor compares all that --servers names");
        continue;
      }
      add(Severity::kProblem, *report,
          fmt::format("it has data of its own, {} znodes, and {} has {}", znodes, name_of(*kept),
                      most),
          "unless these are the ones to keep: stop it, empty its data directory but for myid, and "
          "start it");
    }
    return std::move(findings_);
  }
};

class Comparison : Findings {
 public:
  Comparison(const std::vector<MemberReport>& reports,
             const std::vector<ConfiguredMember>& configured)
      : reports_(reports), configured_(configured) {}

  std::vector<Finding> run() {
    judge_configurations();
    judge_changes();
    judge_files();
    judge_versions();
    judge_clocks();
    judge_session_timeouts();
    return std::move(findings_);
  }

 private:
  void judge_configurations() {
    for (const MemberReport& report : reports_) {
      // What was agreed on reaches all of them, if not in the same moment.
      if (!report.answers() || report.has_agreed()) continue;
      if (has_same_members(report.configured, configured_)) continue;
      add(Severity::kProblem, report,
          "its configuration has other members, addresses, weights, groups or cells than " +
              std::string("that of the first one that answers"),
          "give all members the same server.N, weight.N, group.N and cell.N, then restart them "
          "one after the other");
    }
  }

  void judge_changes() {
    if (std::any_of(reports_.begin(), reports_.end(), changes_members)) {
      add(Severity::kWarning, kEnsemble, "a change of its members is under way",
          "look again; if it stays, start the old and the new members: it takes a majority of "
          "both");
    }
    for (const MemberReport& report : reports_) {
      for (const ConfiguredMember& guest : report.guests) {
        const std::string id = std::to_string(guest.id);
        add(Severity::kWarning, "server " + id, "it is served as a guest, and is no member",
            "topoctl member add " + id + " lets it vote; or stop it", guest.id);
      }
    }
  }

  void judge_files() {
    std::string without_key;
    for (const MemberReport& report : reports_) {
      if (const std::string voters = told(report, "votersInData"); !voters.empty()) {
        add(Severity::kWarning, report,
            "its file names other voters, weights or groups than its data, which count: servers " +
                voters,
            "members change from featureLevelMax=2 on: write it into every file, keep the lines "
            "of these servers, and restart one after the other. Or undo the edit");
      }
      if (const std::string ids = told(report, "differsInFile"); !ids.empty()) {
        add(Severity::kGood, report,
            "the ensemble knows its members better than this server's file, which differs in "
            "server " +
                ids,
            how_to_follow_file(report));
      }
      const std::string begins_empty = told(report, "beginsEmpty");
      if (begins_empty == "true") {
        add(Severity::kWarning, report, "it would begin empty if it lost its disk",
            "write beginsEmpty=false into its configuration file");
      } else if (begins_empty.empty() && report.id && report.has_agreed() &&
                 report.version.find("topod") != std::string::npos) {
        without_key += (without_key.empty() ? "" : ", ") + std::to_string(*report.id);
      }
    }
    if (without_key.empty() || configured_.size() < 2) return;
    add(Severity::kGood, kEnsemble, "it begins empty only if most of its voters lose their disks",
        "beginsEmpty=false in the files of servers " + without_key + " rules out even that");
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
      return add(Severity::kGood, "versions", "all run " + versions.begin()->first);
    }
    std::string list;
    for (const auto& [version, who] : versions) {
      list += (list.empty() ? "" : "; ") + version + " on " + who;
    }
    add(Severity::kWarning, "versions", "members run different ones: " + list,
        "finish the upgrade");
  }

  void judge_session_timeouts() {
    std::optional<int64_t> least_ms;
    for (const MemberReport& report : reports_) {
      const auto found = report.conf.find("maxSessionTimeout");
      const auto most_ms = found == report.conf.end() ? std::nullopt : parse_number(found->second);
      if (most_ms) least_ms = std::min(least_ms.value_or(*most_ms), *most_ms);
    }
    if (!least_ms || *least_ms >= kSessionTimeoutOfVitessMs) return;
    add(Severity::kWarning, kEnsemble,
        fmt::format("it grants sessions of {} ms at most; Vitess asks for {}", *least_ms,
                    kSessionTimeoutOfVitessMs),
        "raise maxSessionTimeout or tickTime");
  }

  // By how much the clock in the middle is ahead of ours, which has a say where they would be even.
  static double usual_ahead_ms(std::vector<double> ahead) {
    if (ahead.size() % 2 == 0) ahead.push_back(0);
    const auto middle = ahead.begin() + static_cast<ptrdiff_t>(ahead.size() / 2);
    std::nth_element(ahead.begin(), middle, ahead.end());
    return *middle;
  }

  // Whose clocks are not as the usual one.
  [[nodiscard]] std::string who_deviates(double usual_ms, double error_ms) const {
    std::string who;
    for (const MemberReport& report : reports_) {
      const double off_ms = report.clock_ahead_ms.value_or(usual_ms) - usual_ms;
      if (std::abs(off_ms) - 2 * error_ms <= kClockWarningMs) continue;
      who += fmt::format(", {} is {:.1f} s {}", name_of(report), std::abs(off_ms) / 1000,
                         off_ms > 0 ? "ahead" : "behind");
    }
    return who;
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
    const double apart = *most - *least - 2 * error;
    if (apart > kClockWarningMs) {
      return add(apart > kClockProblemMs ? Severity::kProblem : Severity::kWarning, "clocks",
                 fmt::format("those of the members are {:.1f} s apart{}: times in locks, records "
                             "and logs mislead",
                             (*most - *least) / 1000, who_deviates(usual_ahead_ms(ahead), error)),
                 "run NTP or chrony on all of them");
    }
    const double ours = std::max(std::abs(*most), std::abs(*least)) - error;
    if (ours > kClockWarningMs) {
      return add(Severity::kWarning, "clocks",
                 fmt::format("the members agree, but this machine's is {:.1f} s away", ours / 1000),
                 "run NTP or chrony here");
    }
    add(Severity::kGood, "clocks", "those of the members agree");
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
