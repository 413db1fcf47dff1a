#include "tools/ctl/doctor/diagnosis.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <set>

#include "server/tls/expiry.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/doctor/members_compared.h"
#include "tools/ctl/members/quorum_check.h"

namespace topod::ctl {

namespace {

constexpr int64_t kFreeWarningBytes = int64_t{2} * 1024 * 1024 * 1024;
constexpr double kFreeWarningShare = 0.1;
constexpr int64_t kFreeWarningInodes = 100;
// A compaction creates a directory and two files.
constexpr int64_t kCompactionInodes = 3;
// The advice is rounded, and the server's other files grow while the operator frees space.
constexpr int64_t kCompactionMarginBytes = int64_t{4} * 1024 * 1024;
// Of the memory limit, which is 80 % of the usable memory.
constexpr int64_t kMemoryWarningPercent = 75;
constexpr double kFlushWarningMs = 50;
constexpr int64_t kDayS = 24 * 3'600;
constexpr int64_t kCertificateWarningDays = 30;

// It names other members, and is linked with none.
bool is_cut_off(const MemberReport& report) {
  return !report.peers.empty() && std::ranges::none_of(report.peers, &PeerReport::is_linked);
}

Cause cause_of_unasked(const MemberReport& report) {
  if (report.is_unresolved) return Cause::kServerUnaskedName;
  if (report.is_refused) return Cause::kServerUnaskedRefused;
  if (report.needs_tls) return Cause::kServerUnaskedTls;
  if (report.link != MemberReport::Link::kUp) return Cause::kServerUnasked;
  // The kernel accepts connections for a process that hangs.
  const bool is_blocked = !report.is_guess && report.is_closed;
  return is_blocked ? Cause::kServerUnaskedPort : Cause::kServerUnaskedLinked;
}

// Returns the unhealthy voters, or else the ends of the broken links.
std::vector<int64_t> blamed_by(const QuorumCheck& check) {
  std::set<int64_t> ids;
  for (const auto& [id, why] : check.unhealthy()) ids.insert(id);
  if (ids.empty()) {
    for (const auto& [one, other] : check.unlinked()) ids.insert({one, other});
  }
  return {ids.begin(), ids.end()};
}

class Diagnosis : doctor::Findings {
 public:
  Diagnosis(const std::vector<MemberReport>& reports, bool is_global)
      : reports_(reports), is_global_(is_global) {
    for (const MemberReport& report : reports_) {
      if (report.answers() && configured_.empty()) configured_ = report.configured;
      if (report.cluster().is_cell()) is_global_ = false;
    }
  }

  std::vector<Finding> run() {
    judge_presence();
    for (const MemberReport& report : reports_) judge_machine(report);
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
      if (!report.lags()) continue;
      add(Cause::kServerLags, report,
          {{"lagMs", report.lag_ms}, {"lag", report.lag_transactions.value_or(0)}});
    }
    for (const MemberReport& report : reports_) {
      if (report.is_waiting) judge_refused_links(report);
    }
    say_what_is_well();
    return std::move(findings_);
  }

