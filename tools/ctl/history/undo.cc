#include "tools/ctl/history/undo.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "server/state/path.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/value.h"

namespace topod::ctl {

namespace {

// "set by x509:CN=vtctld ip:10.0.3.7 at 2026-12-29T10:08:04.118Z, zxid 0x16a1163b428a8".
std::string change_text(const PastChange& change, const UndoRequest& request) {
  const std::string author =
      change.identities.empty() ? fmt::format("the server ({})", change.via) : change.author();
  return fmt::format("{} by {} at {}", change.operation(), author,
                     point_text(change.time_ms, change.zxid) + request.suffix);
}

// Without the admin permission, the hashes in the present ACL cannot be compared.
bool has_same_acl(const ExportedNode& now, const ExportedNode& then) {
  return now.acls == then.acls || now.acls == masked(then.acls);
}

// Either may be null, for a znode that does not exist.
bool has_same_content(const ExportedNode* now, const ExportedNode* then) {
  if (now == nullptr || then == nullptr) return now == then;
  return now->data == then->data && has_same_acl(*now, *then);
}

// A znode that etcd or Curator has created only as the parent of another.
bool is_implicit_parent(const ExportedNode& node) {
  return node.is_container && (!node.data || node.data->empty());
}

bool is_persistent(const ExportedNode& node) {
  return !node.is_ephemeral && !node.is_container && !node.ttl_ms;
}

std::string relative_of(const std::string& path) { return relative_to_root("/", path); }

}  // namespace

bool UndoRequest::selects(const PastChange& change) const {
  const auto range = std::ranges::lower_bound(ranges, change.zxid, {}, &ZxidRange::last);
  return range != ranges.end() && range->first <= change.zxid && filter.matches(change);
}

std::string undo_command_text(const Target& target, const Selection& selection,
                              const ChangeFilter& filter, const std::string& data_dir) {
  std::string text = target.command_prefix() + " undo " + selection_text(selection);
  if (filter.recursive) text += " -r";
  text += " " + shell_word(filter.path);
  if (filter.all) text += " --all";
  for (const std::string& name : filter.by) text += " --by=" + shell_word(name);
  if (!data_dir.empty()) text += " --data-dir=" + shell_word(data_dir);
  return text;
}

void UndoTargets::changed(const PastChange& change) {
  const std::string& path = change.znode().path;
  const auto known = targets_.find(path);
  if (change.zxid <= request_.last() && change.znode().is_churn && !has_churn_) {
    ChangeFilter wider = request_.filter;
    wider.all = true;
    has_churn_ = wider.matches(change);
  }
  if (change.after && change.after->is_ephemeral && has_target_below(path)) {
    ephemeral_parents_[path] = change;
  }
  if (request_.selects(change)) {
    Goal& goal = targets_.try_emplace(path, Goal{change.zxid, {}, {}, {}}).first->second;
    // One transaction may delete a znode and create it again, which are two changes.
    if (change.zxid == goal.first && change.before) goal.before = change.before;
    if (change.zxid != goal.last || change.after) goal.after = change.after;
    goal.last = change.zxid;
    goal.is_interleaved = goal.later.has_value();
  } else if (known != targets_.end()) {
    Goal& goal = known->second;
    const bool is_replaced = goal.later && goal.later->zxid == change.zxid && !change.after;
    if (!goal.is_interleaved && !is_replaced) goal.later = change;
    if (has_same_content(change.after.get(), goal.before.get())) goal.was_undone = true;
  } else if (!change.after) {
    neighbours_.erase(path);
    if (is_below(request_.filter.path, path) || has_target_below(path)) neighbours_[path] = change;
  } else if (!change.before) {
    const auto parent = targets_.find(std::string(parent_of(path)));
    if (parent != targets_.end() && !parent->second.before) neighbours_[path] = change;
  }
}

void UndoTargets::gap(const Error& why, Zxid after) {
  if (after < request_.last()) missing_ = why.what;
  has_gap_ = true;
}

void UndoTargets::resumed(int64_t time_ms, Zxid zxid) {
  if (zxid < request_.first()) {
    missing_.clear();
  } else if (missing_.empty() && !has_begun_) {
    missing_ = "the history begins at " + point_text(time_ms, zxid) + request_.suffix;
  }
  has_begun_ = true;
}

bool UndoTargets::has_target_below(const std::string& path) const {
  const auto next = targets_.upper_bound(path + "/");
  return next != targets_.end() && is_below(next->first, path);
}

bool UndoTargets::has_deleted(const std::string& path) const {
  const auto found = targets_.find(path);
  return found != targets_.end() && !found->second.after && !found->second.is_interleaved;
}

bool UndoTargets::was_restored(const std::string& path) const {
  return has_deleted(path) && targets_.at(path).was_undone;
}

// Decides about each target, and then about the parents and children that those decisions affect.
class UndoTargets::Planner {
 public:
  Planner(const UndoTargets& undo, Znodes& znodes) : undo_(undo), znodes_(znodes) {
    plan_.wanted.root = plan_.there.root = "/";
  }

