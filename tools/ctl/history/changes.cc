#include "tools/ctl/history/changes.h"

#include <algorithm>

#include "server/state/path.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/compare.h"

namespace topod::ctl {

namespace {

// The other znodes of /zookeeper are bookkeeping, and some hold hashes of secrets.
bool is_internal(const std::string& path) {
  return is_below(path, state::kZookeeperPath) && path != state::kConfigPath &&
         !is_below(path, state::kQuotaPath);
}

const char* via_of(const entry::Entry& entry) {
  if (entry.has_write()) return "zookeeper";
  switch (entry.kind_case()) {
    case entry::Entry::kEtcdWrite: return "etcd";
    case entry::Entry::kCloseSession: return "session-close";
    case entry::Entry::kExpireSession: return "expiry";
    case entry::Entry::kReap: return "cleanup";
    default: return "server";
  }
}

// The address comes last, because a name says more.
std::vector<std::string> identities_of(const entry::Entry& entry) {
  std::vector<std::string> identities;
  for (const auto& id : (entry.has_write() ? entry.write() : entry.etcd_write()).auth_ids()) {
    const bool has_hash = id.scheme() == state::kSchemeDigest;
    const std::string name = id.id().substr(0, has_hash ? id.id().find(':') : std::string::npos);
    identities.push_back(name.empty() ? id.scheme() : id.scheme() + ":" + name);
  }
  std::stable_partition(identities.begin(), identities.end(),
                        [](const auto& id) { return !id.starts_with("ip:"); });
  return identities;
}

}  // namespace

void ChangeTracker::begin(const state::State& state) {
  images_.clear();
  const state::NodeSlot top = state.tree.find(paths_.path);
  if (top == state::kNoNode) return;
  state.tree.for_each_in_subtree(top, [&](state::NodeSlot slot) {
    if (auto image = image_of(state, slot)) images_[state.tree.id(slot)] = std::move(*image);
    return paths_.recursive;
  });
}

void ChangeTracker::evaluated(const state::State& state, const entry::Entry& entry,
                              std::vector<ZnodeEvent>* events) {
  for (const NodeId id : state.changes.nodes) {
    const state::NodeSlot slot = state.tree.by_id(id);
    const auto known = images_.find(id);
    const Image* before = known == images_.end() ? nullptr : &known->second;
    std::optional<Image> after;
    if (slot != state::kNoNode) {
      const state::NodeFields fields = state.tree.fields(slot);
      // Only the children of this znode have changed, or it is not tracked.
      if (before != nullptr ? before->mzxid == fields.mzxid && before->aversion == fields.aversion
                            : fields.mzxid != state.applied && fields.czxid != state.applied) {
        continue;
      }
      after = image_of(state, slot);
    }
    if (before == nullptr && !after) continue;
    if (events != nullptr) {
      events->push_back(event_of(entry, state.applied, before, after ? &*after : nullptr));
    }
    if (after) {
      images_[id] = std::move(*after);
    } else {
      images_.erase(id);
    }
  }
}

std::optional<ChangeTracker::Image> ChangeTracker::image_of(const state::State& state,
                                                            state::NodeSlot slot) const {
  const state::NodeFields fields = state.tree.fields(slot);
  Image image{state.tree.path(slot), {}, {}, fields.mzxid, fields.aversion};
  const NullableBytes data = state.tree.data(slot);
  const bool is_churn = fields.kind == state::NodeKind::kEphemeral ||
                        (state.tree.name(slot) == "locks" && data.value_or("").empty());
  // A tracked znode stays tracked if it gets a lease or loses its data.
  const bool is_tracked =
      images_.contains(state.tree.id(slot)) || image.path == paths_.path ||
      (paths_.recursive && is_below(image.path, paths_.path) && (paths_.all || !is_churn));
  if (!is_tracked || is_internal(image.path)) return std::nullopt;
  if (data) image.data = std::string(*data);
  for (const state::StoredAclEntry& one : state.acls.get(fields.acl)) {
    image.acls.push_back({one.perms, one.scheme, state::masked_id(one)});
  }
  return image;
}

ZnodeEvent ChangeTracker::event_of(const entry::Entry& entry, Zxid zxid, const Image* before,
                                   const Image* after) {
  const bool is_acl = before != nullptr && after != nullptr && before->aversion != after->aversion;
  const auto text = [&](const Image* image) {
    std::string lines;
    if (image == nullptr) return lines;
    if (!is_acl) return value_text(image->path, image->data);
    for (const client::Acl& acl : image->acls) lines += escaped_field(acl_text(acl)) + "\n";
    return lines;
  };
  const char* operation = is_acl ? "set-acl" : "set";
  if (before == nullptr) operation = "create";
  if (after == nullptr) operation = "delete";
  return {entry.time_ms(),
          zxid,
          operation,
          (after != nullptr ? after : before)->path,
          identities_of(entry),
          via_of(entry),
          line_diff(text(before), text(after), kDiffContext)};
}

}  // namespace topod::ctl
