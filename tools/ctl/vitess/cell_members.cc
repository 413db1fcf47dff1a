#include "tools/ctl/vitess/cell_members.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "tools/client/address.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/client_addresses.h"

namespace topod::ctl {

namespace {

// The address as it is written, and each IP address that it resolves to, all with the port.
std::set<std::string> endpoints_of(const HostPort& address) {
  std::set<std::string> endpoints = {to_string(address)};
  asio::io_context io;
  asio::error_code unresolved;
  for (const auto& entry : asio::ip::tcp::resolver(io).resolve(address.host, "", {}, unresolved)) {
    endpoints.insert(to_string(HostPort{entry.endpoint().address().to_string(), address.port}));
  }
  return endpoints;
}

struct PublishedMember {
  std::string address;
  std::set<std::string> endpoints;
  bool votes = false;
  bool is_listed = false;
};

// Empty unless every member publishes such an address.
std::vector<PublishedMember> members_with_address(const state::Configuration& ensemble,
                                                  bool is_secure) {
  std::vector<PublishedMember> members;
  members.reserve(ensemble.members.size());
  for (const state::ConfiguredMember& member : ensemble.members) {
    const std::optional<HostPort>& address = is_secure ? member.secure_client : member.client;
    if (!address) return {};
    members.push_back({to_string(*address), endpoints_of(*address),
                       member.role == state::MemberRole::kParticipant});
  }
  return members;
}

// Marks the members that the record lists, and returns its other addresses.
std::vector<std::string> stale_addresses(const std::vector<client::Address>& listed,
                                         std::vector<PublishedMember>& members) {
  std::vector<std::string> stale;
  for (const client::Address& address : listed) {
    const auto endpoints = endpoints_of({address.host, parse_port(address.port).value_or(0)});
    bool is_member = false;
    for (PublishedMember& member : members) {
      const auto is_shared = [&](const auto& one) { return member.endpoints.contains(one); };
      if (std::ranges::any_of(endpoints, is_shared)) is_member = member.is_listed = true;
    }
    if (!is_member) stale.push_back(address.text());
  }
  return stale;
}

}  // namespace

std::optional<AddressMismatch> compare_with_members(const std::string& servers,
                                                    const state::Configuration& ensemble) {
  const auto listed = client::parse_addresses(servers);
  if (!listed) return std::nullopt;
  for (const bool is_secure : {true, false}) {
    std::vector<PublishedMember> members = members_with_address(ensemble, is_secure);
    if (members.empty()) continue;
    AddressMismatch found{stale_addresses(*listed, members), {}, {}};
    if (found.stale.size() == listed->size()) continue;
    std::vector<std::string> wanted;
    for (const client::Address& address : *listed) {
      if (std::ranges::count(found.stale, address.text()) == 0) wanted.push_back(address.text());
    }
    for (const PublishedMember& member : members) {
      if (!member.votes || member.is_listed) continue;
      found.missing.push_back(member.address);
      wanted.push_back(member.address);
    }
    if (found.stale.empty() && found.missing.empty()) break;
    found.corrected = fmt::to_string(fmt::join(wanted, ","));
    return found;
  }
  return std::nullopt;
}

std::optional<Finding> check_members(const Target& target, const std::string& name,
                                     const CellView& cell) {
  if (cell.recorded_servers().find(',') == std::string::npos) return std::nullopt;
  const auto ensemble = servers_of(target, name, cell).and_then([](Znodes* znodes) {
    return read_client_addresses(*znodes);
  });
  const auto found = ensemble ? compare_with_members(cell.servers, *ensemble) : std::nullopt;
  if (!found) return std::nullopt;
  const bool is_stale = !found->stale.empty();
  return Finding{is_stale ? Finding::Severity::kWarning : Finding::Severity::kNote, cell.info.path,
                 is_stale ? fmt::format("cell {} lists servers that are not in its ensemble: {}",
                                        name, fmt::join(found->stale, ", "))
                          : fmt::format("cell {} does not list all voters of its ensemble: {}",
                                        name, fmt::join(found->missing, ", ")),
                 "a change of the record ends the watches of running vtgates, so run this only "
                 "just before you restart all Vitess processes: topoctl cells update "
                 "--cell-servers " +
                     shell_word(found->corrected) + " " + shell_operand(name)};
}

}  // namespace topod::ctl
