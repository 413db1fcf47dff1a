#include "server/state/etcd/requests.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "server/state/etcd/keys.h"
#include "server/state/etcd/names.h"
#include "server/state/path.h"

namespace topod::state {

namespace {

using Operations = google::protobuf::RepeatedPtrField<etcd::RequestOp>;

EtcdObjection objection_to_txn(const etcd::TxnRequest& request, uint32_t level, int depth);

EtcdObjection objection_to_operation(const etcd::RequestOp& operation, uint32_t level, int depth) {
  switch (operation.request_case()) {
    case etcd::RequestOp::kRequestRange: return objection_to(operation.request_range(), level);
    case etcd::RequestOp::kRequestPut: return objection_to(operation.request_put(), level);
    case etcd::RequestOp::kRequestDeleteRange:
      return objection_to(operation.request_delete_range(), level);
    case etcd::RequestOp::kRequestTxn:
      if (level < kWholeEtcdLevel) return etcd::kNeedsLevel4;
      return objection_to_txn(operation.request_txn(), level, depth + 1);
    case etcd::RequestOp::REQUEST_NOT_SET: break;
  }
  return etcd::kKeyNotFound;
}

// With all that the txns within them ask and do.
int count_of(const Operations& operations) {
  int count = operations.size();
  for (const etcd::RequestOp& operation : operations) {
    if (!operation.has_request_txn()) continue;
    const etcd::TxnRequest& inner = operation.request_txn();
    count += inner.compare_size() + count_of(inner.success()) + count_of(inner.failure());
  }
  return count;
}

int nested_in(const Operations& operations) {
  int count = 0;
  for (const etcd::RequestOp& operation : operations) {
    if (!operation.has_request_txn()) continue;
    const etcd::TxnRequest& inner = operation.request_txn();
    count += 1 + nested_in(inner.success()) + nested_in(inner.failure());
  }
  return count;
}

uint64_t directory_bytes(const etcd::PutRequest& request) {
  const std::string& key = request.key();
  return static_cast<uint64_t>(std::count(key.begin(), key.end(), '/')) * key.size();
}

uint64_t directory_bytes(const Operations& operations) {
  uint64_t bytes = 0;
  for (const etcd::RequestOp& operation : operations) {
    const etcd::TxnRequest& inner = operation.request_txn();
    bytes += directory_bytes(operation.request_put()) + directory_bytes(inner.success()) +
             directory_bytes(inner.failure());
  }
  return bytes;
}

// What operations may change, whichever lists of the txns within them are carried out.
struct Changes {
  std::set<std::string_view> put;
  std::vector<KeyRange> deleted;
};

// False: a key would be put twice, or put and deleted.
bool add_puts(Changes& all, const std::set<std::string_view>& keys) {
  const auto deletes_one = [&](const KeyRange& range) {
    const auto first = keys.lower_bound(range.key());
    return first != keys.end() && range.contains(*first);
  };
  return std::ranges::none_of(all.deleted, deletes_one) &&
         std::ranges::all_of(keys, [&](auto key) { return all.put.insert(key).second; });
}

std::optional<Changes> changes_of(const Operations& operations) {
  Changes all;
  for (const etcd::RequestOp& operation : operations) {
    const etcd::DeleteRangeRequest& request = operation.request_delete_range();
    if (operation.has_request_delete_range())
      all.deleted.emplace_back(request.key(), request.range_end());
  }
  for (const etcd::RequestOp& operation : operations) {
    if (!operation.has_request_txn()) continue;
    std::optional<Changes> inner = changes_of(operation.request_txn().success());
    const std::optional<Changes> other = changes_of(operation.request_txn().failure());
    if (!inner || !other) return std::nullopt;
    // Both lists may put the same key, for only one of them is carried out.
    inner->put.insert(other->put.begin(), other->put.end());
    if (!add_puts(all, inner->put)) return std::nullopt;
    all.deleted.insert(all.deleted.end(), inner->deleted.begin(), inner->deleted.end());
    all.deleted.insert(all.deleted.end(), other->deleted.begin(), other->deleted.end());
  }
  std::set<std::string_view> own;
  for (const etcd::RequestOp& operation : operations) {
    if (operation.has_request_put() && !own.insert(operation.request_put().key()).second) {
      return std::nullopt;
    }
  }
  if (!add_puts(all, own)) return std::nullopt;
  return all;
}

// Of the txns within it, too.
template <class Test>
bool all_operations(const etcd::TxnRequest& request, const Test& test) {
  const auto is_fine = [&](const etcd::RequestOp& operation) {
    return operation.has_request_txn() ? all_operations(operation.request_txn(), test)
                                       : test(operation);
  };
  return std::all_of(request.success().begin(), request.success().end(), is_fine) &&
         std::all_of(request.failure().begin(), request.failure().end(), is_fine);
}

EtcdObjection objection_to_txn(const etcd::TxnRequest& request, uint32_t level, int depth) {
  if (depth > kEtcdTxnDepthMax ||
      (level < kLargeTxnLevel && operations_in(request) > kEtcdOperationsMax) ||
      std::max(nested_in(request.success()), nested_in(request.failure())) > kEtcdOperationsMax) {
    return etcd::kTooManyOperations;
  }
  for (const etcd::Compare& compare : request.compare()) {
    if (compare.key().empty()) return etcd::kNoKey;
  }
  for (const Operations* operations : {&request.success(), &request.failure()}) {
    for (const etcd::RequestOp& operation : *operations) {
      if (const EtcdObjection objection = objection_to_operation(operation, level, depth))
        return objection;
    }
    if (!changes_of(*operations)) return etcd::kDuplicateKey;
  }
  return std::nullopt;
}

}  // namespace

EtcdObjection objection_to(const etcd::RangeRequest& request, uint32_t /*level*/) {
  if (request.key().empty()) return etcd::kNoKey;
  if (!etcd::RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !etcd::RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return etcd::kInvalidSort;
  }
  return std::nullopt;
}

EtcdObjection objection_to(const etcd::PutRequest& request, uint32_t level) {
  if (request.key().empty()) return etcd::kNoKey;
  if (request.ignore_value() && !request.value().empty()) return etcd::kValueProvided;
  if (request.ignore_lease() && request.lease() != 0) return etcd::kLeaseProvided;
  const bool must_be_path = level < kWholeEtcdLevel;
  if (must_be_path && (request.key() == "/" || !is_valid_path(request.key()))) return etcd::kNoPath;
  if (must_be_path && is_hidden(request.key())) return etcd::kReservedKey;
  const SessionId lease(request.lease());
  if (lease == SessionId{}) return std::nullopt;
  const std::string path = must_be_path ? request.key() : path_of_key(request.key());
  if (lock_in(path) != lease && key_of_ephemeral(path, lease, LockSpelling::kDecimal) != path) {
    return etcd::kLockName;
  }
  return std::nullopt;
}

EtcdObjection objection_to(const etcd::DeleteRangeRequest& request, uint32_t /*level*/) {
  if (request.key().empty()) return etcd::kNoKey;
  return std::nullopt;
}

EtcdObjection objection_to(const etcd::TxnRequest& request, uint32_t level) {
  return objection_to_txn(request, level, 1);
}

EtcdObjection objection_to(const etcd::LeaseGrantRequest& request, uint32_t level) {
  if (request.ttl() > kLeaseSecondsMax) return etcd::kLeaseTooLong;
  if (request.id() < 0) return etcd::kNegativeLease;
  if (level >= kWholeEtcdLevel) return std::nullopt;
  if (request.ttl() > kShortLeaseSecondsMax) return etcd::kLeaseTooLong;
  if (request.id() != 0) return etcd::kNeedsLevel4;
  return std::nullopt;
}

int operations_in(const etcd::TxnRequest& request) {
  return std::max(
      {request.compare_size(), count_of(request.success()), count_of(request.failure())});
}

etcd::CampaignRequest as_campaign(const etcd::LockRequest& request) {
  etcd::CampaignRequest campaign;
  campaign.set_name(request.name());
  campaign.set_lease(request.lease());
  return campaign;
}

etcd::PutRequest place_in(const etcd::CampaignRequest& request) {
  etcd::PutRequest put;
  put.set_key(request.name() + '/' + lock_name(SessionId(request.lease()), LockSpelling::kHex));
  put.set_value(request.value());
  put.set_lease(request.lease());
  return put;
}

EtcdObjection objection_to_depth(const etcd::PutRequest& request) {
  if (directory_bytes(request) > kEtcdDirectoryBytesMax) return etcd::kTooDeep;
  return std::nullopt;
}

EtcdObjection objection_to_depth(const etcd::TxnRequest& request) {
  const uint64_t bytes =
      std::max(directory_bytes(request.success()), directory_bytes(request.failure()));
  if (bytes > kEtcdDirectoryBytesMax) return etcd::kTooDeep;
  return std::nullopt;
}

bool is_read_only(const etcd::TxnRequest& request) {
  return all_operations(request,
                        [](const etcd::RequestOp& one) { return one.has_request_range(); });
}

bool only_deletes(const etcd::TxnRequest& request) {
  return all_operations(request, [](const etcd::RequestOp& one) { return !one.has_request_put(); });
}

}  // namespace topod::state