 private:
  [[nodiscard]] bool is_alone() const { return configured_.size() < 2; }
  [[nodiscard]] bool any(const std::function<bool(const MemberReport&)>& holds) const {
    return std::any_of(reports_.begin(), reports_.end(), holds);
  }
  [[nodiscard]] bool knows_all() const {
    return why_members_unknown(reports_).empty() &&
           !any([](const auto& report) { return report.is_unknown(); });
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

  [[nodiscard]] std::vector<int64_t> voter_ids() const {
    std::vector<int64_t> ids;
    for (const ConfiguredMember& member : configured_) {
      if (!member.is_observer) ids.push_back(member.id);
    }
    return ids;
  }
  [[nodiscard]] QuorumCheck quorum_check() const {
    return {quorum_of(configured_), reports_, QuorumCheck::Unknown::kHealthy};
  }

  // ---- the ensemble ------------------------------------------------------------------------

  void judge_presence() {
    for (const MemberReport& report : reports_) {
      if (report.stalled_wal_ms)
        add(Cause::kDiskSlowNow, report, {{"flushMs", *report.stalled_wal_ms}});
      if (report.answers()) continue;
      Cause cause = Cause::kServerSilent;
      if (report.is_foreign) {
        cause = Cause::kEnsembleDiffers;
      } else if (report.is_wal_full) {
        is_short_of_disk_ = true;
        cause = Cause::kDiskUnwritable;
      } else if (report.rejected_snapshot_bytes) {
        is_short_of_disk_ = true;
        add(Cause::kDiskUnwritableSnapshot, report,
            {{"neededBytes", *report.rejected_snapshot_bytes}});
        continue;
      } else if (report.is_waiting) {
        cause = is_cut_off(report) ? Cause::kServerCutOff : Cause::kServerWaits;
      } else if (report.is_unknown()) {
        // The same CA and certificate work for another member, or are those of a healthy one.
        const bool is_odd = report.is_refused && any([](const auto& one) { return one.runs; });
        cause = is_odd ? Cause::kServerUnaskedOdd : cause_of_unasked(report);
      } else if (!report.machine.log_command.empty()) {
        const std::string& result = report.machine.unit_result;
        add(Cause::kServerSilentHere, report,
            {{"why", report.unreachable},
             {"logs", report.machine.log_command},
             {"end", result.empty() ? "" : ": " + result}});
        continue;
      }
      add(cause, report, {{"why", report.unreachable}});
    }
    if (reports_.size() > 1 &&
        !any([](const auto& one) { return one.runs || one.answers() || one.is_unknown(); })) {
      add(Cause::kCellSilent, kEnsemble, {{"members", reports_.size()}});
    }
  }

  void judge_machine(const MemberReport& report) {
    const MemberReport::Machine& machine = report.machine;
    if (!report.restart_error.empty()) {
      add(machine.log_command.empty() ? Cause::kStartAtRisk : Cause::kStartFailedConfig, report,
          {{"why", report.restart_error}});
    } else if (!machine.start_error.empty()) {
      add(Cause::kStartFailed, report, {{"why", machine.start_error}, {"times", 1}});
    }
    if (report.runs && !machine.unit_state.empty()) {
      add(Cause::kStartAtRiskUnit, report, {{"state", machine.unit_state}, {"unit", machine.unit}});
    }
    if (!machine.address_error.empty())
      add(Cause::kServerMoved, report, {{"why", machine.address_error}});
    if (machine.is_suspended) {
      add(Cause::kServerPausedNow, report, {{"pid", machine.pid}});
    } else if (machine.open_files_max > 0 && machine.open_files >= machine.open_files_max) {
      add(Cause::kFilesShortNone, report,
          {{"open", machine.open_files}, {"most", machine.open_files_max}});
    } else if (machine.pid != 0) {
      add(Cause::kServerPausedHangs, report, {{"pid", machine.pid}});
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
      voters_differ |= report.voters_differ;
      members = std::max(members, report.peers.size() + 1);
    }
    if (running == 0) return;
    Json numbers = {{"running", running}, {"members", members}};
    Cause cause = Cause::kQuorumLostRunning;
    if (voters_differ) {
      cause = Cause::kVotersDifferAll;
    } else if (any_refusal()) {
      cause =
          Cause::kQuorumLostRefused;  // a server that refuses another one runs, and has its data
    } else if (2 * running <= members) {
      cause = Cause::kQuorumUnseen;
    } else if (with_data == 0 && any([](const auto& report) { return report.awaits_data; })) {
      cause = running == members ? Cause::kDataLostAll : Cause::kDataLostRunning;
    } else if (with_data > 0 && 2 * (members - blank) <= members) {
      cause = Cause::kDataLost;
      numbers.update({{"withData", with_data}, {"blank", blank}});
    }
    add(cause, kEnsemble, std::move(numbers));
    if (cause != Cause::kQuorumUnseen && doctor::id_owner_of(cause) != Cause::kQuorumLost) return;
    for (const MemberReport& report : reports_) {
      judge_links(report);
      if (with_data > 0 && report.is_waiting && report.zxid == Zxid())
        add(Cause::kServerNoVoteEmpty, report);
    }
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
      add(Cause::kGoodLeader, kEnsemble);
    } else if (leaders > 1) {
      add(Cause::kLeadersSeveral, kEnsemble, {{"leaders", leaders}});
    } else if (!lacks_quorum()) {  // else that is said below
      add(Cause::kQuorumLostNobody, kEnsemble);
    }
  }

