#include "server/monitor/slow_turns.h"

#include <algorithm>
#include <bit>
#include <string>

#include "server/monitor/client_usage.h"
#include "server/monitor/meters.h"
#include "server/system/logging.h"

namespace topod::monitor {

namespace {

// Reading the processor time is a system call, so short turns share one. A slow turn is charged at
// most this much of the turns before it.
constexpr int64_t kCpuReadPeriodUs = 10'000;

struct TurnCause {
  std::string_view request = "unknown";
  std::string client = "unknown";
};

// Empty: the connection has closed, or is not one of this server.
std::string client_of(const replica::Replica& replica, ConnectionId id) {
  std::string client;
  for (const auto* connections : {&replica.clients().by_id(), &replica.etcd().by_id()}) {
    const auto found = connections->find(id);
    if (found != connections->end()) found->second->name_client(client);
  }
  return client;
}

TurnCause cause_of(const replica::Replica& replica, int64_t turn_ms,
                   const loop::SlowestRequest& request, const replica::HeaviestEntry& entry) {
  TurnCause cause;
  std::string client;
  if (request.ms * (entry.work > 0 ? 2 : 4) >= turn_ms) {
    cause.request = name_of_op(request.op);
    client = client_of(replica, request.connection);
  } else if (entry.work > 0) {
    cause.request = entry.operation;
    client = client_of(replica, entry.connection);
    if (client.empty() && entry.session != SessionId{}) {
      client = "session " + system::hex(entry.session.value());
    } else if (client.empty()) {
      client = "a client";
    }
    if (entry.connection == ConnectionId{} && entry.origin) {
      client += " of server " + std::to_string(entry.origin->value());
    }
  }
  if (!client.empty()) cause.client = std::move(client);
  return cause;
}

}  // namespace

void SlowTurns::turn_ended(int64_t began_us, int64_t now_us, const loop::SlowestRequest& request,
                           const replica::HeaviestEntry& entry) {
  if (now_us - cpu_read_us_ < kCpuReadPeriodUs) return;
  cpu_read_us_ = now_us;
  const int64_t cpu_before_us = std::exchange(cpu_us_, read_cpu_us_());
  const int64_t cpu_ms = (cpu_us_ - cpu_before_us) / 1'000;
  // `began_us` is the first input's time. A handler that is no input may have run before it.
  const int64_t ms = std::max((now_us - began_us) / 1'000, cpu_ms);
  if (ms <= kSlowTurnMs) return;
  if (!was_busy(ms, cpu_ms)) {
    // The flight recorder has an event of its own for pauses.
    system::log_of_client(system::LogLevel::kInfo, "loop",
                          "a turn of the event loop was slow because its thread did not run",
                          {{"ms", ms}, {"cpuMs", cpu_ms}});
    return;
  }
  const TurnCause cause = cause_of(replica_, ms, request, entry);
  // The flight recorder limits events by their codes: many short turns must not hide a long one.
  system::log(system::Event::kLoopBusy, system::LogLevel::kInfo, "loop",
              "the event loop was busy, and other requests waited",
              {{"ms", ms}, {"cpuMs", cpu_ms}, {"request", cause.request}, {"client", cause.client}},
              {{"cpuMsAtLeast", std::bit_floor(static_cast<uint64_t>(cpu_ms))}});
}

}  // namespace topod::monitor
