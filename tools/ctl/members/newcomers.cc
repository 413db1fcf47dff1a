#include "tools/ctl/members/newcomers.h"

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/reports/discovery.h"

namespace topod::ctl {

namespace {

constexpr auto kAskAgainAfter = std::chrono::milliseconds(500);

// The word is nothing but a number.
std::optional<ServerId> number_alone(std::string_view word) {
  constexpr std::string_view kPrefix = "server.";
  if (word.starts_with(kPrefix)) word.remove_prefix(kPrefix.size());
  const auto id = state::MembershipReader::id_in(word);
  return id ? std::optional(ServerId(*id)) : std::nullopt;
}

// Whom the members have turned away lately: it may be the one that is waited for.
std::string refusals_in(const std::vector<MemberReport>& reports) {
  std::string text;
  for (const MemberReport& report : reports) {
    const std::string& refusal = report.status.last_refusal();
    if (!refusal.empty()) text += ". " + name_of(report) + ": Last refused: " + refusal;
  }
  return text;
}

// Returns an empty entry unless a leader serves this server as a guest.
status::Member guest_of(ServerId id, const std::vector<MemberReport>& reports) {
  for (const MemberReport& report : reports) {
    for (const status::Member& guest : report.config().guests()) {
      if (guest.id() == id.value()) return guest;
    }
  }
  return {};
}

bool is_member(const state::Configuration& present, ServerId id) {
  return std::any_of(present.members.begin(), present.members.end(),
                     [&](const auto& member) { return member.id == id; });
}

}  // namespace

std::string with_line(const std::string& word, const std::vector<MemberReport>& reports) {
  const auto id = number_alone(word);
  if (!id) return word;
  auto member = state::parse_member(*id, guest_of(*id, reports).entry());
  if (!member) return word;
  // Its own file must not let it vote by itself, and calls it an observer.
  member->role = state::MemberRole::kParticipant;
  const std::string line = state::lines_of({*member});
  return std::to_string(id->value()) +
         line.substr(line.find('='), line.find('\n') - line.find('='));
}

Result<std::vector<std::string>> with_lines(const Target& target, Znodes& znodes,
                                            const state::Configuration& present,
                                            std::vector<std::string> words,
                                            std::chrono::steady_clock::time_point deadline) {
  const auto is_unknown = [&](const std::string& word) {
    const auto id = number_alone(word);
    return id && !is_member(present, *id);
  };
  const auto servers = client::parse_addresses(znodes.addresses());
  if (!servers) return failure(ExitCode::kUsage, servers.error());
  bool is_waiting = false;
  while (std::any_of(words.begin(), words.end(), is_unknown)) {
    const auto reports = ask_members(*servers, {target.timeout_ms(), znodes.tls()});
    for (auto word = words.begin(); word != words.end(); ++word) {
      if (!is_unknown(*word)) continue;
      const status::Member guest = guest_of(*number_alone(*word), reports);
      *word = with_line(*word, reports);
      // A cell on the command line comes later, and so replaces this one.
      if (guest.cell().empty() || is_unknown(*word)) continue;
      word = words.insert(word + 1, "cell." + std::to_string(guest.id()) + "=" + guest.cell());
    }
    const auto missing = std::find_if(words.begin(), words.end(), is_unknown);
    // Once the wait has begun, an election or a restart of the asked member does not end it.
    if (missing == words.end() ||
        (!is_waiting && std::ranges::none_of(reports, &MemberReport::serves_guests)))
      break;
    // A server that another client has added is no longer reported as a guest.
    if (const auto latest = read_members(znodes); latest && latest->version != present.version) {
      return tl::unexpected(concurrent_member_change());
    }
    if (std::chrono::steady_clock::now() >= deadline) {
      return failure(ExitCode::kUnreachable,
                     "nothing was changed: the ensemble does not know the address of server " +
                         *missing +
                         ". Start it with its own server.N entry and those of the members, or give "
                         "the address here: '" +
                         *missing + "=host:2888:3888;2181'" + refusals_in(reports));
    }
    if (!std::exchange(is_waiting, true)) {
      target.console().note("Waiting until server " + *missing + " is connected.");
    }
    std::this_thread::sleep_for(kAskAgainAfter);
  }
  return words;
}

}  // namespace topod::ctl
