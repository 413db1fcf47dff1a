#include "tools/ctl/history/changes.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/state/cluster_identity.h"
#include "server/state/path.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/transfer/compare.h"

namespace topod::ctl {

namespace {

// The memory of an image besides its data, roughly.
constexpr uint64_t kImageBytes = 400;

// The other znodes of /zookeeper are bookkeeping, and some hold hashes of secrets.
bool is_internal(const std::string& path) {
  return is_below(path, state::kZookeeperPath) && path != state::kConfigPath &&
         path != state::kRegistryPath && !is_below(path, state::kQuotaPath);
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

// OpenSSL prints a subject as "CN = vtctld, O = shop".
std::string compact_subject(std::string_view text) {
  std::string compact;
  for (const char letter : trimmed(text)) {
    if (letter == ' ' && (compact.ends_with('=') || compact.ends_with(','))) continue;
    while (letter == '=' && compact.ends_with(' ')) compact.pop_back();
    compact += letter;
  }
  return compact;
}

// "x509:CN=vtctld" is also called "CN=vtctld" and "vtctld".
bool is_called(std::string_view identity, std::string_view name) {
  const std::string_view id = identity.substr(identity.find(':') + 1);
  if (identity == name || id == name) return true;
  if (!identity.starts_with("x509:")) return false;
  const std::vector<std::string> parts = split<std::string>(id, ',');
  const auto has_part = [&](const std::string& part) {
    return std::ranges::count(parts, part) > 0;
  };
  const std::string subject = compact_subject(name.substr(name.starts_with("x509:") ? 5 : 0));
  return has_part("CN=" + subject) ||
         (subject.find("CN=") != std::string::npos &&
          std::ranges::all_of(split<std::string>(subject, ','), has_part));
}

// Returns the holder of the lock on this directory, which may be missing.
std::optional<VitessLock> lock_holder(const state::Tree& tree, state::NodeSlot directory) {
  const state::NodeSlot queue =
      directory == state::kNoNode ? directory : tree.child(directory, "locks");
  if (queue == state::kNoNode) return std::nullopt;
  std::optional<VitessLock> holder;
  for (auto slot = tree.first_child(queue); slot != state::kNoNode;
       slot = tree.next_sibling(slot)) {
    const Stat stat = tree.stat(slot);
    if (holder && holder->token < stat.czxid) continue;
    const Json contents = Json::parse(tree.data(slot).value_or(""), nullptr, false);
    holder = {stat.czxid, stat.ctime_ms, text_at_pointer(contents, "/Action"),
              std::string(tree.name(directory))};
  }
  return holder;
}

// A workflow takes the lock KEYSPACE/WORKFLOW, and then the locks of its keyspaces.
void name_workflow(const state::Tree& tree, const std::string& root, VitessLock& lock) {
  const state::NodeSlot top = tree.find(join_path(root, "internal/named_locks"));
  if (top == state::kNoNode) return;
  const int64_t inner_token = lock.token;
  tree.for_each_in_subtree(top, [&](state::NodeSlot slot) {
    const auto named = lock_holder(tree, slot);
    if (named && named->action != "vdiff" && named->token < inner_token &&
        (lock.workflow.empty() || named->token > lock.token)) {
      lock.token = named->token;
      lock.keyspace = tree.name(tree.parent(slot));
      lock.workflow = tree.name(slot);
    }
    return true;
  });
}

// Routing rules have no lock of their own, so a workflow's lock on any keyspace counts for them.
std::shared_ptr<const VitessLock> lock_over(const state::Tree& tree, const std::string& path) {
  const auto name = global_record_at(path);
  const auto keyspaces = name ? tree.find(join_path(name->root, "keyspaces")) : state::kNoNode;
  if (!name || keyspaces == state::kNoNode || name->type.starts_with("Cell")) return nullptr;
  std::optional<VitessLock> lock;
  if (name->is_rules()) {
    for (auto slot = tree.first_child(keyspaces); slot != state::kNoNode;
         slot = tree.next_sibling(slot)) {
      if (const auto one = lock_holder(tree, slot); one && one->is_of_workflow()) lock = one;
    }
  } else {
    lock = lock_holder(tree, tree.child(keyspaces, name->name));
    if (!lock) lock = lock_holder(tree, tree.find(parent_of(path)));
  }
  if (!lock) return nullptr;
  if (lock->is_of_workflow()) name_workflow(tree, name->root, *lock);
  return std::make_shared<VitessLock>(std::move(*lock));
}

// The etcd2 plug-in creates and deletes these directories with each lock of a workflow.
bool holds_named_locks(const state::Tree& tree, const ZnodeImage& znode) {
  return znode.is_container && (znode.path.find("/internal/named_locks") != std::string::npos ||
                                (name_in(znode.path) == "internal" &&
                                 tree.find(znode.path + "/named_locks") != state::kNoNode));
}

bool changes_acl(const PastChange& change) {
  return change.before && change.after &&
         change.before->stat.aversion != change.after->stat.aversion;
}

// Describes an update that the diff does not show, as one of its unchanged lines; else null.
const char* remark_on(const PastChange& change, bool is_diff_empty) {
  if (!change.before || !change.after) return nullptr;
  const ZnodeImage& before = *change.before;
  const ZnodeImage& after = *change.after;
  if (before.data && !after.data && after.is_container) {
    return " (the key was deleted, and the keys below it stay)";
  }
  if (before.is_ephemeral != after.is_ephemeral) {
    return after.is_ephemeral ? " (the key now has a lease)" : " (the key no longer has a lease)";
  }
  if (!is_diff_empty) return nullptr;
  if (before.acls != after.acls) return " (the hash of a password has changed)";
  if (before.data.has_value() != after.data.has_value()) {
    return after.data ? " (the data was null, and is now empty)" : " (the data is now null)";
  }
  return before.data != after.data ? " (only the encoding or a final line end has changed)"
                                   : nullptr;
}

}  // namespace

const char* PastChange::operation() const {
  if (!before) return "create";
  if (!after) return "delete";
  return changes_acl(*this) ? "set-acl" : "set";
}

std::string PastChange::author() const { return fmt::format("{}", fmt::join(identities, " ")); }

std::vector<std::string> PastChange::lines() const {
  auto lines = diff_lines(znode().path, before.get(), after.get(), changes_acl(*this));
  if (const char* remark = remark_on(*this, lines.empty())) lines.insert(lines.begin(), remark);
  return lines;
}

size_t PastChange::bytes() const {
  return sizeof(PastChange) + kImageBytes + static_cast<size_t>(znode().stat.data_length);
}

Json record_in(RecordType type, const ExportedNode* node) {
  return node == nullptr ? Json() : record_or_null(type, node->data.value_or(""));
}

std::vector<std::string> diff_lines(const std::string& path, const ExportedNode* before,
                                    const ExportedNode* after, bool of_acls) {
  const auto text = [&](const ExportedNode* node) {
    std::string lines;
    if (node == nullptr) return lines;
    if (!of_acls) return value_text(path, node->data);
    for (const client::Acl& acl : masked(node->acls)) lines += escaped_field(acl_text(acl)) + "\n";
    return lines;
  };
  return line_diff(text(before), text(after), kDiffContext);
}

bool ChangeFilter::matches(const PastChange& change) const {
  const ZnodeImage& znode = change.znode();
  const auto is_author = [&](const std::string& name) {
    if (name == fmt::format("{} ({})", change.author(), change.via)) return true;
    return name == change.via || (!name.empty() && trimmed(name) == change.author()) ||
           std::ranges::any_of(change.identities,
                               [&](const auto& identity) { return is_called(identity, name); });
  };
  return (znode.path == path ||
          (recursive && is_below(znode.path, path) && (all || !znode.is_churn))) &&
         std::ranges::all_of(by, is_author) && (!author || *author == change.author());
}

void ChangeTracker::began(const Past& base) {
  evaluated_ = confirmed_ = base.tree.state.applied;
  has_images_ = false;
  if (!std::exchange(has_begun_, true) && since_.is_before(confirmed_, base.time_ms)) {
    sink_.begins_late(base.time_ms, confirmed_);
  }
  sink_.resumed(base.time_ms, confirmed_);
}

topod::Result<> ChangeTracker::evaluating(const HistorySource& source, const state::State& state,
                                          Zxid zxid, const entry::Entry& entry) {
  is_in_range_ = is_in_range_ || since_.is_before(zxid, entry.time_ms());
  if (!is_in_range_ || std::exchange(has_images_, true)) return {};
  images_.clear();
  uint64_t bytes = 0;
  state.tree.for_each_in_subtree(state.tree.root(), [&](state::NodeSlot slot) {
    if (!is_tracked(state.tree.path(slot))) return false;
    bytes += kImageBytes + state.tree.data(slot).value_or("").size();
    return true;
  });
  TRY(source.check_memory(bytes));
  state.tree.for_each_in_subtree(state.tree.root(), [&](state::NodeSlot slot) {
    auto image = image_of(state, slot, nullptr);
    if (image) images_[state.tree.id(slot)] = image;
    return image != nullptr;
  });
  return {};
}

void ChangeTracker::evaluated(const state::State& state, const entry::Entry& entry) {
  evaluated_ = state.applied;
  if (!is_in_range_) return;
  for (const NodeId id : state.changes.nodes) {
    const state::NodeSlot slot = state.tree.by_id(id);
    const auto known = images_.find(id);
    const auto before = known == images_.end() ? nullptr : known->second;
    std::shared_ptr<ZnodeImage> after;
    if (slot != state::kNoNode) {
      const state::NodeFields fields = state.tree.fields(slot);
      // Only the children of this znode have changed, or it is not tracked.
      if (before ? before->stat.mzxid == fields.mzxid.value() &&
                       before->stat.aversion == fields.aversion
                 : fields.czxid != state.applied) {
        if (before) known->second->children_created = fields.children_created;
        continue;
      }
      after = image_of(state, slot, before.get());
    }
    if (!before && !after) continue;
    PastChange change{entry.time_ms(), state.applied, {}, via_of(entry), before, after};
    if (!is_internal(change.znode().path)) {
      change.identities = identities_of(entry);
      change.lock = lock_over(state.tree, change.znode().path);
      if (const auto own = state::ClusterIdentity::of(state); own.is_cell()) change.cell = own.name;
      held_.push_back(std::move(change));
    }
    if (after) {
      images_[id] = std::move(after);
    } else {
      images_.erase(id);
    }
  }
}

void ChangeTracker::confirmed() {
  confirmed_ = evaluated_;
  for (const PastChange& change : held_) sink_.changed(change);
  held_.clear();
}

void ChangeTracker::interrupted(const Error& why) {
  held_.clear();
  sink_.gap(why, confirmed_);
}

bool ChangeTracker::is_tracked(const std::string& path) const {
  return path == path_ || is_below(path_, path) ||
         (is_below(path, path_) && (is_recursive_ || parent_of(path) == path_));
}

std::shared_ptr<ZnodeImage> ChangeTracker::image_of(const state::State& state, state::NodeSlot slot,
                                                    const ZnodeImage* before) const {
  std::string path = before != nullptr ? before->path : state.tree.path(slot);
  if (!is_tracked(path)) return nullptr;
  auto image =
      std::make_shared<ZnodeImage>(ZnodeImage{exported_node(state, slot), std::move(path)});
  // A znode that gets a lease or loses its data stays in the list.
  image->is_churn = (before == nullptr || before->is_churn) &&
                    (image->is_ephemeral || is_lock_directory(image->path, *image) ||
                     holds_named_locks(state.tree, *image));
  return image;
}

bool is_lock_directory(const std::string& path, const ExportedNode& node) {
  return name_in(path) == "locks" && (!node.data || node.data->empty());
}

}  // namespace topod::ctl
