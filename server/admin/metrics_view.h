// What the metrics show: the stats, and what is only gathered for Prometheus. The loop fills it
// in, a thread of the HTTP server's formats it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "proto/base/histogram.h"
#include "server/admin/stats.h"
#include "server/admin/view.h"

namespace topod::admin {

// What the heaviest writers did per second in the last minute, by client.
struct WriterRates {
  std::map<std::string, double> bytes;
  std::map<std::string, double> failed;
};

// By client address or path prefix.
struct LoadMetrics {
  std::string name;
  uint64_t requests = 0;
  uint64_t bytes = 0;
  uint64_t connections = 0;  // now; of addresses only
};

// Of the requests that were looked at, each of which stands for `weight`.
struct NamespaceMetrics {
  Histogram read_bytes;
  Histogram written_bytes;
  uint32_t weight = 1;
};

struct LockMetrics {
  std::string path;
  Histogram wait_us;
  Histogram hold_us;
  uint64_t released = 0;
  uint64_t lost = 0;
  uint64_t given_up = 0;
  uint64_t holders = 0;  // now, as the others below
  uint64_t waiters = 0;
  int64_t longest_wait_us = 0;
  int64_t longest_hold_us = 0;
};

// One lock for which a client is waiting.
struct LockWait {
  std::string path = {};
  int64_t wait_us = 0;  // of the first waiter
  uint64_t waiters = 0;
  SessionId holder;
  int64_t hold_us = 0;
  bool is_lock = true;  // Otherwise it may be an election.
};

// Since the start, of both protocols.
struct FailureCounts {
  uint64_t denied = 0;     // requests
  uint64_t oversized = 0;  // requests
  uint64_t clones = 0;     // peer connections from a second process with a member's id
};

// The recent failures of one client, or of all "other" clients, for one reason.
struct ClientFailures {
  std::string reason;
  std::string client;
  std::string path;
  uint64_t count = 0;
};

// The tree on disk.
struct TreeMetrics {
  uint64_t checkpoint_pending_changes = 0;
  uint64_t checkpoint_pending_bytes = 0;
};

// Quantiles are of what has come since: one of everything since the start would hardly move when a
// server becomes slow after a month.
struct EarlierMetrics {
  Stats stats;
  std::map<std::string, NamespaceMetrics> by_namespace;
};

struct MetricsView {
  Stats stats;
  std::vector<NamespaceQuota> quotas;
  std::map<std::string, uint64_t, std::less<>> rejections;  // of connections, by the limit
  MachineStats machine;
  // Seconds since 1970, separated by commas, the newest first. Unreadable times have no value.
  std::optional<std::string> backup_times = "";
  bool has_backup_failed = false;
  int64_t stalled_ms = 0;  // The event loop was due, but did not run.
  uint64_t pauses = 0;     // These stalls lasted a second or more.
  TreeMetrics tree;
  std::vector<LoadMetrics> by_address;
  std::map<std::string, uint64_t> leases_by_address;
  std::vector<LoadMetrics> by_path;
  std::map<std::string, NamespaceMetrics> by_namespace;
  std::vector<LockMetrics> locks;
  std::vector<LockWait> long_lock_waits;
  std::map<std::string, bool> lasting_locks;  // by path: whether the lock seems abandoned
  uint64_t locks_not_followed = 0;
  FailureCounts failures;
  std::vector<ClientFailures> recent_failures;
  WriterRates writers;
  EarlierMetrics a_minute_ago;
};

}  // namespace topod::admin
