// The clients that wrote the most bytes during a period, and those that had the most failed writes.
// The flight recorder and the metrics both report them, so that doctor and the alerts agree on
// write loops and retry loops. A plain value of bounded size.
#pragma once

#include <cstdint>
#include <string_view>

#include "server/admin/metrics_view.h"
#include "server/record/recorder_store.h"
#include "server/record/sketch.h"

namespace topod::monitor {

class HeavyWriters {
 public:
  // Each of these takes the operation and the path of one of the writes, as an example.
  void add_bytes(std::string_view who, uint64_t bytes, int32_t op, std::string_view path) {
    bytes_.add(who, bytes, op, path);
  }
  void add_failed(std::string_view who, uint64_t count, int32_t op, std::string_view path) {
    failed_.add(who, count, op, path);
  }
  void add(const HeavyWriters& later);

  // Adds the field `writers` to a line of the flight recorder, unless no client wrote much.
  void write(record::Json& line) const;
  // Returns the same clients with their rates, given the length of the period.
  [[nodiscard]] admin::WriterRates rates(double seconds) const;

 private:
  record::Sketch bytes_;
  record::Sketch failed_;
};

}  // namespace topod::monitor
