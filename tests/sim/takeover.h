// The past of a world whose founders were converted from ZooKeeper's files. A model of ZooKeeper's
// elections and broadcasts leaves each voter with its own log: some lag, and some have a tail that
// was never committed.
//
// The first leader must have every committed write, and none that ZooKeeper had discarded. No
// ensemble may be founded from conversions that cannot be ranked.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "server/state/state.h"
#include "server/zab/quorum.h"
#include "tests/sim/history.h"
#include "tests/sim/world.h"

namespace topod::sim {

class Member;

class Takeover {
 public:
  Takeover(World& world, History& history, std::vector<zab::Voter> voters);

  // Converts and starts the founders, which are the first members. In some worlds a flawed attempt
  // comes first, and is aborted.
  void install(const std::vector<std::unique_ptr<Member>>& members);
  // Reports the state of an established leader. The first one begins the world's history.
  void established(const state::State& state);

 private:
  struct Server {
    std::vector<Zxid> log;
    uint32_t current_epoch = 0;
    uint64_t attempt = 0;

    [[nodiscard]] Zxid zxid() const;
  };
  using Servers = std::map<ServerId, Server>;

  void run_epoch(uint32_t epoch);
  [[nodiscard]] Servers flawed_servers();
  void convert(const Servers& servers, const std::vector<std::unique_ptr<Member>>& members);
  [[nodiscard]] static state::State state_of(const Server& server);

  World& world_;
  History& history_;
  const zab::Quorum quorum_;
  Servers servers_;
  Servers earlier_;  // An earlier attempt has converted these logs.
  std::vector<Zxid> committed_;
  std::vector<Zxid> proposed_;  // The last leader has this log.
  bool has_begun_ = false;
};

}  // namespace topod::sim
