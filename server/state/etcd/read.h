// Reads of etcd's API: they show the applied state and never change it. Pure; one thread (the
// state's owner).
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include <tl/expected.hpp>

#include "proto/etcd.pb.h"
#include "proto/etcd_status.h"
#include "server/state/state.h"

namespace topod::state {

// Who asks.
struct EtcdReader {
  std::span<const AuthId> ids;
  bool skip_acl = false;  // a super identity, or skipACL=yes
};

// Longer answers are refused: clients can ask for less. They must not be taken for those of a
// client that does not read (kUnsentCloseBytes).
inline constexpr size_t kEtcdAnswerBytesMax = size_t{60} * 1024 * 1024;

template <class Answer>
using EtcdResult = tl::expected<Answer, etcd::Refusal>;

// A serialized response without its header, in pieces.
using EtcdBody = std::vector<std::string>;

class EtcdListing;
// Tells a listing at an old revision what its keys were then, as far as that is remembered.
using Recall = std::function<void(EtcdListing&)>;

// In one piece of work; listing.h makes long ones in several.
[[nodiscard]] EtcdResult<EtcdBody> read_range(const State& state, const EtcdReader& reader,
                                              const etcd::RangeRequest& request,
                                              const Recall& recall = {});
// Whether all comparisons of a txn hold; behind that, the same of each txn within it that is
// carried out then, in their order. All are made before anything is written.
using TxnPath = std::vector<bool>;
[[nodiscard]] EtcdResult<TxnPath> compare(const State& state, const EtcdReader& reader,
                                          const etcd::TxnRequest& request);
// A txn without writes.
[[nodiscard]] EtcdResult<EtcdBody> read_txn(const State& state, const EtcdReader& reader,
                                            const etcd::TxnRequest& request,
                                            const Recall& recall = {});

[[nodiscard]] inline int64_t version_of(const NodeFields& fields) {
  return int64_t{static_cast<uint32_t>(fields.version) - fields.key_base_version} + 1;
}
[[nodiscard]] inline int64_t lease_of(const NodeFields& fields) {
  return fields.kind == NodeKind::kEphemeral ? fields.owner_or_ttl_ms : 0;
}

[[nodiscard]] bool may_read(const State& state, const EtcdReader& reader, NodeSlot slot);

}  // namespace topod::state
