#include "tools/ctl/proxy/route.h"

#include <fmt/format.h>

#include <algorithm>

#include "proto/base/address.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl::proxy {

namespace {

constexpr std::string_view kEmptyField = "-";

// Only TCP addresses: the operator's socket of a server would grant superuser access.
std::vector<client::Address> network_addresses(std::string_view text) {
  auto addresses = client::parse_addresses(text).value_or(std::vector<client::Address>());
  std::erase_if(addresses, [](const client::Address& one) { return !is_host(one.host); });
  return addresses;
}

}  // namespace

std::string Route::objection_to(const View& view, bool is_seed) const {
  if (!id.empty() && view.identity.id == id) return "";
  if (is_global() && !cluster_id.empty() && view.cluster_id == cluster_id) return "";
  // The given servers may have been set up anew.
  if (is_global() && is_seed && (name.empty() || view.identity.full_name() == name)) return "";
  const std::string expected = name.empty() ? "the ensemble of --servers" : name;
  if (view.cluster_id.empty()) return "it does not let the proxy check that it serves " + expected;
  const std::string found = view.identity.full_name();
  return "it serves " + (found.empty() || found == name ? "another ensemble" : found) + ", not " +
         expected;
}

std::vector<Route> cell_routes(const View& global) {
  std::vector<Route> routes;
  if (!global.records) return routes;
  for (const auto& [cell, record] : *global.records) {
    const auto registered = global.registry.find(cell);
    if (registered == global.registry.end() || cell == state::kGlobalName) continue;
    const RegisteredCell& entry = registered->second;
    const uint16_t port = parse_port(loopback_port(record)).value_or(0);
    if (port == 0 || !names_proxy(record, entry.servers)) continue;
    routes.push_back({.port = port,
                      .cell = cell,
                      .name = global.identity.deployment + "/" + entry.cluster,
                      .id = entry.id,
                      .seeds = network_addresses(entry.servers)});
  }
  return routes;
}

std::string routes_text(const std::vector<Route>& routes) {
  std::string text;
  for (const Route& route : routes) {
    text += fmt::format("route {}", route.port);
    for (const std::string& field : {route.cell, route.name, route.id, route.cluster_id,
                                     addresses_text(route.seeds), addresses_text(route.members)}) {
      text.append(" ").append(field.empty() ? kEmptyField : field);
    }
    text += "\n";
  }
  return text;
}

std::vector<Route> parse_routes(std::string_view text) {
  std::vector<Route> routes;
  for (const std::string& line : split(text, '\n')) {
    std::vector<std::string> words = split(line, ' ');
    std::ranges::replace(words, kEmptyField, "");
    if (words.size() < 8 || words[0] != "route" || !state::is_cluster_name(words[2])) continue;
    const uint16_t port = parse_port(words[1]).value_or(0);
    if (port == 0) continue;
    routes.push_back({port, words[2], words[3], words[4], words[5], network_addresses(words[6]),
                      network_addresses(words[7])});
  }
  return routes;
}

}  // namespace topod::ctl::proxy
