#include "server/replica/confinement.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <utility>

#include "proto/etcd.pb.h"
#include "proto/requests.h"
#include "server/state/path.h"

namespace topod::replica {

namespace {

// The ids of leases are stored, so this layout and its hash must never change: bit 61, then 29 bits
// of the prefix's hash, then 32 arbitrary bits. Bit 62 marks local sessions.
constexpr int kLeaseSerialBits = 32;

// ClickHouse reads these znodes at every connect, and accepts only a value or NoNode.
constexpr std::array<std::string_view, 3> kKeeperPaths = {
    "/keeper/feature_flags", "/keeper/api_version", "/keeper/availability_zone"};

uint64_t hash_of_text(std::string_view text) { return XXH3_64bits(text.data(), text.size()); }

// Collects the reason to refuse one etcd request.
class EtcdRequestCheck {
 public:
  explicit EtcdRequestCheck(const Confinement& confinement) : confinement_(confinement) {}

  template <class Request>
  [[nodiscard]] std::optional<etcd::Refusal> run(std::string_view message) {
    Request request;
    if (!request.ParseFromArray(message.data(), static_cast<int>(message.size())) ||
        !allows(request)) {
      return etcd::kDenied;
    }
    return has_foreign_lease_ ? std::optional(etcd::kLeaseNotFound) : std::nullopt;
  }

 private:
  // A foreign lease makes the request fail like a missing one, unless it is denied anyway.
  void note_lease(int64_t id) {
    has_foreign_lease_ |= id != 0 && !confinement_.owns(SessionId(id));
  }
  bool allows(const std::string& key, int64_t lease) {
    note_lease(lease);
    return confinement_.contains(key);
  }
  template <class Request>
  [[nodiscard]] bool contains_range(const Request& request) const {
    return confinement_.contains(request.key(), request.range_end());
  }

  bool allows(const etcd::RangeRequest& request) { return contains_range(request); }
  bool allows(const etcd::DeleteRangeRequest& request) { return contains_range(request); }
  bool allows(const etcd::PutRequest& request) { return allows(request.key(), request.lease()); }
  bool allows(const etcd::RequestOp& operation) {
    switch (operation.request_case()) {
      case etcd::RequestOp::kRequestRange: return allows(operation.request_range());
      case etcd::RequestOp::kRequestPut: return allows(operation.request_put());
      case etcd::RequestOp::kRequestDeleteRange: return allows(operation.request_delete_range());
      case etcd::RequestOp::kRequestTxn: return allows(operation.request_txn());
      case etcd::RequestOp::REQUEST_NOT_SET: break;
    }
    return false;
  }
  bool allows(const etcd::TxnRequest& request) {
    const auto is_inside = [&](const etcd::Compare& compare) { return contains_range(compare); };
    const auto is_allowed = [&](const etcd::RequestOp& operation) { return allows(operation); };
    return std::ranges::all_of(request.compare(), is_inside) &&
           std::ranges::all_of(request.success(), is_allowed) &&
           std::ranges::all_of(request.failure(), is_allowed);
  }

  static bool allows(const etcd::LeaseGrantRequest& request) { return request.id() == 0; }
  bool allows(const etcd::LeaseRevokeRequest& request) {
    note_lease(request.id());
    return true;
  }

  // Without a lease, evaluation would grant one that does not belong to the prefix.
  bool allows(const etcd::LockRequest& request) {
    return request.lease() != 0 && allows(request.name(), request.lease());
  }
  bool allows(const etcd::CampaignRequest& request) {
    return request.lease() != 0 && allows(request.name(), request.lease());
  }
  bool allows(const etcd::LeaderKey& leader) {
    return (leader.name().empty() || confinement_.contains(leader.name())) &&
           allows(leader.key(), leader.lease());
  }
  bool allows(const etcd::ProclaimRequest& request) { return allows(request.leader()); }
  bool allows(const etcd::ResignRequest& request) { return allows(request.leader()); }
  bool allows(const etcd::LeaderRequest& request) { return confinement_.contains(request.name()); }

  static bool allows(const etcd::AlarmRequest& request) {
    return request.action() == etcd::AlarmRequest::GET;
  }

