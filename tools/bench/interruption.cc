#include "tools/bench/interruption.h"

#include <unistd.h>

#include <atomic>
#include <csignal>

#include "tools/bench/clock.h"

namespace topod::bench {

namespace {

std::atomic<Nanoseconds> interrupted_at{0};  // 0: never

void take(int signal) {
  const Nanoseconds now = monotonic_now();
  Nanoseconds first = 0;
  if (interrupted_at.compare_exchange_strong(first, now)) return;
  if (now - first > kSecond) _exit(128 + signal);
}

}  // namespace

void end_early_at_signals() {
  struct sigaction action{};
  action.sa_handler = take;
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
}

bool is_interrupted() { return interrupted_at.load(std::memory_order_relaxed) != 0; }

}  // namespace topod::bench
