#include "server/state/configuration.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <set>
#include <utility>

#include "proto/base/text.h"
#include "server/state/path.h"
#include "server/state/published_members.h"

namespace topod::state {

namespace {

constexpr std::string_view kVersionKey = "version";
constexpr int kHexadecimal = 16;

// Lines by their keys: changes of a configuration are changes of its lines.
using Lines = std::map<std::string, std::string>;

std::optional<Zxid> parse_version(std::string_view text) {
  int64_t version = 0;
  if (!parse_integer(text, version, kHexadecimal) || version < 0) return std::nullopt;
  return Zxid(version);
}

// As `lines_of` writes it, so that server.01 is server.1.
std::optional<std::string> known_key(std::string_view key) {
  if (key == kVersionKey) return std::string(key);
  const auto id = MembershipReader::owns(key) ? MembershipReader::id_in(key) : std::nullopt;
  if (!id) return std::nullopt;
  return std::string(key.substr(0, key.find('.') + 1)) + std::to_string(*id);
}

// Of a server that joins: ZooKeeper looks at nothing but the number, so people write 3=, too.
std::optional<std::string> joining_key(std::string_view key) {
  if (auto known = known_key(key)) return known;
  const auto id = MembershipReader::id_in(key.substr(key.rfind('.') + 1));
  if (!id) return std::nullopt;
  return "server." + std::to_string(*id);
}

// Takes "key=value" pairs, separated by line ends or commas, into `lines`. The error says what was
// expected.
std::optional<std::string> take_lines(
    std::string_view text, Lines& lines,
    std::optional<std::string> (*key_of)(std::string_view) = known_key) {
  for (const std::string_view line : split(text, '\n')) {
    for (const std::string_view part : split(line, ',')) {
      const std::string_view pair = trimmed(part);
      if (pair.empty()) continue;
      const size_t equals = pair.find('=');
      const std::optional<std::string> key = key_of(trimmed(pair.substr(0, equals)));
      if (equals == std::string_view::npos || !key) {
        return "lines such as server.1=host:2888:3888;2181, not " + std::string(pair);
      }
      lines[*key] = trimmed(pair.substr(equals + 1));
    }
  }
  return std::nullopt;
}

tl::expected<Configuration, std::string> read_lines(const Lines& lines) {
  Configuration configuration;
  MembershipReader reader;
  for (const auto& [key, value] : lines) {
    if (key == kVersionKey) {
      const auto version = parse_version(value);
      if (!version) return tl::unexpected("version to be a hexadecimal number, not " + value);
      configuration.version = *version;
    } else if (const auto expected = reader.add(key, value)) {
      return tl::unexpected(key + " to be " + *expected);
    }
  }
  auto members = reader.finish();
  if (!members) return tl::unexpected(members.error().front());
  configuration.members = std::move(*members);
  return configuration;
}

bool is_reachable(const ConfiguredMember& member) { return member.client || member.secure_client; }

// No client may be led to another server than the one that is meant.
std::optional<std::string> find_shared_address(const std::vector<ConfiguredMember>& members) {
  std::set<std::string> taken;
  for (const ConfiguredMember& member : members) {
    for (const PeerAddress& address : member.addresses) {
      taken.insert(to_string(HostPort{address.host, address.quorum_port}));
      taken.insert(to_string(HostPort{address.host, address.election_port}));
    }
  }
  for (const ConfiguredMember& member : members) {
    for (const auto& address : {member.client, member.secure_client}) {
      if (!address || is_any_address(address->host)) continue;
      if (!taken.insert(to_string(*address)).second) return to_string(*address);
    }
  }
  return std::nullopt;
}

// A client that has edited the published text cannot have changed what that text does not show.
void keep_unpublished(const Configuration& present, ConfiguredMember& member) {
  const auto before = std::ranges::find(present.members, member.id, &ConfiguredMember::id);
  if (before == present.members.end()) return;
  if (member.cell.empty()) member.cell = before->cell;
  if (member.addresses == std::vector{before->addresses.front()})
    member.addresses = before->addresses;
  if (!member.group && member.weight == 1) member.weight = before->weight;
  if (!is_reachable(member) && member.addresses == before->addresses) {
    member.client = before->client;
    member.secure_client = before->secure_client;
  }
}

// A client may have read a member's line without its client part. Returns that part, with its
// semicolon, unless `line` is that of a new server or has other peer addresses.
std::string stored_client_part(const Lines& stored, const std::string& key, std::string_view line) {
  const auto before = stored.find(key);
  if (before == stored.end()) return {};
  const auto old_member = parse_member({}, before->second);
  const auto new_member = parse_member({}, line);
  if (!old_member || !new_member || old_member->addresses != new_member->addresses) return {};
  return before->second.substr(std::min(before->second.find(';'), before->second.size()));
}

// Takes out and adds lines of single servers. The error says what was expected.
std::optional<std::string> change_lines(const Configuration& present,
                                        const ReconfigRequest& request, Lines& lines) {
  for (const ConfiguredMember& member : present.members) {
    if (member.group) return "all servers and groups to be named, as there are groups";
  }
  (void)take_lines(lines_of(present.members), lines);
  for (const std::string_view part : split(request.leaving.value_or(std::string_view{}), ',')) {
    const std::string_view id = trimmed(part);
    if (id.empty()) continue;
    const auto number = MembershipReader::id_in(id);
    if (!number) return "the numbers of the servers that leave, not " + std::string(id);
    for (const char* const prefix : {"server.", "weight.", "cell."}) {
      lines.erase(prefix + std::to_string(*number));
    }
  }
  Lines joining;
  if (auto expected =
          take_lines(request.joining.value_or(std::string_view{}), joining, joining_key)) {
    return expected;
  }
  const bool shows_clients =
      std::any_of(present.members.begin(), present.members.end(), is_reachable);
  for (auto& [key, value] : joining) {
    if (shows_clients && key.starts_with("server.") && value.find(';') == std::string::npos) {
      const std::string clients = stored_client_part(lines, key, value);
      if (clients.empty()) return key + " to have an address for clients, as the others have";
      value += clients;
    }
    lines[key] = std::move(value);
  }
  return std::nullopt;
}

}  // namespace

void show_all_or_none(std::vector<ConfiguredMember>& members) {
  const auto lacks = [&](auto address) {
    return std::any_of(members.begin(), members.end(),
                       [&](const ConfiguredMember& member) { return !(member.*address); });
  };
  const bool hides_plain = lacks(&ConfiguredMember::client);
  const bool hides_secure = lacks(&ConfiguredMember::secure_client);
  for (ConfiguredMember& member : members) {
    if (hides_plain) member.client.reset();
    if (hides_secure) member.secure_client.reset();
  }
}

std::string version_line(Zxid version) {
  std::array<char, 2 * sizeof(int64_t)> digits{};
  const auto end =
      std::to_chars(digits.data(), digits.data() + digits.size(), version.value(), kHexadecimal);
  return std::string(kVersionKey) + "=" + std::string(digits.data(), end.ptr);
}

tl::expected<Configuration, std::string> parse_configuration(std::string_view text) {
  Lines lines;
  if (auto expected = take_lines(text, lines)) return tl::unexpected(std::move(*expected));
  return read_lines(lines);
}

Configuration configuration_of(const State& state) {
  const NullableBytes text = state.tree.data(state.tree.find(kConfigPath));
  Configuration configuration =
      parse_configuration(text.value_or(std::string_view{})).value_or(Configuration{});
  if (configuration.members.empty()) return {};
  for (const auto& [server, member] : state.members) {
    if (member.instance != InstanceId{}) {
      configuration.directories.emplace(server, member.instance);
    }
  }
  return configuration;
}

tl::expected<Configuration, std::string> changed(const Configuration& present,
                                                 const ReconfigRequest& request,
                                                 bool has_only_tls) {
  Lines lines;
  const std::string listed = without_stored_lines(request.members.value_or(""));
  auto expected =
      request.members ? take_lines(listed, lines) : change_lines(present, request, lines);
  if (expected) return tl::unexpected(std::move(*expected));
  // The published text ends with its version. topoctl sends the stored lines, without a version.
  const bool has_version = lines.erase(std::string(kVersionKey)) > 0;
  auto wanted = read_lines(lines);
  if (!wanted) return wanted;
  if (wanted->members.empty()) return tl::unexpected(std::string("at least one server"));
  const bool is_from_published = request.members && (has_version || listed != *request.members);
  for (ConfiguredMember& member : wanted->members) {
    if (has_only_tls && !member.secure_client) member.secure_client.swap(member.client);
    if (is_from_published) keep_unpublished(present, member);
  }
  if (const auto address = find_shared_address(wanted->members)) {
    return tl::unexpected("each server to have addresses of its own: " + *address +
                          " is there twice");
  }
  show_all_or_none(wanted->members);
  wanted->version = present.version;
  wanted->directories = present.directories;
  return wanted;
}

entry::Configuration to_entry(const Configuration& wanted) {
  entry::Configuration entry;
  entry.set_base(wanted.version.value());
  entry.set_text(lines_of(wanted.members));
  for (const ConfiguredMember& member : wanted.members) {
    if (member.role != MemberRole::kParticipant) continue;
    entry::Founding::Voter* const voter = entry.add_voters();
    voter->set_server(member.id.value());
    voter->set_weight(member.weight);
    voter->set_group(member.group.value_or(0));
    const auto directory = wanted.directories.find(member.id);
    if (directory != wanted.directories.end()) {
      voter->set_instance(directory->second.data(), directory->second.size());
    }
  }
  return entry;
}

}  // namespace topod::state