  [[nodiscard]] bool lacks_quorum() const {
    if (is_alone()) return false;
    return !any([](const auto& report) { return report.has_leader(); }) ||
           !quorum_of(configured_).reached([this](ServerId id) { return is_up(id.value()); });
  }

  void judge_quorum() {
    if (const std::string why = why_members_unknown(reports_); !why.empty()) {
      add(Cause::kServerUnaskedMembers, kEnsemble, {{"why", why}});
      return;
    }
    if (is_alone()) {
      // A server without server.N entries was set up to run alone.
      const bool is_member = any([](const auto& report) { return report.has_agreed(); });
      add(is_member ? Cause::kServerAlone : Cause::kServerAloneStandalone, kEnsemble);
      return;
    }
    const zab::Quorum quorum = quorum_of(configured_);
    const size_t voters = quorum.voters().size();
    if (lacks_quorum()) {
      const auto running = static_cast<size_t>(
          std::count_if(reports_.begin(), reports_.end(),
                        [](const auto& report) { return report.answers() || report.is_waiting; }));
      add(2 * running <= configured_.size() ? Cause::kQuorumUnseen : Cause::kQuorumLostRunning,
          kEnsemble, {{"running", running}, {"members", configured_.size()}});
      return;
    }
    const QuorumCheck check = quorum_check();
    std::string critical;
    for (const zab::Voter& voter : quorum.voters()) {
      const uint32_t id = voter.id.value();
      if (check.unhealthy().contains(id) || check.survives({id})) continue;
      critical += (critical.empty() ? "" : ", ") + std::to_string(id);
    }
    const std::vector<int64_t> blamed = blamed_by(check);
    if (!critical.empty() && check.unhealthy().empty() && !check.unlinked().empty()) {
      add(Cause::kQuorumThinLinks, kEnsemble,
          {{"critical", critical}, {"links", check.unlinked_text()}})
          .blames = blamed;
    } else if (!critical.empty()) {
      add(blamed.empty() ? Cause::kQuorumThinFew : Cause::kQuorumThin, kEnsemble,
          {{"critical", critical}, {"unable", fmt::format("{}", fmt::join(blamed, ", "))}})
          .blames = blamed;
    } else if (knows_all() && check.survives()) {
      add(Cause::kGoodQuorum, kEnsemble,
          {{"losses", tolerance_text(check.tolerated())}, {"voters", voters}});
    }
    if (voters % 2 == 0)
      add(Cause::kVotersEven, kEnsemble, {{"voters", voters}, {"fewer", voters - 1}});
  }

  // ---- cells -------------------------------------------------------------------------------

  // What the members have agreed on counts, whatever their files say.
  [[nodiscard]] const char* how_to_name_cells() const {
    const auto takes_them = [](const MemberReport& report) {
      return report.has_agreed() && report.version.find("topod") != std::string::npos;
    };
    return any(takes_them)
               ? "set the cell of each server N: `topoctl member move cell.N=NAME`"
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
    if (!homeless.empty() && (is_global_ || !cells.empty())) {
      add(cells.empty() ? Cause::kCellsUnnamedAll : Cause::kCellsUnnamed, "cells",
          {{"homeless", homeless}, {"remedy", how_to_name_cells()}});
    }
    if (!is_global_) return;
    if (cells.size() < 2) {
      if (homeless.empty() && !cells.empty()) {
        add(Cause::kGoodCellsOne, "cells", {{"cell", cells.begin()->first}});
      }
      return;
    }
    const zab::Quorum quorum = quorum_of(configured_);
    const QuorumCheck check = quorum_check();
    bool survives_all = check.survives();
    for (const auto& [cell, members] : cells) {
      const bool is_dispensable = QuorumCheck(quorum).survives(members);
      if (is_dispensable && check.survives() && !check.survives(members)) {
        survives_all = false;
        add(Cause::kCellAtRisk, "cell " + cell).blames = blamed_by(check);
      }
      if (is_dispensable) continue;
      survives_all = false;
      add(Cause::kCellVital, "cell " + cell,
          {{"inCell", members.size()}, {"voters", quorum.voters().size()}});
    }
    if (survives_all && homeless.empty() && knows_all()) {
      std::vector<ServerIds> parts;
      parts.reserve(cells.size());
      for (const auto& [cell, members] : cells) parts.push_back(members);
      add(Cause::kGoodCells, "cells",
          {{"losses", tolerance_text(check.tolerated(parts))}, {"cells", cells.size()}});
    }
  }

