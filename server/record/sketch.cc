#include "server/record/sketch.h"

#include <algorithm>
#include <functional>
#include <tuple>

namespace topod::record {

size_t Sketch::place_of(std::string_view name, size_t hash) const {
  size_t place = 0;
  while (place < hashes_.size() && (hashes_[place] != hash || counters_[place].name != name)) {
    ++place;
  }
  return place;
}

void Sketch::add(std::string_view name, uint64_t weight, int64_t tag, std::string_view example) {
  if (weight == 0) return;
  total_ += weight;
  const size_t hash = std::hash<std::string_view>{}(name);
  size_t place = place_of(name, hash);
  if (place == kCounters) {
    place = static_cast<size_t>(std::ranges::min_element(counts_) - counts_.begin());
    hashes_[place] = hash;
    counters_[place].name = name;
    counters_[place].told = counters_[place].lead = counters_[place].example_weight = 0;
  } else if (place == hashes_.size()) {
    hashes_.push_back(hash);
    counts_.push_back(0);
    counters_.push_back({std::string(name)});
  }
  counts_[place] += weight;
  Counter& counter = counters_[place];
  counter.told += weight;
  if (weight > counter.example_weight) {
    counter.example = example;
    counter.example_weight = weight;
  }
  if (tag == counter.tag) {
    counter.lead += weight;
  } else if (weight > counter.lead) {
    counter.tag = tag;
    counter.lead = weight - counter.lead;
  } else {
    counter.lead -= weight;
  }
}

Sketch& Sketch::operator+=(const Sketch& other) {
  const uint64_t total = total_ + other.total_;
  for (const Counter& counter : other.counters_) {
    add(counter.name, counter.told, counter.tag, counter.example);
  }
  total_ = total;
  return *this;
}

const Sketch::Counter* Sketch::find(std::string_view name) const {
  const size_t place = place_of(name, std::hash<std::string_view>{}(name));
  return place < counters_.size() ? &counters_[place] : nullptr;
}

std::vector<const Sketch::Counter*> Sketch::first(size_t count) const {
  std::vector<const Counter*> all;
  all.reserve(counters_.size());
  for (const Counter& counter : counters_) all.push_back(&counter);
  std::ranges::sort(all, [](const Counter* one, const Counter* other) {
    return std::tie(other->told, one->name) < std::tie(one->told, other->name);
  });
  all.resize(std::min(count, all.size()));
  return all;
}

}  // namespace topod::record
