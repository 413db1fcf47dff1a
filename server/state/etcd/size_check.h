// Checks that a delete range or a txn does not cover too many keys, before it is proposed. The
// sizes of subtrees decide most requests at once. Where they are too large, the keys are counted in
// pieces while the tree goes on changing, so the count is not exact. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "proto/etcd.pb.h"
#include "server/state/etcd/key_walk.h"
#include "server/state/etcd/read.h"
#include "server/state/state.h"

namespace topod::state {

// Keys that one delete range may delete: each takes some hundred bytes until it is done.
inline constexpr uint64_t kEtcdDeletedKeysMax = 500'000;
// Keys that the ranges, delete ranges and comparisons of one txn may cover together, in both of its
// branches. Every member reads them in one turn.
inline constexpr uint64_t kEtcdTxnKeysMax = 1'000'000;

inline constexpr etcd::Refusal kTooManyTxnKeys{
    etcd::kInvalidArgument,
    "the ranges and comparisons of a txn cannot cover more than 1000000 keys together: use "
    "narrower ranges, or read outside of the txn"};

inline constexpr etcd::Refusal kDeletionTooLarge{
    etcd::kResourceExhausted,
    "the server has too little free memory to delete so many keys at once: delete fewer at a time "
    "and without prev_kv, or use `topoctl rm -r`"};

struct EtcdKeyLimits {
  uint64_t deleted = kEtcdDeletedKeysMax;
  uint64_t txn = kEtcdTxnKeysMax;
  uint64_t memory_bytes = UINT64_MAX;  // for all deletions together
  // The checkpoint copies each page of the stored tree that it changes into memory.
  uint64_t page_bytes = 4'096;
};

class EtcdSizeCheck {
 public:
  // `state` must outlive it.
  EtcdSizeCheck(const State& state, const etcd::DeleteRangeRequest& request,
                const EtcdKeyLimits& limits = {});
  EtcdSizeCheck(const State& state, const etcd::TxnRequest& request,
                const EtcdKeyLimits& limits = {});

  // Goes on for about as much work as it is to write so many bytes. True: the request may go on.
  [[nodiscard]] EtcdResult<bool> step(size_t work_bytes);
  // Estimates the work of evaluating the checked ranges, in small writes. It may be far too high.
  [[nodiscard]] uint64_t work() const { return work_; }

 private:
  struct Range {
    KeyRange keys;
    bool is_deletion;
    uint64_t znodes;  // in the subtree that holds all of its keys
    bool returns_values;
    uint64_t memory_bytes;  // to delete that subtree
    uint64_t counted = 0;
  };

  void add(std::string_view key, std::string_view range_end, bool is_deletion,
           bool returns_values = false);
  void add(const etcd::TxnRequest& request);
  void charge_deletion(const Range& range);
  void finish_range();

  const State* state_;
  EtcdKeyLimits limits_;
  std::vector<Range> ranges_;    // still to be checked
  std::optional<KeyWalk> walk_;  // through the last of them
  uint64_t znodes_ = 0;          // of `ranges_`
  uint64_t counted_ = 0;         // keys, in all ranges
  uint64_t memory_bytes_ = 0;    // for the deletions that were checked so far
  uint64_t work_ = 0;
  std::string last_key_;  // of those deletions
  // For each counted key, the ids of the first and the last znode that are deleted with it.
  std::unordered_set<uint64_t> first_ids_;
  std::unordered_set<uint64_t> last_ids_;
};

}  // namespace topod::state
