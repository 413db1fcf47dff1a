#include "server/replica/state_comparison.h"

#include <utility>

namespace topod::replica {

namespace {

constexpr int64_t kDigestInterval = 128;
constexpr size_t kDigestSamplesMax = 1'024;

std::string text_of(Zxid zxid) {
  return "epoch " + std::to_string(epoch_of(zxid).value()) + " counter " +
         std::to_string(counter_of(zxid));
}

}  // namespace

std::string StateComparison::applied(Zxid zxid, const state::Digest& digest) {
  if (counter_of(zxid) % kDigestInterval != 0) return {};
  samples_.push_back({zxid, digest});
  if (samples_.size() > kDigestSamplesMax) samples_.pop_front();
  if (zab_.following() != nullptr) {
    unreported_.emplace();
    unreported_->set_zxid(zxid.value());
    unreported_->set_low(digest.low());
    unreported_->set_high(digest.high());
  }
  return compare(config_.self, zxid, digest);
}

std::string StateComparison::heard(ServerId server, const peer::Digest& digest) {
  return compare(server, Zxid(digest.zxid()), {digest.low(), digest.high()});
}

std::string StateComparison::compare(ServerId server, Zxid zxid, const state::Digest& digest) {
  if (zab_.leading() == nullptr || !zab_.leading()->established()) return {};
  const DigestTable::Verdict verdict =
      table_.note(server, zxid, digest, zab_.membership().in_force(),
                  [&](ServerId voter) { return voter == config_.self || zab_.is_linked(voter); });
  if (verdict.is_open && zxid > open_question_) {
    open_question_ = zxid;
    note_mismatch("at " + text_of(zxid) + " no majority of the servers is in the same state");
  }
  for (const ServerId differs : verdict.differ) {
    table_.forget(differs);
    if (differs == config_.self) return "the majority has a different digest at " + text_of(zxid);
    note_mismatch("server " + std::to_string(differs.value()) +
                  " has a different digest than the majority at " + text_of(zxid));
    peer::Message* message = zab_.send_to(differs);
    if (message != nullptr) message->mutable_diverged()->mutable_digest()->set_zxid(zxid.value());
  }
  return {};
}

std::string StateComparison::judge_learners() {
  if (zab_.leading() == nullptr) return {};
  const zab::Learners& learners = zab_.leading()->learners();
  const auto check_of = [&](const zab::Voter& voter) {
    if (voter.id == config_.self) return peer::STATE_EQUAL;
    const auto learner = learners.find(voter.id);
    return learner == learners.end() ? peer::STATE_UNCHECKED : learner->second.state_check;
  };
  const auto differs = [&](const zab::Voter& one) {
    return check_of(one) == peer::STATE_DIFFERENT;
  };
  const auto may_differ = [&](const zab::Voter& one) { return check_of(one) != peer::STATE_EQUAL; };
  const zab::Quorums& quorums = zab_.membership().in_force();
  for (const auto& [server, learner] : learners) {
    if (learner.state_check != peer::STATE_DIFFERENT) continue;
    if (quorums.reached(differs)) {
      return "the majority has a different digest at " + text_of(learner.checked_at);
    }
    if (quorums.reached(may_differ)) continue;
    if (peer::Message* message = zab_.send_to(server)) {
      message->mutable_diverged()->mutable_digest()->set_zxid(learner.checked_at.value());
    }
  }
  return {};
}

void StateComparison::check_joining() {
  const zab::Follower* follower = zab_.following();
  if (follower == nullptr || follower->state_check() != peer::STATE_DIFFERENT) return;
  if (std::exchange(awaits_verdict_, true)) return;
  note_mismatch("this server's state differs from that of the leader, " +
                zab::name_of(follower->leader()) +
                ". It serves again once enough voters run to decide between the two");
}

std::string StateComparison::reason_of(const peer::Diverged& told) {
  return told.has_digest()
             ? "the majority has a different digest at " + text_of(Zxid(told.digest().zxid()))
             : "this server applied transactions that the majority does not have";
}

void StateComparison::note_mismatch(std::string what, bool drops_commits) {
  ++mismatches_.count;
  if (drops_commits) ++mismatches_.dropped_commits;
  mismatches_.last = std::move(what);
}

void StateComparison::leader_lost() {
  table_.clear();
  awaits_verdict_ = false;
  unreported_.reset();
}

void StateComparison::report_in(peer::HeartbeatReply& reply) {
  if (unreported_) *reply.mutable_digest() = *std::exchange(unreported_, std::nullopt);
}

}  // namespace topod::replica
