// A range that a client of etcd has asked for, on its way. A long one takes several turns of the
// loop, so that others are served meanwhile; what happens to its keys between them, the history
// tells. Pure; one thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proto/etcd.pb.h"
#include "proto/ids.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/etcd/history.h"
#include "server/state/etcd/listing.h"
#include "server/state/state.h"

namespace topod::replica {

class EtcdRange {
 public:
  using Answer = state::EtcdResult<std::vector<std::string>>;

  // `state` must outlive it.
  EtcdRange(const EtcdStream& stream, const state::State& state, etcd::RangeRequest request)
      : stream_(stream), state_(&state), listing_(state, std::move(request)) {}

  [[nodiscard]] const EtcdStream& stream() const { return stream_; }
  [[nodiscard]] const etcd::RangeRequest& request() const { return listing_.request(); }
  // Makes this a page of a RangeStream call; see `EtcdListing::set_page`.
  void set_page(size_t bytes, uint64_t keys_before) { listing_.set_page(bytes, keys_before); }
  [[nodiscard]] const state::EtcdListing& listing() const { return listing_; }
  [[nodiscard]] size_t bytes() const { return listing_.bytes(); }
  // Works as much as it takes to write so many bytes. Nothing: it is to go on in another turn. Else
  // the answer without its header, of the state at `revision`, or at the revision that is asked
  // for.
  [[nodiscard]] std::optional<Answer> step(const state::EtcdReader& reader,
                                           const EtcdHistory& history, size_t work_bytes);
  // For the header of the answer.
  [[nodiscard]] Zxid revision() const;
  // Whether no entry has been applied since the range began.
  [[nodiscard]] bool is_undisturbed() const { return first_applied_ == state_->applied; }

 private:
  [[nodiscard]] bool catch_up(const state::EtcdReader& reader, const EtcdHistory& history);

  EtcdStream stream_;
  const state::State* state_;
  state::EtcdListing listing_;
  std::optional<Zxid> shown_;  // the state that the listing fits, once it has begun
  Zxid first_revision_;        // at which it has begun
  int begun_ = 1;
  Zxid first_applied_ = state_->applied;
};

}  // namespace topod::replica
