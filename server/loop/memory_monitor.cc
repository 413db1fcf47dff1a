#include "server/loop/memory_monitor.h"

#include <algorithm>
#include <utility>

#include "server/config/memory_cap.h"
#include "server/system/logging.h"

namespace topod::loop {

namespace {

// What the allocator gives for one item of each kind, for tables that do not count themselves.
constexpr size_t kReapableBytes = 64;         // a container or TTL znode
constexpr size_t kSessionDeadlineBytes = 96;  // on the leader
constexpr size_t kRenewalBytes = 80;
constexpr size_t kDisconnectedSessionBytes = 128;
constexpr size_t kLocalSessionBytes = 192;
constexpr size_t kZooKeeperConnectionBytes = 2'560;  // without its buffers
constexpr size_t kEtcdConnectionBytes = 28'000;
constexpr size_t kEtcdCallBytes = 768;
constexpr size_t kTlsSessionBytes = 25'000;
// A write is in the list of forwarded requests, the history and the log's batch.
constexpr size_t kOutstandingCopies = 3;

// A session ends in one entry that cannot be refused, and needs this much for each ephemeral znode.
constexpr size_t kEphemeralEndBytes = 256;
// The memory above the limit covers this share without a reservation.
constexpr size_t kUnreservedPercent = 5;

constexpr int64_t kWatchWarningMs = 60'000;
constexpr int64_t kTenantCheckMs = 1'000;
constexpr int64_t kTenantWarningMs = 60'000;

const char* memory_refusals(zab::MemorySpace space) {
  switch (space) {
    case zab::MemorySpace::kEnough: break;
    case zab::MemorySpace::kReserve: return "writes that add data, new watches";
    case zab::MemorySpace::kSessionsOnly:
      return "writes that add data, new watches, ephemeral znodes and leases";
    case zab::MemorySpace::kNoSessions:
      return "writes that add data, new watches, ephemeral znodes, leases and sessions";
    case zab::MemorySpace::kDeletesOnly: return "all writes except deletes, new watches";
    case zab::MemorySpace::kNone: return "all writes except deletes, new watches and sessions";
  }
  return "nothing";
}

}  // namespace

MemoryUse count_memory(const replica::Replica& replica, const ClientPortStats& port,
                       CheckpointMemory checkpoint, size_t usable_bytes) {
  const state::State& state = replica.state();
  const replica::Clients& clients = replica.clients();
  const replica::EtcdClients& etcd = replica.etcd();
  const size_t ephemerals = state.sessions.ephemeral_count();
  const size_t tree_bytes = state.tree.memory_bytes();
  // A checkpoint copies the pages of these znodes: at worst one each, and never more than all.
  const size_t ending_bytes =
      ephemerals * kEphemeralEndBytes + std::min(ephemerals * checkpoint.page_bytes, tree_bytes);
  const size_t unreserved_bytes =
      usable_bytes == 0 ? SIZE_MAX : usable_bytes / 100 * kUnreservedPercent;
  const size_t holes = std::min(state.tree.unused_bytes(), usable_bytes / 100 * kHolesPercent);
  const size_t owner_bytes = ephemerals * state::Sessions::kMapNodeBytes;
  return {
      .znodes = tree_bytes - holes + owner_bytes + state.reapable.size() * kReapableBytes,
      .acls = state.acls.memory_bytes(),
      .sessions = state.sessions.memory_bytes() - owner_bytes +
                  replica.tracker().size() * kSessionDeadlineBytes +
                  replica.etcd().renewals().size() * kRenewalBytes +
                  clients.disconnected_sessions() * kDisconnectedSessionBytes +
                  clients.local_sessions().size() * kLocalSessionBytes,
      .watches = clients.watches().memory_bytes() + etcd.watches().memory_bytes(),
      .connections = clients.by_id().size() * kZooKeeperConnectionBytes + port.read_buffer_bytes +
                     etcd.by_id().size() * kEtcdConnectionBytes + etcd.calls() * kEtcdCallBytes +
                     (port.secure_connections + port.shaking_hands) * kTlsSessionBytes,
      .history = replica.zab().history().memory_bytes() + etcd.watches().history().memory_bytes(),
      .buffers = (clients.outstanding_bytes() + etcd.outstanding_bytes()) * kOutstandingCopies +
                 port.own_unsent_bytes + clients.long_answers().held_bytes() +
                 clients.events().memory_bytes() + etcd.watches().queued_memory_bytes() +
                 etcd.watches().shared_bytes() + checkpoint.bytes,
      .reserved = ending_bytes - std::min(ending_bytes, unreserved_bytes),
      .holes = holes};
}

void MemoryMonitor::set_cap(const config::Config& config) {
  stats_.cap = config::memory_cap(config);
  stats_.usable_bytes = config::usable_memory_bytes(config);
}

size_t MemoryMonitor::look(replica::Replica& replica, const ClientPortStats& port,
                           CheckpointMemory checkpoint, size_t resident_bytes, int64_t now_ms) {
  stats_.use = count_memory(replica, port, checkpoint, stats_.usable_bytes);
  stats_.use.set_resident(resident_bytes, stats_.usable_bytes);
  const size_t connections = replica.clients().by_id().size() + replica.etcd().by_id().size();
  MemoryBudget budget = memory_budget(stats_.usable_bytes, stats_.use, connections, stats_.own);
  budget.allowance.page_bytes = checkpoint.page_bytes;
  replica.set_memory(budget.allowance);
  const zab::MemorySpace own_before = std::exchange(stats_.own, budget.allowance.space);
  const zab::MemorySpace before = std::exchange(stats_.space, replica.zab().memory_space());
  if (stats_.own != own_before || stats_.space != before) log_change(own_before, before);
  if (budget.allowance.watch_bytes != SIZE_MAX) log_watches(now_ms);
  if (now_ms >= next_tenant_check_ms_) log_tenants(replica.tenants(), now_ms);
  return budget.checkpoint_bytes;
}

void MemoryMonitor::log_change(zab::MemorySpace own_before, zab::MemorySpace before) const {
  using system::Event;
  using system::LogLevel;
  const size_t used = stats_.use.total();
  if (stats_.own > own_before) {
    const auto [largest, largest_bytes] = stats_.use.largest();
    system::log(Event::kMemoryFull, LogLevel::kError, "memory",
                "the memory limit is reached. Reads and deletes continue. Delete data, stop the "
                "client that adds it, or give this server more memory",
                {{"refused", memory_refusals(stats_.own)},
                 {"usedBytes", used},
                 {"limitBytes", stats_.limit_bytes()},
                 {"largest", largest},
                 {"largestBytes", largest_bytes},
                 {"capBytes", stats_.cap.bytes},
                 {"capFrom", stats_.cap.source}});
  } else if (stats_.own == zab::MemorySpace::kEnough && stats_.own != own_before) {
    system::log(Event::kMemoryFree, LogLevel::kInfo, "memory", "memory is below its limit again",
                {{"usedBytes", used}, {"limitBytes", stats_.limit_bytes()}});
  } else if (stats_.space > std::max(stats_.own, before)) {
    system::log_warn("memory",
                     "another voter has reached its memory limit, so this server refuses writes "
                     "that add data. Run topoctl doctor to find that voter");
  }
}

void MemoryMonitor::log_tenants(const replica::Tenants& tenants, int64_t now_ms) {
  const auto exceeding = tenants.exceeding();
  next_tenant_check_ms_ = now_ms + (exceeding.empty() ? kTenantCheckMs : kTenantWarningMs);
  for (const auto& [prefix, is_of_watches, held_bytes] : exceeding) {
    system::log_warn(
        "memory",
        "the clients of this prefix have used up their share of the memory. Stop the "
        "one that leaks, delete their data, or give every member more memory",
        {system::LogField::znode("prefix", prefix),
         {"refused", is_of_watches ? "new watches" : "data, and then leases, sessions and watches"},
         {"heldBytes", held_bytes},
         {"capBytes", stats_.cap.bytes}});
  }
}

void MemoryMonitor::log_watches(int64_t now_ms) {
  if (stats_.own != zab::MemorySpace::kEnough || now_ms < next_watch_warning_ms_) return;
  next_watch_warning_ms_ = now_ms + kWatchWarningMs;
  system::log_warn("memory",
                   "watches have used up their share of the memory, so connections that hold many "
                   "get no new ones. Run topoctl top to find those clients",
                   {{"watchBytes", stats_.use.watches}, {"capBytes", stats_.cap.bytes}});
}

}  // namespace topod::loop
