// Who has the most of something, among any number of names and in bounded memory: Space-Saving
// (Metwally, Agrawal, El Abbadi 2005) with weights. A new name takes the place of the least one,
// and that one's count is its error.
//
// Told is the count less the error: never more than the truth, and less by at most a hundredth of
// the total. The count alone would accuse somebody where all do the same. A plain value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace topod::record {

class Sketch {
 public:
  static constexpr size_t kCounters = 100;

  struct Counter {
    std::string name;
    uint64_t told = 0;
    // That of more than half of `told`, if there is such a one (Boyer and Moore's vote).
    int64_t tag = 0;
    uint64_t lead = 0;
    // This text came with the greatest single weight.
    std::string example = {};
    uint64_t example_weight = 0;
  };

  void add(std::string_view name, uint64_t weight, int64_t tag = 0, std::string_view example = {});
  Sketch& operator+=(const Sketch& other);

  // Null: nothing is known of it.
  [[nodiscard]] const Counter* find(std::string_view name) const;
  // The greatest first.
  [[nodiscard]] std::vector<const Counter*> first(size_t count) const;
  // Exact.
  [[nodiscard]] uint64_t total() const { return total_; }

 private:
  [[nodiscard]] size_t place_of(std::string_view name, size_t hash) const;

  // Three columns: those that are searched lie close together.
  std::vector<size_t> hashes_;
  std::vector<uint64_t> counts_;  // with their errors
  std::vector<Counter> counters_;
  uint64_t total_ = 0;
};

}  // namespace topod::record
