#include "server/monitor/heavy_writers.h"

#include <nlohmann/json.hpp>

#include "server/monitor/client_usage.h"

namespace topod::monitor {

namespace {

constexpr size_t kHeavyWritersMax = 3;
// Smaller sums are left out, so that ordinary clients add neither series nor bytes to the record.
constexpr uint64_t kHeavyBytesMin = 1 << 20;
constexpr uint64_t kHeavyFailedMin = 100;

std::vector<const record::Sketch::Counter*> heaviest(const record::Sketch& sketch, uint64_t least) {
  auto first = sketch.first(kHeavyWritersMax);
  std::erase_if(first, [&](const record::Sketch::Counter* one) { return one->told < least; });
  return first;
}

}  // namespace

void HeavyWriters::add(const HeavyWriters& later) {
  bytes_ += later.bytes_;
  failed_ += later.failed_;
}

void HeavyWriters::write(record::Json& line) const {
  const auto list = [&](const char* key, const record::Sketch& sketch, uint64_t least) {
    for (const record::Sketch::Counter* one : heaviest(sketch, least)) {
      line["writers"].push_back({{"who", one->name},
                                 {key, one->told},
                                 {"op", name_of_op(one->tag)},
                                 {"path", one->example}});
    }
  };
  list("failed", failed_, kHeavyFailedMin);
  list("bytes", bytes_, kHeavyBytesMin);
}

admin::WriterRates HeavyWriters::rates(double seconds) const {
  const auto rates_of = [&](const record::Sketch& sketch, uint64_t least) {
    std::map<std::string, double> by_client;
    for (const record::Sketch::Counter* one : heaviest(sketch, least)) {
      by_client[one->name] = static_cast<double>(one->told) / seconds;
    }
    return by_client;
  };
  return {rates_of(bytes_, kHeavyBytesMin), rates_of(failed_, kHeavyFailedMin)};
}

}  // namespace topod::monitor
