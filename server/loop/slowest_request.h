// The request that has taken the longest to handle in a turn, so that a slow turn can be logged
// with its cause. A plain value.
#pragma once

#include <cstdint>

#include "proto/ids.h"

namespace topod::loop {

struct SlowestRequest {
  int64_t ms = 0;  // by the coarse clock; 0: there was none
  ConnectionId connection = {};
  int32_t op = 0;  // as `replica::Usage` numbers the operations of both protocols
};

}  // namespace topod::loop
