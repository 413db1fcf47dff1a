#include "server/state/etcd/read.h"

#include <algorithm>
#include <string>
#include <vector>

#include "proto/base/error.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/listing.h"

namespace topod::state {

namespace {

tl::unexpected<etcd::Refusal> refuse(const etcd::Refusal& refusal) {
  return tl::unexpected(refusal);
}

bool may_read_all(const State& state, const EtcdReader& reader,
                  const std::vector<FoundKey>& found) {
  return std::all_of(found.begin(), found.end(),
                     [&](const FoundKey& one) { return may_read(state, reader, one.slot); });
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

void show_key(const Tree& tree, NodeSlot slot, std::string_view key, etcd::KeyValue& shown) {
  const NodeFields fields = tree.fields(slot);
  const std::string_view value = tree.data(slot).value_or(std::string_view{});
  shown.set_key(key.data(), key.size());
  shown.set_create_revision(fields.czxid.value());
  shown.set_mod_revision(fields.mzxid.value());
  shown.set_version(version_of(fields));
  shown.set_lease(lease_of(fields));
  shown.set_value(value.data(), value.size());
}

EtcdResult<etcd::RangeResponse> read_range(const State& state, const EtcdReader& reader,
                                           const etcd::RangeRequest& request,
                                           const Recall& recall) {
  EtcdListing listing(state, request);
  if (recall && listing.is_of_the_past()) recall(listing);
  TRY(listing.step(reader, SIZE_MAX));
  etcd::RangeResponse response;
  for (const std::string& piece : listing.take()) response.MergeFromString(piece);
  response.mutable_header()->set_revision(revision_of(state).value());
  return response;
}

namespace {

EtcdResult<bool> all_hold(const State& state, const EtcdReader& reader,
                          const etcd::TxnRequest& request) {
  for (const etcd::Compare& one : request.compare()) {
    const std::vector<FoundKey> found = find_keys(state, KeyRange(one.key(), one.range_end()));
    if (!may_read_all(state, reader, found)) return refuse(etcd::kDenied);
    const bool is_true = found.empty()
                             ? holds(state.tree, one, kNoNode)
                             : std::all_of(found.begin(), found.end(), [&](const FoundKey& key) {
                                 return holds(state.tree, one, key.slot);
                               });
    if (!is_true) return false;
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

EtcdResult<etcd::TxnResponse> read_txn(const State& state, const EtcdReader& reader,
                                       const etcd::TxnRequest& request, const Recall& recall) {
  const bool succeeded = TRY(all_hold(state, reader, request));
  etcd::TxnResponse response;
  response.mutable_header()->set_revision(revision_of(state).value());
  response.set_succeeded(succeeded);
  size_t bytes = 0;
  for (const etcd::RequestOp& operation : succeeded ? request.success() : request.failure()) {
    etcd::ResponseOp& one = *response.add_responses();
    if (operation.has_request_txn()) {
      *one.mutable_response_txn() = TRY(read_txn(state, reader, operation.request_txn(), recall));
    } else {
      *one.mutable_response_range() =
          TRY(read_range(state, reader, operation.request_range(), recall));
    }
    bytes += one.ByteSizeLong();
    if (bytes > kEtcdAnswerBytesMax) return refuse(etcd::kAnswerTooLong);
  }
  return response;
}

}  // namespace topod::state
