#include "server/replica/etcd/elections.h"

namespace topod::replica {

namespace {

etcd::TxnRequest while_leading(const etcd::LeaderKey& leader) {
  etcd::TxnRequest txn;
  etcd::Compare& is_same_key = *txn.add_compare();
  is_same_key.set_key(leader.key());
  is_same_key.set_target(etcd::Compare::CREATE);
  is_same_key.set_create_revision(leader.rev());
  return txn;
}

}  // namespace

etcd::TxnRequest txn_of(const etcd::ProclaimRequest& request) {
  etcd::TxnRequest txn = while_leading(request.leader());
  etcd::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(request.leader().key());
  put.set_value(request.value());
  put.set_lease(request.leader().lease());
  // Without a lease, the key would never expire.
  put.set_ignore_lease(request.leader().lease() == 0);
  return txn;
}

etcd::TxnRequest txn_of(const etcd::ResignRequest& request) {
  etcd::TxnRequest txn = while_leading(request.leader());
  txn.add_success()->mutable_request_delete_range()->set_key(request.leader().key());
  return txn;
}

etcd::RangeRequest leader_range(const std::string& name) {
  etcd::RangeRequest range;
  range.set_key(name + '/');
  range.set_range_end(name + '0');
  range.set_sort_target(etcd::RangeRequest::CREATE);
  range.set_sort_order(etcd::RangeRequest::ASCEND);
  range.set_limit(1);
  return range;
}

bool EtcdObservers::add(const EtcdStream& stream, const std::string& name) {
  return observers_.emplace(stream, Observer{.name = name}).second;
}

void EtcdObservers::remove(const EtcdStream& stream) {
  observers_.erase(stream);
  watches_.remove(stream);
}

std::optional<etcd::Refusal> EtcdObservers::take_leader(const EtcdStream& stream,
                                                        const etcd::LeaderResponse& leader,
                                                        Zxid revision) {
  Observer& observer = observers_.at(stream);
  const Zxid put(leader.kv().mod_revision());
  if (leader.has_kv() && (leader.kv().key() != observer.leader || put != observer.sent)) {
    answers_.tell(stream, leader, revision);
  }
  observer.leader = leader.kv().key();
  observer.sent = put;
  observer.is_reading = false;
  return watches_.observe(stream, state::KeyRange(observer.name + '/', observer.name + '0'),
                          Zxid(revision.value() + 1));
}

std::vector<std::pair<EtcdStream, etcd::RangeRequest>> EtcdObservers::take_events() {
  std::vector<std::pair<EtcdStream, etcd::RangeRequest>> reads;
  for (const EtcdWatches::Observed& event : watches_.take_observed()) {
    const auto found = observers_.find(event.stream);
    if (found == observers_.end() || found->second.is_reading) continue;
    Observer& observer = found->second;
    if (!observer.leader.empty() && !event.key.empty() && event.key != observer.leader) continue;
    if (event.is_deletion || event.key.empty()) {
      observer.is_reading = true;
      watches_.remove(event.stream);
      reads.emplace_back(event.stream, leader_range(observer.name));
      continue;
    }
    observer.leader = event.key;
    observer.sent = event.zxid;
    // The serialized event of a put has only this field.
    static_assert(int{etcd::Event::kKvFieldNumber} == int{etcd::LeaderResponse::kKvFieldNumber});
    ClientBytes message = answers_.header(event.zxid, event.bytes.own.size());
    event.bytes.append_to(message);
    answers_.tell_as_is(event.stream, std::move(message));
  }
  return reads;
}

}  // namespace topod::replica
