// The one place where the stats of a running server are read. Only copies, since the loop waits
// meanwhile.
#include <algorithm>

#include "server/admin/members_in_file.h"
#include "server/monitor/administration.h"

namespace topod::monitor {

namespace {

using zab::Leader;
using zab::Learner;

// Members may have got other parts than their files say.
bool is_observer(const zab::Zab& zab, ServerId server) {
  return !zab.membership().is_voter(server);
}

admin::Role role_of(const zab::Zab& zab, ServerId self) {
  if (zab.membership().is_alone()) return admin::Role::kStandalone;
  if (!zab.leader()) return admin::Role::kLooking;
  if (zab.leading() != nullptr) return admin::Role::kLeader;
  return is_observer(zab, self) ? admin::Role::kObserver : admin::Role::kFollower;
}

std::string_view phase_of(const zab::Zab& zab) {
  if (zab.role() == zab::Role::kLooking) return "election";
  if (zab.leader()) return "broadcast";
  const bool discovers =
      zab.leading() != nullptr && zab.leading()->phase() != Leader::Phase::kSynchronising;
  return discovers ? "discovery" : "synchronization";
}

// The leader's id; without one 0, or -1 in an ensemble where 0 is somebody.
int64_t leader_number(const zab::Zab& zab) {
  if (const auto leader = zab.leader()) return leader->value();
  const auto& members = zab.membership().members();
  const bool has_zero = !members.empty() && members.front().id == ServerId(0);
  return has_zero ? -1 : 0;
}

// Number of the leader's transactions that this learner has not acknowledged. Earlier epochs are
// not counted, since their last counters are not known.
int64_t lag_of(const Learner& learner, Zxid last) {
  const bool same_epoch = epoch_of(learner.acked) == epoch_of(last);
  return counter_of(last) - (same_epoch ? counter_of(learner.acked) : 0);
}

std::optional<admin::LeaderStats> leader_stats(const zab::Zab& zab, Moment now) {
  if (zab.membership().is_alone() || zab.leading() == nullptr) return std::nullopt;
  const Leader& leader = *zab.leading();
  admin::LeaderStats stats{.uptime_ms = now.monotonic_ms() - leader.began_ms(),
                           .proposal_bytes = leader.proposal_bytes(),
                           .learners = {}};
  for (const auto& [server, learner] : leader.learners()) {
    stats.learners.push_back({.server = server,
                              .lag_transactions = lag_of(learner, zab.history().last_zxid()),
                              .lag_ms = zab.lag_ms(learner),
                              .unacknowledged_bytes = learner.unacked_bytes,
                              .observes = is_observer(zab, server),
                              .votes = zab.membership().has_admitted(server, learner.instance),
                              .is_synchronised = learner.phase == Learner::Phase::kUpToDate,
                              .sync = learner.sync});
  }
  return stats;
}

// A file may still name members that have left: nobody is to miss the link to them.
std::vector<loop::PeerStats> peers_of(const loop::PeerView* view, const zab::Zab& zab,
                                      const loop::PeerNet* channels) {
  if (view == nullptr) return {};
  std::vector<loop::PeerStats> peers = view->peers();
  std::erase_if(peers, [&](const loop::PeerStats& peer) {
    return peer.state != loop::PeerState::kLinked && zab.membership().is_guest(peer.server);
  });
  for (loop::PeerStats& peer : peers) {
    const auto linked = zab.peers().find(peer.server);
    if (linked == zab.peers().end()) continue;
    peer.round_trip_us = linked->second.round_trip_us;
    peer.queued_bytes = channels->queued_bytes(linked->second.link);
  }
  return peers;
}

uint64_t available_voters(const zab::Zab& zab, const loop::PeerView* view) {
  const zab::Membership& membership = zab.membership();
  uint64_t count = membership.votes() ? 1 : 0;
  if (const Leader* leader = zab.leading()) {
    for (const auto& [server, learner] : leader->learners()) {
      const bool votes =
          membership.is_voter(server) && membership.has_admitted(server, learner.instance);
      if (votes && learner.phase == Learner::Phase::kUpToDate) ++count;
    }
  } else if (view != nullptr) {
    for (const loop::PeerStats& peer : view->peers()) {
      if (peer.state == loop::PeerState::kLinked && membership.is_voter(peer.server)) ++count;
    }
  }
  return count;
}

bool file_differs(const config::Config& config, const replica::Replica& replica) {
  const zab::Membership& membership = replica.zab().membership();
  if (!membership.has_configuration()) return membership.differs();
  const state::Configuration agreed = state::configuration_of(replica.state());
  return !admin::differences_in(config, agreed.members).all().empty();
}

}  // namespace

admin::Stats Administration::stats() const {
  const Moment now = clock_.now();
  const zab::Zab& zab = replica_.zab();
  const replica::Clients& clients = replica_.clients();
  const state::State& state = replica_.state();
  const size_t voters = zab.membership().voters().size();
  const system::FileSample sample = files();
  return {
      .now = now,
      .uptime_ms = now.monotonic_ms() - facts_.started.monotonic_ms(),
      .open_files_max = sample.open_files_max,
      .is_stopping = is_stopping_,
      .would_fail_to_restart = !restart_error_.empty(),
      .start = facts_.start,

      .server = config_.server_id,
      .ensemble = zab.membership().ensemble(),
      .cluster = state::ClusterIdentity::of(state),
      .has_older_member = replica_.member_addresses().has_older_member(),
      .role = role_of(zab, config_.server_id),
      .observes = is_observer(zab, config_.server_id),
      .phase = phase_of(zab),
      .is_serving = replica_.serving(),
      .is_read_only = clients.is_read_only(),
      .votes = zab.membership().votes(),
      .file_differs = file_differs(config_, replica_),
      .awaits_answers = zab.bootstrap().awaits_answers(),
      .awaits_data = zab.bootstrap().seeks_lost_data() && !config_.begins_empty,
      .is_given_up = zab.bootstrap().is_given_up(),
      .has_diverged = zab.diverged(),
      .members_change = !zab.membership().is_settled(),
      .leader = leader_number(zab),
      .epoch = zab.promises().current_epoch,
      .quorum_size = std::max<uint64_t>(voters, 1),
      .available_voters = available_voters(zab, peers_),
      .last_change = zab.last_change(),
      .state_digest = state.digest.low(),
      .digest_mismatches = replica_.comparison().mismatches().count,
      .dropped_commits = replica_.comparison().mismatches().dropped_commits,
      .pending_syncs = replica_.pending_syncs(),
      .elections = zab.elections(),
      .outage_since_ms = zab.outage_since_ms(),
      .pending_flush_ms = zab.flushes().waited_ms(),
      .broadcast = zab.broadcast(),
      .applying = replica_.stats(),
      .leading = leader_stats(zab, now),
      .peers = peers_of(peers_, zab, channels_),
      .refused_peers = peers_ == nullptr ? loop::RefusalStats{} : peers_->refusals(),

      .connections = net_.socket_count(),
      .outstanding_requests = clients.outstanding_total() + replica_.etcd().outstanding(),
      .outstanding_bytes = clients.outstanding_bytes() + replica_.etcd().outstanding_bytes(),
      .requests_in_flight = replica_.in_flight(),
      .port = net_.port_stats(),
      .is_at_connection_limit = net_.is_at_limit(),
      .clients = clients.stats(),
      .requests = clients.request_stats(),
      .etcd_writes_us = replica_.etcd().writes_us(),
      .watches = clients.watches().watch_count() + replica_.etcd().watches().count(),
      .etcd_watch_events = replica_.etcd().watches().events_sent(),
      .watches_refused = clients.watches().refusals(),
      .certificates =
          certificates_ == nullptr ? std::vector<admin::CertificateStats>{} : *certificates_,

      .applied = state.applied,
      // Of a server that does not serve, operators ask whose data to keep.
      .newest = replica_.serving() ? state.applied : zab.history().last_zxid(),
      .znodes = state.tree.size(),
      .ephemerals = state.sessions.ephemeral_count(),
      .data_bytes = state.tree.data_bytes(),
      .sessions = state.sessions.size(),
      .local_sessions = clients.local_sessions().size(),
      .leases = state.sessions.lease_count(),
      .enforces_quota = config_.enforce_quota,
      .soft_quota_excesses = state.soft_quota_excesses,
      .memory = memory_ == nullptr ? loop::MemoryStats{} : *memory_,

      .disk_space = zab.disk_space(),
      .rejected_snapshot_bytes = snapshots_ == nullptr ? 0 : snapshots_->rejected_bytes(),
      .is_fuller_than_others = zab.is_fuller_than_others(),
      .has_lost_data_directory = !sample.missing_file.empty(),
      .flushes = log_.flushes(),
      .log_queued_bytes = log_.queued_bytes(),
      .checkpoint_us = tree_.checkpoint_durations_us(),
      .last_checkpoint = tree_.last_checkpoint(),
      .compaction = tree_.due_compaction(),
      .store = tree_.use(clock_.now().monotonic_ms()),
      .history = history_ ? history_() : loop::HistoryStats{},
  };
}

}  // namespace topod::monitor
