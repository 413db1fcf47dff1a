// Latencies and errors of the requests to this server, and why connections were closed. Since
// start; never reset. Plain data of `Clients`.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "proto/base/histogram.h"
#include "proto/codes.h"
#include "server/zab/output.h"

namespace topod::replica {

struct RequestStats {
  static constexpr size_t kOperations = 32;
  static constexpr size_t kErrorCodes = 128;
  static constexpr size_t kCloseReasons = static_cast<size_t>(CloseReason::kSnapshotInstalled) + 1;

  // By `place_of` of the operation: from the turn that read a request to the reply, in
  // microseconds. What is answered in the turn that read it takes 0.
  std::array<Histogram, kOperations> latency_us{};
  std::array<uint64_t, kOperations> errors{};
  std::array<uint64_t, kErrorCodes> errors_by_code{};  // by the negated code
  std::array<uint64_t, kCloseReasons> closed{};
  // How many connections each event went to, from kNodeCreated on by its type.
  std::array<Histogram, 4> watchers{};
  uint64_t sessions_begun = 0;       // on a connection to this server, new or attached again
  uint64_t sessions_claimed = 0;     // connect requests that named one
  uint64_t sessions_expired = 0;     // by this server, while it led
  uint64_t writes_without_room = 0;  // refused because the log had no space
  uint64_t writes_without_memory = 0;

  // The numbers of client operations lie in three ranges; all other numbers share place 0.
  [[nodiscard]] static constexpr size_t place_of(OpCode op) {
    const auto number = static_cast<int32_t>(op);
    if (number > 0 && number <= kLastOfFirst) return static_cast<size_t>(number);
    if (number >= kFirstOfSecond && number <= kLastOfSecond) {
      return static_cast<size_t>(number - kFirstOfSecond + kLastOfFirst + 1);
    }
    return op == OpCode::kCloseSession ? kOperations - 1 : 0;
  }
  [[nodiscard]] static constexpr OpCode operation_at(size_t place) {
    const auto number = static_cast<int32_t>(place);
    if (place == kOperations - 1) return OpCode::kCloseSession;
    if (number <= kLastOfFirst) return static_cast<OpCode>(number);
    return static_cast<OpCode>(number - kLastOfFirst - 1 + kFirstOfSecond);
  }

  void add(OpCode op, int64_t duration_us, ErrorCode error) {
    const size_t place = place_of(op);
    latency_us[place].add(duration_us);
    if (error == ErrorCode::kOk) return;
    ++errors[place];
    const auto code = static_cast<size_t>(-static_cast<int64_t>(error));
    if (code < kErrorCodes) ++errors_by_code[code];
  }
  void add_event(EventType type, size_t connections) {
    const auto place = static_cast<size_t>(type) - static_cast<size_t>(EventType::kNodeCreated);
    watchers[place].add(static_cast<int64_t>(connections));
  }

 private:
  static constexpr int32_t kLastOfFirst = static_cast<int32_t>(OpCode::kMultiRead);
  static constexpr int32_t kFirstOfSecond = static_cast<int32_t>(OpCode::kAuth);
  static constexpr int32_t kLastOfSecond = static_cast<int32_t>(OpCode::kWhoAmI);
  static_assert(kLastOfFirst + 1 + kLastOfSecond - kFirstOfSecond + 1 < int32_t{kOperations});
};

}  // namespace topod::replica
