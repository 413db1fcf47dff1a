#include "server/replica/member_changes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "proto/base/address.h"
#include "proto/base/mutants.h"
#include "proto/jute.h"
#include "proto/records.h"

namespace topod::replica {

static_assert(zab::kConfigurationLevel == state::kConfigurationLevel);

std::vector<zab::PeerConfig> peers_of(const state::Configuration& configuration) {
  std::vector<zab::PeerConfig> peers;
  for (const state::ConfiguredMember& member : configuration.members) {
    zab::PeerConfig& peer = peers.emplace_back();
    peer.id = member.id;
    peer.observer = member.role == state::MemberRole::kObserver;
    peer.weight = member.weight;
    peer.group = member.group.value_or(0);
    // A line of a group names several members.
    state::ConfiguredMember alone = member;
    alone.group.reset();
    peer.lines = state::lines_of({alone});
  }
  return peers;
}

namespace {
bool names(const state::Configuration& configuration, ServerId server) {
  return std::any_of(configuration.members.begin(), configuration.members.end(),
                     [&](const state::ConfiguredMember& member) { return member.id == server; });
}

// A server's own line may have a wildcard as its host. Two such lines would name the same address.
std::string told_lines(const zab::Reconfiguration& rules, const zab::PeerConfig& member) {
  std::string_view listed = std::string_view(member.lines).substr(member.lines.find('=') + 1);
  const auto host = take_host(listed);
  return host ? state::with_peer_host(rules.lines_of(member), *host) : rules.lines_of(member);
}
}  // namespace

// A repetition has no effect. Its configuration would be in force until it is evaluated, though the
// ensemble may have gone on to another one.
bool MemberChanges::was_evaluated(const entry::Origin& origin) const {
  const auto found = state_.members.find(ServerId(origin.server()));
  return found != state_.members.end() &&
         found->second.incarnation == Incarnation(origin.incarnation()) &&
         found->second.last_number >= origin.forward_number() && !MUTANT(RepeatedRequestCounts);
}

ErrorCode MemberChanges::configure(const entry::ClientWrite& write,
                                   entry::Configuration& configuration) {
  JuteReader reader(write.body());
  ReconfigRequest request;
  request.read(reader);
  if (!reader.ok()) return ErrorCode::kBadArguments;
  if (!zab_.leading()->reconfiguration().is_settled()) return ErrorCode::kReconfigInProgress;
  const state::Configuration present = state::configuration_of(state_);
  if (request.version != kAnyVersion && request.version != present.version.value()) {
    return ErrorCode::kBadVersion;
  }
  const peer::ClientAddresses& own = config_.own_addresses;
  const auto wanted =
      state::changed(present, request, own.plain().empty() && !own.secure().empty());
  // Others could not find a server that nobody has named.
  if (present.members.empty() && !(wanted && names(*wanted, config_.self))) {
    return state::may_reconfigure(state_, write) ? ErrorCode::kUnimplemented : ErrorCode::kNoAuth;
  }
  if (!wanted) return ErrorCode::kBadArguments;
  configuration = state::to_entry(*wanted);
  if (configuration.voters_size() == 0) return ErrorCode::kBadArguments;
  // Evaluation decides about it; but nobody else may disturb the ensemble until then.
  if (!state::may_reconfigure(state_, write)) return ErrorCode::kNoAuth;
  return zab_.leading()->reconfiguration().complete(configuration);
}

void MemberChanges::resolve(entry::Entry& entry) {
  if (!entry.has_write() || entry.write().op() != static_cast<int32_t>(OpCode::kReconfig)) return;
  // Whoever forwards may have been wrong.
  entry.clear_configuration();
  if (was_evaluated(entry.origin())) return;
  entry::Configuration& configuration = *entry.mutable_configuration();
  const ErrorCode error = configure(entry.write(), configuration);
  if (error == ErrorCode::kOk) return;
  configuration.Clear();
  configuration.set_error(static_cast<int32_t>(error));
}

// The voters that the ensemble was founded with, at the addresses that they tell.
std::optional<entry::Entry> MemberChanges::first() const {
  zab::Reconfiguration& rules = zab_.leading()->reconfiguration();
  if (config_.members.empty() || !rules.needs_first()) return std::nullopt;
  const std::vector<zab::PeerConfig>& listed = zab_.membership().members();
  const bool has_groups =
      std::ranges::any_of(listed, [](const zab::PeerConfig& member) { return member.group != 0; });
  // All at once: an observer's line alone would be an ensemble without voters.
  std::string lines;
  for (const zab::PeerConfig& member : listed) lines += told_lines(rules, member);
  auto told = state::parse_configuration(lines);
  if (!told || told->members.size() != listed.size()) return std::nullopt;
  std::vector<state::ConfiguredMember>& members = told->members;
  for (size_t i = 0; i < members.size(); ++i) {
    const zab::PeerConfig& member = listed[i];
    state::ConfiguredMember& row = members[i];
    if (row.id != member.id) return std::nullopt;
    row.role = member.observer ? state::MemberRole::kObserver : state::MemberRole::kParticipant;
    row.weight = member.weight;
    if (has_groups && !member.observer) row.group = member.group;
  }
  const std::string text = state::lines_of(members);
  ReconfigRequest request;
  request.members = text;
  const auto wanted = state::changed({}, request);
  if (!wanted) return std::nullopt;
  entry::Entry entry;
  *entry.mutable_configuration() = state::to_entry(*wanted);
  const ErrorCode error = rules.complete(*entry.mutable_configuration());
  return error == ErrorCode::kOk ? std::optional(std::move(entry)) : std::nullopt;
}

std::optional<entry::Entry> MemberChanges::joining() const {
  zab::Reconfiguration& rules = zab_.leading()->reconfiguration();
  if (newly_listed_.empty() || !rules.is_settled()) return std::nullopt;
  const state::Configuration present = state::configuration_of(state_);
  std::string lines;
  std::set<ServerId> observers;
  for (const zab::PeerConfig& member : config_.members) {
    if (!newly_listed_.contains(member.id)) continue;
    if (!rules.is_in_sync(member.id)) return std::nullopt;
    lines += told_lines(rules, member);
    if (member.observer) observers.insert(member.id);
  }
  ReconfigRequest request;
  request.joining = lines;
  auto wanted = state::changed(present, request);
  if (present.members.empty() || !wanted) return std::nullopt;
  for (state::ConfiguredMember& member : wanted->members) {
    if (!newly_listed_.contains(member.id)) continue;
    member.role = observers.contains(member.id) ? state::MemberRole::kObserver
                                                : state::MemberRole::kParticipant;
  }
  entry::Entry entry;
  *entry.mutable_configuration() = state::to_entry(*wanted);
  const ErrorCode error = rules.complete(*entry.mutable_configuration());
  return error == ErrorCode::kOk ? std::optional(std::move(entry)) : std::nullopt;
}

void MemberChanges::agreed(const state::Configuration& members) {
  for (const state::ConfiguredMember& member : members.members) newly_listed_.erase(member.id);
}

}  // namespace topod::replica
