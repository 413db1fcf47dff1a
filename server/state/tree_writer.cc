#include "server/state/tree_writer.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "proto/base/check.h"

namespace topod::state {

TreeWriter::~TreeWriter() {
  for (; !journal_.empty(); journal_.pop_back()) state_.work.add(1);
}

AclId TreeWriter::intern(const Acl& acl) {
  bool added = false;
  const AclId id = state_.acls.acquire(acl, added);
  if (added) {
    state_.digest.add(digest_of_acl(id, acl));
    state_.changes.add(id);
  }
  return id;
}

NodeSlot TreeWriter::create(NodeSlot parent, std::string_view name, NullableBytes data,
                            const NodeFields& fields) {
  const NodeSlot slot = tree_.insert(parent, name, data, fields);
  state_.work.add_item(tree_.content(slot).size());
  state_.digest.add(digest_of_node(tree_, slot));
  state_.changes.add(fields.id);
  enlist(slot);
  if (journaling_) remember(Step::Kind::kCreated, slot);
  state_.quotas.created(tree_, slot, stale_);
  rewrite_stale_stats();
  return slot;
}

NodeSlot TreeWriter::add_child(NodeSlot parent, std::string_view name, NullableBytes data,
                               NodeFields fields) {
  NodeFields above = tree_.fields(parent);
  ++above.children_created;
  set_fields(parent, above);
  fields.id = NodeId(tree_.next_node_id());
  tree_.set_next_node_id(fields.id.value() + 1);
  return create(parent, name, data, fields);
}

// Removes the znodes in descending order of their ids, which is the same on all members.
void TreeWriter::remove_subtree(NodeSlot top) {
  std::vector<NodeId> ids;
  tree_.for_each_in_subtree(top, [&](NodeSlot slot) {
    state_.work.add(1);
    ids.push_back(tree_.id(slot));
    return true;
  });
  metered_sort(state_.work, ids, std::greater<>());
  for (const NodeId id : ids) remove(tree_.by_id(id));
}

void TreeWriter::remove(NodeSlot slot) {
  state_.work.add_item(tree_.content(slot).size());
  if (journaling_) remember(Step::Kind::kRemoved, slot);
  const NodeFields fields = tree_.fields(slot);
  state_.quotas.removing(tree_, slot, stale_);
  delist(slot);
  state_.digest.subtract(digest_of_node(tree_, slot));
  state_.changes.add(fields.id);
  state_.acls.release(fields.acl);
  NodeContent content = tree_.remove(slot);
  if (journaling_) journal_.back().content = std::move(content);
  rewrite_stale_stats();
}

void TreeWriter::set_data(NodeSlot slot, NullableBytes data) {
  state_.work.add_item(tree_.content(slot).size());
  if (journaling_) remember(Step::Kind::kDataSet, slot).content = tree_.copy_content(slot);
  const uint32_t old_length = tree_.data_length(slot);
  state_.digest.subtract(digest_of_content(tree_, slot));
  tree_.set_data(slot, data);
  state_.digest.add(digest_of_content(tree_, slot));
  state_.changes.add(tree_.id(slot));
  state_.quotas.data_changed(tree_, slot, old_length, stale_);
  rewrite_stale_stats();
}

void TreeWriter::set_fields(NodeSlot slot, const NodeFields& fields) {
  if (journaling_) remember(Step::Kind::kFieldsSet, slot);
  const NodeFields current = tree_.fields(slot);
  const bool moves =
      current.kind != fields.kind || current.owner_or_ttl_ms != fields.owner_or_ttl_ms;
  if (moves) delist(slot);
  state_.digest.subtract(digest_of_fields(tree_, slot));
  if (current.acl != fields.acl) state_.acls.release(current.acl);
  tree_.set_fields(slot, fields);
  if (moves) enlist(slot);
  state_.digest.add(digest_of_fields(tree_, slot));
  state_.changes.add(fields.id);
}

// Adds a new znode to what is derived from the tree.
void TreeWriter::enlist(NodeSlot slot) {
  const NodeFields fields = tree_.fields(slot);
  if (fields.kind == NodeKind::kEphemeral) {
    Session* const session = state_.sessions.find(SessionId(fields.owner_or_ttl_ms));
    CHECK(session != nullptr);
    state_.sessions.add_ephemeral(*session, fields.id);
  } else if (fields.kind != NodeKind::kPersistent) {
    state_.reapable.emplace(fields.id, fields.kind);
  }
}

void TreeWriter::delist(NodeSlot slot) {
  const NodeFields fields = tree_.fields(slot);
  if (fields.kind == NodeKind::kEphemeral) {
    Session* const session = state_.sessions.find(SessionId(fields.owner_or_ttl_ms));
    CHECK(session != nullptr);
    state_.sessions.remove_ephemeral(*session, fields.id);
  } else if (fields.kind != NodeKind::kPersistent) {
    state_.reapable.erase(fields.id);
  }
}

// A stats node is derived data: rewriting it changes neither its version nor its zxids and fires no
// watch. Not while changes are undone: the journal restores the old text, which may be older than
// the quota.
void TreeWriter::rewrite_stale_stats() {
  if (taking_back_) stale_.clear();
  for (const NodeId directory : stale_) {
    const Quota* const quota = state_.quotas.find(directory);
    const NodeSlot stats = tree_.child(tree_.by_id(directory), kQuotaStatsName);
    if (quota == nullptr || stats == kNoNode) continue;
    const std::string text = format_quota_usage(quota->usage);
    if (tree_.data(stats) == text) continue;
    if (journaling_) remember(Step::Kind::kDataSet, stats).content = tree_.copy_content(stats);
    state_.digest.subtract(digest_of_content(tree_, stats));
    tree_.set_data(stats, text);
    state_.digest.add(digest_of_content(tree_, stats));
    state_.changes.add(tree_.id(stats));
  }
  stale_.clear();
}

// ---- undoing -------------------------------------------------------------------------------

void TreeWriter::begin() {
  CHECK(!journaling_);
  journaling_ = true;
  beginning_ = {.digest = state_.digest,
                .next_node_id = tree_.next_node_id(),
                .acl_counter = state_.acls.counter(),
                .changed_nodes = state_.changes.nodes.size(),
                .changed_acls = state_.changes.acls.size(),
                .soft_quota_excesses = state_.soft_quota_excesses,
                .last_soft_quota_excess = state_.last_soft_quota_excess};
}

void TreeWriter::reserve(size_t changes) {
  if (journaling_ && journal_.size() + changes > journal_.capacity()) {
    journal_.reserve(2 * journal_.size() + changes);
  }
}

TreeWriter::Step& TreeWriter::remember(Step::Kind kind, NodeSlot slot) {
  const NodeSlot parent = tree_.parent(slot);
  const NodeId parent_id = parent == kNoNode ? NodeId{} : tree_.id(parent);
  return journal_.emplace_back(Step{kind, parent_id, tree_.fields(slot), {}});
}

void TreeWriter::roll_back() {
  CHECK(journaling_);
  journaling_ = false;
  taking_back_ = true;
  for (; !journal_.empty(); journal_.pop_back()) take_back(journal_.back());
  taking_back_ = false;
  // Forget the changes of the operations and those of undoing them.
  state_.changes.nodes.resize(beginning_.changed_nodes);
  state_.changes.acls.resize(beginning_.changed_acls);
  for (const AclId id : state_.acls.added()) {
    state_.digest.subtract(digest_of_acl(id, state_.acls.get(id)));
  }
  state_.acls.roll_back(beginning_.acl_counter);
  tree_.set_next_node_id(beginning_.next_node_id);
  state_.soft_quota_excesses = beginning_.soft_quota_excesses;
  state_.last_soft_quota_excess = beginning_.last_soft_quota_excess;
  CHECK_MSG(state_.digest == beginning_.digest, "a multi was not taken back whole");
}

void TreeWriter::take_back(const Step& step) {
  switch (step.kind) {
    case Step::Kind::kCreated: remove(tree_.by_id(step.fields.id)); break;
    case Step::Kind::kRemoved:
      state_.acls.acquire(step.fields.acl);
      create(tree_.by_id(step.parent), step.content.name(), step.content.data(), step.fields);
      break;
    case Step::Kind::kDataSet: set_data(tree_.by_id(step.fields.id), step.content.data()); break;
    case Step::Kind::kFieldsSet: {
      const NodeSlot slot = tree_.by_id(step.fields.id);
      if (tree_.acl(slot) != step.fields.acl) state_.acls.acquire(step.fields.acl);
      set_fields(slot, step.fields);
      break;
    }
  }
}

}  // namespace topod::state
