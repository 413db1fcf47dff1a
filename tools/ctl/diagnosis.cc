#include "tools/ctl/diagnosis.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include "server/tls/expiry.h"
#include "tools/ctl/losses.h"
#include "tools/ctl/members_compared.h"
#include "tools/ctl/text.h"

namespace topod::ctl {

namespace {

using Severity = Finding::Severity;

constexpr int64_t kFreeProblemBytes = int64_t{256} * 1024 * 1024;
constexpr int64_t kFreeWarningBytes = int64_t{2} * 1024 * 1024 * 1024;
constexpr double kFreeWarningShare = 0.1;
constexpr double kAgreementWarningMs = 100;
constexpr double kFlushWarningMs = 50;
constexpr int64_t kLagWarning = 10'000;
constexpr int64_t kDayS = 24 * 3'600;
constexpr int64_t kCertificateWarningDays = 30;

constexpr const char* kRestoreAll =
    "restore the ensemble: stop it, `topoctl backup` on every member that has its data, "
    "`topoctl restore` of the backup with the greatest zxid on each voter (see its --help)";

constexpr const char* kStartAnother =
    "start another; if a majority is gone for good, let one of the others go on alone: see "
    "`topoctl member recover --help`";

class Diagnosis : Findings {
 public:
  Diagnosis(const std::vector<MemberReport>& reports, bool is_global)
      : reports_(reports), is_global_(is_global) {
    for (const MemberReport& report : reports_) {
      if (report.answers() && configured_.empty()) configured_ = report.configured;
    }
  }

  std::vector<Finding> run() {
    judge_presence();
    const std::vector<Finding> of_data = compare_data(reports_);
    findings_.insert(findings_.end(), of_data.begin(), of_data.end());
    if (!any([](const auto& report) { return report.answers(); })) {
      if (of_data.empty()) judge_standstill();
      return std::move(findings_);
    }
    judge_leader();
    judge_quorum();
    judge_cells();
    for (Finding& finding : compare_members(reports_, configured_)) {
      findings_.push_back(std::move(finding));
    }
    for (const MemberReport& report : reports_) {
      if (report.answers()) judge_member(report);
    }
    say_what_is_well();
    return std::move(findings_);
  }

 private:
  [[nodiscard]] bool is_alone() const { return configured_.size() < 2; }
  [[nodiscard]] bool any(const std::function<bool(const MemberReport&)>& holds) const {
    return std::any_of(reports_.begin(), reports_.end(), holds);
  }
  [[nodiscard]] bool answers(uint32_t id) const {
    return any([id](const auto& report) { return report.id == id && report.answers(); });
  }
  [[nodiscard]] bool knows_all() const {
    return !any([](const auto& report) { return report.is_unknown(); });
  }
  // As far as anybody can tell. Who could not be asked is not held against the ensemble.
  [[nodiscard]] std::set<uint32_t> who_is_up() const {
    std::set<uint32_t> up;
    for (const MemberReport& report : reports_) {
      if (report.id && (report.answers() || report.is_unknown())) up.insert(*report.id);
    }
    return up;
  }
  [[nodiscard]] bool is_up(uint32_t id) const { return who_is_up().contains(id); }

  // ---- the ensemble ------------------------------------------------------------------------

  void judge_presence() {
    for (const MemberReport& report : reports_) {
      if (report.answers()) continue;
      if (report.is_unknown()) {
        const bool is_linked = report.link == MemberReport::Link::kUp;
        add(Severity::kWarning, report,
            "it could not be asked, so how it is is not known: " + report.unreachable,
            report.is_refused ? "mend the certificate, and ask again"
            : is_linked
                ? "others are linked with it: run topoctl where it can be reached, or correct "
                  "its address with `topoctl member move`"
                : "name it with --servers, or run topoctl where it can be reached");
        continue;
      }
      add(Severity::kProblem, report, "it does not serve: " + report.unreachable,
          report.runs ? "" : "look whether it runs, at its log, and at the network between");
    }
  }