  // ---- one member ----------------------------------------------------------------------------

  [[nodiscard]] bool any_refusal() const {
    return any([](const MemberReport& report) {
      return std::ranges::any_of(report.peers,
                                 [](const PeerReport& peer) { return peer.refusal.has_value(); });
    });
  }

  // If only one end hears nothing, the other one may just have been paused.
  [[nodiscard]] bool is_mutually_silent(const MemberReport& report, const PeerReport& peer) const {
    const auto is_silent_too = [&](const PeerReport& back) {
      return back.is_silent && report.id == back.id;
    };
    return peer.is_silent && any([&](const MemberReport& other) {
             return other.id == peer.id && std::ranges::any_of(other.peers, is_silent_too);
           });
  }

  void judge_links(const MemberReport& report) {
    judge_refused_links(report);
    for (const PeerReport& peer : report.peers) {
      if ((peer.is_linked && !is_mutually_silent(report, peer)) || peer.refusal) continue;
      add(peer.is_unresolved ? Cause::kLinkLostName : Cause::kLinkLost, report,
          {{"member", peer.id}, {"line", peer.line + (peer.is_linked ? ", but silent" : "")}})
          .servers.push_back(peer.id);
    }
  }

  void judge_refused_links(const MemberReport& report) {
    for (const PeerReport& peer : report.peers) {
      if (peer.is_linked || !peer.refusal) continue;
      add(Cause::kMembersRefuse, report,
          {{"member", peer.id}, {"why", peer.refusal->why}, {"remedy", peer.refusal->advice}})
          .servers.push_back(peer.id);
    }
  }

  void judge_member(const MemberReport& report) {
    if (report.voters_differ) add(Cause::kVotersDiffer, report);
    judge_links(report);
    if (report.mode == "read-only") {
      add(Cause::kServerWaitsReads, report);
    } else if (report.is_stalled()) {
      add(Cause::kServerWaits, report, {{"why", "its leader does not respond"}});
    }
    if (!report.withheld.empty()) {
      add(report.mntr.empty() ? Cause::kServerUnaskedConfined : Cause::kServerUnaskedLogin, report,
          {{"why", report.withheld}});
    } else if (!report.query_error.empty()) {
      add(Cause::kServerUnaskedFailed, report, {{"why", report.query_error}});
    } else if (report.mntr.empty()) {
      add(Cause::kServerUnaskedMntr, report);
    }
    if (report.mntr.empty()) return;
    judge_vote(report);
    if (report.has_lost_files()) {
      judge_lost_data_dir(report);
    } else {
      judge_refusals(report);
      judge_disk(report, "data");
      judge_disk(report, "log");
      judge_inodes(report);
      judge_reclaimable(report);
    }
    judge_memory(report);
    judge_load(report);
    judge_certificates(report);
    judge_revocation_lists(report);
    judge_latency(report);
  }

  void judge_vote(const MemberReport& report) {
    const bool is_voter = std::any_of(configured_.begin(), configured_.end(), [&](const auto& one) {
      return one.id == report.id && !one.is_observer;
    });
    if (is_voter && report.number("votes") == 0) add(Cause::kServerNoVote, report);
  }

  // A restart drops the copy in memory, so it is advised only if a quorum has the data on disk.
  void judge_lost_data_dir(const MemberReport& report) {
    is_short_of_disk_ = true;
    if (report.number("data_directory_remounted") > 0) {
      add(Cause::kDataRemovedMount, report);
      return;
    }
    const auto has_data = [this](ServerId id) {
      return any([id](const MemberReport& one) {
        return one.id == id.value() && one.answers() && !one.has_lost_files();
      });
    };
    const bool is_safe = !is_alone() && quorum_of(configured_).reached(has_data);
    const bool is_all = report.number("data_directory_lost") > 0;
    add(!is_safe ? Cause::kDataRemovedLast
        : is_all ? Cause::kDataRemoved
                 : Cause::kDataRemovedLog,
        report, {{"directory", is_all ? "data" : "WAL"}});
  }

