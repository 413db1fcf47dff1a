#include "server/state/etcd/read.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/error.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/listing.h"
#include "server/state/etcd/wire.h"

namespace topod::state {

namespace {

tl::unexpected<etcd::Refusal> refuse(const etcd::Refusal& refusal) {
  return tl::unexpected(refusal);
}

template <class Value>
bool holds(etcd::Compare::CompareResult wanted, const Value& present, const Value& given) {
  switch (wanted) {
    case etcd::Compare::EQUAL: return present == given;
    case etcd::Compare::GREATER: return present > given;
    case etcd::Compare::LESS: return present < given;
    case etcd::Compare::NOT_EQUAL: return present != given;
    default: return false;
  }
}

// Of a key that is missing all numbers are 0, and no comparison with its value holds.
bool holds(const Tree& tree, const etcd::Compare& compare, NodeSlot slot) {
  const NodeFields fields = slot == kNoNode ? NodeFields{} : tree.fields(slot);
  const auto number = [&](int64_t present, int64_t given) {
    return holds(compare.result(), slot == kNoNode ? 0 : present, given);
  };
  switch (compare.target()) {
    case etcd::Compare::VERSION: return number(version_of(fields), compare.version());
    case etcd::Compare::CREATE: return number(fields.czxid.value(), compare.create_revision());
    case etcd::Compare::MOD: return number(fields.mzxid.value(), compare.mod_revision());
    case etcd::Compare::LEASE: return number(lease_of(fields), compare.lease());
    case etcd::Compare::VALUE:
      return slot != kNoNode &&
             holds(compare.result(), tree.data(slot).value_or(std::string_view{}),
                   std::string_view(compare.value()));
    default: return false;
  }
}

}  // namespace

bool may_read(const State& state, const EtcdReader& reader, NodeSlot slot) {
  if (reader.skip_acl) return true;
  const Acl& acl = state.checked_acl(state.tree.acl(slot));
  return permits_anyone(acl, kPermRead) || permits(acl, kPermRead, reader.ids);
}

EtcdResult<EtcdBody> read_range(const State& state, const EtcdReader& reader,
                                const etcd::RangeRequest& request, const Recall& recall) {
  EtcdListing listing(state, request);
  if (recall && listing.is_of_the_past()) recall(listing);
  TRY(listing.step(reader, SIZE_MAX));
  return listing.take();
}

namespace {

// A key that may not be read fails the comparison, wherever it stands in the range.
EtcdResult<bool> all_hold(const State& state, const EtcdReader& reader,
                          const etcd::TxnRequest& request) {
  for (const etcd::Compare& one : request.compare()) {
    bool has_keys = false;
    bool is_readable = true;
    bool is_true = true;
    const auto visit = [&](const std::string& /*key*/, NodeSlot slot) {
      has_keys = true;
      is_true = is_true && holds(state.tree, one, slot);
      is_readable = may_read(state, reader, slot);
      return is_readable;
    };
    for_each_key(state, KeyRange(one.key(), one.range_end()), std::cref(visit));
    if (!is_readable) return refuse(etcd::kDenied);
    if (!(has_keys ? is_true : holds(state.tree, one, kNoNode))) return false;
  }
  return true;
}

EtcdResult<void> follow(const State& state, const EtcdReader& reader,
                        const etcd::TxnRequest& request, TxnPath& path) {
  path.push_back(TRY(all_hold(state, reader, request)));
  for (const etcd::RequestOp& operation : path.back() ? request.success() : request.failure()) {
    if (operation.has_request_txn()) TRY(follow(state, reader, operation.request_txn(), path));
  }
  return {};
}

}  // namespace

EtcdResult<TxnPath> compare(const State& state, const EtcdReader& reader,
                            const etcd::TxnRequest& request) {
  TxnPath path;
  TRY(follow(state, reader, request, path));
  return path;
}

EtcdResult<EtcdBody> read_txn(const State& state, const EtcdReader& reader,
                              const etcd::TxnRequest& request, const Recall& recall) {
  const bool succeeded = TRY(all_hold(state, reader, request));
  EtcdBody body = begin_txn_response(succeeded);
  size_t bytes = 0;
  for (const etcd::RequestOp& operation : succeeded ? request.success() : request.failure()) {
    EtcdBody response = TRY(operation.has_request_txn()
                                ? read_txn(state, reader, operation.request_txn(), recall)
                                : read_range(state, reader, operation.request_range(), recall));
    bytes += append_response(operation, revision_of(state), std::move(response), body);
    if (bytes > kEtcdAnswerBytesMax) return refuse(etcd::kAnswerTooLong);
  }
  return body;
}

}  // namespace topod::state