  // Members wait for a leader. They do not tell their configuration, but whom they look for.
  void judge_standstill() {
    size_t members = reports_.size();
    size_t running = 0;
    size_t blank = 0;
    size_t with_data = 0;
    bool voters_differ = false;
    for (const MemberReport& report : reports_) {
      if (!report.is_waiting) continue;
      ++running;
      if (report.zxid) ++(report.zxid->value() == 0 ? blank : with_data);
      size_t peers = 0;
      for (const std::string& line : report.peers) {
        peers += line.starts_with("Peer ") ? 1U : 0U;
        voters_differ = voters_differ || line.starts_with("Not voting");
      }
      members = std::max(members, peers + 1);
    }
    if (running == 0) return;
    const auto problem = [this](const std::string& what, const std::string& advice) {
      add(Severity::kProblem, kEnsemble, what, advice);
    };
    if (voters_differ) {
      return problem("its configured voters are not those that it was founded with",
                     std::string("configure those again; then `topoctl member` changes them. "
                                 "Where it cannot, ") +
                         kRestoreAll);
    }
    // A server that refuses another one runs, and has its data.
    if (any_refusal()) {
      for (const MemberReport& report : reports_) judge_links(report);
      return problem("it has no leader, and members refuse each other",
                     "mend what is said of their links; their data are as they were");
    }
    const std::string who_runs = fmt::format("{} of {} members run", running, members);
    if (2 * running <= members) {
      return problem("the ensemble has no quorum: " + who_runs, kStartAnother);
    }
    if (with_data > 0 && 2 * (members - blank) <= members) {
      return problem(fmt::format("a majority has lost its data: {}, {} with data and {} blank",
                                 who_runs, with_data, blank),
                     std::string("if the data of the others are gone for good, ") + kRestoreAll);
    }
    for (const MemberReport& report : reports_) judge_links(report);
    problem("it has no leader, though " + who_runs,
            std::string("an election takes a second, the first start needs all voters. If it "
                        "lasts, look at their logs and at the network between their peer ports; "
                        "if a majority has lost its data directories, ") +
                kRestoreAll);
  }

  void judge_leader() {
    size_t leaders = 0;
    for (const MemberReport& report : reports_) {
      leaders += report.mode == "leader" || report.mode == "standalone" ? 1U : 0U;
    }
    // The leader may be one that could not be asked; somebody follows it.
    const bool is_followed =
        !knows_all() && any([](const auto& report) { return report.has_leader(); });
    if (leaders == 1 || (leaders == 0 && is_followed)) {
      return add(Severity::kGood, kEnsemble, "it has a leader");
    }
    if (leaders > 1) {
      return add(Severity::kProblem, kEnsemble, fmt::format("{} of these servers lead", leaders),
                 "they belong to different ensembles, or leadership is changing: look again, and "
                 "correct --servers");
    }
    if (lacks_quorum()) return;  // which is said below
    add(Severity::kProblem, kEnsemble, "nobody leads: writes wait or are refused",
        "start enough members for a majority");
  }

  [[nodiscard]] bool lacks_quorum() const {
    if (is_alone()) return false;
    return !any([](const auto& report) { return report.has_leader(); }) ||
           !quorum_of(configured_).reached([this](ServerId id) { return is_up(id.value()); });
  }

  void judge_quorum() {
    if (is_alone()) {
      return add(Severity::kWarning, kEnsemble,
                 "it is one server: if it fails, everything waits for it",
                 "three members survive the loss of one, five of two");
    }
    const zab::Quorum quorum = quorum_of(configured_);
    const size_t voters = quorum.voters().size();
    const auto without = [&](uint32_t lost) {
      return quorum.reached([&](ServerId id) { return id.value() != lost && is_up(id.value()); });
    };
    if (lacks_quorum()) {
      const auto serving =
          std::count_if(quorum.voters().begin(), quorum.voters().end(),
                        [this](const zab::Voter& voter) { return answers(voter.id.value()); });
      return add(Severity::kProblem, kEnsemble,
                 fmt::format("the ensemble has no quorum: {} of {} voters serve", serving, voters),
                 kStartAnother);
    }
    std::string critical;
    for (const zab::Voter& voter : quorum.voters()) {
      if (is_up(voter.id.value()) && !without(voter.id.value())) {
        critical += (critical.empty() ? "" : ", ") + std::to_string(voter.id.value());
      }
    }
    if (!critical.empty()) {
      add(Severity::kWarning, kEnsemble,
          "the loss of one more voter would stop it (any of servers " + critical + ")",
          "bring back those that are down, or add voters");
    } else if (knows_all()) {
      FailingParts parts;
      for (const zab::Voter& voter : quorum.voters()) parts.push_back({voter.id.value()});
      add(Severity::kGood, kEnsemble,
          fmt::format("any {} of its {} voters may fail now",
                      losses_text(quorum, parts, who_is_up()), voters));
    }
    if (voters % 2 == 0) {
      add(Severity::kWarning, kEnsemble,
          fmt::format("{} voters survive no more losses than {} would", voters, voters - 1),
          "use an odd number of voters; others may be observers");
    }
  }

