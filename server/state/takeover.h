// The znode that `topoctl takeover start` adds to ZooKeeper's tree, and `finish` deletes. While it
// exists, a new session gets the password that ZooKeeper would compute from its id, so the session
// survives a return to ZooKeeper. The functions are pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/ids.h"
#include "server/state/sessions.h"
#include "server/state/state.h"

namespace topod::state {

// The czxid of this znode is the zxid of the converted state from which the ensemble started.
inline constexpr std::string_view kTakeoverPath = "/zookeeper/config/takeover";
// Below this feature level, the znode has no effect.
inline constexpr uint32_t kTakeoverLevel = 7;

[[nodiscard]] bool issues_zookeeper_passwords(const State& state);

// Returns the zxid of the conversion from which this state descends, or 0 without that znode.
[[nodiscard]] Zxid conversion_zxid(const State& state);

// Returns the password that ZooKeeper gives to the session with this id.
[[nodiscard]] Secret zookeeper_password(SessionId session);

}  // namespace topod::state