  // What is so now; how much is free says only what may come.
  void judge_refusals(const MemberReport& report) {
    if (!report.refuses_writes()) return;
    is_short_of_disk_ = true;
    if (has_full_disk(reports_, report)) {
      add(report.number("sessions_refused") > 0 ? Cause::kDiskFullSessions : Cause::kDiskFull,
          report);
    } else {
      add(Cause::kWritesRefused, report).blames = blamed_by(quorum_check());
    }
  }

  void judge_memory(const MemberReport& report) {
    const auto is_full = [](const MemberReport& one) { return one.number("memory_full") > 0; };
    if (report.number("memory_refuses_writes") > 0 && !any(is_full))
      add(Cause::kMemoryFullOther, report);
    const int64_t limit = report.number("memory_limit_bytes").value_or(0);
    const int64_t used = report.number("memory_used_bytes").value_or(0);
    if (limit <= 0 || (!is_full(report) && used < limit / 100 * kMemoryWarningPercent)) return;
    constexpr std::string_view kKey = "memory_used_bytes_";
    std::pair<int64_t, std::string> largest;
    for (const auto& [key, value] : report.mntr) {
      if (!key.starts_with(kKey)) continue;
      largest = std::max(largest, {parse_number(value).value_or(0), key.substr(kKey.size())});
    }
    add(is_full(report) ? Cause::kMemoryFull : Cause::kMemoryHigh, report,
        {{"usedBytes", used},
         {"limitBytes", limit},
         {"largest", largest.second},
         {"largestBytes", largest.first}});
  }

  void judge_disk(const MemberReport& report, const std::string& disk) {
    const auto free = report.number(disk + "_disk_free_bytes");
    const auto total = report.number(disk + "_disk_total_bytes");
    if (report.unmeasured_disk == disk) add(Cause::kServerUnaskedDisk, report, {{"disk", disk}});
    if (!free || !total) return;
    least_free_bytes_ = std::min(least_free_bytes_.value_or(*free), *free);
    if (disk == "log" && report.number("data_disk_total_bytes") == total &&
        report.number("data_disk_free_bytes") == free) {
      return;  // it is the same one
    }
    const bool short_share =
        static_cast<double>(*free) < static_cast<double>(*total) * kFreeWarningShare;
    const bool grave = *free < kFreeProblemBytes;
    if (!grave && !short_share && *free >= std::min(kFreeWarningBytes, *total / 2)) return;
    // A small part of a large disk is a lot all the same.
    if (!grave && *free >= 10 * kFreeWarningBytes) return;
    is_short_of_disk_ = true;
    add(grave ? Cause::kDiskLowGrave : Cause::kDiskLow, report,
        {{"disk", disk}, {"freeBytes", *free}, {"totalBytes", *total}});
  }

  // Some file systems create inodes on demand, and run out of them only when they are full.
  void judge_inodes(const MemberReport& report) {
    const int64_t free = report.number("disk_free_inodes").value_or(kFreeWarningInodes);
    if (free >= kFreeWarningInodes || is_short_of_space(report)) return;
    is_short_of_disk_ = true;
    add(Cause::kDiskLowInodes, report, {{"freeInodes", free}});
  }

  // Space that an operator can win back.
  void judge_reclaimable(const MemberReport& report) {
    if (const int64_t bytes = report.number("quarantined_bytes").value_or(0); bytes > 0) {
      std::string place = data_dir_of(report);
      const auto log_dir = report.conf.find("dataLogDir");
      if (log_dir != report.conf.end() && log_dir->second != place + "/wal" &&
          log_dir->second != place) {
        place += " or " + log_dir->second;
      }
      add(Cause::kDiskQuarantine, report, {{"dataDir", place}, {"quarantinedBytes", bytes}});
    }
    const int64_t needs = report.number("compaction_needs_bytes").value_or(0);
    const int64_t lacks = needs - report.number("data_disk_free_bytes").value_or(needs);
    const int64_t frees = report.number("compaction_frees_bytes").value_or(0);
    const int64_t inodes = report.number("disk_free_inodes").value_or(kCompactionInodes);
    if (lacks > 0) {
      add(Cause::kDiskCompaction, report,
          {{"freesBytes", frees}, {"lacksBytes", lacks + kCompactionMarginBytes}});
    } else if (frees > 0 && inodes < kCompactionInodes) {
      add(Cause::kDiskCompactionInodes, report, {{"freesBytes", frees}});
    }
  }

