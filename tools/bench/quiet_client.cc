#include "tools/bench/quiet_client.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <optional>
#include <thread>
#include <utility>

#include "proto/base/error.h"
#include "tools/bench/interruption.h"
#include "tools/client/client.h"

namespace topod::bench {

namespace {

constexpr auto kQuietPause = std::chrono::milliseconds(1);
constexpr int32_t kQuietCallTimeoutMs = 300'000;

std::optional<Nanoseconds> main_thread_cpu(int32_t pid) {
  Nanoseconds used = 0;
  if (std::ifstream("/proc/" + std::to_string(pid) + "/schedstat") >> used) return used;
  return std::nullopt;
}

client::Result<Zxid> timed_call(client::Client& client, client::Request request, Histogram& waits) {
  const Nanoseconds began = monotonic_now();
  const auto reply = TRY(client.call(std::move(request)));
  waits.record(monotonic_now() - began);
  return reply.zxid;
}

client::Result<QuietResult> measure_quietly(const Options& options) {
  const auto client = TRY(client::Client::connect({.servers = options.servers,
                                                   .session_timeout_ms = options.session_timeout_ms,
                                                   .call_timeout_ms = kQuietCallTimeoutMs,
                                                   .tls = options.address_for(0).tls}));
  Nanoseconds cpu = main_thread_cpu(options.server_pid).value_or(0);
  TRY(client->create(options.root, "", {.mode = CreateMode::kEphemeral}));
  QuietResult result;
  const Nanoseconds end = monotonic_now() + from_seconds(options.seconds);
  // One more round follows the end, so that a turn which is under way then is still measured.
  for (bool is_last = false; !is_last; std::this_thread::sleep_for(kQuietPause)) {
    is_last = is_interrupted() || monotonic_now() >= end;
    const Zxid read =
        TRY(timed_call(*client, client::get_request(options.root), result.read_waits));
    if (const auto used = main_thread_cpu(options.server_pid)) {
      result.server_cpu_max = std::max(result.server_cpu_max, *used - std::exchange(cpu, *used));
    }
    if (!options.also_writes) continue;
    const Zxid written = TRY(timed_call(*client, client::set_request(options.root, "", kAnyVersion),
                                        result.write_waits));
    // Servers differ in where a zxid holds the epoch, but all count entries in the low 32 bits.
    if (written.value() >> 32 == read.value() >> 32) {
      result.entries_before_write.record(written.value() - read.value() - 1);
    }
  }
  return result;
}

}  // namespace

tl::expected<QuietResult, std::string> run_quiet_client(const Options& options) {
  if (options.server_pid != 0 && !main_thread_cpu(options.server_pid)) {
    return tl::unexpected("cannot read /proc/" + std::to_string(options.server_pid) +
                          "/schedstat: check --server-pid");
  }
  return measure_quietly(options).map_error([](const client::Error& why) { return why.text(); });
}

}  // namespace topod::bench
