#include "server/state/etcd/size_check.h"

#include <algorithm>
#include <utility>

#include "server/state/etcd/keys.h"

namespace topod::state {

namespace {
// The undo journal, the events and the checkpoint take so much for each deleted znode.
constexpr uint64_t kDeletedZnodeBytes = 500;

// Reading so many keys takes as long as one small write.
constexpr uint64_t kReadKeysPerWrite = 32;

// A row that is stored between two other deleted rows takes so much of a page.
constexpr uint64_t kStoredRowBytes = 256;

// The stored tree is about as large as the one in memory. If half of the free memory holds all of
// its pages, a deletion is charged to the other half, and its pages need not be counted.
bool holds_all_pages(const Tree& tree, uint64_t free_bytes) {
  return tree.memory_bytes() <= free_bytes / 2;
}

// How much of `free_bytes` a deletion takes. Each key and each returned value is copied, into a
// buffer that may be twice as large.
uint64_t deletion_bytes(const Tree& tree, uint64_t free_bytes, uint64_t znodes,
                        uint64_t copied_bytes, uint64_t page_bytes) {
  const uint64_t bytes = znodes * kDeletedZnodeBytes + 2 * copied_bytes;
  return holds_all_pages(tree, free_bytes) ? 2 * bytes : bytes + page_bytes;
}
}  // namespace

EtcdSizeCheck::EtcdSizeCheck(const State& state, const etcd::DeleteRangeRequest& request,
                             const EtcdKeyLimits& limits)
    : state_(&state), limits_(limits) {
  add(request.key(), request.range_end(), true, request.prev_kv());
}

EtcdSizeCheck::EtcdSizeCheck(const State& state, const etcd::TxnRequest& request,
                             const EtcdKeyLimits& limits)
    : state_(&state), limits_(limits) {
  add(request);
}

void EtcdSizeCheck::add(const etcd::TxnRequest& request) {
  for (const etcd::Compare& one : request.compare()) add(one.key(), one.range_end(), false);
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const etcd::RequestOp& one : *operations) {
      if (one.has_request_range()) {
        add(one.request_range().key(), one.request_range().range_end(), false);
      } else if (one.has_request_delete_range()) {
        const etcd::DeleteRangeRequest& deletion = one.request_delete_range();
        add(deletion.key(), deletion.range_end(), true, deletion.prev_kv());
      } else if (one.has_request_txn()) {
        add(one.request_txn());
      }
    }
  }
}

// Single keys are left out: "maxTxnOps" limits them.
void EtcdSizeCheck::add(std::string_view key, std::string_view range_end, bool is_deletion,
                        bool returns_values) {
  if (range_end.empty()) return;
  KeyRange keys(key, range_end);
  const NodeSlot top = state_->tree.find(directory_of(*state_, keys));
  if (top == kNoNode) return;
  const Tree::Subtree subtree = state_->tree.subtree(top);
  const uint64_t copied = subtree.znodes * key.size() + (returns_values ? subtree.data_bytes : 0);
  ranges_.push_back({std::move(keys), is_deletion, subtree.znodes, returns_values,
                     is_deletion
                         ? deletion_bytes(state_->tree, limits_.memory_bytes, subtree.znodes,
                                          copied, subtree.znodes * limits_.page_bytes)
                         : 0});
  znodes_ += ranges_.back().znodes;
}

EtcdResult<bool> EtcdSizeCheck::step(size_t work_bytes) {
  if (walk_) walk_->tree_changed();
  for (size_t work = 0; !ranges_.empty();) {
    Range& range = ranges_.back();
    if (!walk_ && counted_ + znodes_ <= limits_.txn &&
        (!range.is_deletion || range.znodes <= limits_.deleted) &&
        memory_bytes_ + range.memory_bytes <= limits_.memory_bytes) {
      memory_bytes_ += range.memory_bytes;
      finish_range();
      continue;
    }
    if (work >= work_bytes) return false;
    if (!walk_) walk_.emplace(*state_, range.keys);
    const KeyWalk::Step step = walk_->next();
    work += walk_->take_work_bytes();
    if (step == KeyWalk::Step::kEnd) {
      finish_range();
    } else if (step == KeyWalk::Step::kKey) {
      if (++range.counted > limits_.deleted && range.is_deletion) {
        return tl::unexpected(etcd::kTooManyDeleted);
      }
      if (++counted_ > limits_.txn) return tl::unexpected(kTooManyTxnKeys);
      if (!range.is_deletion) continue;
      charge_deletion(range);
      if (memory_bytes_ > limits_.memory_bytes) return tl::unexpected(kDeletionTooLarge);
    }
  }
  return true;
}

void EtcdSizeCheck::charge_deletion(const Range& range) {
  // The directories that this key does not share with the one before may be deleted, too.
  const std::string& key = walk_->key();
  const auto own = std::ranges::mismatch(key, last_key_).in1;
  const auto znodes = static_cast<uint64_t>(1 + std::count(own, key.end(), '/'));
  const uint64_t value = range.returns_values ? state_->tree.data_length(walk_->slot()) : 0;
  memory_bytes_ += deletion_bytes(state_->tree, limits_.memory_bytes, znodes, key.size() + value,
                                  limits_.page_bytes + znodes * kStoredRowBytes);
  last_key_ = key;
  if (holds_all_pages(state_->tree, limits_.memory_bytes)) return;
  // Rows are stored by id, and a key's own directories were created just before it. Keys with
  // consecutive ids share pages, so each run of them is charged only one page besides its rows.
  const uint64_t last = state_->tree.id(walk_->slot()).value();
  const uint64_t first = last - std::min(last, znodes - 1);
  const uint64_t joined_runs = last_ids_.count(first - 1) + first_ids_.count(last + 1);
  memory_bytes_ -= std::min(memory_bytes_, joined_runs * limits_.page_bytes);
  first_ids_.insert(first);
  last_ids_.insert(last);
}

void EtcdSizeCheck::finish_range() {
  const Range& range = ranges_.back();
  work_ += (walk_ ? range.counted : range.znodes) / (range.is_deletion ? 1 : kReadKeysPerWrite);
  walk_.reset();
  znodes_ -= range.znodes;
  ranges_.pop_back();
}

}  // namespace topod::state
