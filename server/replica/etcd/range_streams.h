// The RangeStream calls of etcd clients. Pure; one thread.
//
// A call is a series of pages, and each page is a range at the revision of the first one. The next
// page begins only when the client has taken the previous one, so a slow client holds one page.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "proto/etcd.pb.h"
#include "server/replica/config.h"
#include "server/replica/etcd/answers.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/etcd/range.h"
#include "server/state/state.h"

namespace topod::replica {

// The error for a request that Range serves, but RangeStream does not.
[[nodiscard]] std::optional<EtcdStatus> why_not_streamed(const etcd::RangeRequest& request);

class EtcdRangeStreams {
 public:
  EtcdRangeStreams(const ReplicaConfig& config, const state::State& state, EtcdAnswers& answers)
      : config_(config), state_(state), answers_(answers) {}

  // `request` is that of the client for the first page, and from `take_next_request` for the
  // others.
  [[nodiscard]] EtcdRange begin_page(const EtcdStream& stream, etcd::RangeRequest request);
  // Sends a complete page. Returns true if it was the last one, which has ended the call.
  [[nodiscard]] bool send_page(const EtcdRange& page, state::EtcdBody body);
  // Returns the serialized request of the page after the one that was sent, once.
  [[nodiscard]] std::optional<std::string> take_next_request(const EtcdStream& stream);
  [[nodiscard]] bool contains(const EtcdStream& stream) const { return calls_.contains(stream); }
  void remove(const EtcdStream& stream) { calls_.erase(stream); }

 private:
  struct Progress {
    Zxid revision;  // of the state when the call began
    uint64_t keys_sent = 0;
    std::optional<std::string> next_request = {};
  };

  const ReplicaConfig& config_;
  const state::State& state_;
  EtcdAnswers& answers_;
  std::map<EtcdStream, Progress> calls_;
};

}  // namespace topod::replica
