#include "server/state/takeover.h"

namespace topod::state {

bool issues_zookeeper_passwords(const State& state) {
  return state.feature_level >= kTakeoverLevel && state.tree.find(kTakeoverPath) != kNoNode;
}

Zxid conversion_zxid(const State& state) {
  const NodeSlot marker = state.tree.find(kTakeoverPath);
  return marker == kNoNode ? Zxid() : state.tree.fields(marker).czxid;
}

// ZooKeeper takes the bytes from java.util.Random, which it seeds with the session's id.
Secret zookeeper_password(SessionId session) {
  constexpr uint64_t kSeed = 0xB341'5C00;
  constexpr uint64_t kMultiplier = 0x5'DEEC'E66D;
  constexpr uint64_t kMask = (uint64_t{1} << 48) - 1;
  uint64_t x = static_cast<uint64_t>(session.value()) ^ kSeed ^ kMultiplier;
  Secret secret;
  for (size_t at = 0; at < secret.size(); at += sizeof(uint32_t)) {
    x = (x * kMultiplier + 11) & kMask;
    for (size_t byte = 0; byte < sizeof(uint32_t); ++byte) {
      secret[at + byte] = static_cast<uint8_t>(x >> (16 + 8 * byte));
    }
  }
  return secret;
}

}  // namespace topod::state