  // ---- cells -------------------------------------------------------------------------------

  // What the members have agreed on counts, whatever their files say.
  [[nodiscard]] const char* how_to_name_cells() const {
    const auto takes_them = [](const MemberReport& report) {
      return report.has_agreed() && report.version.find("topod") != std::string::npos;
    };
    return any(takes_them)
               ? "`topoctl member move cell.N=NAME` says it for server N"
               : "add cell.N=NAME for each server.N to the configuration of every member";
  }

  void judge_cells() {
    if (is_alone()) return;
    std::map<std::string, std::set<uint32_t>> cells;
    std::string homeless;
    for (const ConfiguredMember& member : configured_) {
      if (member.is_observer) continue;
      if (member.cell.empty()) {
        homeless += (homeless.empty() ? "" : ", ") + std::to_string(member.id);
      } else {
        cells[member.cell].insert(member.id);
      }
    }
    if (cells.empty()) {
      if (!is_global_) return;
      return add(Severity::kWarning, "cells",
                 "no cell.N says where members stand: it cannot be told whether the ensemble "
                 "survives the loss of a cell",
                 how_to_name_cells());
    }
    if (!homeless.empty()) {
      add(Severity::kWarning, "cells", "no cell.N for server " + homeless, how_to_name_cells());
    }
    if (!is_global_) return;
    if (cells.size() == 1) {
      if (!homeless.empty()) return;
      return add(
          Severity::kGood, "cells",
          fmt::format("all voters stand in {}, as those of a local topology do; a global one "
                      "would be lost with that cell",
                      cells.begin()->first));
    }
    const zab::Quorum quorum = quorum_of(configured_);
    const auto serves = [&](ServerId id) { return is_up(id.value()); };
    bool survives_all = quorum.reached(serves);
    for (const auto& [cell, members] : cells) {
      const auto outside = [&, &lost = members](ServerId id) { return !lost.contains(id.value()); };
      const auto left = [&](ServerId id) { return outside(id) && serves(id); };
      if (quorum.reached(outside) && quorum.reached(serves) && !quorum.reached(left)) {
        survives_all = false;
        add(Severity::kWarning, "cell " + cell,
            "its loss would stop the ensemble now, while other members do not serve",
            "bring those back");
        findings_.back().is_next_loss = true;
      }
      if (quorum.reached(outside)) continue;
      survives_all = false;
      add(Severity::kProblem, "cell " + cell,
          fmt::format("the ensemble does not survive its loss: {} of {} voters stand in it",
                      members.size(), quorum.voters().size()),
          "spread the voters over at least three cells, so that no cell holds half of them");
    }
    if (survives_all && homeless.empty() && knows_all()) {
      FailingParts parts;
      for (const auto& [cell, members] : cells) parts.push_back(members);
      add(Severity::kGood, "cells",
          fmt::format("the ensemble survives the loss of any {} of its {} cells",
                      losses_text(quorum, parts, who_is_up()), cells.size()));
    }
  }

  // ---- one member ----------------------------------------------------------------------------

  [[nodiscard]] bool any_refusal() const {
    return any([](const MemberReport& report) {
      return std::any_of(report.peers.begin(), report.peers.end(),
                         [](const std::string& line) { return refusal_in(line).has_value(); });
    });
  }

