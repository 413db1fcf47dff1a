#include "server/state/etcd/missed.h"

#include <algorithm>
#include <utility>

#include "server/state/etcd/deletions.h"

namespace topod::state {

size_t MissedChanges::search(size_t work_bytes) {
  if (state_.changed != until_) walk_.tree_changed();
  size_t work = 0;
  for (; is_searching_ && work < work_bytes; work += walk_.take_work_bytes()) {
    const KeyWalk::Step step = walk_.next();
    if (step == KeyWalk::Step::kKey) {
      const Zxid put = state_.tree.fields(walk_.slot()).mzxid;
      latest_ = std::max(latest_, put);
      if (put >= from_ && put <= until_) changes_.push({put, walk_.key()});
    } else if (step == KeyWalk::Step::kEnd) {
      is_searching_ = false;
      work += add_deletions();
    }
  }
  return work;
}

size_t MissedChanges::add_deletions() {
  const Zxid last_loss = walk_.last_loss();
  if (last_loss < from_) return 0;
  Deletions listed = find_deletions(state_, walk_.range(), from_, state_.changed);
  for (const Deletion& one : listed.found) latest_ = std::max(latest_, one.zxid);
  std::erase_if(listed.found, [&](const Deletion& one) { return one.zxid > until_; });
  has_all_deletions_ = listed.known_after < from_;
  if (!has_all_deletions_) latest_ = std::max(latest_, std::min(last_loss, listed.known_after));
  // A watch from the first revision knows no key that could have been deleted.
  if (!has_all_deletions_ && from_ > kFirstRevision) {
    if (!walk_.range().is_single()) {
      compacted_ = Zxid(listed.known_after.value() + 1);
    } else if (listed.found.empty()) {
      guess_deletion(std::min(last_loss, listed.known_after));
    }
  }
  for (Deletion& one : listed.found) {
    changes_.push({one.zxid, std::move(one.key), true, std::move(one.acl)});
  }
  return listed.read_bytes;
}

// Of a single key, at a revision at which there was none. Whoever waits for a lock must also hear
// of it if its holder stands in the queue again, under the same name.
void MissedChanges::guess_deletion(Zxid latest) {
  const std::string& key = walk_.range().key();
  const NodeSlot slot = find_key(state_, key);
  Acl acl;
  if (slot != kNoNode) {
    const NodeFields fields = state_.tree.fields(slot);
    if (fields.kind != NodeKind::kEphemeral || fields.czxid <= from_) return;
    latest = std::min(latest, Zxid(fields.czxid.value() - 1));
    acl = state_.checked_acl(fields.acl);
  }
  changes_.push({std::min(latest, last_guess_()), key, true, std::move(acl)});
}

}  // namespace topod::state