  const Confinement& confinement_;
  bool has_foreign_lease_ = false;
};

}  // namespace

Confinement::Confinement(std::string prefix)
    : prefix_(std::move(prefix)),
      lease_mark_(state::kConfinedLeaseMark |
                  static_cast<uint32_t>(hash_of_text(prefix_) % state::kConfinedLeaseMark)) {}

// No part of the server resolves "..", so comparing bytes is enough. An empty prefix would
// otherwise contain every path.
bool Confinement::contains(std::string_view path) const {
  return !prefix_.empty() && path.starts_with(prefix_) &&
         (path.size() == prefix_.size() || path[prefix_.size()] == '/');
}

// Keys such as "/billing-old" sort between "/billing" and "/billing/", so a range cannot begin at
// the prefix itself. "/billing0" is the first key after all that begin with "/billing/".
bool Confinement::contains(std::string_view key, std::string_view range_end) const {
  if (range_end.empty()) return contains(key);
  return contains(key) && key != prefix_ && (contains(range_end) || range_end == prefix_ + '0');
}

bool Confinement::contains(const state::Tree& tree, const state::Session& session) const {
  return std::ranges::all_of(session.ephemerals,
                             [&](NodeId id) { return contains(tree.path(tree.by_id(id))); });
}

bool Confinement::allows(OpCode op, std::string_view body) const {
  return all_operations(op, body, [&]<class Record>(Operation part, const Record& record) {
    const std::string_view path = path_in(record).value_or("");
    if constexpr (std::same_as<Record, CreateRequest>) {
      // The sequence number would make it a sibling of the prefix.
      if (path == prefix_ && is_sequential(static_cast<CreateMode>(record.flags))) return false;
    }
    if constexpr (std::same_as<Record, PathWatchRequest>) {
      if (record.watch && path == "/") return false;
    }
    return allows_path(part.op, path);
  });
}

bool Confinement::allows_path(OpCode op, std::string_view path) const {
  using enum OpCode;
  switch (op) {
    case kCreate:
    case kCreate2:
    case kCreateContainer:
    case kCreateTtl:
    case kDelete:
    case kCheck:
    case kSetData:
    case kSetAcl:
    case kGetChildren:
    case kGetChildren2:
    case kGetAllChildrenNumber:
    case kAddWatch: return contains(path);
    // Curator reads and watches the members in each session.
    case kGetData:
    case kSetWatches:
    case kSetWatches2: return contains(path) || path == state::kConfigPath;
    // kazoo, topoctl and the proxy ask for the root to test a connection.
    case kExists: return contains(path) || path == "/" || path == state::kConfigPath;
    case kGetAcl: return contains(path) || path == "/";
    // These concern only the caller's own session and watches.
    case kGetEphemerals:
    case kCheckWatches:
    case kRemoveWatches:
    case kCloseSession:
    case kSync:
    case kPing:
    case kAuth:
    case kSasl:
    case kWhoAmI: return true;
    case kReconfig:
    // The decoder never yields the remaining opcodes.
    case kMulti:
    case kMultiRead:
    case kNotification:
    case kDeleteContainer:
    case kCreateSession:
    case kError: break;
  }
  return false;
}

ErrorCode Confinement::error_for(OpCode op, std::string_view body) {
  const bool asks_for_keeper =
      (op == OpCode::kGetData || op == OpCode::kExists) &&
      std::ranges::count(kKeeperPaths, JuteReader(body).read_string().value_or("")) > 0;
  return asks_for_keeper ? ErrorCode::kNoNode : ErrorCode::kNoAuth;
}

std::optional<etcd::Refusal> Confinement::objection_to(EtcdMethod method,
                                                       std::string_view message) const {
  using enum EtcdMethod;
  EtcdRequestCheck check(*this);
  switch (method) {
    case kRange:
    case kRangeStream: return check.run<etcd::RangeRequest>(message);
    case kPut: return check.run<etcd::PutRequest>(message);
    case kDeleteRange: return check.run<etcd::DeleteRangeRequest>(message);
    case kTxn: return check.run<etcd::TxnRequest>(message);
    case kLeaseGrant: return check.run<etcd::LeaseGrantRequest>(message);
    case kLeaseRevoke: return check.run<etcd::LeaseRevokeRequest>(message);
    case kLock: return check.run<etcd::LockRequest>(message);
    case kCampaign: return check.run<etcd::CampaignRequest>(message);
    case kProclaim: return check.run<etcd::ProclaimRequest>(message);
    case kResign: return check.run<etcd::ResignRequest>(message);
    case kLeader:
    case kObserve: return check.run<etcd::LeaderRequest>(message);
    case kAlarm: return check.run<etcd::AlarmRequest>(message);
    // Their handlers refuse single watches, and hide foreign leases.
    case kWatch:
    case kLeaseKeepAlive:
    case kLeaseTimeToLive:
    case kLeaseLeases:
    // These show no key.
    case kMemberList:
    case kStatus:
    case kHealth:
    case kHealthWatch:
    case kHeartbeats:
    case kEmptyList: return std::nullopt;
    case kCompact:
    case kNothing:
    case kDefragment:
    case kMoveLeader:
    case kSnapshot:
    case kHistory: break;
  }
  return etcd::kDenied;
}

SessionId Confinement::new_lease(std::string_view seed) const {
  const auto serial = static_cast<uint32_t>(hash_of_text(seed));
  return SessionId(static_cast<int64_t>((uint64_t{lease_mark_} << kLeaseSerialBits) | serial));
}

}  // namespace topod::replica
