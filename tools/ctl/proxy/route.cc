#include "tools/ctl/proxy/route.h"

#include <fmt/format.h>

#include <algorithm>

#include "proto/base/address.h"
#include "tools/ctl/base/text.h"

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

std::string Route::objection_to(const View& view) const {
  if (!id.empty() && view.identity.id == id) return "";
  if (is_global() && (cluster_id.empty() || view.cluster_id == cluster_id)) return "";
  const std::string expected = name.empty() ? "the ensemble that the proxy knows" : name;
  if (view.cluster_id.empty()) return "the member refuses to confirm that it serves " + expected;
  const std::string found = view.identity.full_name();
  if (!found.empty() && found != name) return "the member serves " + found + ", not " + expected;
  return "the member serves another ensemble than " + expected +
         (is_global() ? ". If that was set up anew, delete the proxy's cache and restart it" : "");
}

std::string cell_record(const std::string& root, const std::string& cell) {
  return join_path(root, "cells/" + cell + "/CellInfo");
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
  for (const std::string& line : split<std::string>(text, '\n')) {
    std::vector<std::string> words = split<std::string>(line, ' ');
    std::ranges::replace(words, kEmptyField, "");
    if (words.size() < 8 || words[0] != "route" || !state::is_cluster_name(words[2])) continue;
    const uint16_t port = parse_port(words[1]).value_or(0);
    if (port == 0) continue;
    routes.push_back({port, words[2], words[3], words[4], words[5], network_addresses(words[6]),
                      network_addresses(words[7])});
  }
  return routes;
}

std::vector<Route> cached_routes(std::string_view text,
                                 const std::vector<client::Address>& servers) {
  std::vector<Route> routes = parse_routes(text);
  const auto overlaps = [&](const std::vector<client::Address>& known) {
    return std::ranges::find_first_of(known, servers) != known.end();
  };
  const auto global = std::ranges::find_if(routes, &Route::is_global);
  if (global == routes.end() || !(overlaps(global->seeds) || overlaps(global->members))) return {};
  return routes;
}

}  // namespace topod::ctl::proxy
