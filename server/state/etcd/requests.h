// What can be said of requests of etcd's API by themselves. Servers check them before they put them
// into the log, so evaluation may rely on it. Pure functions.
#pragma once

#include <cstdint>
#include <optional>

#include "proto/etcd.pb.h"
#include "proto/etcd_status.h"
#include "server/state/state.h"

namespace topod::state {

// From this feature level on, the log may hold writes of etcd's clients, and leases exist.
inline constexpr uint32_t kEtcdLevel = 3;
// From this one on, any bytes are a key, a key may change its lease and lie below a leased one, and
// a txn hold others. Leases may be long and have the ids that their clients choose; the end of one
// removes the directories that it leaves empty. Deleted keys are listed. The answers to a txn are
// together no longer than the answer to a range may be; and locks of etcd's own recipe stand in one
// queue with all others.
inline constexpr uint32_t kWholeEtcdLevel = 4;
// A lock key keeps the spelling of its name (keys.h).
inline constexpr uint32_t kLockNamesLevel = 5;
// The log may hold `EtcdWrite::kCampaign`.
inline constexpr uint32_t kElectionLevel = 5;
// Only the server that proposes a transaction limits its operations, by its "maxTxnOps".
inline constexpr uint32_t kLargeTxnLevel = 5;
// The entry that begins the list of deletions has a revision of its own (deletions.h).
inline constexpr uint32_t kListRevisionLevel = 5;

// `op` of an entry's `etcd_write`.
enum class EtcdWrite : int32_t {
  kPut = 1,
  kDeleteRange = 2,
  kTxn = 3,
  kLeaseGrant = 4,
  kLeaseRevoke = 5,
  kListDeletions = 6,  // from now on; no client asks for it
  kLock = 7,
  kCampaign = 8,
};

// Of the paths of all directories that one request may have to make.
inline constexpr uint64_t kEtcdDirectoryBytesMax = 16 << 20;
// Operations in each list of a txn below kLargeTxnLevel, including those of nested txns. At every
// level, a list has at most this many nested txns.
inline constexpr int kEtcdOperationsMax = 128;
// Txns within each other.
inline constexpr int kEtcdTxnDepthMax = 8;
// What etcd grants at least and at most. More than 68 years are cut to that.
inline constexpr int64_t kLeaseSecondsMin = 2;
inline constexpr int64_t kLeaseSecondsMax = 9'000'000'000;
// Up to 24 days fit into the timeout of a session, and there is no longer one below level 4.
inline constexpr int64_t kShortLeaseSecondsMax = int64_t{24} * 24 * 3600;
// Of the lease that a lock gets if its client has none.
inline constexpr int64_t kLockLeaseSeconds = 60;

// Nothing: the request makes sense, at this feature level.
using EtcdObjection = std::optional<etcd::Refusal>;
[[nodiscard]] EtcdObjection objection_to(const etcd::RangeRequest& request, uint32_t level);
[[nodiscard]] EtcdObjection objection_to(const etcd::PutRequest& request, uint32_t level);
[[nodiscard]] EtcdObjection objection_to(const etcd::DeleteRangeRequest& request, uint32_t level);
[[nodiscard]] EtcdObjection objection_to(const etcd::TxnRequest& request, uint32_t level);
[[nodiscard]] EtcdObjection objection_to(const etcd::LeaseGrantRequest& request, uint32_t level);

// The number that "maxTxnOps" limits: the comparisons or the operations of the longest list,
// including those of nested txns.
[[nodiscard]] int operations_in(const etcd::TxnRequest& request);

// A lock is an election without a value.
[[nodiscard]] etcd::CampaignRequest as_campaign(const etcd::LockRequest& request);
// The key in the queue of a lock or an election, as etcd's own recipes name it.
[[nodiscard]] etcd::PutRequest place_in(const etcd::CampaignRequest& request);

// Checks kEtcdDirectoryBytesMax before a request is put into the log; evaluation does not.
// size_check.h has the limits on the number of keys.
[[nodiscard]] EtcdObjection objection_to_depth(const etcd::TxnRequest& request);
[[nodiscard]] EtcdObjection objection_to_depth(const etcd::PutRequest& request);

// It changes nothing, whichever of its lists is carried out.
[[nodiscard]] bool is_read_only(const etcd::TxnRequest& request);
// The same, and it can only make the data smaller: such writes have the reserve of a full disk.
[[nodiscard]] bool only_deletes(const etcd::TxnRequest& request);

}  // namespace topod::state
