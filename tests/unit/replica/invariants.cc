#include "tests/unit/replica/invariants.h"

#include <algorithm>

#include "proto/entry.pb.h"
#include "server/replica/replica.h"
#include "server/zab/member_entries.h"

namespace topod::replica {

namespace {

std::string of_history(const zab::History& history, bool whole) {
  if (history.applied_zxid() > history.durable_zxid()) return "applied before it is durable";
  if (history.durable_zxid() > history.last_zxid()) return "durable beyond the end of the log";
  const auto& proposals = history.proposals();
  Zxid before = whole ? history.window_begin() : history.applied_zxid();
  for (size_t i = whole ? 0 : proposals.size() - history.unapplied(); i < proposals.size(); ++i) {
    if (proposals[i].predecessor != before) return "a gap in the history";
    if (proposals[i].zxid <= before) return "the history does not ascend";
    before = proposals[i].zxid;
  }
  if (before != history.last_zxid()) return "the history does not end at its last zxid";
  const zab::EpochEnd* previous = nullptr;
  for (const zab::EpochEnd& end : history.ends()) {
    if (previous != nullptr && end.epoch <= previous->epoch) return "epochs do not ascend";
    previous = &end;
  }
  const Zxid last = previous == nullptr ? Zxid(0) : make_zxid(previous->epoch, previous->counter);
  if (last != history.last_zxid()) return "the ends of the epochs do not tell the last zxid";
  return {};
}

std::string of_learner(const Replica& replica, const zab::Leader& leader,
                       const zab::Learner& learner) {
  const Zxid last = replica.zab().history().last_zxid();
  if (learner.cursor > last && !learner.snapshotting) return "a learner was sent what is not there";
  if (learner.acked > learner.cursor) return "a learner acknowledged what it was not sent";
  const bool counts = replica.zab().membership().counts(learner.server, learner.instance);
  if (leader.failed().empty() && learner.votes != counts) {
    return "a learner counts, or does not, otherwise than the configurations in force say";
  }
  if (learner.is_ahead && counts) return "a learner counts though it has accepted a later epoch";
  size_t bytes = 0;
  for (const zab::Learner::Sent& sent : learner.unacked) bytes += sent.bytes;
  if (bytes != learner.unacked_bytes) return "the bytes under way are counted wrongly";
  if (!learner.votes && learner.sent_commit > leader.committed()) {
    return "a learner was told of a commit that is none";
  }
  return {};
}

std::string of_leader(const Replica& replica, const zab::Leader& leader) {
  const zab::Promises& promises = replica.zab().promises();
  if (leader.phase() > zab::Leader::Phase::kGathering && promises.accepted_epoch < leader.epoch()) {
    return "a leader has not accepted its own epoch";
  }
  if (leader.established() && promises.current_epoch != leader.epoch()) {
    return "an established leader's epoch is not current";
  }
  if (leader.committed() > replica.zab().history().last_zxid()) return "committed beyond the log";
  for (const auto& [server, learner] : leader.learners()) {
    if (std::string wrong = of_learner(replica, leader, learner); !wrong.empty()) return wrong;
  }
  return {};
}

std::string of_role(const Replica& replica) {
  const zab::Leader* leader = replica.zab().leading();
  const zab::Follower* follower = replica.zab().following();
  if ((leader != nullptr) != (replica.zab().role() == zab::Role::kLeading))
    return "leading without a leader object";
  if ((follower != nullptr) != (replica.zab().role() == zab::Role::kFollowing)) {
    return "following without a leader";
  }
  if (!replica.serving()) return {};
  if (leader != nullptr && !leader->established()) return "serving before it is established";
  if (follower != nullptr && !follower->up_to_date()) return "serving before it is up to date";
  if (leader == nullptr && follower == nullptr) return "serving without a leader";
  return {};
}

// From the feature level on at which they are part of the state.
std::string of_members(const Replica& replica) {
  const zab::Zab& zab = replica.zab();
  const zab::Membership& membership = zab.membership();
  if (membership.feature_level() < zab::kConfigurationLevel) return {};
  const zab::History& history = zab.history();
  size_t changes = 0;
  for (size_t i = history.proposals().size() - history.unapplied(); i < history.proposals().size();
       ++i) {
    const std::string& bytes = history.proposals()[i].bytes;
    if (!zab::concerns_members(bytes)) continue;
    entry::Entry entry;
    if (!entry.ParseFromString(bytes)) return "an entry cannot be decoded";
    changes += entry.has_admit() || entry.configuration().voters_size() > 0 ? 1 : 0;
  }
  const size_t in_force = membership.in_force().all().size();
  if (in_force > 0 && in_force != changes + 1) {
    return "the configurations in force are not those of the state and of the log behind it";
  }
  if (zab.leading() != nullptr && zab.leading()->established() && changes > 1) {
    return "a leader has two changes of members under way";
  }
  const Zxid confirmed = std::min(membership.known_committed(), history.durable_zxid());
  if (history.applied_zxid() < confirmed && !zab.has_backlog()) {
    return "what an entry confirms is not applied";
  }
  return {};
}

}  // namespace

std::string violated_invariant(const Replica& replica, bool whole) {
  const zab::Promises& promises = replica.zab().promises();
  if (promises.current_epoch > promises.accepted_epoch) {
    return "the current epoch is above the accepted one";
  }
  const bool is_installing =
      replica.zab().following() != nullptr && replica.zab().following()->is_installing();
  if (!is_installing && replica.state().applied != replica.zab().history().applied_zxid()) {
    return "state and history disagree about what is applied";
  }
  if (std::string wrong = of_history(replica.zab().history(), whole); !wrong.empty()) return wrong;
  if (std::string wrong = of_role(replica); !wrong.empty()) return wrong;
  if (std::string wrong = is_installing ? "" : of_members(replica); !wrong.empty()) return wrong;
  if (replica.zab().leading() != nullptr) return of_leader(replica, *replica.zab().leading());
  return {};
}

}  // namespace topod::replica
