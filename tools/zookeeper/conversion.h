// Makes topod's state of a rebuilt tree of ZooKeeper. The sessions stay, with their ephemerals: the
// clients go on with them, and those that are gone expire, so that all who watch are told. Equal
// trees make equal states, so each voter of an ensemble can have its own copy made. Pure; one
// thread.
#pragma once

#include <cstdint>

#include "proto/base/error.h"
#include "proto/limits.h"
#include "server/state/state.h"
#include "tools/zookeeper/rebuild.h"
#include "tools/zookeeper/replay.h"

namespace topod::zookeeper {

// Has no members yet; ready to be stored. kDamaged: what cannot be. A znode that is too large for
// `max_frame_bytes` is reported.
[[nodiscard]] Result<state::State> convert(Rebuilt rebuilt, const Report& report,
                                           int32_t max_frame_bytes = limits::kMaxFrameBytes);

}  // namespace topod::zookeeper
