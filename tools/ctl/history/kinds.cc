#include "tools/ctl/history/kinds.h"

#include <optional>

#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/transfer/importer.h"

namespace topod::ctl {

namespace {

Result<Past> replay_to_present(const Target& target, const std::string& data_dir) {
  const HistorySource source = TRY(open_history(target, data_dir, {}));
  // A conversion of the whole result would leak an empty tree in tl::expected 1.0.
  Past present = TRY(replay_to(source, {source.log.applied}));
  return present;
}

// Returns nothing unless the tree has this very version of the znode.
std::optional<state::NodeKind> replayed_kind(const Result<Past>& present, const std::string& path,
                                             const Stat& stat) {
  if (!present) return std::nullopt;
  const state::Tree& tree = present->tree.state.tree;
  const state::NodeSlot slot = tree.find(path);
  if (slot == state::kNoNode || tree.stat(slot).mzxid != stat.mzxid) return std::nullopt;
  return tree.fields(slot).kind;
}

}  // namespace

ChangedKinds find_changed_kinds(const Target& target, const std::string& data_dir,
                                const Exported& wanted, const Exported& there) {
  ChangedKinds kinds;
  std::optional<Result<Past>> present;
  for (const auto& [relative, now] : there.nodes) {
    const auto then = wanted.nodes.find(relative);
    if (then == wanted.nodes.end() || !may_have_changed_kind(then->second, now)) continue;
    const std::string path = path_below(there.root, relative);
    if (path == "/") continue;
    if (!present) present.emplace(replay_to_present(target, data_dir));
    const auto kind = replayed_kind(*present, path, now.stat);
    if (kind == state::NodeKind::kPersistent) continue;
    if (!kind) {
      if (may_update_container(then->second, now)) kinds.possible_containers.push_back(path);
    } else if (now.stat.num_children == 0) {
      kinds.childless.push_back(path);
    } else if (then->second.data) {  // a directory has no value to lose
      (kind == state::NodeKind::kTtl ? kinds.ttl_nodes : kinds.containers).push_back(path);
    }
  }
  return kinds;
}

Result<void> restore_kinds(const Target& target, const Znodes& znodes, const ChangedKinds& kinds) {
  for (const std::string& path : kinds.possible_containers) {
    const auto made = make_persistent(znodes, path, target.timeout_ms());
    if (!made) target.console().warn(possible_container_text(path, made.error().what));
  }
  bool is_complete = kinds.ttl_nodes.empty();
  for (const std::string& path : kinds.ttl_nodes)
    target.console().warn(path + " is now a TTL node");
  for (const std::string& path : kinds.containers) {
    const auto made = make_persistent(znodes, path, target.timeout_ms());
    if (made) continue;
    target.console().warn(
        path + " is now a container, and could not be made persistent: " + made.error().what);
    is_complete = false;
  }
  if (is_complete) return {};
  return failure(ExitCode::kFailed,
                 "the data were reverted, but the server will delete the znodes named above after "
                 "their last child. They can be replaced once they have no children");
}

}  // namespace topod::ctl
