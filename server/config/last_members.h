// A member copies the committed membership into this file of its data directory, as server.N and
// cell.N lines with the real client addresses. topoctl finds the other members by it while the
// server is down or has no quorum. The server never reads it, and it may be missing or outdated.
#pragma once

namespace topod::config {

inline constexpr const char* kLastMembersName = "last-members";

}  // namespace topod::config
