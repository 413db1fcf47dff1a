#include "server/replica/memory_needs.h"

#include <algorithm>

#include "proto/requests.h"
#include "server/replica/memory_reserve.h"
#include "server/state/etcd/keys.h"

namespace topod::replica {

namespace {

using zab::MemoryNeed;

// An operation may use the reserve if it adds at most so much data, and at most so much again in
// its path and ACL. The superuser's operations may be as large as kReserveRequestBytes.
constexpr size_t kSmallWriteBytes = 1'024;
// Invitations, the list of clients, the steps of a rekey and quotas are stored here.
constexpr std::string_view kAdministrationPrefix = "/zookeeper/";
// The limit on outstanding requests already bounds keys with up to so many components.
constexpr size_t kOrdinaryKeyDepth = 8;
// A directory takes this much in the tree and in the next checkpoint.
constexpr size_t kNewDirectoryBytes = 512;

// Adds up the needs of the operations of one request.
class RequestNeed {
 public:
  explicit RequestNeed(bool is_super) : is_super_(is_super) {}

  [[nodiscard]] MemoryNeed total() const {
    return added_bytes_ > kReserveRequestBytes ? MemoryNeed::kRoom : need_;
  }

  void add_set_data(const state::Tree& tree, const SetDataRequest& request) {
    if (!request.path) return add(MemoryNeed::kRoom, 0);
    const size_t bytes = growth(tree, tree.find(*request.path), request.data.value_or(""));
    // The operator must always be able to revoke a client.
    if (is_administration(request.path)) return add(MemoryNeed::kNothing, bytes);
    add_update(bytes);
  }

  void add_znode(const CreateRequest& request, size_t encoded_bytes) {
    const size_t bytes = request.data.value_or("").size();
    const size_t other_bytes = encoded_bytes - bytes;
    if (is_administration(request.path)) return add(MemoryNeed::kUpdate, bytes, other_bytes);
    // Lock recipes first create an empty directory.
    add_create(bytes == 0 || is_ephemeral(static_cast<CreateMode>(request.flags)), bytes,
               other_bytes);
  }

  void add_set_acl(size_t bytes) {
    add(is_super_ ? MemoryNeed::kUpdate : MemoryNeed::kReserve, bytes);
  }

  void add_put(const state::State& state, const etcd::PutRequest& request) {
    const state::NodeSlot slot = state::find_key(state, request.key());
    if (slot != state::kNoNode) return add_update(growth(state.tree, slot, request.value()));
    add_create(request.lease() != 0, request.value().size(), request.key().size());
  }

  void add_create(bool may_be_lock, size_t data_bytes, size_t other_bytes) {
    added_bytes_ += kReserveItemBytes;
    add(may_be_lock || is_super_ ? MemoryNeed::kReserve : MemoryNeed::kRoom, data_bytes,
        other_bytes);
  }

 private:
  static size_t growth(const state::Tree& tree, state::NodeSlot slot, std::string_view data) {
    const size_t old_bytes = slot == state::kNoNode ? 0 : tree.data_length(slot);
    return data.size() - std::min(data.size(), old_bytes);
  }
  [[nodiscard]] bool is_administration(NullableBytes path) const {
    return is_super_ && path && path->starts_with(kAdministrationPrefix);
  }
  void add_update(size_t added_bytes) {
    add(added_bytes == 0 ? MemoryNeed::kUpdate : MemoryNeed::kReserve, added_bytes);
  }
  void add(MemoryNeed if_small, size_t data_bytes, size_t other_bytes = 0) {
    added_bytes_ += data_bytes + other_bytes;
    const bool is_small = is_super_ || std::max(data_bytes, other_bytes) <= kSmallWriteBytes;
    need_ = std::min(need_, is_small ? if_small : MemoryNeed::kRoom);
  }

  const bool is_super_;
  MemoryNeed need_ = MemoryNeed::kNothing;
  size_t added_bytes_ = 0;
};

// Visits the puts of both branches and of nested transactions.
template <class Visit>
void for_each_put(const etcd::TxnRequest& request, const Visit& visit) {
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const etcd::RequestOp& operation : *operations) {
      if (operation.has_request_put()) visit(operation.request_put());
      if (operation.has_request_txn()) for_each_put(operation.request_txn(), visit);
    }
  }
}

}  // namespace

MemoryNeed memory_need(const state::Tree& tree, OpCode write, std::string_view body,
                       bool is_super) {
  // An operator must be able to remove the member that has too little memory.
  if (write == OpCode::kCloseSession || write == OpCode::kReconfig) return MemoryNeed::kNothing;
  RequestNeed need(is_super);
  const Visitor add{
      [&](Operation part, const CreateRequest& request) { need.add_znode(request, part.bytes); },
      [&](Operation, const SetDataRequest& request) { need.add_set_data(tree, request); },
      [&](Operation part, const SetAclRequest&) { need.add_set_acl(part.bytes); },
      [](Operation, const DeleteRequest&) {},
      [](Operation, const CheckRequest&) {},
      [](Operation, const ReconfigRequest&) {},
      [](Operation, const ChangesNoZnode auto&) {},
  };
  const bool needs_less = all_operations(write, body, [&](Operation part, const auto& record) {
    add(part, record);
    return need.total() != MemoryNeed::kRoom;
  });
  return needs_less && is_write(write) ? need.total() : MemoryNeed::kRoom;
}

MemoryNeed memory_need(const state::State& state, state::EtcdWrite write, std::string_view message,
                       bool is_super) {
  RequestNeed need(is_super);
  const auto parses = [&](auto& request) {
    return request.ParseFromArray(message.data(), static_cast<int>(message.size()));
  };
  switch (write) {
    case state::EtcdWrite::kPut: {
      etcd::PutRequest put;
      if (!parses(put)) break;
      need.add_put(state, put);
      return need.total();
    }
    case state::EtcdWrite::kTxn: {
      etcd::TxnRequest txn;
      if (!parses(txn)) break;
      for_each_put(txn, [&](const etcd::PutRequest& put) { need.add_put(state, put); });
      return need.total();
    }
    case state::EtcdWrite::kCampaign:
    case state::EtcdWrite::kLock: need.add_create(true, 0, message.size()); return need.total();
    case state::EtcdWrite::kLeaseGrant: return MemoryNeed::kReserve;
    case state::EtcdWrite::kDeleteRange:
    case state::EtcdWrite::kLeaseRevoke: return MemoryNeed::kNothing;
    case state::EtcdWrite::kListDeletions: break;
  }
  return MemoryNeed::kRoom;
}

// The program's share is half of a cap below 128 MiB, so a small cap leaves little of it.
size_t deletion_memory(const MemoryAllowance& memory) {
  constexpr size_t kFullShareQuotaBytes = size_t{50} * 1024 * 1024;
  constexpr size_t kSpareBytes = size_t{24} * 1024 * 1024;
  if (memory.quota_bytes == 0) return memory.scratch_bytes;
  return memory.scratch_bytes +
         (memory.quota_bytes >= kFullShareQuotaBytes ? kSpareBytes : memory.quota_bytes / 4);
}

size_t deep_key_bytes(const etcd::PutRequest& request) {
  const auto depth = static_cast<size_t>(std::ranges::count(request.key(), '/'));
  return (depth - std::min(depth, kOrdinaryKeyDepth)) * kNewDirectoryBytes;
}

size_t deep_key_bytes(const etcd::TxnRequest& request) {
  size_t bytes = 0;
  for_each_put(request, [&](const etcd::PutRequest& put) { bytes += deep_key_bytes(put); });
  return bytes;
}

}  // namespace topod::replica
