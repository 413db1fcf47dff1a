// Decides which of two processes with the same data directory id runs on a copy, as after a virtual
// machine was cloned. One object per member. Pure; one thread; times are monotonic milliseconds.
//
// A copy has missed what the original has promised since, so its vote can lose acknowledged writes.
// But both have the same identity, and either can come first. A second process is therefore called
// a copy only if a probe, which is a connection that this server dials to the member's address
// after the second process has appeared, is answered by the process that is linked. That shows:
// - Both run at the same time. A restarted member, whose old link still seems open, answers the
//   probe itself. So does a machine that was migrated together with its address.
// - The link and the address agree. If they do not, either the copy has started first or it has
//   taken over the address, and nobody can tell which.
// The second process must not answer at any other address that is known for the member either: an
// ensemble takes the addresses of its first configuration from the processes that are linked.
// In every other case the second process is only refused while the first one answers.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "proto/base/mutants.h"

namespace topod::net {

class PeerCopies {
 public:
  enum class Verdict { kPending, kUndecided, kCopy };

  // A process with this run has connected while another one with its data directory id is linked.
  [[nodiscard]] Verdict suspect(uint64_t run, int64_t now_ms) {
    const auto known = std::ranges::find(suspects_, run, &Suspect::run);
    if (known == suspects_.end()) {
      if (suspects_.size() == kSuspectsMax) suspects_.pop_front();
      suspects_.push_back({.run = run, .probed_ms = now_ms});
      return Verdict::kPending;
    }
    if (known->verdict == Verdict::kUndecided && known->probe == Probe::kDone &&
        now_ms - known->probed_ms >= kProbeAgainMs) {
      known->probe = Probe::kDue;
      known->probed_ms = now_ms;
    }
    return known->verdict;
  }

  // The verdict holds for as long as that process runs, whatever becomes of the original.
  [[nodiscard]] bool is_copy(uint64_t run) const {
    const auto known = std::ranges::find(suspects_, run, &Suspect::run);
    return known != suspects_.end() && known->verdict == Verdict::kCopy;
  }

  // True: the caller dials the member's address now, and calls `end_probe` with the outcome.
  [[nodiscard]] bool begin_probe() {
    if (is_probing_) return false;
    for (Suspect& suspect : suspects_) {
      if (suspect.probe != Probe::kDue) continue;
      suspect.probe = Probe::kUnderWay;
      is_probing_ = true;
    }
    return is_probing_;
  }
  [[nodiscard]] bool is_probing() const { return is_probing_; }

  // A process has answered the probe at some address of the member, and so may be the original.
  void acquit(uint64_t run) {
    const auto known = std::ranges::find(suspects_, run, &Suspect::run);
    if (known == suspects_.end() || known->probe != Probe::kUnderWay) return;
    known->probe = Probe::kDone;
    known->verdict = Verdict::kUndecided;
  }

  // The runs of the process that has answered at the first address and of the one that is linked
  // now.
  void end_probe(std::optional<uint64_t> answered, std::optional<uint64_t> linked) {
    is_probing_ = false;
    const bool agree = linked && (answered == linked || MUTANT(LinkedIsOriginal));
    for (Suspect& suspect : suspects_) {
      if (suspect.probe != Probe::kUnderWay) continue;
      suspect.probe = Probe::kDone;
      const bool is_shown = agree && suspect.run != *linked && !MUTANT(CopyKeepsVote);
      suspect.verdict = is_shown ? Verdict::kCopy : Verdict::kUndecided;
    }
  }

 private:
  // A process that is forgotten is judged again when it connects.
  static constexpr size_t kSuspectsMax = 16;
  // Between two probes for the same undecided process.
  static constexpr int64_t kProbeAgainMs = 3'000;

  enum class Probe { kDue, kUnderWay, kDone };
  struct Suspect {
    uint64_t run = 0;
    int64_t probed_ms = 0;
    Probe probe = Probe::kDue;
    Verdict verdict = Verdict::kPending;
  };

  std::deque<Suspect> suspects_;
  bool is_probing_ = false;
};

}  // namespace topod::net
