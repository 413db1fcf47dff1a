#include "server/state/server_lines.h"

#include <algorithm>
#include <utility>

#include "proto/base/text.h"

namespace topod::state {
namespace {

constexpr std::string_view kServerPrefix = "server.";
constexpr std::string_view kGroupPrefix = "group.";
constexpr std::string_view kWeightPrefix = "weight.";
constexpr std::string_view kCellPrefix = "cell.";
constexpr uint32_t kWeightMax = 1'000'000;

constexpr std::string_view kMemberForm =
    "host:quorumPort:electionPort[:participant|observer][|more addresses]"
    "[;[clientHost:]clientPort][;[secureHost:]securePort]";

std::optional<uint32_t> number_up_to(std::string_view text, uint32_t max) {
  uint32_t number = 0;
  if (!parse_integer(text, number) || number > max) return std::nullopt;
  return number;
}

std::optional<MemberRole> parse_role(std::string_view text) {
  const std::string lower = lower_case(text);
  if (lower == "participant") return MemberRole::kParticipant;
  if (lower == "observer") return MemberRole::kObserver;
  return std::nullopt;
}

std::optional<uint16_t> parse_listening_port(std::string_view text) {
  const std::optional<uint16_t> port = parse_port(text);
  return port && *port != 0 ? port : std::nullopt;
}

// host:quorumPort:electionPort[:role]
bool add_address(std::string_view text, ConfiguredMember& member) {
  const std::optional<std::string> host = take_host(text);
  if (!host || !text.starts_with(':')) return false;
  const std::vector<std::string_view> parts = split(text.substr(1), ':');
  if (parts.size() < 2 || parts.size() > 3) return false;
  const std::optional<uint16_t> quorum_port = parse_listening_port(parts[0]);
  const std::optional<uint16_t> election_port = parse_listening_port(parts[1]);
  if (!quorum_port || !election_port) return false;
  if (parts.size() == 3) {
    const std::optional<MemberRole> role = parse_role(parts[2]);
    if (!role) return false;
    member.role = *role;
  }
  member.addresses.push_back({*host, *quorum_port, *election_port});
  return true;
}

std::string text_of_id(ServerId id) { return std::to_string(id.value()); }

std::string server_line(const ConfiguredMember& member) {
  std::string line = "server." + text_of_id(member.id) + "=";
  for (const PeerAddress& address : member.addresses) {
    if (!line.ends_with('=')) line += "|";
    line += to_string(HostPort{address.host, address.quorum_port}) + ":" +
            std::to_string(address.election_port);
  }
  line += member.role == MemberRole::kObserver ? ":observer" : ":participant";
  if (member.client || member.secure_client) line += ";";
  if (member.client) line += to_string(*member.client);
  if (member.secure_client) line += ";" + to_string(*member.secure_client);
  return line + "\n";
}

std::string named(uint32_t id) { return "server." + std::to_string(id); }

}  // namespace

std::optional<HostPort> parse_client_part(std::string_view text) {
  if (const std::optional<uint16_t> port = parse_listening_port(text)) {
    return HostPort{"0.0.0.0", *port};
  }
  const std::optional<std::string> host = take_host(text);
  if (!host || !text.starts_with(':')) return std::nullopt;
  const std::optional<uint16_t> port = parse_listening_port(text.substr(1));
  if (!port) return std::nullopt;
  return HostPort{*host, *port};
}

std::string with_peer_host(std::string lines, const std::string& host) {
  const size_t begin = lines.find('=') + 1;
  std::string_view rest = std::string_view(lines).substr(begin);
  if (!lines.starts_with("server.") || !is_any_address(take_host(rest).value_or(""))) return lines;
  const bool needs_brackets = host.find(':') != std::string::npos;
  lines.replace(begin, lines.size() - rest.size() - begin,
                needs_brackets ? "[" + host + "]" : host);
  return lines;
}

ConfiguredMember with_client_hosts(ConfiguredMember member) {
  for (std::optional<HostPort>* address : {&member.client, &member.secure_client}) {
    if (*address && is_any_address((*address)->host)) {
      (*address)->host = member.addresses.front().host;
      if (is_any_address((*address)->host)) address->reset();
    }
  }
  return member;
}

tl::expected<ConfiguredMember, std::string> parse_member(ServerId id, std::string_view text) {
  const auto wrong = [] { return tl::unexpected(std::string(kMemberForm)); };
  ConfiguredMember member;
  member.id = id;
  const std::vector<std::string_view> parts = split(text, ';');
  if (parts.size() > 3) return wrong();
  for (const std::string_view address : split(parts[0], '|')) {
    if (!add_address(address, member)) return wrong();
  }
  if (parts.size() > 1 && !parts[1].empty()) {
    member.client = parse_client_part(parts[1]);
    if (!member.client) return wrong();
  }
  if (parts.size() > 2 && !parts[2].empty()) {
    member.secure_client = parse_client_part(parts[2]);
    if (!member.secure_client) return wrong();
  }
  return member;
}

std::string lines_of(const std::vector<ConfiguredMember>& members) {
  std::map<std::string, std::string> servers;  // in the order of the ids as text
  std::map<uint32_t, std::string> groups;
  std::string others;
  for (const ConfiguredMember& member : members) {
    const std::string id = text_of_id(member.id);
    servers[id] = server_line(member);
    if (member.group) {
      std::string& ids = groups[*member.group];
      if (!ids.empty()) ids += ":";
      ids += id;
    }
    if (member.group || member.weight != 1) {
      others += "weight." + id + "=" + std::to_string(member.weight) + "\n";
    }
  }
  for (const ConfiguredMember& member : members) {
    if (!member.cell.empty()) others += "cell." + text_of_id(member.id) + "=" + member.cell + "\n";
  }
  std::string text;
  for (const auto& [id, line] : servers) text += line;
  for (const auto& [group, ids] : groups) {
    text += "group." + std::to_string(group) + "=" + ids + "\n";
  }
  return text + others;
}

bool MembershipReader::owns(std::string_view key) {
  return key.starts_with(kServerPrefix) || key.starts_with(kGroupPrefix) ||
         key.starts_with(kWeightPrefix) || key.starts_with(kCellPrefix);
}

std::optional<uint32_t> MembershipReader::id_in(std::string_view key) {
  return number_up_to(key.substr(key.find('.') + 1), kServerIdMax);
}

std::optional<std::string> MembershipReader::add(std::string_view key, std::string_view value) {
  const std::string_view prefix = key.substr(0, key.find('.') + 1);
  const std::optional<uint32_t> id = id_in(key);
  if (!id) return "a key that ends in a number";
  if (prefix == kServerPrefix) {
    tl::expected<ConfiguredMember, std::string> member = parse_member(ServerId(*id), value);
    if (!member) return member.error();
    members_[*id] = std::move(*member);
    return std::nullopt;
  }
  if (prefix == kGroupPrefix) return add_group(*id, value);
  if (prefix == kWeightPrefix) {
    const std::optional<uint32_t> weight = number_up_to(value, kWeightMax);
    if (!weight) return "a whole number from 0 to " + std::to_string(kWeightMax);
    weights_[*id] = *weight;
    return std::nullopt;
  }
  if (!is_host(value)) return "a name of letters, digits, dots, hyphens and underscores";
  cells_[*id] = value;
  return std::nullopt;
}

std::optional<std::string> MembershipReader::add_group(uint32_t group, std::string_view ids) {
  std::vector<uint32_t> members;
  for (const std::string_view text : split(ids, ':')) {
    const std::optional<uint32_t> id = number_up_to(text, kServerIdMax);
    if (!id) return "server ids separated by colons, such as 1:2:3";
    members.push_back(*id);
  }
  groups_[group] = std::move(members);
  return std::nullopt;
}

void MembershipReader::check_addresses(std::vector<std::string>& wrong) const {
  std::map<std::pair<std::string, uint16_t>, uint32_t> owners;
  const auto claim = [&](const std::string& host, uint16_t port, uint32_t id) {
    const auto [place, is_new] = owners.try_emplace({host, port}, id);
    if (is_new) return;
    const std::string address = host + ":" + std::to_string(port);
    wrong.push_back(place->second == id
                        ? named(id) + " to have two ports, not " + address + " twice"
                        : named(id) + " to have an address of its own: " + address +
                              " is already used by " + named(place->second));
  };
  for (const auto& [id, member] : members_) {
    for (const PeerAddress& address : member.addresses) {
      claim(address.host, address.quorum_port, id);
      claim(address.host, address.election_port, id);
    }
  }
}

void MembershipReader::check_groups(std::vector<std::string>& wrong) const {
  if (groups_.empty()) return;
  std::map<uint32_t, int> seen;
  for (const auto& [group, ids] : groups_) {
    for (const uint32_t id : ids) ++seen[id];
  }
  for (const auto& [id, member] : members_) {
    if (member.role != MemberRole::kParticipant || seen[id] == 1) continue;
    wrong.push_back(named(id) +
                    " to be in exactly one group, as every participant must be when "
                    "there are groups");
  }
}

void MembershipReader::check_references(std::vector<std::string>& wrong) const {
  const auto check = [&](const std::string& key, uint32_t id) {
    if (!members_.contains(id)) {
      wrong.push_back(key + " to name a server that has a line " + named(id));
    }
  };
  for (const auto& [group, ids] : groups_) {
    for (const uint32_t id : ids) check("group." + std::to_string(group), id);
  }
  for (const auto& [id, weight] : weights_) check("weight." + std::to_string(id), id);
  for (const auto& [id, cell] : cells_) check("cell." + std::to_string(id), id);
}

tl::expected<std::vector<ConfiguredMember>, std::vector<std::string>> MembershipReader::finish()
    const {
  std::vector<std::string> wrong;
  check_addresses(wrong);
  check_groups(wrong);
  check_references(wrong);
  std::vector<ConfiguredMember> members;
  bool someone_votes = members_.empty();
  for (const auto& [id, listed] : members_) {
    ConfiguredMember member = listed;
    if (const auto weight = weights_.find(id); weight != weights_.end()) {
      member.weight = weight->second;
    }
    if (const auto cell = cells_.find(id); cell != cells_.end()) member.cell = cell->second;
    for (const auto& [group, ids] : groups_) {
      if (std::find(ids.begin(), ids.end(), id) != ids.end()) member.group = group;
    }
    someone_votes |= member.role == MemberRole::kParticipant && member.weight > 0;
    members.push_back(std::move(member));
  }
  if (!someone_votes) wrong.emplace_back("at least one participant with a weight above 0");
  if (!wrong.empty()) return tl::unexpected(std::move(wrong));
  return members;
}

}  // namespace topod::state
