// When this server saw transactions applied, by its monotonic clock: for znodes that are removed
// some time after their last write. Wall clocks jump, and differ between servers, so time stamps
// tell little about how long ago something was.
//
// Every member keeps these times, so that a new leader knows them. Only for what is older than this
// run of the server the time stamps must do. They are not trusted far: too early a removal loses
// data, one that is late by an hour loses nothing. Pure; one thread.
#pragma once

#include <cstdint>

#include "proto/base/moment.h"
#include "proto/ids.h"
#include "server/zab/zxid_times.h"

namespace topod::replica {

class WriteTimes {
 public:
  // `applied` is the last transaction that this server has applied. To be told about every tick/4,
  // beginning when the server is up to date.
  void note(Zxid applied, Moment now);
  // The state was replaced: nobody here has seen how it came about.
  void forget() { samples_.clear(); }

  // Whether more time than this has passed since the transaction `written`, with this time stamp.
  // At the latest after the time and a sixteenth of it.
  [[nodiscard]] bool has_passed(int64_t time_ms, Zxid written, int64_t stamp_ms, Moment now) const;

  [[nodiscard]] size_t size() const { return samples_.size(); }

 private:
  zab::ZxidTimes samples_;
  int64_t wall_at_first_ms_ = 0;
};

}  // namespace topod::replica
