#include "tools/ctl/setup/settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "proto/base/address.h"
#include "server/config/config.h"
#include "server/config/properties.h"
#include "server/config/text_file.h"
#include "server/state/server_lines.h"

namespace topod::ctl {

namespace {

// ZooKeeper's lines have a second port, a thousand higher. Nobody listens there, but a line in
// which it equals the client port is invalid.
std::string place_beside(const std::string& host, uint16_t peer_port, int client_port) {
  int second = peer_port + (peer_port < 64'000 ? 1'000 : -1'000);
  if (second == client_port) ++second;
  return fmt::format("{}:{}", to_string(HostPort{host, peer_port}), second);
}

// Keys that are of one machine; a newcomer has its own, or none.
constexpr std::array<std::string_view, 19> kOfOneMachine = {"dataDir",
                                                            "dataLogDir",
                                                            "datadir.autocreate",
                                                            "clientPort",
                                                            "clientPortAddress",
                                                            "secureClientPort",
                                                            "secureClientPortAddress",
                                                            "advertisedClientAddress",
                                                            "metricsProvider.httpHost",
                                                            "admin.serverAddress",
                                                            "dynamicConfigFile",
                                                            "peerType",
                                                            "serverId",
                                                            "beginsEmpty",
                                                            "peerSecretFile",
                                                            "peerSecretNextFile",
                                                            "authorityFile",
                                                            "certificateNames",
                                                            "ssl.trustStore.location"};

// Such as 127.0.0.1, which is every machine's: without it the port would be open to all.
bool holds_everywhere(std::string_view key, const std::string& value) {
  if (key == "advertisedClientAddress") return value == "none";
  return (key == "metricsProvider.httpHost" || key == "admin.serverAddress") &&
         (is_loopback(value) || is_any_address(value));
}

std::vector<config::Property> properties_in(const join::JoinResponse& response) {
  const std::string text = config::decoded_text(response.settings.reveal()).value_or("");
  return config::parse_properties(text).value_or(std::vector<config::Property>());
}

std::string copied_settings(const join::JoinResponse& response, const std::string& key_store) {
  std::string lines;
  for (const auto& property : properties_in(response)) {
    std::string_view key = property.key;
    if (key.starts_with("zookeeper.")) key.remove_prefix(key.find('.') + 1);
    const bool is_own = state::MembershipReader::owns(key) ||
                        std::ranges::find(kOfOneMachine, key) != kOfOneMachine.end();
    if (is_own && !holds_everywhere(key, property.value)) continue;
    const bool is_key_store = key.ends_with("keyStore.location") && !key_store.empty();
    lines += setting(key, is_key_store ? key_store : property.value);
  }
  return lines;
}

std::string own_settings(const Installation& place, const NewServer& server, uint32_t number,
                         bool has_authority) {
  std::string lines = setting("dataDir", place.data_dir);
  lines += setting("peerSecretFile", place.secret_file());
  lines += setting("peerSecretNextFile", place.next_secret_file());
  if (has_authority) lines += setting("authorityFile", place.authority_file());
  if (!server.names.empty()) lines += setting("certificateNames", server.names);
  return lines + fmt::format("serverId={}\nbeginsEmpty=false\n", number);
}

std::string port_settings(const std::string& key, int port, const NewServer& server) {
  return setting(key, std::to_string(port)) +
         (server.client_address.empty() ? "" : setting(key + "Address", server.client_address));
}

// With the port of its clients, so that the ensemble can tell them where it is.
std::string own_lines(const NewServer& server, uint32_t number, std::string_view role,
                      bool has_only_tls) {
  const std::string clients = server.client_address.empty()
                                  ? std::to_string(server.client_port)
                                  : to_string(HostPort{server.client_address, server.client_port});
  std::string lines =
      fmt::format("server.{}={}{};{}{}\n", number,
                  place_beside(server.address, server.peer_port, server.client_port), role,
                  has_only_tls ? ";" : "", clients);
  if (!server.cell.empty()) lines += fmt::format("cell.{}={}\n", number, server.cell);
  return lines;
}

constexpr const char* kHead =
    "# Written by topoctl {}; you may edit it. The server.N entries are only used to find peers:\n"
    "# members, roles and cells are stored in the ensemble (topoctl member list).\n";

constexpr const char* kRoleComment =
    "# \":observer\" below is not this server's role: it only keeps a server without data from\n"
    "# voting. Leave it as it is. topoctl member list shows who votes.\n";

// As in the samples for Vitess, whose zk2 plug-in sends requests of up to 1.5 MiB.
constexpr const char* kRequestLimit = "jute.maxbuffer=1677721\n";

}  // namespace

std::string setting(std::string_view key, std::string_view value) {
  std::string line;
  const auto append = [&line](std::string_view text, std::string_view special) {
    for (const char one : text) {
      if (special.find(one) != std::string_view::npos) line += '\\';
      line += one == '\n' ? 'n' : one == '\r' ? 'r' : one;
    }
  };
  append(key, "\\\n\r\t\f =:#!");
  line += '=';
  append(value, "\\\n\r");
  return line + '\n';
}

std::string peer_place(const std::string& host, uint16_t peer_port) {
  return place_beside(host, peer_port, 0);
}

std::string first_settings(const Installation& place, const NewServer& server, bool takes_passwords,
                           const std::string& trust_store) {
  std::string text = fmt::format(kHead, "init") + own_settings(place, server, 1, true);
  text += port_settings("secureClientPort", server.client_port, server) + "sslQuorum=true\n";
  text += kRequestLimit;
  if (!server.key_store.empty()) text += setting("ssl.keyStore.location", server.key_store);
  if (!trust_store.empty()) text += setting("ssl.trustStore.location", trust_store);
  if (takes_passwords) {
    text += "ssl.clientAuth=want\nenforce.auth.enabled=true\nenforce.auth.schemes=x509,digest\n";
  } else {
    // For `topoctl watches`. It shows paths, so only where every client has a certificate.
    text += fmt::format("4lw.commands.whitelist={},wchc\n",
                        fmt::join(config::Config().four_letter_words, ","));
  }
  return text + own_lines(server, 1, "", true);
}

std::string certificate_names(const join::JoinResponse& response) {
  std::string names;
  for (const config::Property& property : properties_in(response)) {
    if (property.key == "certificateNames") names = property.value;
  }
  return names;
}

std::string newcomer_settings(const Installation& place, const NewServer& server,
                              const join::JoinResponse& response) {
  const bool has_only_tls = response.client_port < 0;
  std::string text = fmt::format(kHead, "join") +
                     own_settings(place, server, response.server, !response.authority.empty());
  text +=
      port_settings(has_only_tls ? "secureClientPort" : "clientPort", server.client_port, server);
  if (!has_only_tls && response.secure_client_port >= 0) {
    text += port_settings("secureClientPort", response.secure_client_port, server);
  }
  if (!response.trust_store.empty()) text += setting("ssl.trustStore.location", place.trust_file());
  return text + copied_settings(response, server.key_store) + response.members + kRoleComment +
         own_lines(server, response.server, ":observer", has_only_tls);
}

}  // namespace topod::ctl
