#include "server/state/cluster_identity.h"

#include <algorithm>

#include "server/state/state.h"

namespace topod::state {

bool is_cluster_name(std::string_view name) {
  const auto is_alphanumeric = [](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9');
  };
  const auto is_allowed = [&](char one) {
    return is_alphanumeric(one) || one == '.' || one == '-' || one == '_';
  };
  return !name.empty() && name.size() <= kClusterNameLengthMax && is_alphanumeric(name.front()) &&
         std::ranges::all_of(name, is_allowed);
}

ClusterIdentity ClusterIdentity::parse(std::string_view text) {
  ClusterIdentity identity;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    const std::string_view key = line.substr(0, line.find(' '));
    const std::string_view value = line.substr(std::min(key.size() + 1, line.size()));
    if (!is_cluster_name(value)) continue;
    if (key == "deployment") identity.deployment = value;
    if (key == "name") identity.name = value;
    if (key == "id") identity.id = value;
  }
  const bool is_complete = !identity.deployment.empty() && !identity.name.empty();
  return is_complete && !identity.id.empty() ? identity : ClusterIdentity{};
}

ClusterIdentity ClusterIdentity::of(const State& state) {
  const NodeSlot slot = state.tree.find(kClusterPath);
  return slot == kNoNode ? ClusterIdentity{} : parse(state.tree.data(slot).value_or(""));
}

std::string ClusterIdentity::text() const {
  return "deployment " + deployment + "\nname " + name + "\nid " + id + "\n";
}

}  // namespace topod::state
