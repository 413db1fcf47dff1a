// The state of the history that a server keeps for `topoctl history`. Plain values.
#pragma once

#include <cstdint>

namespace topod::loop {

struct HistoryStats {
  int64_t retain_ms = 0;  // historyDays; 0: history is turned off
  // The wall time since which the history has no gap; 0: there is none, or a gap lasts until now.
  int64_t begin_ms = 0;
  uint64_t bytes = 0;
  uint64_t failures = 0;     // attempts to write a file that failed, since the start
  bool lacks_space = false;  // history has yielded to a disk that is short of space
};

}  // namespace topod::loop
