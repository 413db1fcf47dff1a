// What the leader's and the follower's side of one server share.
#pragma once

#include "server/zab/broadcast_stats.h"
#include "server/zab/config.h"
#include "server/zab/history.h"
#include "server/zab/journal.h"
#include "server/zab/membership.h"
#include "server/zab/output.h"
#include "server/zab/peers.h"
#include "server/zab/zxid_times.h"

namespace topod::zab {

struct Parts {
  const Config& config;
  Membership& membership;
  Journal& journal;
  History& history;
  const Peers& peers;
  Output& output;
  BroadcastStats& stats;
  const ZxidTimes& commit_times;
};

}  // namespace topod::zab
