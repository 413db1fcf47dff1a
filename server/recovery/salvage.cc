#include "server/recovery/salvage.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "server/recovery/state_rows.h"
#include "server/system/logging.h"
#include "storage/loader.h"

namespace topod::recovery {

namespace {

constexpr size_t kNamedMax = 20;  // of the lost znodes

class Rescue final : public storage::SalvageVisitor {
 public:
  explicit Rescue(Salvaged& found) : found_(found), state_(found.tree.state) {}

  void begin(const storage::CheckpointMeta& meta) override {
    found_.znodes_before = meta.znode_count;
    next_node_id_ = meta.next_node_id;
  }
  bool acl(const storage::AclRow& row, std::string& why) override {
    return load_row(state_, row, why);
  }
  bool session(const storage::SessionRow& row, std::string&) override {
    load_row(state_, row);
    return true;
  }
  bool member(const storage::MemberRow& row, std::string&) override {
    load_row(state_, row);
    return true;
  }

  bool node(const storage::NodeRow& row, std::string& why) override {
    const bool is_ephemeral = row.kind == storage::StoredKind::kEphemeral;
    const bool has_session =
        !is_ephemeral || state_.sessions.find(SessionId(row.owner_or_ttl_ms)) != nullptr;
    if (has_session) {
      storage::NodeRow with_acl = row;
      with_acl.acl = replace_lost_acl(row.acl);
      if (load_row(state_, with_acl, why)) return true;
    }
    ++found_.below;
    name_lost(row.id, row.parent, row.name);
    return false;
  }

  void lost_node(NodeId id, NodeId parent, std::string_view name) override {
    ++found_.unreadable;
    name_lost(id, parent, name);
    make_anew(id);
  }

 private:
  // The znodes that are always there are known but for their Stats, and everything is below them.
  void make_anew(NodeId id) {
    const state::NodeSlot slot = initial_.tree.by_id(id);
    if (slot == state::kNoNode) return;
    storage::NodeRow row = row_of(initial_.tree, slot);
    // Not below what it was: a sequence number must not come twice.
    row.children_created = static_cast<int64_t>(next_node_id_);
    std::string why;
    row.acl = replace_lost_acl(row.acl);
    static_cast<void>(load_row(state_, row, why));  // if not, finish_loading misses it
  }

  // Lists that every state begins with are known. Whom another one admitted is not, so it admits
  // nobody. Returns the id to use in its place.
  AclId replace_lost_acl(AclId id) {
    if (state_.acls.find(id) != nullptr) {
      found_.closed += closed_.contains(id) ? 1 : 0;
      return id;
    }
    if (const state::Acl* known = initial_.acls.find(id)) {
      // It may have gone out of use and come back under another id.
      if (const std::optional<AclId> other = state_.acls.id_of(*known)) return *other;
      state_.load_acl(id, *known);
      return id;
    }
    state_.load_acl(id, {{0, "lost", std::to_string(id.value())}});
    closed_.insert(id);
    ++found_.closed;
    return id;
  }

  void name_lost(NodeId id, NodeId parent, std::string_view name) {
    if (found_.lost.size() == kNamedMax) return;
    std::string text = "znode " + std::to_string(id.value());
    const state::NodeSlot above = state_.tree.by_id(parent);
    if (!name.empty()) {
      std::string path = above == state::kNoNode ? "..." : state_.tree.path(above);
      if (path == "/") path.clear();
      text = path + "/" + std::string(name) + " (" + text + ")";
    }
    found_.lost.push_back(std::move(text));
  }

  Salvaged& found_;
  state::State& state_;
  const state::State initial_ = state::State::initial();
  uint64_t next_node_id_ = 0;
  std::set<AclId> closed_;
};

}  // namespace

std::string Salvaged::describe() const {
  const uint64_t left = tree.state.tree.size();
  const uint64_t missing = znodes_before > left ? znodes_before - left : 0;
  std::string text = std::to_string(std::max(missing, unreadable + below)) + " of its " +
                     std::to_string(znodes_before) +
                     " znodes would be lost: " + std::to_string(unreadable) + " cannot be read, " +
                     std::to_string(below) +
                     " are their descendants or belong to unreadable sessions";
  if (closed > 0) {
    text += ", and " + std::to_string(closed) +
            " others would be accessible only to the superuser, because their ACLs cannot be read";
  }
  text += ".";
  // Without this row the entries behind the checkpoint name a server that is not known.
  if (tree.meta.zxid > Zxid() && tree.state.members.empty()) {
    text +=
        " So would all writes after the last checkpoint, about a second before the server stopped.";
  }
  return text;
}

void Salvaged::log_losses() const {
  for (const std::string& znode : lost) {
    system::log_warn("start", "lost", {system::LogField::znode("znode", znode)});
  }
  const uint64_t all = unreadable + below;
  if (all > lost.size()) {
    system::log_warn("start", "more znodes were lost than are listed here",
                     {{"znodes", all - lost.size()}});
  }
}

Result<Salvaged> salvage_stored_tree(const std::string& path) {
  Salvaged found;
  Rescue rescue(found);
  const auto meta = TRY(storage::salvage_tree(path, rescue));
  if (meta.feature_level > state::kFeatureLevel) {
    return failure(path + " was written by a newer topod");
  }
  found.tree.meta = meta;
  std::string why;
  if (!found.tree.state.finish_loading(meta.zxid, meta.next_node_id, meta.acl_counter,
                                       meta.feature_level, why)) {
    return damaged(path + ": " + why);
  }
  return found;
}

}  // namespace topod::recovery
