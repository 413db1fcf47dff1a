// Entries on their way from the proposal to the state, and the disks under them.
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
      election_(config.self, config.instance, membership_.in_force()) {
  history_.set_window_bytes(config.history_window_bytes);
}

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
  contact_us_ = looking_since_us_ = now.monotonic_us;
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
  proposal_times_.proposed(history_.last_zxid(), now.monotonic_us);
}

void Zab::durable(uint64_t record_number, Moment now) {
  now_ = now;
  journal_.durable(record_number);
  history_.durable(record_number);
  bootstrap_.durable(record_number);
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
  proposal_times_.committed(committed_, now_.monotonic_us, stats_.proposal_us);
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
    if (transfer_) finish_transfer();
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

// ---- disks -------------------------------------------------------------------------------------

void Zab::set_disk_space(DiskSpace space) {
  status_changed_ |= space != disk_space_;
  disk_space_ = space;
}

// The leader finds out whether those who follow it and have space are a quorum, and tells them. If
// not, what all of them write would use up the reserves of the others. Where too few follow, for
// whatever reason, writes wait as always.
void Zab::look_at_disks() {
  if (membership_.is_alone()) return;
  bool lacks = false;
  if (leader_ && leader_->established()) {
    lacks = leader_->lacks_disk_space(peers_, has_space(), now_);
    status_changed_ |= lacks != quorum_lacks_space_;
  } else if (follower_ && follower_->up_to_date()) {
    const auto peer = peers_.find(follower_->leader());
    lacks = peer != peers_.end() && peer->second.notification.quorum_lacks_space() &&
            !peer->second.notification.lacks_only_memory();
  }
  quorum_lacks_space_ = lacks;
}

// ---- memory ------------------------------------------------------------------------------------

void Zab::set_memory_space(MemorySpace space) {
  status_changed_ |= space != memory_space_;
  memory_space_ = space;
}

// The leader takes the worst state that a linked voter reports, and its followers take the
// leader's.
void Zab::look_at_memory() {
  uint32_t worst = 0;
  for (const auto& [server, peer] : peers_) {
    const peer::Notification& told = peer.notification;
    if (told.memory_space() <= worst) continue;
    const bool counts =
        leader_ ? told.role() != peer::Notification::LEADING && membership_.is_voter(server)
                : follower_ && follower_->leader() == server;
    if (counts) worst = told.memory_space();
  }
  const auto space =
      static_cast<MemorySpace>(std::min(worst, static_cast<uint32_t>(MemorySpace::kNone)));
  status_changed_ |= leader_ && space != voters_memory_space_;
  voters_memory_space_ = space;
}

}  // namespace topod::zab
