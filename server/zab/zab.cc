// Entries on their way from the proposal to the state.
#include "server/zab/zab.h"

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"

namespace topod::zab {

Zab::Zab(const Config& config, Output& output)
    : config_(config),
      output_(output),
      journal_(output),
      membership_(config, journal_),
      bootstrap_(config, journal_, membership_),
      election_(config.self, config.instance, membership_.in_force()) {}

// ---- start -----------------------------------------------------------------------------------

void Zab::prepare(Restored restored, AppliedMembership applied_membership) {
  const Zxid applied = applied_membership.zxid;
  journal_.start(std::move(restored.promises));
  history_.start(std::move(restored.epoch_ends), applied, restored.log_begin);
  committed_ = logged_committed_ = applied;
  diverged_ = restored.diverged;
  set_applied_membership(std::move(applied_membership));
  log_watermark_ = false;
  membership_.confirmed(0);
}

void Zab::restore(Zxid zxid, Zxid predecessor, std::string_view entry_bytes) {
  Proposal& proposal = history_.append(zxid, 0);
  CHECK(proposal.predecessor == predecessor);
  proposal.bytes = entry_bytes;
  if (!MUTANT(TailForgottenAtStart)) membership_.appended(zxid, entry_bytes);
}

void Zab::start(Moment now) {
  now_ = now;
  history_.durable(0);
  outages_.note_contact(now.monotonic_us);
  outages_.begin_election(now);
  bootstrap_.start();
  look(diverged_ ? "started; this server's state differs from that of the others" : "started");
}

std::vector<std::string_view> Zab::server_lines() const {
  std::vector<std::string_view> lines = membership_.texts();
  std::ranges::copy(bootstrap_.peer_lines(), std::back_inserter(lines));
  return lines;
}

// ---- entries -----------------------------------------------------------------------------------

void Zab::propose(const entry::Entry& entry, Moment now) {
  leader_->propose(entry);
  leader_->proposal_times().proposed(history_.last_zxid(), now.monotonic_us);
}

void Zab::durable(uint64_t record_number, Moment now) {
  now_ = now;
  journal_.durable(record_number);
  history_.durable(record_number);
  bootstrap_.durable(record_number);
  // A new leader cannot serve before its log is on disk, up to the record of its epoch. The fsyncs
  // of a backlog ahead of that record therefore count as one.
  const bool awaits_epoch = !follower_ && !journal_.is_accepted_epoch_durable();
  if (awaits_epoch && !MUTANT(BacklogHidesStall)) return;
  const bool was_slow = flushes_.is_slow();
  flushes_.durable(journal_.all_durable());
  status_changed_ |= was_slow != flushes_.is_slow();
}

void Zab::note_committed() {
  applicable_ = Zxid();
  if (follower_ && follower_->is_installing()) return;
  Zxid limit = committed_;
  if (leader_) limit = leader_->committed();
  if (follower_) limit = std::max(limit, follower_->committed());
  if (role_ == Role::kLooking && !MUTANT(PromisesDoNotTell)) {
    limit = std::max(limit, committed_by_peers(peers_, history_, promises().accepted_epoch));
  }
  limit = std::max(limit, membership_.known_committed());
  committed_ = std::max(committed_, std::min(limit, history_.last_zxid()));
  applicable_ = std::min(committed_, history_.durable_zxid());
  if (leader_) {
    leader_->proposal_times().committed(committed_, now_.monotonic_us, stats_.proposal_us);
  }
}

int64_t Zab::lag_ms(const Learner& learner) const {
  return learner.lag_ms(commit_times_, now_.monotonic_ms());
}

const Proposal* Zab::next_committed() const {
  if (!history_.has_unapplied() || history_.next_unapplied().zxid > applicable_) return nullptr;
  return &history_.next_unapplied();
}

void Zab::applied(uint64_t digest) {
  history_.applied_next();
  membership_.set_applied(history_.applied_zxid(), digest);
  if (follower_) follower_->note_state();
}

void Zab::set_applied_membership(AppliedMembership applied_membership) {
  bootstrap_.on_membership_applied(
      membership_.set_applied_membership(std::move(applied_membership)));
  if (!membership_.is_alone()) history_.keep_window(true);
  // A follower that has just become a voter must report that it can take the leadership over.
  status_changed_ = true;
  // At once: until the log says it, a restart also asks those whom a change has replaced.
  log_watermark_ = true;
  membership_.confirmed(journal_.next_number());
}

std::optional<Snapshot> Zab::take_installed() {
  auto installed = follower_ ? follower_->take_installed() : std::nullopt;
  if (!installed) return std::nullopt;
  committed_ = logged_committed_ = installed->zxid;
  output_.installed_generation = installed->generation;
  output_.keeps_replaced_tree = std::exchange(diverged_, false);
  return installed;
}

void Zab::state_replaced(AppliedMembership applied_membership) {
  set_applied_membership(std::move(applied_membership));
  log_watermark_ = false;  // the record that installs the snapshot says it
  membership_.confirmed(0);
  follower_->note_state();
  if (MUTANT(TailForgottenByInstallation)) membership_.truncated(Zxid(0));
}

// ---- the end of a turn -------------------------------------------------------------------------

void Zab::send() {
  if (leader_) {
    leader_->advance(holds_back_);
    leader_->send(holds_back_, now_);
    finish_transfer();
  }
  if (output_.append.empty() && !log_watermark_) return;
  // A restart replays up to the logged watermark. Alone, the whole log is committed.
  if (membership_.is_alone()) {
    if (log_watermark_) membership_.confirmed(0);
  } else if (log_watermark_ || committed_ > logged_committed_) {
    const uint64_t record = journal_.committed(committed_);
    if (log_watermark_) membership_.confirmed(record);
    logged_committed_ = committed_;
  }
  log_watermark_ = false;
  if (!journal_.all_durable()) flushes_.appended();
}

peer::HeartbeatReply* Zab::heartbeat_reply() {
  return follower_ ? follower_->heartbeat_reply(now_) : nullptr;
}

}  // namespace topod::zab