  void judge_links(const MemberReport& report) {
    for (const std::string& line : report.peers) {
      if (!line.starts_with("Peer ") || line.find(": linked") != std::string::npos) continue;
      const std::string peer = line.substr(5, line.find(':') - 5);
      if (const auto refusal = refusal_in(line)) {
        add(Severity::kWarning, name_of(report),
            "it is not connected with server " + peer + ": " + refusal->why, refusal->advice,
            parse_number(peer));
        continue;
      }
      add(Severity::kWarning, name_of(report), "it is not connected with a member: " + line,
          "look whether that one runs, and at firewalls between their peer ports",
          parse_number(peer));
    }
  }

  void judge_member(const MemberReport& report) {
    for (const std::string& line : report.peers) {
      if (!line.starts_with("Not voting")) continue;
      add(Severity::kProblem, report,
          "it does not vote: its configured voters are not those of the ensemble",
          std::string("give it the server.N lines that it had; then `topoctl member` changes the "
                      "voters. Where it cannot, ") +
              kRestoreAll);
    }
    judge_links(report);
    if (report.mode == "read-only") {
      add(Severity::kProblem, report, "it has no quorum, and serves reads only", "");
    }
    if (report.mntr.empty()) {
      return add(Severity::kWarning, report, "it does not answer mntr, so its health is not known",
                 "add mntr to 4lw.commands.whitelist");
    }
    judge_refusals(report);
    judge_disk(report, "data");
    judge_disk(report, "log");
    judge_load(report);
    judge_certificates(report);
    judge_revocation_lists(report);
    judge_latency(report);
  }

  // What is so now; how much is free says only what may come.
  void judge_refusals(const MemberReport& report) {
    if (report.number("writes_refused").value_or(0) == 0) return;
    is_short_of_disk_ = true;
    const bool refuses_sessions = report.number("sessions_refused").value_or(0) != 0;
    add(Severity::kProblem, report,
        std::string("it refuses ") +
            (refuses_sessions ? "writes and new sessions" : "writes, but for deletes") +
            ": its disk is full, or those of too many members are",
        std::string(refuses_sessions ? "" : "delete data, or ") +
            "make space on the disk: service returns by itself");
  }

  void judge_disk(const MemberReport& report, const std::string& disk) {
    const auto free = report.number(disk + "_disk_free_bytes");
    const auto total = report.number(disk + "_disk_total_bytes");
    if (!free || !total || *total <= 0) return;
    least_free_bytes_ = std::min(least_free_bytes_.value_or(*free), *free);
    if (disk == "log" && report.number("data_disk_total_bytes") == total &&
        report.number("data_disk_free_bytes") == free) {
      return;  // it is the same one
    }
    const bool short_share =
        static_cast<double>(*free) < static_cast<double>(*total) * kFreeWarningShare;
    if (*free >= kFreeWarningBytes && !short_share) return;
    const bool grave = *free < kFreeProblemBytes;
    // A small part of a large disk is a lot all the same.
    if (!grave && *free >= 10 * kFreeWarningBytes) return;
    is_short_of_disk_ = true;
    add(grave ? Severity::kProblem : Severity::kWarning, report,
        fmt::format("its {} disk has {} free of {}", disk, size_text(static_cast<uint64_t>(*free)),
                    size_text(static_cast<uint64_t>(*total))),
        grave ? "free some now: writes are refused when it is full" : "free some, or enlarge it");
  }

  void judge_load(const MemberReport& report) {
    if (report.number("digest_mismatches_count").value_or(0) > 0) {
      add(Severity::kProblem, report, "its data have differed from those of the others",
          "keep its damaged-* folders for a report, and check its memory and its disk");
    }
    const auto open = report.number("open_file_descriptor_count");
    const auto most = report.number("max_file_descriptor_count");
    if (open && most && *most > 0 && *open * 10 > *most * 8) {
      add(Severity::kWarning, report,
          fmt::format("{} of its {} file descriptors are in use", *open, *most),
          "raise the limit of open files, or find who leaks connections: topoctl four cons");
    }
    for (const auto& [key, value] : report.mntr) {
      if (!key.starts_with("learner_lag_")) continue;
      const int64_t lag = parse_number(value).value_or(0);
      if (lag < kLagWarning) continue;
      const std::string id = key.substr(12);
      add(Severity::kWarning, "server " + id,
          fmt::format("it is {} transactions behind the leader", lag),
          "its disk or the network to it is too slow", parse_number(id));
    }
    const double flush_ms = figure(report, "avg_fsynctime");
    if (flush_ms > kFlushWarningMs) {
      add(Severity::kWarning, report,
          fmt::format("its disk takes {:.0f} ms on average to make a write durable", flush_ms),
          "put dataLogDir on a disk of its own, or a faster one");
    }
  }