  Result<UndoPlan> run() {
    TRY(znodes_.sync());
    std::vector<std::string> paths;
    paths.reserve(undo_.targets_.size());
    for (const auto& [path, goal] : undo_.targets_) paths.push_back(path);
    for (const auto& [path, change] : undo_.ephemeral_parents_) paths.push_back(path);
    TRY(read_present(paths));
    for (const auto& [path, goal] : undo_.targets_) decide(path, goal);
    TRY(add_parents());
    TRY(check_removals());
    drop_unused_counters(plan_.wanted);
    plan_.plan_steps(znodes_, /*remove=*/true);
    for (const ImportStep& step : plan_.plan.steps) TRY(refuse_exposure(step));
    return std::move(plan_);
  }

 private:
  // A parent whose ACL excludes this client gets that ACL only after its children. Until then it
  // has the client's own ACL, which is the open one without credentials.
  Result<void> refuse_exposure(const ImportStep& step) const {
    const auto is_public = [](const Acl& acl) {
      return acl.scheme == "world" && (acl.perms & kPermRead) != 0;
    };
    if (!step.acls_come_later || znodes_.has_identity() ||
        std::ranges::any_of(plan_.wanted.nodes.at(step.relative).acls, is_public)) {
      return {};
    }
    return failure(
        ExitCode::kForbidden,
        "nothing was changed: " + step.path +
            " is protected by an ACL, and would be open to all while its children are "
            "created. Connect with credentials that this ACL names, or as the superuser");
  }

  Result<void> read_present(const std::vector<std::string>& paths) {
    std::vector<client::Request> requests;
    for (const std::string& path : paths) {
      requests.push_back(client::get_request(path));
      requests.push_back(client::acls_request(path));
    }
    const auto replies = TRY(znodes_.call_all(std::move(requests)));
    std::vector<CounterReading> counters;
    for (size_t i = 0; i < paths.size(); ++i) {
      const auto node = TRY(client::if_there(replies[2 * i].and_then(client::node)));
      const auto acls = TRY(client::if_there(replies[2 * i + 1].and_then(client::acls)));
      if (!node || !acls) continue;
      present_[paths[i]] = {.data = node->data,
                            .acls = acls->acls,
                            .is_ephemeral = node->stat.ephemeral_owner != 0,
                            .stat = node->stat};
      if (has_had_children(node->stat)) counters.push_back({paths[i], node->stat});
    }
    TRY(read_counters(znodes_, counters));
    for (const CounterReading& one : counters) present_[one.path].children_created = one.value;
    return {};
  }

  [[nodiscard]] const ExportedNode* present(const std::string& path) const {
    const auto found = present_.find(path);
    return found == present_.end() ? nullptr : &found->second;
  }

  void conflict(const std::string& path, std::string why) {
    (undo_.request_.skips_changed ? plan_.skipped : plan_.conflicts)
        .push_back({path, std::move(why)});
  }

  // If an ephemeral ancestor prevents the creation of `path`, returns the write that made it
  // ephemeral. Ancestors are decided first, so one that the plan replaces is already known.
  [[nodiscard]] const PastChange* ephemeral_above(const std::string& path) const {
    for (std::string above = relative_parent(path); !above.empty();
         above = relative_parent(above)) {
      const auto change = undo_.ephemeral_parents_.find(above);
      const ExportedNode* now = present(above);
      if (change == undo_.ephemeral_parents_.end() || now == nullptr) continue;
      // A key with a lease may have a directory below it, in which the znode can be created.
      const bool is_nearest = above == parent_of(path) || now->stat.num_children == 0;
      if (now->is_ephemeral && is_nearest && !plan_.there.nodes.contains(above)) {
        return &change->second;
      }
    }
    return nullptr;
  }

