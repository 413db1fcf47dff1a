#include "server/config/changes.h"

#include <set>

#include "server/config/config_keys.h"
#include "server/config/memory_cap.h"

namespace topod::config {

std::map<std::string, std::string> shared_settings(const Config& config) {
  const Config defaults;
  std::map<std::string, std::string> settings;
  for (const auto& [name, value] : config.values) {
    const AppliedKey* key = find_applied_key(name);
    if (key == nullptr || key->scope != kShared || is_secret_key(name)) continue;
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
    const AppliedKey* key = find_applied_key(name);
    if (key == nullptr || key->live == kRestart) {
      changes.need_restart.push_back(name);
      continue;
    }
    key->live(running, read);
    changes.taken.push_back(name);
    if (is_there) {
      running.values[name] = now->second;
    } else {
      running.values.erase(name);
    }
  }
  running.system_memory = read.system_memory;
  fit_limits_to_memory(running);
  return changes;
}

}  // namespace topod::config
