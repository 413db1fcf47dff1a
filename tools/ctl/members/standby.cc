#include "tools/ctl/members/standby.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "server/join/invitations.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/super_znode.h"
#include "tools/ctl/members/quorum_check.h"
#include "tools/ctl/reports/discovery.h"

namespace topod::ctl {

namespace {

constexpr std::string_view kStandbyPath = "/zookeeper/standby";

using StandbyEntries = std::map<ServerId, Zxid>;

StandbyEntries parse_standby(std::string_view text) {
  StandbyEntries entries;
  for (const std::string& line : split<std::string>(text, '\n')) {
    const size_t space = line.find(' ');
    if (space == std::string::npos) continue;
    const auto id = state::MembershipReader::id_in(line.substr(0, space));
    const auto version = parse_number(line.substr(space + 1));
    if (id && version) entries[ServerId(*id)] = Zxid(*version);
  }
  return entries;
}

std::string standby_text(const StandbyEntries& entries) {
  std::string text = "standby\n";
  for (const auto& [id, version] : entries) {
    text += fmt::format("{} {}\n", id.value(), version.value());
  }
  return text;
}

// Earlier versions kept no record. Their `join` left one observer, the server that came last.
std::set<ServerId> unrecorded_standby(const state::Configuration& present) {
  const auto observers = std::ranges::count(present.members, state::MemberRole::kObserver,
                                            &state::ConfiguredMember::role);
  if (observers != 1 || !is_observer(present, present.members.back().id)) return {};
  return {present.members.back().id};
}

// The operator has named this server as an observer.
bool is_chosen_observer(ServerId id, MemberAction action, const std::vector<std::string>& words) {
  return std::ranges::any_of(words, [&](const std::string& word) {
    const size_t equals = word.find('=');
    const bool is_line = equals != std::string::npos && !word.starts_with("cell.");
    return (action == MemberAction::kDemote || (action == MemberAction::kSet && is_line)) &&
           state::MembershipReader::id_in(word.substr(0, equals)) == id.value();
  });
}

void look_at_servers(const Target& target, Znodes& znodes, Balancing& balancing) {
  const auto servers = client::parse_addresses(znodes.addresses());
  if (!servers) return;
  for (const MemberReport& report : ask_members(*servers, {target.timeout_ms(), znodes.tls()})) {
    if (!report.id) continue;
    if (report.mode() == status::LEADER) balancing.leader = ServerId(*report.id);
    if (!report.answers() && !report.is_unknown()) balancing.down.emplace(*report.id);
  }
}

}  // namespace

Result<bool> has_standby_record(Znodes& znodes) {
  if (TRY(znodes.is_there(std::string(kStandbyPath)))) return true;
  return znodes.is_there(std::string(join::kInvitationsPath));
}

Result<Roster> read_roster(Znodes& znodes, state::Configuration present) {
  Roster roster{.ensemble = std::move(present), .standby = {}};
  const auto text = TRY(read_super_znode(znodes, kStandbyPath));
  if (text.empty() && TRY(znodes.is_there(std::string(join::kInvitationsPath)))) {
    roster.standby = unrecorded_standby(roster.ensemble);
  }
  for (const auto& [id, version] : parse_standby(text)) {
    if (is_observer(roster.ensemble, id)) roster.standby.insert(id);
  }
  return roster;
}

Result<void> record_standby(Znodes& znodes, const Roster& present, const Roster& wanted) {
  return change_super_znode(znodes, kStandbyPath, [&](std::string_view text) {
    StandbyEntries entries = parse_standby(text);
    const Zxid version = present.ensemble.version;
    for (const ServerId id : present.standby) entries.try_emplace(id, version);
    for (const ServerId id : wanted.standby) {
      if (!present.standby.contains(id)) entries[id] = std::max(entries[id], version);
    }
    return standby_text(entries);
  });
}

// Entries of later versions, and of servers that are about to join, belong to other commands.
Result<void> prune_standby(Znodes& znodes, const Roster& present, const Roster& wanted) {
  return change_super_znode(znodes, kStandbyPath, [&](std::string_view text) {
    StandbyEntries entries = parse_standby(text);
    if (text.empty()) {
      for (const ServerId id : wanted.standby) entries[id] = present.ensemble.version;
    }
    std::erase_if(entries, [&](const auto& entry) {
      const auto& [id, version] = entry;
      const bool is_known =
          member_of(present.ensemble, id) != nullptr || member_of(wanted.ensemble, id) != nullptr;
      return is_known && version <= present.ensemble.version && !wanted.standby.contains(id);
    });
    return standby_text(entries);
  });
}

Result<Roster> wanted_roster(const Target& target, Znodes& znodes, const Roster& present,
                             MemberAction action, const std::vector<std::string>& words) {
  Roster wanted{.ensemble = TRY(edited_members(present.ensemble, action, words)),
                .standby = present.standby};
  std::erase_if(wanted.standby, [&](ServerId id) {
    return !is_observer(wanted.ensemble, id) || is_chosen_observer(id, action, words);
  });
  Balancing balancing{.may_demote = action == MemberAction::kRemove};
  const bool balances = action == MemberAction::kAdd || action == MemberAction::kRemove;
  // A lost machine takes long to ask, so the servers are asked only if a role is to change.
  if (balances && balanced(wanted, balancing).standby != wanted.standby) {
    look_at_servers(target, znodes, balancing);
    wanted = balanced(std::move(wanted), balancing);
    if (!wanted.standby.empty() && voters_of(wanted.ensemble).voters().empty()) {
      return failure(ExitCode::kUsage,
                     fmt::format("nothing was changed: no voter would remain, because server {}, "
                                 "the standby, is down. Start it first",
                                 wanted.standby.begin()->value()));
    }
  }
  wanted.ensemble = TRY(checked_members(present.ensemble, wanted.ensemble));
  return wanted;
}

}  // namespace topod::ctl
