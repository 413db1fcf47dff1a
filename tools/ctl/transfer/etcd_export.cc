#include "tools/ctl/transfer/etcd_export.h"

#include <algorithm>
#include <map>
#include <utility>

#include "server/state/etcd/names.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

using Keys = std::map<std::string, ExportedNode>;

// Bytes stand in it as base64. A field that is missing is empty.
Result<std::string> bytes_in(const Json& entry, const char* field) {
  const auto found = entry.find(field);
  if (found == entry.end()) return std::string();
  auto bytes = found->is_string() ? from_base64(found->get<std::string>()) : std::nullopt;
  if (bytes) return std::move(*bytes);
  return failure(ExitCode::kUsage, std::string("\"") + field + "\" is not valid base64");
}

Result<Keys::value_type> key_in(const Json& entry) {
  if (!entry.is_object()) return failure(ExitCode::kUsage, "the entry is not an object");
  const auto key = TRY(bytes_in(entry, "key"));
  const std::string shown = "key \"" + escaped(key) + "\": ";
  if (key.empty()) return failure(ExitCode::kUsage, "the entry has no key");
  auto value = bytes_in(entry, "value");
  if (!value) return failure(ExitCode::kUsage, shown + value.error().what);
  ExportedNode node{.data = std::move(*value), .acls = client::open_acls(), .has_acls = false};
  const auto lease = entry.find("lease");
  node.is_ephemeral = lease != entry.end() && *lease != 0;
  return Keys::value_type(state::path_of_key(key), std::move(node));
}

Result<Keys> keys_in(const Json& json, const std::string& name) {
  const auto wrong = [&](const std::string& what) {
    return failure(ExitCode::kUsage, name + ": " + what);
  };
  const auto list = json.find("kvs");
  if (list == json.end() || !list->is_array() || list->empty()) {
    return wrong("etcdctl found no keys");
  }
  const auto more = json.find("more");
  if (more != json.end() && *more == true)
    return wrong("keys are missing: run etcdctl without --limit");
  const auto has_value = [](const Json& entry) { return entry.contains("value"); };
  if (std::none_of(list->begin(), list->end(), has_value)) {
    return wrong("no key has a value: run etcdctl without --keys-only");
  }
  Keys keys;
  for (size_t i = 0; i < list->size(); ++i) {
    auto key = key_in((*list)[i]);
    if (!key) return wrong("kvs[" + std::to_string(i) + "]: " + key.error().what);
    const auto [place, is_new] = keys.insert(std::move(*key));
    if (!is_new) return wrong("key \"" + escaped(place->first) + "\" appears twice");
  }
  return keys;
}

// "" is the root.
std::string common_path(const Keys& keys) {
  std::string common = keys.begin()->first;
  for (const auto& [key, node] : keys) {
    while (key != common && !is_below(key, common)) common.resize(common.rfind('/'));
  }
  return common;
}

void add_directories_above(std::string relative, Keys& nodes) {
  while (!relative.empty()) {
    relative.resize(relative.rfind('/'));
    const ExportedNode directory{.acls = client::open_acls(), .has_acls = false};
    if (!nodes.emplace(relative, directory).second) return;
  }
}

}  // namespace

bool is_etcd_export(const Json& json) {
  return json.is_object() && json.contains("header") && !json.contains("format");
}

Result<Exported> from_etcd_export(const Json& json, const std::string& name) {
  auto keys = TRY(keys_in(json, name));
  const std::string root = common_path(keys);
  Exported result;
  result.is_from_etcd = true;
  result.root = root.empty() ? "/" : root;
  for (auto& [key, node] : keys) {
    if (node.is_ephemeral) continue;
    const std::string relative = key.substr(root.size());
    add_directories_above(relative, result.nodes);
    result.nodes[relative] = std::move(node);
  }
  // Nothing can stand below these, so a directory has precedence.
  for (auto& [key, node] : keys) {
    if (node.is_ephemeral) result.nodes.emplace(key.substr(root.size()), std::move(node));
  }
  return result;
}

void widen_to_prefix(Exported& exported, const std::string& prefix) {
  const std::string between = relative_to_root(prefix, std::exchange(exported.root, prefix));
  for (auto& [relative, node] : std::exchange(exported.nodes, {})) {
    exported.nodes.emplace(between + relative, std::move(node));
  }
  add_directories_above(between, exported.nodes);
}

Result<void> refuse_siblings(const Exported& keys, const std::string& prefix) {
  if (!is_below(prefix, keys.root)) return {};
  std::string sibling;
  for (const auto& [relative, node] : keys.nodes) {
    if (!node.data) continue;
    const std::string path = path_below(keys.root, relative);
    if (!path.starts_with(prefix)) return {};
    if (sibling.empty() && !is_within(path, prefix)) sibling = path;
  }
  return failure(ExitCode::kUsage, "etcdctl has also found the key " + sibling +
                                       ", which is not below " + prefix +
                                       ". Run etcdctl again with the prefix " + prefix + "/");
}

void drop_mirrored_leases(Exported& keys, const Exported& there) {
  std::erase_if(keys.nodes, [&](const auto& key) {
    const auto copy = there.nodes.find(key.first);
    return key.second.is_ephemeral && copy != there.nodes.end() && !copy->second.is_ephemeral;
  });
}

}  // namespace topod::ctl
