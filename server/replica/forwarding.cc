#include "server/replica/forwarding.h"

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "proto/limits.h"

namespace topod::replica {

uint64_t Forwarding::number(entry::Entry& entry) {
  entry::Origin& origin = *entry.mutable_origin();
  origin.set_server(config_.self.value());
  origin.set_incarnation(incarnation_.value());
  origin.set_forward_number(++last_number_);
  return last_number_;
}

void Forwarding::submit(entry::Entry& entry, ConnectionId connection, Moment now) {
  const bool leads = is_ready_ && zab_.may_propose();
  // Alone, a proposal stays in the log whatever happens to this epoch: it need not be repeated. It
  // must not overtake others that have waited since there were more members.
  if (leads && zab_.membership().is_alone() && forwards_.next() == nullptr) {
    propose(entry, now);
    return;
  }
  Forwards::Forward& forward = forwards_.add(entry.origin().forward_number(), connection);
  CHECK(entry.SerializeToString(&forward.bytes));
  if (leads && forwards_.next() == &forward) {
    propose(entry, now);
    forwards_.gave_next();
  }
}

void Forwarding::propose(entry::Entry& entry, Moment now) {
  // The reaper gives its entries their time.
  if (!entry.has_reap()) entry.set_time_ms(now.wall_ms);
  member_changes_.resolve(entry);
  zab_.propose(entry, now);
}

void Forwarding::begin(const state::State& state, Moment now) {
  is_ready_ = true;
  zab_.note_ready();
  const auto known = state.members.find(config_.self);
  const bool is_up = known != state.members.end() && known->second.incarnation == incarnation_;
  if (is_up) {
    forwards_.evaluated(known->second.last_number);
    is_serving_ = true;
  } else {
    // From this entry on, requests of this run count and those of earlier runs do not.
    entry::Entry up;
    up.mutable_origin()->set_server(config_.self.value());
    up.mutable_origin()->set_incarnation(incarnation_.value());
    up.mutable_server_up();
    message_ = nullptr;
    give(up.SerializeAsString(), now);
  }
  forwards_.restart();
  if (MUTANT(ForwardsNotRepeated) && known != state.members.end()) {
    while (forwards_.next() != nullptr) forwards_.gave_next();
  }
}

void Forwarding::give_waiting(const std::function<bool(ConnectionId)>& is_open, Moment now) {
  message_ = nullptr;
  while (is_ready_) {
    const Forwards::Forward* forward = forwards_.next();
    if (forward == nullptr) return;
    if (zab_.following() != nullptr && forwards_.given_bytes() >= limits::kPeerWindowBytes) return;
    if (zab_.leading() != nullptr && !zab_.may_propose()) return;
    if (is_open(forward->connection)) {
      give(forward->bytes, now);
      forwards_.gave_next();
    } else {
      forwards_.skip_next();
    }
  }
}

void Forwarding::give(const std::string& bytes, Moment now) {
  if (zab_.leading() != nullptr) {
    CHECK(parsed_.ParseFromString(bytes));
    propose(parsed_, now);
    return;
  }
  if (message_ == nullptr || message_bytes_ >= limits::kProposeBytes) {
    peer::Message* message = zab_.send_to_leader();
    if (message == nullptr) return;  // given again to the next leader
    message_ = message->mutable_forward();
    message_bytes_ = 0;
  }
  message_->add_entries(bytes);
  message_bytes_ += bytes.size();
}

void Forwarding::evaluated(const entry::Entry& entry) {
  if (!entry.has_origin() || !is_ours(entry.origin())) return;
  forwards_.evaluated(entry.origin().forward_number());
  is_serving_ |= entry.has_server_up() && is_ready_;
}

}  // namespace topod::replica
