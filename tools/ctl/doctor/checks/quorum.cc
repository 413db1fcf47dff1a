// Checks that there is a leader now, and which failures the quorum would survive.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

bool knows_all_members(const Examination& exam) {
  return why_members_unknown(exam.reports).empty() && !exam.any(&MemberReport::is_unknown);
}

// A member that could not be asked is not held against the ensemble.
bool is_quorum_missing(const Examination& exam) {
  const auto may_be_up = [&](ServerId id) {
    return exam.any([id](const MemberReport& report) {
      return report.id == id.value() && (report.answers() || report.is_unknown());
    });
  };
  return !exam.is_alone() &&
         (!exam.any(&MemberReport::has_leader) || !quorum_of(exam.members).reached(may_be_up));
}

// The disk check explains a server that waits for space.
void check_role(Examination& exam, const MemberReport& report) {
  const status::MemberStatus& own = report.status;
  if (report.is_waiting() && !own.is_wal_full() && !own.has_rejected_snapshot_bytes()) {
    const bool is_cut_off =
        !report.peers().empty() && std::ranges::none_of(report.peers(), is_linked);
    exam.add(is_cut_off ? Cause::kServerCutOff : Cause::kServerWaits, report,
             {{"why", report.unreachable}});
  }
  if (report.lags()) {
    exam.add(Cause::kServerLags, report,
             {{"lagMs", report.lag_ms}, {"lag", report.lag_transactions.value_or(0)}});
  }
  if (!report.answers()) return;
  if (own.voters_differ()) exam.add(Cause::kVotersDiffer, report);
  if (report.mode() == status::READ_ONLY) {
    exam.add(Cause::kServerWaitsReads, report);
  } else if (report.is_stalled()) {
    exam.add(Cause::kServerWaits, report, {{"why", "its leader does not respond"}});
  }
  const bool is_voter = report.id && quorum_of(exam.members).is_voter(ServerId(*report.id));
  if (is_voter && report.lacks_vote()) exam.add(Cause::kServerNoVote, report);
}

// No member serves, so none tells its configuration. Each tells which peers it looks for.
void check_standstill(Examination& exam) {
  size_t members = exam.reports.size();
  size_t running = 0;
  size_t blank = 0;
  size_t with_data = 0;
  bool has_refusal = false;
  for (const MemberReport& report : exam.reports) {
    // The data check has the reason.
    if (report.status.is_given_up() || report.status.has_own_znodes()) return;
    if (!report.is_waiting()) continue;
    ++running;
    if (report.status.has_zxid()) ++(report.zxid() == Zxid() ? blank : with_data);
    members = std::max(members, static_cast<size_t>(report.peers().size()) + 1);
    has_refusal |= std::ranges::any_of(report.peers(), has_refused);
  }
  if (running == 0) return;
  Json numbers = {{"running", running}, {"members", members}};
  Cause cause = Cause::kQuorumLostRunning;
  if (exam.any([](const auto& report) { return report.status.voters_differ(); })) {
    cause = Cause::kVotersDifferAll;
  } else if (has_refusal) {
    cause = Cause::kQuorumLostRefused;  // A server that refuses another one runs, and has its data.
  } else if (2 * running <= members) {
    cause = Cause::kQuorumUnseen;
  } else if (with_data == 0 &&
             exam.any([](const auto& report) { return report.status.awaits_data(); })) {
    cause = running == members ? Cause::kDataLostAll : Cause::kDataLostRunning;
  } else if (with_data > 0 && 2 * (members - blank) <= members) {
    cause = Cause::kDataLost;
    numbers.update({{"withData", with_data}, {"blank", blank}});
  }
  exam.add(cause, kEnsemble, std::move(numbers));
  if (cause != Cause::kQuorumUnseen && id_owner_of(cause) != Cause::kQuorumLost) return;
  for (const MemberReport& report : exam.reports) {
    check_links_of(exam, report);
    const bool is_blank =
        report.is_waiting() && report.status.has_zxid() && report.zxid() == Zxid();
    if (with_data > 0 && is_blank) exam.add(Cause::kServerNoVoteEmpty, report);
  }
}

void check_leader(Examination& exam) {
  const auto leaders = std::ranges::count_if(exam.reports, &MemberReport::leads);
  // A member that could not be asked may be the leader that the others follow.
  const bool is_followed = !knows_all_members(exam) && exam.any(&MemberReport::has_leader);
  if (leaders == 1 || (leaders == 0 && is_followed)) {
    exam.add(Cause::kGoodLeader, kEnsemble);
  } else if (leaders > 1) {
    exam.add(Cause::kLeadersSeveral, kEnsemble, {{"leaders", leaders}});
  } else if (!is_quorum_missing(exam)) {
    exam.add(Cause::kQuorumLostNobody, kEnsemble);
  }
}

