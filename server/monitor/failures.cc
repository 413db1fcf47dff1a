#include "server/monitor/failures.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

namespace topod::monitor {

void Failures::add(const std::string& kind, const std::string& source, uint64_t count,
                   Details details) {
  Sources& sources = kinds_[kind];
  sources.counts.add(source, count);
  sources.latest[source] = std::move(details);
  sources.prune();
}

void Failures::Sources::prune() {
  if (latest.size() < 2 * record::Sketch::kCounters) return;
  std::erase_if(latest, [&](const auto& one) { return counts.find(one.first) == nullptr; });
}

void Failures::add(const Failures& later) {
  for (const auto& [kind, added] : later.kinds_) {
    Sources& sources = kinds_[kind];
    sources.counts += added.counts;
    for (const auto& [source, details] : added.latest) {
      Details& known = sources.latest.try_emplace(source, details).first->second;
      known.first_ms = std::exchange(known, details).first_ms;
    }
    sources.prune();
  }
}

std::vector<admin::ClientFailures> Failures::most_frequent(size_t count) const {
  std::vector<admin::ClientFailures> all;
  for (const auto& [kind, sources] : kinds_) {
    uint64_t others = sources.counts.total();
    for (const auto* counter : sources.counts.first(count)) {
      all.push_back({kind, counter->name, sources.latest.at(counter->name).path, counter->told});
      others -= counter->told;
    }
    if (others > 0) all.push_back({kind, "other", "", others});
  }
  return all;
}

void Failures::set_last_ms(int64_t ms) {
  for (auto& [kind, sources] : kinds_) {
    for (auto& [source, details] : sources.latest) details.first_ms = details.last_ms = ms;
  }
}

void Failures::write(size_t count, record::Json& line) const {
  std::vector<record::Json> all;
  for (const auto& [kind, sources] : kinds_) {
    for (const auto* counter : sources.counts.first(count)) {
      const Details& details = sources.latest.at(counter->name);
      record::Json failure = {{"what", kind}, {"who", counter->name}, {"count", counter->told}};
      if (!details.why.empty()) failure["why"] = details.why;
      if (!details.op.empty()) failure["op"] = details.op;
      if (!details.path.empty()) failure["path"] = details.path;
      if (details.bytes > 0) failure["bytes"] = details.bytes;
      if (details.server) failure["server"] = details.server->value();
      if (details.first_ms != details.last_ms) failure["firstMs"] = details.first_ms;
      if (details.last_ms > 0) failure["lastMs"] = details.last_ms;
      all.push_back(std::move(failure));
    }
  }
  std::stable_sort(all.begin(), all.end(), [](const record::Json& one, const record::Json& other) {
    return one.at("count") > other.at("count");
  });
  if (!all.empty()) line["failures"] = std::move(all);
}

}  // namespace topod::monitor
