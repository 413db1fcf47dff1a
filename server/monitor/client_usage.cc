#include "server/monitor/client_usage.h"

#include <set>

#include <nlohmann/json.hpp>

#include "server/replica/client_stats.h"
#include "server/replica/etcd/calls.h"
#include "server/system/logging.h"

namespace topod::monitor {

namespace {

using record::Json;
using record::Sketch;

constexpr size_t kPaths = 5;
constexpr std::array<const char*, ClientUsage::kMeasures> kKeys = {
    "requests", "bytes", "new", "left", "refused", "znodes", "sessions", "watches", "locks"};

Json json_of(const ClientUsage& client_usage, std::string_view who) {
  Json client = {{"who", who}};
  for (size_t measure = 0; measure < ClientUsage::kMeasures; ++measure) {
    const Sketch::Counter* counter = client_usage.sketches[measure].find(who);
    if (counter == nullptr) continue;
    client[kKeys[measure]] = counter->told;
    if (measure == ClientUsage::kRequests && counter->tag != 0) {
      client["mostly"] = name_of_op(counter->tag);
    }
    if (measure == ClientUsage::kSessions && counter->told == 1 && counter->tag != 0) {
      client["session"] = system::hex(counter->tag);
    }
  }
  return client;
}

Json json_of(const ClientUsage::Peak& peak, const char* key, int64_t value) {
  return {{"op", name_of_op(peak.op)}, {"who", peak.who}, {key, value}};
}

}  // namespace

std::string_view name_of_op(int64_t op) {
  using replica::EtcdMethod;
  if (op == 0) return "other";  // a login, or a refusal
  if (op < replica::Usage::kEtcdOps) return name_of(static_cast<OpCode>(op));
  switch (static_cast<EtcdMethod>(op - replica::Usage::kEtcdOps)) {
    case EtcdMethod::kRange: return "Range";
    case EtcdMethod::kRangeStream: return "RangeStream";
    case EtcdMethod::kPut: return "Put";
    case EtcdMethod::kDeleteRange: return "DeleteRange";
    case EtcdMethod::kTxn: return "Txn";
    case EtcdMethod::kWatch: return "Watch";
    case EtcdMethod::kLeaseGrant: return "LeaseGrant";
    case EtcdMethod::kLeaseRevoke: return "LeaseRevoke";
    case EtcdMethod::kLeaseKeepAlive: return "LeaseKeepAlive";
    case EtcdMethod::kLeaseTimeToLive: return "LeaseTimeToLive";
    case EtcdMethod::kLeaseLeases: return "LeaseLeases";
    case EtcdMethod::kLock: return "Lock";
    case EtcdMethod::kMoveLeader: return "MoveLeader";
    case EtcdMethod::kCampaign: return "Campaign";
    case EtcdMethod::kProclaim: return "Proclaim";
    case EtcdMethod::kResign: return "Resign";
    case EtcdMethod::kLeader: return "Leader";
    case EtcdMethod::kObserve: return "Observe";
    case EtcdMethod::kCompact:
    case EtcdMethod::kDefragment:
    case EtcdMethod::kNothing: return "Compact";
    case EtcdMethod::kSnapshot: return "Snapshot";
    case EtcdMethod::kHistory: return "History";
    default: return "Status";  // of the server, in one of its forms
  }
}

void ClientUsage::add(const ClientUsage& later) {
  for (size_t measure = 0; measure < kMeasures; ++measure) {
    if (measure < kSessions) {
      sketches[measure] += later.sketches[measure];
    } else {
      sketches[measure] = later.sketches[measure];
    }
  }
  path_requests += later.path_requests;
  path_bytes += later.path_bytes;
  failures.add(later.failures);
  writers.add(later.writers);
  lock_waits = later.lock_waits;
  if (later.slowest_us.value > slowest_us.value) slowest_us = later.slowest_us;
  if (later.largest_bytes.value > largest_bytes.value) largest_bytes = later.largest_bytes;
}

void ClientUsage::write(size_t count, Json& line) const {
  if (slowest_us.value > 0) line["slowest"] = json_of(slowest_us, "ms", whole_ms(slowest_us.value));
  if (largest_bytes.value > 0) {
    line["largest"] = json_of(largest_bytes, "bytes", largest_bytes.value);
  }
  failures.write(count, line);
  writers.write(line);
  for (const admin::LockWait& wait : lock_waits) {
    Json& item =
        line.contains("lockWait") ? line["moreLockWaits"].emplace_back() : line["lockWait"];
    item = {{"path", wait.path},
            {"ms", whole_ms(wait.wait_us)},
            {"waiters", wait.waiters},
            {"holder", system::hex(wait.holder.value())},
            {"heldMs", whole_ms(wait.hold_us)},
            {"isLock", wait.is_lock}};
  }
  std::set<std::string_view> named;
  for (const Sketch& sketch : sketches) {
    for (const Sketch::Counter* counter : sketch.first(count)) {
      if (!named.insert(counter->name).second) continue;
      line["clients"].push_back(json_of(*this, counter->name));
    }
  }
  for (const Sketch::Counter* path : path_requests.first(kPaths)) {
    const Sketch::Counter* bytes = path_bytes.find(path->name);
    line["paths"].push_back({{"path", path->name},
                             {"requests", path->told},
                             {"bytes", bytes == nullptr ? 0 : bytes->told}});
  }
}

}  // namespace topod::monitor
