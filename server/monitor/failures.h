// The failures of clients and peers during a period, by kind and source, for the flight recorder
// and the metrics. A plain value of bounded size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/ids.h"
#include "server/admin/metrics_view.h"
#include "server/record/recorder_store.h"
#include "server/record/sketch.h"

namespace topod::monitor {

class Failures {
 public:
  // Only those of a source's latest failure are kept. Empty values are not written.
  struct Details {
    std::string why = {};
    std::string_view op = {};  // a literal
    std::string path = {};
    int64_t bytes = 0;
    std::optional<ServerId> server = {};
    int64_t last_ms = 0;
    int64_t first_ms = 0;  // This one is of the first failure.
  };

  void add(const std::string& kind, const std::string& source, uint64_t count, Details details);
  void add(const Failures& later);
  // Dates all failures to this time after the beginning of their minute.
  void set_last_ms(int64_t ms);
  // Adds the field `failures`, with the `count` most frequent sources of each kind.
  void write(size_t count, record::Json& line) const;
  // Returns the `count` most frequent sources of each kind, and the sum of the others.
  [[nodiscard]] std::vector<admin::ClientFailures> most_frequent(size_t count) const;

 private:
  struct Sources {
    record::Sketch counts;
    std::map<std::string, Details> latest;  // of at least the sources in `counts`

    void prune();
  };

  std::map<std::string, Sources> kinds_;
};

}  // namespace topod::monitor
