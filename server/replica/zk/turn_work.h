// How much work for requests that take long fits into one turn of the loop, so that nobody else has
// to wait for long; and how many long answers may wait in memory for clients that are slow. Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "proto/limits.h"
#include "server/replica/config.h"
#include "server/state/read/long_answers.h"

namespace topod::replica {

class TurnWork {
 public:
  TurnWork(state::LongAnswers& answers, const ReplicaLimits& limits)
      : answers_(answers), limits_(limits) {}

  void begin_turn() {
    done_before_ = done_bytes();
    if (!has_room()) answers_.forget_unneeded();
  }
  // Other work than to encode answers, in bytes that would take as long.
  void add(uint64_t bytes) { other_ += bytes; }
  // Returns all work since the start.
  [[nodiscard]] uint64_t done_bytes() const { return answers_.encoded_bytes() + other_; }
  [[nodiscard]] bool has_room() const {
    return done_bytes() - done_before_ < limits::kTurnWorkBytes && answers_fit();
  }
  // Otherwise clients have to take their answers first.
  [[nodiscard]] bool answers_fit() const {
    return answers_.held_bytes() <= limits_.max_unsent_bytes_total / 2;
  }
  void tick(int64_t now_ms) {
    if (now_ms - forgot_ms_ < kForgetMs) return;
    forgot_ms_ = now_ms;
    answers_.forget_idle();
  }

 private:
  // Long answers that nobody has asked for in this time are no longer remembered.
  static constexpr int64_t kForgetMs = 1'000;

  state::LongAnswers& answers_;
  const ReplicaLimits& limits_;
  uint64_t other_ = 0;
  uint64_t done_before_ = 0;  // all of it before this turn
  int64_t forgot_ms_ = 0;
};

}  // namespace topod::replica
