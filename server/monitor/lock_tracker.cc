#include "server/monitor/lock_tracker.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "proto/base/path_prefix.h"
#include "proto/base/queue_names.h"
#include "server/state/etcd/keys.h"

namespace topod::monitor {

namespace {

// etcd's own recipes name a place after its lease, in hexadecimal.
bool is_named_after(std::string_view name, int64_t lease) {
  char digits[16];
  const char* const end = std::to_chars(digits, digits + sizeof digits, lease, 16).ptr;
  return name == std::string_view(digits, static_cast<size_t>(end - digits));
}

bool is_contender(const state::Tree& tree, state::NodeSlot slot) {
  const state::NodeFields fields = tree.fields(slot);
  if (fields.kind == state::NodeKind::kEphemeral) {
    const std::string_view name = tree.name(slot);
    if (ends_in_sequence(name) && !ends_in_timestamp(name, fields.ctime_ms)) return true;
    if (is_named_after(name, fields.owner_or_ttl_ms)) return true;
  }
  const state::NodeSlot queue = tree.parent(slot);
  return queue != state::kNoNode && tree.name(queue) == "locks" && tree.data(slot) &&
         state::is_vitess_lock_queue(tree.path(queue));
}

// Applications may have a queue for each user or order, so its own name is left out of the label,
// unless that is the fixed name "locks".
std::string_view label_of(std::string_view queue, int path_depth) {
  const bool has_fixed_name = queue.ends_with("/locks");
  return first_components(has_fixed_name ? queue : queue.substr(0, queue.rfind('/')), path_depth);
}

}  // namespace

void LockTracker::restart(const state::State& state, int64_t now_us) {
  for (const auto& [directory, queue] : queues_) labels_.release(queue.label);
  queues_.clear();
  parents_.clear();
  held_.clear();
  etcd_keys_.clear();
  restarted_us_ = now_us;
  std::vector<NodeId> present;
  for (const auto& [id, session] : state.sessions) {
    present.insert(present.end(), session.ephemerals.begin(), session.ephemerals.end());
  }
  // No session lists the permanent keys.
  const state::Tree& tree = state.tree;
  tree.for_each_in_subtree(tree.find("/"), [&](state::NodeSlot slot) {
    state.work.add(1);
    const state::NodeSlot queue = tree.parent(slot);
    if (queue != state::kNoNode && tree.name(queue) == "locks" &&
        tree.fields(slot).kind != state::NodeKind::kEphemeral) {
      present.push_back(tree.id(slot));
    }
    // Most znodes are leaves in other directories, and a start must not visit them all again.
    return tree.name(slot) == "locks" || tree.subtree(slot).znodes > tree.child_count(slot) + 1U;
  });
  std::sort(present.begin(), present.end());
  for (const NodeId id : present) {
    state.work.add(1);
    const state::NodeSlot slot = state.tree.by_id(id);
    if (is_contender(state.tree, slot)) appeared(state, slot, now_us, Since::kUnknown, false);
  }
}

void LockTracker::changed(const state::State& state, const state::Changes& changes, bool counts,
                          int64_t now_us) {
  const state::Tree& tree = state.tree;
  for (const NodeId id : changes.nodes) {
    state.work.add(1);
    const state::NodeSlot slot = tree.by_id(id);
    if (slot != state::kNoNode) {
      if (is_contender(tree, slot) && !parents_.contains(id)) {
        appeared(state, slot, now_us, Since::kNow, counts);
      }
      continue;
    }
    if (parents_.contains(id)) gone(state, changes, id, counts, now_us);
  }
}

LockTracker::Queue& LockTracker::queue_of(const state::Tree& tree, state::NodeSlot slot,
                                          int64_t now_us) {
  const state::NodeSlot directory = tree.parent(slot);
  const auto [place, is_new] = queues_.try_emplace(tree.id(directory));
  Queue& queue = place->second;
  if (!is_new) return queue;
  const std::string path = tree.path(directory);
  queue.label = labels_.place_of(label_of(path, path_depth_), now_us / 1000);
  labels_.hold(queue.label);
  queue.is_vitess_lock = state::is_vitess_lock_queue(path);
  queue.has_leases = is_semaphore_lease(tree.name(directory), tree.name(slot));
  queue.path_hash = std::hash<std::string>()(path);
  const QueueUse use = use_of_queue(path, tree.name(slot));
  queue.may_be_lock = use == QueueUse::kLock || use == QueueUse::kLockOrElection;
  const auto holds = short_holds_.find(queue.path_hash);
  const bool was_lock = holds != short_holds_.end() && holds->second >= kShortHoldsOfLock;
  queue.is_real_lock =
      queue.is_vitess_lock || use == QueueUse::kLock || (queue.may_be_lock && was_lock);
  return queue;
}

void LockTracker::appeared(const state::State& state, state::NodeSlot slot, int64_t now_us,
                           Since since, bool counts) {
  if (parents_.size() >= contenders_max_) {
    ++not_followed_;
    return;
  }
  const state::Tree& tree = state.tree;
  const NodeId id = tree.id(slot);
  const state::NodeSlot directory = tree.parent(slot);
  Queue& queue = queue_of(tree, slot, now_us);
  parents_.emplace(id, tree.id(directory));
  Contender contender;
  contender.shares = queue.has_leases || is_reader_name(tree.name(slot));
  const state::NodeFields fields = tree.fields(slot);
  contender.created_ms = fields.ctime_ms;
  if (fields.kind == state::NodeKind::kEphemeral) {
    contender.session = SessionId(fields.owner_or_ttl_ms);
  }
  const state::Session* const owner = state.sessions.find(contender.session);
  if (owner == nullptr || state::is_lease(*owner)) etcd_keys_.insert(id);
  if (since == Since::kNow) contender.since_us = now_us;
  const auto it = queue.contenders.emplace(id, contender).first;
  const bool may_be_semaphore = queue.has_leases || tree.name(directory) == "locks";
  Queue* const mutex = may_be_semaphore ? link_semaphore(tree, tree.parent(directory)) : nullptr;
  if (mutex != nullptr && queue.has_leases) {
    // Only the newest lease can be pending.
    Contender& first = mutex->contenders.begin()->second;
    if (const auto older = std::exchange(first.pending_lease, std::nullopt)) {
      grant_lease(tree, *older, contender.since_us, counts);
    }
    if (first.session == contender.session) {
      first.pending_lease = id;
      it->second.is_pending = true;
      it->second.since_us = first.since_us;
    }
  }
  grant(queue, it, contender.since_us, counts);
}

void LockTracker::gone(const state::State& state, const state::Changes& changes, NodeId id,
                       bool counts, int64_t now_us) {
  const auto place = queues_.find(parents_.at(id));
  Queue& queue = place->second;
  const auto it = queue.contenders.find(id);
  const Contender contender = it->second;
  const bool got_lease =
      contender.pending_lease && grant_lease(state.tree, *contender.pending_lease, now_us, counts);
  // A client of a semaphore is counted once: by its lease if that was granted, or else as a waiter.
  if (counts && !got_lease && !contender.is_pending) {
    Stats& stats = labels_[queue.label];
    if (!contender.holds) {
      ++stats.given_up;
    } else {
      const auto& revoked = changes.revoked;
      const bool is_lost =
          contender.session != SessionId{} && state.sessions.find(contender.session) == nullptr &&
          std::find(revoked.begin(), revoked.end(), contender.session) == revoked.end();
      ++(is_lost ? stats.lost : stats.released);
      if (contender.since_us) stats.hold_us.add(now_us - *contender.since_us);
    }
  }
  if (queue.may_be_lock && !queue.is_real_lock && contender.holds && contender.since_us &&
      now_us - *contender.since_us < kShortHoldUs &&
      state.sessions.find(contender.session) != nullptr) {
    if (short_holds_.size() >= contenders_max_) short_holds_.clear();
    queue.is_real_lock = ++short_holds_[queue.path_hash] >= kShortHoldsOfLock;
  }
  release(it->second);
  parents_.erase(id);
  etcd_keys_.erase(id);
  const auto next = queue.contenders.erase(it);
  if (queue.contenders.empty()) {
    labels_.release(queue.label);
    queues_.erase(place);
    return;
  }
  grant(queue, next, now_us, counts);
}

LockTracker::Queue* LockTracker::link_semaphore(const state::Tree& tree,
                                                state::NodeSlot directory) {
  const auto find = [&](std::string_view name) {
    const state::NodeSlot slot = tree.child(directory, name);
    return slot == state::kNoNode ? queues_.end() : queues_.find(tree.id(slot));
  };
  const auto leases = find("leases");
  if (leases == queues_.end() || !leases->second.has_leases) return nullptr;
  const auto found = find("locks");
  if (found == queues_.end() || found->second.is_vitess_lock) return nullptr;
  Queue& mutex = found->second;
  mutex.leases = leases->first;
  mutex.may_be_lock = leases->second.may_be_lock;
  mutex.is_real_lock = leases->second.is_real_lock;
  labels_.hold(leases->second.label);
  labels_.release(std::exchange(mutex.label, leases->second.label));
  release(mutex.contenders.begin()->second);
  return &mutex;
}

bool LockTracker::grant_lease(const state::Tree& tree, NodeId lease, std::optional<int64_t> now_us,
                              bool counts) {
  const auto directory = parents_.find(lease);
  if (directory == parents_.end() || tree.by_id(lease) == state::kNoNode) return false;
  Queue& queue = queues_.at(directory->second);
  const auto it = queue.contenders.find(lease);
  it->second.is_pending = false;
  grant(queue, it, now_us, counts);
  return true;
}

void LockTracker::release(Contender& contender) {
  if (std::exchange(contender.holds, false) && --held_.at(contender.session) == 0) {
    held_.erase(contender.session);
  }
}

// Starting at `from`, marks contenders as holders: the first in the queue, and those that can share
// the lock with the holder before them.
void LockTracker::grant(Queue& queue, std::map<NodeId, Contender>::iterator from,
                        std::optional<int64_t> now_us, bool counts) {
  if (queue.leases) return;
  for (auto it = from; it != queue.contenders.end(); ++it) {
    Contender& contender = it->second;
    if (contender.is_pending) return;
    if (contender.holds) return;  // those behind it were marked before
    if (it != queue.contenders.begin()) {
      const Contender& before = std::prev(it)->second;
      const bool may_share = before.holds && before.shares && contender.shares;
      if (!may_share) return;
    }
    contender.holds = true;
    ++held_[contender.session];
    if (counts && now_us && contender.since_us) {
      labels_[queue.label].wait_us.add(*now_us - *contender.since_us);
    }
    contender.since_us = now_us;
  }
}

std::vector<admin::LockWait> LockTracker::longest_waits(const state::Tree& tree, size_t count,
                                                        int64_t min_us, int64_t now_us,
                                                        bool with_unsure) const {
  const auto age_us = [&](const Contender& one) {
    return now_us - one.since_us.value_or(restarted_us_);
  };
  std::vector<std::pair<NodeId, admin::LockWait>> found;
  for (const auto& [directory, queue] : queues_) {
    if (queue.has_leases || (!queue.is_real_lock && !(with_unsure && queue.may_be_lock))) continue;
    const auto& contenders = queue.contenders;
    const auto waiter = std::find_if(contenders.begin(), contenders.end(),
                                     [](const auto& one) { return !one.second.holds; });
    if (waiter == contenders.end() || age_us(waiter->second) < min_us) continue;
    const auto leases = queue.leases ? queues_.find(*queue.leases) : queues_.end();
    const Queue& held = leases == queues_.end() ? queue : leases->second;
    const Contender& holder = held.contenders.begin()->second;
    found.emplace_back(
        directory,
        admin::LockWait{.wait_us = age_us(waiter->second),
                        .waiters = static_cast<uint64_t>(std::distance(waiter, contenders.end())),
                        .holder = holder.session,
                        .hold_us = age_us(holder),
                        .is_lock = queue.is_real_lock});
  }
  std::ranges::sort(found, {}, [&](const auto& one) {
    return std::tuple(!one.second.is_lock, -one.second.wait_us, one.first);
  });
  std::vector<admin::LockWait> longest;
  for (auto& [directory, wait] : found) {
    if (longest.size() == count) break;
    // The tree may have changed since `changed` was last called.
    const state::NodeSlot slot = tree.by_id(directory);
    if (slot == state::kNoNode) continue;
    wait.path = tree.path(queues_.at(directory).leases ? tree.parent(slot) : slot);
    longest.push_back(std::move(wait));
  }
  return longest;
}

std::optional<LockTracker::EtcdKey> LockTracker::next_etcd_key(NodeId& last) const {
  const auto next = etcd_keys_.upper_bound(last);
  if (next == etcd_keys_.end()) return std::nullopt;
  last = *next;
  const NodeId directory = parents_.at(last);
  const Queue& queue = queues_.at(directory);
  const Contender& contender = queue.contenders.at(last);
  return EtcdKey{directory, contender.session, contender.created_ms,
                 contender.holds && queue.is_vitess_lock};
}

uint64_t LockTracker::held_by(SessionId session) const {
  const auto found = held_.find(session);
  return found == held_.end() ? 0 : found->second;
}

std::vector<LockTracker::Present> LockTracker::present(int64_t now_us) const {
  std::vector<Present> all(labels_.slots().size());
  for (const auto& [directory, queue] : queues_) {
    Present& here = all[queue.label];
    for (const auto& [id, contender] : queue.contenders) {
      if (contender.is_pending) continue;
      ++(contender.holds ? here.holders : here.waiters);
      if (!queue.is_real_lock) continue;
      int64_t& longest = contender.holds ? here.longest_hold_us : here.longest_wait_us;
      longest = std::max(longest, now_us - contender.since_us.value_or(restarted_us_));
    }
  }
  return all;
}

}  // namespace topod::monitor