  void judge_certificates(const MemberReport& report) {
    constexpr std::string_view kKey = "tls_certificate_expiry_seconds_";
    for (const auto& [key, value] : report.mntr) {
      if (!key.starts_with(kKey)) continue;
      const int64_t days = parse_number(value).value_or(0) / kDayS;
      if (days >= kCertificateWarningDays) continue;
      const std::string port = key.substr(kKey.size());
      const bool has_ended = value.starts_with('-');
      add(has_ended || days == 0 ? Severity::kProblem : Severity::kWarning, report,
          has_ended ? fmt::format("the certificate of its {} port has ended", port)
                    : fmt::format("the certificate of its {} port ends in {} days", port, days),
          "put a new one into its files: it is read within ten seconds, without a restart");
    }
  }

  void judge_revocation_lists(const MemberReport& report) {
    constexpr std::string_view kKey = "tls_revocation_list_expiry_seconds_";
    for (const auto& [key, value] : report.mntr) {
      if (!key.starts_with(kKey)) continue;
      const std::string port = key.substr(kKey.size());
      const int64_t left_s = parse_number(value).value_or(0);
      const double lifetime_s = figure(report, "tls_revocation_list_lifetime_seconds_" + port);
      if (left_s > tls::list_reserve_s(static_cast<int64_t>(lifetime_s))) continue;
      const bool has_ended = left_s <= 0;
      add(has_ended ? Severity::kProblem : Severity::kWarning, report,
          has_ended ? fmt::format("a revocation list of its {} port has ended: all certificates of "
                                  "its CA are refused",
                                  port)
                    : fmt::format("a revocation list of its {} port ends in {}: then all "
                                  "certificates of its CA are refused",
                                  port, age_text(left_s * 1'000)),
          "put the CA's next list into its file: it is read within ten seconds, without a restart");
    }
  }

  void judge_latency(const MemberReport& report) {
    if (!report.agreement_ms || is_alone()) return;
    farthest_ms_ = std::max(farthest_ms_.value_or(0), *report.agreement_ms);
    if (*report.agreement_ms > kAgreementWarningMs) {
      add(Severity::kWarning, report,
          fmt::format("the others are {:.0f} ms away from it: every write waits for that",
                      *report.agreement_ms),
          "place a majority of the voters, the leader among them, closer to each other");
    }
  }

  void say_what_is_well() {
    if (least_free_bytes_ && !is_short_of_disk_) {
      add(Severity::kGood, "disks",
          "at least " + size_text(static_cast<uint64_t>(*least_free_bytes_)) + " are free");
    }
    if (farthest_ms_ && *farthest_ms_ <= kAgreementWarningMs) {
      add(Severity::kGood, "latency",
          fmt::format("the members agree within {:.1f} ms", std::max(*farthest_ms_, 0.1)));
    }
  }

  static double figure(const MemberReport& report, const std::string& key) {
    const auto found = report.mntr.find(key);
    return found == report.mntr.end() ? 0 : std::strtod(found->second.c_str(), nullptr);
  }

  const std::vector<MemberReport>& reports_;
  bool is_global_;
  std::vector<ConfiguredMember> configured_;  // as the first that answers has it
  std::optional<int64_t> least_free_bytes_;
  bool is_short_of_disk_ = false;
  std::optional<double> farthest_ms_;
};

}  // namespace

std::vector<Finding> diagnose(const std::vector<MemberReport>& reports, bool is_global) {
  return Diagnosis(reports, is_global).run();
}

}  // namespace topod::ctl