  // As in ZooKeeper, `conf` names the directory of the database, which lies in the data directory.
  static std::string data_dir_of(const MemberReport& report) {
    const auto dir = report.conf.find("dataDir");
    if (dir == report.conf.end()) return "its data directory";
    const size_t name = dir->second.rfind('/');
    const bool is_tree =
        name != std::string::npos && dir->second.substr(name).starts_with("/tree.");
    return is_tree ? dir->second.substr(0, name) : dir->second;
  }

  void judge_load(const MemberReport& report) {
    const int64_t drops = report.number("dropped_commits_count").value_or(0);
    if (drops > 0) {
      add(Cause::kDivergedLost, report, {{"dataDir", data_dir_of(report)}});
    } else if (report.number("digest_mismatches_count").value_or(0) > 0) {
      add(Cause::kDiverged, report);
    }
    const auto open = report.number("open_file_descriptor_count");
    const auto most = report.number("max_file_descriptor_count");
    if (open && most && *most > 0 && *open * 10 > *most * 8) {
      add(Cause::kFilesShort, report, {{"open", *open}, {"most", *most}});
    }
    if (report.stalled_wal_ms) return;
    const double flush_ms = metric(report, "avg_fsynctime");
    if (report.flush_ms > kAgreementWarningMs / 2) {
      add(Cause::kDiskSlowNow, report, {{"flushMs", std::round(*report.flush_ms)}});
    } else if (flush_ms > kFlushWarningMs) {
      add(Cause::kDiskSlowMean, report, {{"flushMs", std::round(flush_ms)}});
    }
  }

  void judge_certificates(const MemberReport& report) {
    constexpr std::string_view kKey = "tls_certificate_expiry_seconds_";
    for (const auto& [key, value] : report.mntr) {
      if (!key.starts_with(kKey)) continue;
      const int64_t left_s = parse_number(value).value_or(0);
      const int64_t days = left_s / kDayS;
      if (days >= kCertificateWarningDays) continue;
      add(left_s < 0  ? Cause::kCertificateEnded
          : days == 0 ? Cause::kCertificateEndsToday
                      : Cause::kCertificateEnds,
          report, {{"port", key.substr(kKey.size())}, {"days", days}, {"leftMs", left_s * 1'000}});
    }
  }

  void judge_revocation_lists(const MemberReport& report) {
    constexpr std::string_view kKey = "tls_revocation_list_expiry_seconds_";
    for (const auto& [key, value] : report.mntr) {
      if (!key.starts_with(kKey)) continue;
      const std::string port = key.substr(kKey.size());
      const int64_t left_s = parse_number(value).value_or(0);
      const double lifetime_s = metric(report, "tls_revocation_list_lifetime_seconds_" + port);
      if (left_s > tls::list_reserve_s(static_cast<int64_t>(lifetime_s))) continue;
      add(left_s <= 0 ? Cause::kRevocationsEnded : Cause::kRevocationsEnd, report,
          {{"port", port}, {"leftMs", left_s * 1'000}});
    }
  }

  void judge_latency(const MemberReport& report) {
    if (!report.agreement_error.empty() && report.withheld.empty()) {
      add(Cause::kServerUnaskedCheck, report,
          {{"check", "the latency"}, {"why", report.agreement_error}});
    }
    if (!report.agreement_ms || is_alone()) return;
    farthest_ms_ = std::max(farthest_ms_.value_or(0), *report.agreement_ms);
    if (*report.agreement_ms > kAgreementWarningMs) {
      // Any slow disk may be what it waits for.
      add(Cause::kMembersFar, report, {{"agreementMs", std::round(*report.agreement_ms)}}).blames =
          voter_ids();
    }
  }

  void say_what_is_well() {
    if (least_free_bytes_ && !is_short_of_disk_) {
      add(Cause::kGoodDisks, "disks", {{"freeBytes", *least_free_bytes_}});
    }
    if (farthest_ms_ && *farthest_ms_ <= kAgreementWarningMs) {
      add(Cause::kGoodLatency, "latency",
          {{"agreementMs", std::max(std::round(*farthest_ms_ * 10) / 10, 0.1)}});
    }
  }

  static double metric(const MemberReport& report, const std::string& key) {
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