  void decide(const std::string& path, const Goal& goal) {
    const ExportedNode* now = present(path);
    const ZnodeImage* before = goal.before.get();
    const ZnodeImage* after = goal.after.get();
    // No Stat tells the kind of a znode, but the history does if it has this very version.
    const ZnodeImage* newest = goal.later ? goal.later->after.get() : after;
    const bool has_wrong_kind = now != nullptr && before != nullptr && is_persistent(*before) &&
                                newest != nullptr && newest->stat.mzxid == now->stat.mzxid &&
                                !is_persistent(*newest);
    if (has_same_content(now, before) &&
        (!has_wrong_kind || (!before->data && !now->is_ephemeral))) {
      // A client or an interrupted undo may have created the znode again, with a new counter.
      if (now != nullptr && !now->is_ephemeral &&
          now->children_created < before->children_created) {
        plan_.there.nodes[relative_of(path)] = *now;
        ExportedNode& wanted = plan_.wanted.nodes[relative_of(path)] = *now;
        wanted.children_created = before->children_created;
        wanted.is_container = before->is_container;
      }
      return;
    }
    if (path == state::kZookeeperPath || is_below(path, state::kZookeeperPath)) {
      return plan_.skipped.push_back({path, "belongs to the servers"});
    }
    if (before != nullptr ? before->is_ephemeral : after != nullptr && after->is_ephemeral) {
      return plan_.skipped.push_back({path, before != nullptr ? "was an ephemeral, or had a lease"
                                                              : "belongs to a session or a lease"});
    }
    // Equal content is enough for a write, so changes can be undone one after the other. A removal
    // or a lease must also find the very znode.
    const bool needs_same_znode = now != nullptr && (before == nullptr || now->is_ephemeral);
    // An undo writes the ACLs last, so an interruption can leave old data with the newer ACL.
    const bool is_half_undone = now != nullptr && before != nullptr && after != nullptr &&
                                now->data == before->data && has_same_acl(*now, *after);
    const auto& is_placeholder = undo_.request_.is_placeholder;
    const bool replaces_placeholder = now != nullptr && before != nullptr && after == nullptr &&
                                      !needs_same_znode && !goal.was_undone && is_placeholder &&
                                      is_placeholder(*now, *before);
    if (goal.is_interleaved ||
        !(is_half_undone || replaces_placeholder || has_same_content(now, after)) ||
        (needs_same_znode && (now->stat.czxid != after->stat.czxid ||
                              now->stat.ephemeral_owner != after->stat.ephemeral_owner))) {
      if (goal.later)
        return conflict(path, "has changed since: " + change_text(*goal.later, undo_.request_));
      return conflict(path, undo_.has_gap_ ? "has changed since, in a gap of this member's history"
                                           : "has changed since the history was read");
    }
    if (now != nullptr && now->is_ephemeral && now->stat.num_children > 0) {
      return plan_.skipped.push_back({path, "has a lease, and keys below it"});
    }
    if (const PastChange* parent = now == nullptr ? ephemeral_above(path) : nullptr) {
      return conflict(
          path, "cannot be created, because " + parent->znode().path +
                    " is now an ephemeral or has a lease: " + change_text(*parent, undo_.request_));
    }
    if (now != nullptr) plan_.there.nodes[relative_of(path)] = *now;
    if (before == nullptr) return removals_.push_back(path);
    ExportedNode& wanted = plan_.wanted.nodes[relative_of(path)] = *before;
    if (now != nullptr && now->acls == masked(wanted.acls)) wanted.acls = now->acls;
    if (!has_wrong_kind) return;
    if (now->stat.num_children == 0) {
      plan_.kinds.childless.push_back(path);
    } else if (before->data) {
      (newest->ttl_ms ? plan_.kinds.ttl_nodes : plan_.kinds.containers).push_back(path);
    }
  }

  // The last version of a deleted znode, if the history has it.
  [[nodiscard]] const ZnodeImage* deleted_image(const std::string& path) const {
    if (const auto found = undo_.neighbours_.find(path); found != undo_.neighbours_.end()) {
      return found->second.before.get();
    }
    const auto goal = undo_.targets_.find(path);
    if (goal == undo_.targets_.end()) return nullptr;
    return (goal->second.later ? goal->second.later->before : goal->second.before).get();
  }