void check_fault_tolerance(Examination& exam) {
  const zab::Quorum quorum = quorum_of(exam.members);
  const size_t voters = quorum.voters().size();
  const QuorumCheck check = exam.quorum_check();
  std::string critical;
  for (const zab::Voter& voter : quorum.voters()) {
    const uint32_t id = voter.id.value();
    if (check.unhealthy().contains(id) || check.survives({id})) continue;
    critical += (critical.empty() ? "" : ", ") + std::to_string(id);
  }
  const std::vector<int64_t> blamed = blamed_by(check);
  if (!critical.empty() && check.unhealthy().empty() && !check.unlinked().empty()) {
    exam.add(Cause::kQuorumThinLinks, kEnsemble,
             {{"critical", critical}, {"links", check.unlinked_text()}})
        .blames = blamed;
  } else if (!critical.empty()) {
    exam.add(blamed.empty() ? Cause::kQuorumThinFew : Cause::kQuorumThin, kEnsemble,
             {{"critical", critical}, {"unable", fmt::format("{}", fmt::join(blamed, ", "))}})
        .blames = blamed;
  } else if (knows_all_members(exam) && check.survives()) {
    exam.add(Cause::kGoodQuorum, kEnsemble,
             {{"losses", tolerance_text(check.tolerated())}, {"voters", voters}});
  }
  if (voters % 2 == 0) {
    exam.add(Cause::kVotersEven, kEnsemble, {{"voters", voters}, {"fewer", voters - 1}});
  }
}

void check_voters(Examination& exam) {
  if (const std::string why = why_members_unknown(exam.reports); !why.empty()) {
    exam.add(Cause::kServerUnaskedMembers, kEnsemble, {{"why", why}});
  } else if (exam.is_alone()) {
    // A server without server.N entries was set up to run alone.
    const bool is_member = exam.any([](const auto& report) { return report.config().is_stored(); });
    exam.add(is_member ? Cause::kServerAlone : Cause::kServerAloneStandalone, kEnsemble);
  } else if (is_quorum_missing(exam)) {
    const auto running = std::ranges::count_if(
        exam.reports, [](const auto& report) { return report.answers() || report.is_waiting(); });
    exam.add(2 * running <= exam.members.size() ? Cause::kQuorumUnseen : Cause::kQuorumLostRunning,
             kEnsemble, {{"running", running}, {"members", exam.members.size()}});
  } else {
    check_fault_tolerance(exam);
  }
}

void check_loss_of_cells(Examination& exam, const std::map<std::string, ServerIds>& cells,
                         bool has_all_voters) {
  const zab::Quorum quorum = quorum_of(exam.members);
  const QuorumCheck check = exam.quorum_check();
  bool survives_all = check.survives();
  std::vector<ServerIds> parts;
  for (const auto& [cell, voters] : cells) {
    parts.push_back(voters);
    if (!QuorumCheck(quorum).survives(voters)) {
      exam.add(Cause::kCellVital, "cell " + cell,
               {{"inCell", voters.size()}, {"voters", quorum.voters().size()}});
    } else if (check.survives() && !check.survives(voters)) {
      exam.add(Cause::kCellAtRisk, "cell " + cell).blames = blamed_by(check);
    }
    survives_all &= check.survives(voters);
  }
  if (survives_all && has_all_voters && knows_all_members(exam)) {
    exam.add(Cause::kGoodCells, "cells",
             {{"losses", tolerance_text(check.tolerated(parts))}, {"cells", cells.size()}});
  }
}

void check_cells(Examination& exam) {
  std::map<std::string, ServerIds> cells;
  for (const status::Member& member : exam.members) {
    if (!member.is_observer()) cells[member.cell()].insert(member.id());
  }
  const ServerIds homeless = std::move(cells[""]);
  cells.erase("");
  if (!homeless.empty() && (exam.is_global || !cells.empty())) {
    // A stored membership counts, whatever the files say.
    const char* remedy =
        exam.any(&MemberReport::serves_guests)
            ? "set the cell of each server N: `topoctl member move cell.N=NAME`"
            : "add cell.N=NAME for each server.N to the configuration of every member";
    exam.add(cells.empty() ? Cause::kCellsUnnamedAll : Cause::kCellsUnnamed, "cells",
             {{"homeless", fmt::to_string(fmt::join(homeless, ", "))}, {"remedy", remedy}});
  }
  if (!exam.is_global) return;
  if (cells.size() > 1) {
    check_loss_of_cells(exam, cells, homeless.empty());
  } else if (homeless.empty() && !cells.empty()) {
    exam.add(Cause::kGoodCellsOne, "cells", {{"cell", cells.begin()->first}});
  }
}

}  // namespace

void check_quorum(Examination& exam) {
  for (const MemberReport& report : exam.reports) check_role(exam, report);
  if (!exam.any(&MemberReport::answers)) return check_standstill(exam);
  check_leader(exam);
  check_voters(exam);
  if (!exam.is_alone()) check_cells(exam);
}

}  // namespace topod::ctl::doctor
