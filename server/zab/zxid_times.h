// Remembers when an ascending zxid, such as the commit point, passed each value. Old samples are
// thinned out, so an age can be too small by a sixteenth. The class is pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "proto/ids.h"

namespace topod::zab {

class ZxidTimes {
 public:
  struct Sample {
    Zxid zxid;
    int64_t at_ms = 0;
  };

  void note(Zxid zxid, int64_t now_ms) {
    if (!samples_.empty() && zxid <= samples_.back().zxid) return;
    samples_.push_back({zxid, now_ms});
    if (samples_.size() > kSamplesMax) thin_out(now_ms);
  }
  void clear() { samples_.clear(); }

  // Returns the first sample that has reached this zxid, or null.
  [[nodiscard]] const Sample* find(Zxid zxid) const {
    const auto found = std::ranges::lower_bound(samples_, zxid, {}, &Sample::zxid);
    return found == samples_.end() ? nullptr : &*found;
  }
  // Returns the first sample that has exceeded this zxid, or null.
  [[nodiscard]] const Sample* find_above(Zxid zxid) const {
    const auto found = std::ranges::upper_bound(samples_, zxid, {}, &Sample::zxid);
    return found == samples_.end() ? nullptr : &*found;
  }
  // The first sample is never thinned out.
  [[nodiscard]] const Sample& front() const { return samples_.front(); }
  [[nodiscard]] size_t size() const { return samples_.size(); }

 private:
  static constexpr size_t kSamplesMax = 1'000;
  static constexpr int64_t kPrecision = 16;

  void thin_out(int64_t now_ms) {
    size_t kept = 1;
    for (size_t i = 1; i + 1 < samples_.size(); ++i) {
      const int64_t next_ms = samples_[i + 1].at_ms;
      const bool is_spare = (next_ms - samples_[kept - 1].at_ms) * kPrecision < now_ms - next_ms;
      if (!is_spare) samples_[kept++] = samples_[i];
    }
    samples_[kept++] = samples_.back();
    samples_.resize(kept);
  }

  std::vector<Sample> samples_;
};

}  // namespace topod::zab
