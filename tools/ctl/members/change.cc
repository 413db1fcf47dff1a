#include "tools/ctl/members/change.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "server/zab/quorum.h"
#include "tools/ctl/members/quorum_check.h"

namespace topod::ctl {

namespace {

using Members = std::map<ServerId, state::ConfiguredMember>;

struct ServerWord {
  ServerId id;
  std::optional<state::ConfiguredMember> line;
};

// "4" or "4=host:2888:3888;2181"; "server." may stand before it, as in a file.
Result<ServerWord> parse_word(const std::string& text) {
  constexpr std::string_view kPrefix = "server.";
  std::string_view rest = text;
  if (rest.starts_with(kPrefix)) rest.remove_prefix(kPrefix.size());
  const size_t equals = rest.find('=');
  const auto id = state::MembershipReader::id_in(rest.substr(0, equals));
  if (!id) return failure(ExitCode::kUsage, "expected a server id, not " + text);
  ServerWord word{ServerId(*id), std::nullopt};
  if (equals == std::string_view::npos) return word;
  auto line = state::parse_member(word.id, rest.substr(equals + 1));
  if (!line) return failure(ExitCode::kUsage, text + ": expected " + line.error());
  word.line = std::move(*line);
  return word;
}

// "cell.4=zone2", as in a file. False: the text says something else.
Result<bool> take_cell(const std::string& text, Members& members) {
  constexpr std::string_view kPrefix = "cell.";
  const size_t equals = text.find('=');
  if (!text.starts_with(kPrefix) || equals == std::string::npos) return false;
  const auto id = state::MembershipReader::id_in(std::string_view(text).substr(0, equals));
  const auto member = id ? members.find(ServerId(*id)) : members.end();
  if (member == members.end()) {
    return failure(ExitCode::kNotFound, text + ": there is no such member");
  }
  member->second.cell = text.substr(equals + 1);
  return true;
}

// Where clients connect, if the new line does not say it: on the new host, if it was on the old
// one.
void keep_port(const state::ConfiguredMember& before, state::ConfiguredMember& after,
               std::optional<HostPort> state::ConfiguredMember::* clients) {
  if (after.*clients || !(before.*clients)) return;
  after.*clients = before.*clients;
  std::string& host = (after.*clients)->host;
  if (host == before.addresses.front().host) host = after.addresses.front().host;
}

bool tells_clients(const state::Configuration& configuration) {
  return std::any_of(configuration.members.begin(), configuration.members.end(),
                     [](const auto& member) { return member.client || member.secure_client; });
}

std::string name_of_id(ServerId id) { return "server " + std::to_string(id.value()); }

Result<void> apply(MemberAction action, const Members& present, const ServerWord& word,
                   Members& wanted) {
  const auto known = present.find(word.id);
  const bool is_member = known != present.end();
  const bool takes_line = action == MemberAction::kAdd || action == MemberAction::kMove;
  // A server that serves alone may have no address for others yet.
  const bool may_be_new = action == MemberAction::kAdd ||
                          (action == MemberAction::kSet && word.line) ||
                          (action == MemberAction::kMove && present.empty());
  if (action == MemberAction::kAdd && is_member) {
    return failure(ExitCode::kConflict, name_of_id(word.id) + " is already a member");
  }
  if (!is_member && !may_be_new) {
    return failure(ExitCode::kNotFound, name_of_id(word.id) + " is not a member");
  }
  if (takes_line && !word.line) {
    const std::string id = std::to_string(word.id.value());
    return failure(ExitCode::kUsage, "the address of " + name_of_id(word.id) +
                                         " is missing. Give it as in zoo.cfg: '" + id +
                                         "=host:2888:3888;2181'");
  }
  if (!takes_line && action != MemberAction::kSet && word.line) {
    return failure(ExitCode::kUsage,
                   "give only the id of " + name_of_id(word.id) + ", without an address");
  }
  if (action == MemberAction::kRemove) {
    wanted.erase(word.id);
    return {};
  }
  state::ConfiguredMember member = word.line ? *word.line : known->second;
  if (is_member) {
    member.weight = known->second.weight;
    member.group = known->second.group;
    member.cell = known->second.cell;
  }
  if (is_member && action == MemberAction::kMove) {
    member.role = known->second.role;
    keep_port(known->second, member, &state::ConfiguredMember::client);
    keep_port(known->second, member, &state::ConfiguredMember::secure_client);
  }
  if (action == MemberAction::kPromote) member.role = state::MemberRole::kParticipant;
  if (action == MemberAction::kDemote) member.role = state::MemberRole::kObserver;
  wanted[word.id] = std::move(member);
  return {};
}

struct Tolerance {
  size_t voters = 0;
  size_t failures = 0;  // of any voters
  std::string text;     // "one"
};

Tolerance tolerance_of(const state::Configuration& configuration) {
  const zab::Quorum quorum = voters_of(configuration);
  const size_t failures = QuorumCheck(quorum).tolerated();
  return {quorum.voters().size(), failures, tolerance_text(failures)};
}

}  // namespace

Result<state::Configuration> wanted_members(const state::Configuration& present,
                                            MemberAction action,
                                            const std::vector<std::string>& words) {
  return checked_members(present, TRY(edited_members(present, action, words)));
}

Result<state::Configuration> edited_members(const state::Configuration& present,
                                            MemberAction action,
                                            const std::vector<std::string>& words) {
  Members known;
  for (const state::ConfiguredMember& member : present.members) known[member.id] = member;
  Members wanted = action == MemberAction::kSet ? Members() : known;
  const bool takes_cells =
      action == MemberAction::kAdd || action == MemberAction::kMove || action == MemberAction::kSet;
  for (const std::string& text : words) {
    if (takes_cells) {
      if (TRY(take_cell(text, wanted))) continue;
    }
    auto word = TRY(parse_word(text));
    TRY(apply(action, known, word, wanted));
  }
  state::Configuration edited = present;
  edited.members.clear();
  for (auto& [id, member] : wanted) edited.members.push_back(std::move(member));
  return edited;
}

Result<state::Configuration> checked_members(const state::Configuration& present,
                                             const state::Configuration& edited) {
  const std::string lines = state::lines_of(edited.members);
  auto checked = state::changed(present, {.members = lines});
  if (!checked) return failure(ExitCode::kUsage, "the ensemble needs " + checked.error());
  if (tells_clients(present) && !tells_clients(*checked)) {
    return failure(
        ExitCode::kUsage,
        "give each server a client address, as the current members have: '4=host:2888:3888;2181'");
  }
  return std::move(*checked);
}

std::string cost_of(const state::Configuration& present, const state::Configuration& wanted) {
  const Tolerance before = tolerance_of(present);
  const Tolerance after = tolerance_of(wanted);
  if (after.failures < before.failures) {
    return "fault tolerance drops: with " + std::to_string(before.voters) + " voters " +
           before.text + " may fail, with " + std::to_string(after.voters) + " " + after.text;
  }
  if (before.voters < 2 && after.voters == 2) {
    return "with two voters, the failure of either one stops all writes";
  }
  return "";
}

}  // namespace topod::ctl