  // Missing ancestors come back as they were, or else as plain directories with their child's ACL.
  Result<void> add_parents() {
    std::map<std::string, Acls> parents;
    for (const auto& [relative, node] : plan_.wanted.nodes) {
      if (present(path_below("/", relative)) != nullptr) continue;
      for (std::string above = relative_parent(relative); !above.empty();
           above = relative_parent(above)) {
        if (plan_.wanted.nodes.contains(above) || !parents.emplace(above, node.acls).second) break;
      }
    }
    for (const auto& [path, acls] : parents) {
      const bool exists = TRY(znodes_.is_there(path));
      if (exists) continue;
      const ZnodeImage* image = deleted_image(path);
      ExportedNode& parent =
          plan_.wanted.nodes[path] = {.acls = image != nullptr ? image->acls : acls};
      if (image != nullptr && !image->is_ephemeral) parent = *image;
    }
    return {};
  }

  // Children come before their parents. Vitess leaves an empty `locks` directory in whatever it has
  // locked, which goes with its parent.
  Result<void> check_removals() {
    std::set<std::string> removed;
    std::ranges::reverse(removals_);
    for (const std::string& path : removals_) {
      std::vector<std::string> staying;
      if (present(path)->stat.num_children > 0) staying = TRY(znodes_.children_if_there(path));
      for (std::string& name : staying) name = join_path(path, name);
      std::erase_if(staying, [&](const std::string& child) { return removed.contains(child); });
      const std::string locks = join_path(path, "locks");
      const bool has_empty_queue = std::ranges::find(staying, locks) != staying.end() &&
                                   TRY(becomes_empty_queue(locks, removed));
      if (has_empty_queue) std::erase(staying, locks);
      if (staying.empty() && !has_children(plan_.wanted, path)) {
        removed.insert(path);
        if (has_empty_queue) plan_.there.nodes[locks] = *present(locks);
      } else {
        keep(path, staying);
      }
    }
    return {};
  }

  Result<bool> becomes_empty_queue(const std::string& path, const std::set<std::string>& removed) {
    TRY(read_present({path}));
    if (present(path) == nullptr || !is_lock_directory(path, *present(path))) return false;
    const auto names = TRY(znodes_.children_if_there(path));
    return std::ranges::all_of(
        names, [&](const std::string& name) { return removed.contains(join_path(path, name)); });
  }

  void keep(const std::string& path, const std::vector<std::string>& children) {
    plan_.there.nodes.erase(path);
    if (children.empty() || is_implicit_parent(*undo_.targets_.at(path).after)) return;
    const auto created = undo_.neighbours_.find(children.front());
    conflict(path, "has the child " + children.front() + ", which stays" +
                       (created == undo_.neighbours_.end()
                            ? ""
                            : ": " + change_text(created->second, undo_.request_)));
  }

  const UndoTargets& undo_;
  Znodes& znodes_;
  std::map<std::string, ExportedNode> present_;
  std::vector<std::string> removals_;
  UndoPlan plan_;
};

Result<UndoPlan> UndoTargets::plan(Znodes& znodes, Zxid end) const {
  if (!missing_.empty()) {
    return failure(ExitCode::kFailed, "nothing was changed: " + missing_ + ". Try another member");
  }
  if (end != Zxid() && end < request_.last()) {
    return failure(ExitCode::kNotFound,
                   fmt::format("zxid {} does not exist: the history ends at zxid {}. Check that "
                               "these are the servers whose history you have read",
                               hex_number(request_.last().value()) + request_.suffix,
                               hex_number(end.value()) + request_.suffix));
  }
  if (targets_.empty() && has_churn_) {
    return failure(
        ExitCode::kNotFound,
        "the matching changes are only of ephemerals, locks or keys with a lease, which "
        "cannot be undone. For a key that was permanent before, begin the range with the "
        "put that gave it the lease");
  }
  if (targets_.empty()) {
    return failure(ExitCode::kNotFound,
                   "no change of " + request_.filter.path +
                       (request_.filter.recursive ? " or its descendants" : "") +
                       " matches. `topoctl history` lists the changes with their zxids");
  }
  return Planner(*this, znodes).run();
}

}  // namespace topod::ctl
