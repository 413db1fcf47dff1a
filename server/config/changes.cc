#include "server/config/changes.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>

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

}  // namespace

std::string listed(const std::vector<std::string>& keys) {
  std::string text;
  for (const std::string& key : keys) text += (text.empty() ? "" : ", ") + key;
  return text.empty() ? "nothing" : text;
}

Changes take_changes(Config& running, const Config& read) {
  std::set<std::string> names;
  for (const auto& [name, hash] : running.value_hashes) names.insert(name);
  for (const auto& [name, hash] : read.value_hashes) names.insert(name);
  Changes changes;
  for (const std::string& name : names) {
    const auto before = running.value_hashes.find(name);
    const auto now = read.value_hashes.find(name);
    const bool is_there = now != read.value_hashes.end();
    if (is_there && before != running.value_hashes.end() && before->second == now->second) continue;
    const auto* live = std::find_if(std::begin(kLiveKeys), std::end(kLiveKeys),
                                    [&](const LiveKey& key) { return key.name == name; });
    if (live == std::end(kLiveKeys)) {
      changes.need_restart.push_back(name);
      continue;
    }
    live->take(running, read);
    changes.taken.push_back(name);
    if (is_there) {
      running.value_hashes[name] = now->second;
    } else {
      running.value_hashes.erase(name);
    }
  }
  return changes;
}

}  // namespace topod::config
