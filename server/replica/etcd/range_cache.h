// Keeps long responses to Range until the next entry is applied. Every vtgate lists the same
// tablets, and a topology is rarely written, so most of those lists share one response. Pure; one
// thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "server/replica/config.h"
#include "server/state/etcd/listing.h"
#include "server/state/read/long_answers.h"

namespace topod::replica {

class EtcdRangeCache {
 public:
  using Body = std::vector<state::SharedBody>;

  EtcdRangeCache(const ReplicaConfig& config, const state::State& state)
      : config_(config), state_(state) {}

  // Returns the response without its header, or null if there is none that this reader may see.
  [[nodiscard]] const Body* find(const etcd::RangeRequest& request,
                                 const state::EtcdReader& reader);
  // Keeps a response if there is room. No entry may have been applied since its listing began.
  void add(const state::EtcdListing& listing, Body body);
  // Must be called whenever the state changes.
  void clear() { responses_.clear(); }
  // Frees the responses that have not been used for a second.
  void tick(int64_t now_ms);

 private:
  struct Response {
    std::string key;
    std::string request;
    std::vector<state::NodeSlot> acl_samples;
    Body body;
    int64_t used_ms = 0;
  };

  const ReplicaConfig& config_;
  const state::State& state_;
  std::vector<Response> responses_;
  int64_t now_ms_ = 0;
};

}  // namespace topod::replica
