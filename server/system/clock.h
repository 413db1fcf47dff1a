// The machine's clock, behind an interface so that tests and simulators have their own.
#pragma once

#include <cstdint>

#include "proto/base/moment.h"

namespace topod::system {

class Clock {
 public:
  virtual ~Clock() = default;
  [[nodiscard]] virtual Moment now() const = 0;
};

class SystemClock final : public Clock {
 public:
  [[nodiscard]] Moment now() const override;
};

// Of the clock that only goes forward, also while the machine sleeps: others have not waited for
// it. Any thread.
[[nodiscard]] int64_t monotonic_ms();
// Of one that stands still then, and is up to 10 ms late. It takes a few nanoseconds, so it may be
// read for each request.
[[nodiscard]] int64_t coarse_ms();

}  // namespace topod::system
