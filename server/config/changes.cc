#include "server/config/changes.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>

#include "server/config/config_keys.h"

namespace topod::config {
namespace {

template <auto Field>
void take_field(Config& running, const Config& read) {
  running.*Field = read.*Field;
}

struct LiveKey {
  std::string_view name;
  void (*take)(Config& running, const Config& read);
};

// Whoever uses these values asks for them each time, or is told (server/app/server.cc).
constexpr LiveKey kLiveKeys[] = {
    {"logLevel", take_field<&Config::log_level>},
    {"4lw.commands.whitelist", take_field<&Config::four_letter_words>},
    {"maxCnxns", take_field<&Config::max_connections>},
    {"maxClientCnxns", take_field<&Config::max_connections_per_address>},
    {"maxRequestsPerSecondPerAddress", take_field<&Config::max_requests_per_second>},
    {"globalOutstandingLimit", take_field<&Config::max_outstanding_total>},
    {"maxOutstandingPerConnection", take_field<&Config::max_outstanding_per_connection>},
    {"maxOutstandingBytes", take_field<&Config::max_outstanding_bytes>},
    {"maxMemoryBytes", take_field<&Config::max_memory_bytes>},
    {"maxUnsentBytes", take_field<&Config::max_unsent_bytes>},
    {"maxUnsentBytesTotal", take_field<&Config::max_unsent_bytes_total>},
    {"nio.sessionlessCnxnTimeout", take_field<&Config::sessionless_timeout_ms>},
};

// Paths, ports, addresses, and what is sized for one machine's disk or memory.
constexpr std::string_view kPerMachineEndings[] = {
    "Dir", "File", "Path", "location", "Keytab", "Port", "PortAddress", "Host", "Bytes"};
constexpr std::string_view kPerMachineKeys[] = {
    "serverId",    "advertisedClientAddress", "admin.serverAddress", "certificateNames",
    "logLevel",    "quorumListenOnAllIPs",    "datadir.autocreate",  "beginsEmpty",
    "historyDays", "maxUnsentBytesTotal"};

bool is_shared(std::string_view name) {
  const auto ends_name = [&](std::string_view ending) { return name.ends_with(ending); };
  return !is_secret_key(name) && name.find("superUser") == std::string_view::npos &&
         std::ranges::none_of(kPerMachineEndings, ends_name) &&
         std::ranges::count(kPerMachineKeys, name) == 0;
}

}  // namespace

std::map<std::string, std::string> shared_settings(const Config& config) {
  const Config defaults;
  std::map<std::string, std::string> settings;
  for (const auto& [name, value] : config.values) {
    const AppliedKey* key = find_applied_key(name);
    if (key == nullptr || !is_shared(name)) continue;
    Config changed = defaults;
    key->apply(value.reveal(), changed);
    if (changed != defaults) settings[name] = value.reveal();
  }
  return settings;
}

std::string listed(const std::vector<std::string>& keys) {
  std::string text;
  for (const std::string& key : keys) text += (text.empty() ? "" : ", ") + key;
  return text.empty() ? "nothing" : text;
}

Changes take_changes(Config& running, const Config& read) {
  std::set<std::string> names;
  for (const auto& [name, value] : running.values) names.insert(name);
  for (const auto& [name, value] : read.values) names.insert(name);
  Changes changes;
  for (const std::string& name : names) {
    const auto before = running.values.find(name);
    const auto now = read.values.find(name);
    const bool is_there = now != read.values.end();
    if (is_there && before != running.values.end() && before->second == now->second) continue;
    const auto* live = std::find_if(std::begin(kLiveKeys), std::end(kLiveKeys),
                                    [&](const LiveKey& key) { return key.name == name; });
    if (live == std::end(kLiveKeys)) {
      changes.need_restart.push_back(name);
      continue;
    }
    live->take(running, read);
    changes.taken.push_back(name);
    if (is_there) {
      running.values[name] = now->second;
    } else {
      running.values.erase(name);
    }
  }
  return changes;
}

}  // namespace topod::config
