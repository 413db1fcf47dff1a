// The entry that has cost the most counted work in a turn, so that a slow turn can be logged with
// its cause. A plain value.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "proto/entry.pb.h"
#include "proto/ids.h"

namespace topod::replica {

struct HeaviestEntry {
  // An entry with less work than this does not make a turn slow.
  static constexpr uint64_t kWorkMin = 1'000;

  uint64_t work = 0;  // 0: there was none
  std::string_view operation = {};
  SessionId session = {};
  std::optional<ServerId> origin = {};  // nothing: the leader has proposed it by itself
  ConnectionId connection = {};         // only if the client is connected to this server

  [[nodiscard]] bool is_exceeded_by(uint64_t other) const {
    return other >= kWorkMin && other > work;
  }
  [[nodiscard]] static HeaviestEntry of(const entry::Entry& entry, uint64_t work, bool is_ours);
};

}  // namespace topod::replica
