#include "server/replica/etcd/locks.h"

#include "server/state/etcd/keys.h"
#include "server/state/etcd/requests.h"

namespace topod::replica {

namespace {

constexpr etcd::Refusal kKeyDeleted{
    etcd::kNotFound,
    "the key of this call was deleted while it waited, perhaps by a cancelled call with the same "
    "lease: repeat the call"};

// Holds if no key in this queue was created earlier.
etcd::Compare none_is_older(const std::string& name, Zxid created) {
  etcd::Compare compare;
  compare.set_key(name + '/');
  compare.set_range_end(name + '0');
  compare.set_target(etcd::Compare::CREATE);
  compare.set_result(etcd::Compare::GREATER);
  compare.set_create_revision(created.value() - 1);
  return compare;
}

}  // namespace

void EtcdLocks::queued(std::optional<EtcdStream> stream, const entry::ClientWrite& write,
                       const std::string& answer, Moment now) {
  Waiter waiter{.answer = {}, .asker = write, .put = state_.changed, .own = {}};
  waiter.asker.clear_body();
  etcd::LockResponse put;
  put.ParseFromString(answer);
  waiter.answer.set_key(put.key());
  waiter.answer.set_name(put.key().substr(0, put.key().rfind('/')));
  if (const state::NodeSlot slot = state::find_key(state_, put.key()); slot != state::kNoNode) {
    const state::NodeFields fields = state_.tree.fields(slot);
    waiter.own = {fields.id, fields.czxid};
    waiter.answer.set_rev(fields.czxid.value());
    waiter.answer.set_lease(state::lease_of(fields));
  }
  if (!stream) return leave(waiter, now);
  // Any older key is a reason to wait. Reading the whole queue for each of thousands of new calls
  // would take many seconds.
  for (const auto& [other_stream, other] : waiters_) {
    const Zxid created = other.own.created;
    if (created > waiter.ahead.created && created < waiter.own.created &&
        other.answer.name() == waiter.answer.name()) {
      waiter.ahead = other.own;
    }
  }
  waiters_.emplace(*stream, std::move(waiter));
}

void EtcdLocks::give_up(const EtcdStream& stream, Moment now) {
  if (const auto found = waiters_.extract(stream)) leave(found.mapped(), now);
}

// Unless its client has asked again by then, perhaps through another member: that puts the same
// key. And if the key was there before, this may be the earlier call that has come late: the other
// one may have been told that it holds the lock, so the key goes only while it is not the first.
void EtcdLocks::leave(const Waiter& waiter, Moment now) {
  etcd::TxnRequest txn;
  etcd::Compare& is_unchanged = *txn.add_compare();
  is_unchanged.set_key(waiter.answer.key());
  is_unchanged.set_target(etcd::Compare::MOD);
  is_unchanged.set_mod_revision(waiter.put.value());
  etcd::RequestOp* deletion = txn.add_success();
  if (waiter.own.created != waiter.put) {
    etcd::TxnRequest& unless = *deletion->mutable_request_txn();
    *unless.add_compare() = none_is_older(waiter.answer.name(), waiter.own.created);
    deletion = unless.add_failure();
  }
  deletion->mutable_request_delete_range()->set_key(waiter.answer.key());
  entry::Entry entry;
  entry::ClientWrite& write = *entry.mutable_etcd_write() = waiter.asker;
  write.set_op(static_cast<int32_t>(state::EtcdWrite::kTxn));
  write.set_body(txn.SerializeAsString());
  forwarding_.submit(entry, kThisServer, now);
}

EtcdLocks::Decided EtcdLocks::take_decided() {
  Decided decided;
  for (auto& [stream, waiter] : waiters_) {
    state_.work.add(1);
    if (!exists(waiter.own)) {
      const bool has_lease = state_.sessions.find(SessionId(waiter.answer.lease())) != nullptr;
      decided.emplace_back(stream, tl::unexpected(has_lease ? kKeyDeleted : etcd::kLeaseNotFound));
    } else if (!exists(waiter.ahead)) {
      waiter.ahead = ahead_of(waiter);
      if (!exists(waiter.ahead)) decided.emplace_back(stream, waiter.answer);
    }
  }
  for (const auto& [stream, result] : decided) waiters_.erase(stream);
  return decided;
}

bool EtcdLocks::exists(const Place& place) const {
  const state::Tree& tree = state_.tree;
  const state::NodeSlot slot = tree.by_id(place.znode);
  return slot != state::kNoNode && tree.data(slot) && tree.fields(slot).czxid == place.created;
}

EtcdLocks::Place EtcdLocks::ahead_of(const Waiter& waiter) const {
  const std::string& name = waiter.answer.name();
  std::optional<Place> ahead;
  const state::KeyRange queue(name + '/', name + '0');
  state::for_each_key(state_, queue, [&](const std::string& /*key*/, state::NodeSlot slot) {
    const state::NodeFields fields = state_.tree.fields(slot);
    if (fields.czxid < waiter.own.created && (!ahead || fields.czxid > ahead->created)) {
      ahead = {fields.id, fields.czxid};
    }
    return true;
  });
  return ahead.value_or(Place{});
}

}  // namespace topod::replica
