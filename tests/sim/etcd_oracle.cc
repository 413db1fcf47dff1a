#include "tests/sim/etcd_oracle.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "proto/jute.h"
#include "server/state/etcd/requests.h"
#include "tests/sim/history.h"

namespace topod::sim {

namespace {
// Clocks may run 5 % fast.
constexpr int64_t kFastPercent = 94;
}  // namespace

void EtcdOracle::committed(Zxid zxid, const entry::Entry& entry, const state::Effects& effects) {
  if (entry.has_expire_session() && effects.closed_session != SessionId{}) {
    expired_us_[effects.closed_session.value()] = world_.now_us();
    const auto lease = alive_until_us_.find(effects.closed_session.value());
    if (lease != alive_until_us_.end() && world_.now_us() < lease->second) {
      world_.violated("leases", "a lease that was renewed ends too early at " + text_of(zxid));
    }
  }
  note_changes(zxid, effects);
  if (!entry.has_etcd_write() || effects.ignored) return;
  const entry::ClientWrite& write = entry.etcd_write();
  const bool is_new = writes_.emplace(write.body(), zxid).second;
  const auto op = static_cast<state::EtcdWrite>(write.op());
  const bool differs = op == state::EtcdWrite::kPut || op == state::EtcdWrite::kTxn;
  if (!is_new && differs) {
    world_.violated("exactly once", "a write of etcd's API happens again at " + text_of(zxid));
  }
  if (op == state::EtcdWrite::kListDeletions) listed_after_ = std::min(listed_after_, zxid);
  etcd::PutRequest put;
  const bool is_put = op == state::EtcdWrite::kPut && effects.error == ErrorCode::kOk;
  if (is_put && put.ParseFromString(write.body())) leases_[put.key()] = put.lease();
}

void EtcdOracle::note_changes(Zxid zxid, const state::Effects& effects) {
  for (const state::TreeEvent& event : effects.events) {
    const std::string key(effects.path_of(event));
    if (!key.starts_with(kEtcdDirectory)) continue;
    const bool is_deletion = event.type == EventType::kNodeDeleted;
    changes_.push_back(
        {zxid, key, is_deletion, std::exchange(revisions_[key], is_deletion ? Zxid{} : zxid)});
    if (!is_deletion) continue;
    const int64_t lease = std::exchange(leases_[key], 0);
    if (effects.closed_session != SessionId{} && effects.closed_session.value() != lease) {
      world_.violated("leases", key + " goes at " + text_of(zxid) + " with another's lease");
    }
  }
}

std::vector<EtcdOracle::Change> EtcdOracle::changes_after(const std::string& prefix,
                                                          Zxid told) const {
  std::vector<Change> found;
  std::copy_if(std::partition_point(changes_.begin(), changes_.end(),
                                    [&](const Change& one) { return one.zxid <= told; }),
               changes_.end(), std::back_inserter(found),
               [&](const Change& one) { return one.key.starts_with(prefix); });
  return found;
}

bool EtcdOracle::knows_all(const std::string& prefix, Zxid told) const {
  return changes_after(prefix, told).empty();
}

void EtcdOracle::answered(std::string_view body, Zxid revision, Zxid floor) {
  ++checked_;
  const auto write = writes_.find(body);
  if (write == writes_.end() || write->second != revision) {
    world_.violated("acknowledged writes",
                    "an answer names " + text_of(revision) + ", where its write did not happen");
  }
  if (revision <= floor) {
    world_.violated("linearizability", "a write happens at " + text_of(revision) + ", but " +
                                           text_of(floor) + " was answered before it was asked");
  }
  floor_ = std::max(floor_, revision);
}

void EtcdOracle::read(const std::string& key, const etcd::RangeResponse& response, Zxid floor) {
  ++checked_;
  const Zxid revision(response.header().revision());
  const auto wrong = [&](const std::string& why) {
    world_.violated("linearizability", "a range of " + key + " at " + text_of(revision) + why);
  };
  if (revision < floor) wrong(" is older than " + text_of(floor) + ", which was answered before");
  const Witness::Answer right = witness_.expected(OpCode::kGetData, key, revision);
  const bool exists = right.error == ErrorCode::kOk;
  if (exists != (response.kvs_size() == 1)) return wrong(" shows another state than that");
  if (exists) {
    JuteReader in(right.body);
    const std::string_view value = in.read_buffer().value_or(std::string_view{});
    Stat stat;
    stat.read(in);
    const etcd::KeyValue& shown = response.kvs(0);
    if (shown.value() != value || shown.mod_revision() != stat.mzxid) wrong(" shows another value");
  }
  floor_ = std::max(floor_, revision);
}

void EtcdOracle::heard(const std::string& prefix, Zxid told, const etcd::WatchResponse& response) {
  ++checked_;
  const auto wrong = [&](const std::string& what, Zxid zxid) {
    world_.violated("watches", "a watch of " + prefix + " that knows all up to " + text_of(told) +
                                   what + text_of(zxid));
  };
  if (response.compact_revision() != 0) {
    if (told >= listed_after_) wrong(" is compacted before ", Zxid(response.compact_revision()));
    return;
  }
  std::vector<Change> untold = changes_after(prefix, told);
  std::map<std::string, Zxid> last;
  for (const Change& one : untold) last[one.key] = one.zxid;
  Zxid before = told;
  for (const etcd::Event& event : response.events()) {
    const Change one{Zxid(event.kv().mod_revision()), event.kv().key(),
                     event.type() == etcd::Event::DELETE};
    // When a key went before deletions were listed, nobody knows.
    const bool is_guess = one.is_deletion && one.zxid <= listed_after_ && one.zxid > told &&
                          !witness_.existed(one.key, one.zxid);
    if ((std::erase(untold, one) == 0 && !is_guess) || one.zxid < std::exchange(before, one.zxid)) {
      wrong(" is told of " + one.key + " at ", one.zxid);
    }
  }
  for (const Change& one : untold) {
    if (one.zxid.value() > response.header().revision()) break;
    const bool matters = one.is_deletion ? one.zxid > listed_after_ : one.zxid == last[one.key];
    if (matters) wrong(" is not told of " + one.key + " at ", one.zxid);
  }
}

void EtcdOracle::heard_exactly(const std::string& prefix, Zxid told,
                               const etcd::WatchResponse& response) {
  heard(prefix, response.compact_revision() != 0 ? Zxid{} : told, response);
  const std::string watch = "a watch of " + prefix + " with prev_kv after " + text_of(told);
  const std::vector<Change> untold = changes_after(prefix, told);
  if (const Zxid oldest(response.compact_revision()); oldest != Zxid{}) {
    if (told >= listed_after_ && (untold.empty() || untold.front().zxid >= oldest)) {
      world_.violated("watches",
                      watch + " is compacted, but has missed nothing before " + text_of(oldest));
    }
    return;
  }
  for (const Change& one : untold) {
    if (one.zxid.value() > response.header().revision()) break;
    const auto is_its_event = [&](const etcd::Event& event) {
      return event.kv().key() == one.key && event.kv().mod_revision() == one.zxid.value() &&
             event.prev_kv().mod_revision() == one.previous.value();
    };
    if (std::none_of(response.events().begin(), response.events().end(), is_its_event)) {
      world_.violated("watches", watch + " lacks the whole event at " + text_of(one.zxid));
    }
  }
}

void EtcdOracle::renewed(int64_t lease, int64_t sent_us, int64_t ttl_seconds) {
  int64_t& until_us = alive_until_us_[lease];
  until_us = std::max(until_us, sent_us + ttl_seconds * kSecond * kFastPercent / 100);
  const auto expired = expired_us_.find(lease);
  if (expired != expired_us_.end() && expired->second < until_us) {
    world_.violated("leases", "the renewal of an expired lease is confirmed");
  }
}

}  // namespace topod::sim
