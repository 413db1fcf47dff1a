#include "server/admin/member_status.h"

#include <algorithm>

#include "proto/base/escape.h"
#include "proto/base/text.h"
#include "server/admin/members_in_file.h"
#include "server/admin/text.h"
#include "server/config/changes.h"
#include "server/config/config_node.h"
#include "server/config/version.h"

namespace topod::admin {
namespace {

static_assert(static_cast<int>(LinkFault::kTls) == status::Peer::Fault_MAX);
static_assert(static_cast<int>(loop::PeerState::kLinked) == status::Peer::State_MAX);

int64_t as_signed(auto number) { return static_cast<int64_t>(number); }

status::Mode status_mode(const Stats& stats) {
  if (!serves_clients(stats)) return status::NOT_SERVING;
  if (stats.is_read_only) return status::READ_ONLY;
  switch (stats.role) {
    case Role::kLooking: return status::READ_ONLY;
    case Role::kStandalone: return status::STANDALONE;
    case Role::kLeader: return status::LEADER;
    case Role::kFollower: return status::FOLLOWER;
    case Role::kObserver: return status::OBSERVER;
  }
  return status::UNKNOWN_MODE;
}

void put_peer(const loop::PeerStats& peer, const Moment& now, status::Peer& out) {
  const bool is_linked = peer.state == loop::PeerState::kLinked;
  out.set_id(peer.server.value());
  out.set_state(static_cast<status::Peer::State>(peer.state));
  out.set_detail(is_linked ? peer.address : peer.last_error);
  if (const auto lost_ms = lost_for_ms(peer, now)) {
    out.set_lost_ms_ago(*lost_ms);
  } else {
    out.set_is_silent(peer.is_silent);
  }
  if (is_linked) return;
  out.set_fault(static_cast<status::Peer::Fault>(peer.fault));
  if (peer.fault < LinkFault::kRefused) return;
  // In the explanation of a refusal, the advice follows the first colon.
  const size_t colon = peer.fault == LinkFault::kTls ? std::string::npos : peer.refusal.find(": ");
  out.set_refusal(peer.refusal.substr(0, colon));
  if (colon != std::string::npos) out.set_advice(peer.refusal.substr(colon + 2));
}

void put_state(const Stats& stats, status::MemberStatus& out) {
  out.set_mode(status_mode(stats));
  out.set_zxid(stats.newest.value());
  out.set_last_refusal(stats.refused_peers.last);
  out.set_awaits_data(stats.awaits_data);
  if (is_wal_stalled(stats)) out.set_stalled_wal_ms(stats.pending_flush_ms);
  if (!serves_clients(stats)) {
    out.set_is_wal_full(stats.disk_space == zab::DiskSpace::kNone);
    const auto bytes = as_signed(stats.rejected_snapshot_bytes);
    if (bytes > 0) out.set_rejected_snapshot_bytes(bytes);
  }
  if (stats.role == Role::kStandalone) return;
  for (const loop::PeerStats& peer : stats.peers) put_peer(peer, stats.now, *out.add_peers());
  out.set_is_given_up(stats.is_given_up);
  if (stats.awaits_answers && !stats.is_given_up) out.set_own_znodes(as_signed(stats.znodes));
}

// ---- metrics -----------------------------------------------------------------------------------

void put_client_metrics(const Stats& stats, status::Metrics& out) {
  out.set_global_sessions(as_signed(stats.sessions));
  out.set_num_alive_connections(as_signed(stats.connections));
  out.set_etcd_connections(as_signed(stats.port.etcd.connections));
  out.set_etcd_leases(as_signed(stats.leases));
  out.set_watch_count(as_signed(stats.watches));
  out.set_znode_count(as_signed(stats.znodes));
  out.set_approximate_data_size(as_signed(stats.data_bytes));
  out.set_packets_received(as_signed(stats.clients.received));
  out.set_watch_events_sent(as_signed(stats.clients.notifications + stats.etcd_watch_events));
  out.set_enforces_quota(stats.enforces_quota);
  const Histogram reads_us = latencies_us(stats, [](OpCode op) { return !is_write(op); });
  const Histogram writes_us = latencies_us(stats, is_write);
  out.set_cnt_readlatency(as_signed(reads_us.count()));
  out.set_sum_readlatency(reads_us.sum() / 1'000);
  out.set_cnt_updatelatency(as_signed(writes_us.count()));
  out.set_sum_updatelatency(writes_us.sum() / 1'000);
}

void put_prefixes(const AdminSource& source, status::Metrics& out) {
  const auto prefix = [&](const std::string& path) -> status::Metrics::Prefix& {
    for (auto& known : *out.mutable_prefixes()) {
      if (known.path() == path) return known;
    }
    out.add_prefixes()->set_path(path);
    return *out.mutable_prefixes()->rbegin();
  };
  for (const NamespaceQuota& quota : source.quotas()) {
    if (quota.fullest_percent <= 0 && !quota.is_unenforced) continue;
    status::Metrics::Prefix& one = *out.add_prefixes();
    one.set_path("/" + quota.name);
    one.set_quota_fullest_percent(quota.fullest_percent);
    if (quota.is_unenforced) one.set_quota_unenforced(true);
  }
  for (const auto& [path, is_of_watches, bytes] : source.exceeding_prefixes()) {
    if (is_of_watches) {
      prefix(path).set_watches_exceeded_bytes(as_signed(bytes));
    } else {
      prefix(path).set_share_exceeded_bytes(as_signed(bytes));
    }
  }
}

void put_consensus_metrics(const Stats& stats, status::Metrics& out) {
  out.set_state_zxid(stats.applied.value());
  out.set_state_digest(shown_digest(stats));
  if (stats.role == Role::kStandalone) return;
  out.set_votes(stats.votes);
  out.set_members_changing(stats.members_change);
  out.set_current_write_outage_ms(current_outage_ms(stats));
  out.set_digest_mismatches_count(as_signed(stats.digest_mismatches));
  out.set_dropped_commits_count(as_signed(stats.dropped_commits));
  if (!stats.leading) return;
  for (const LearnerStats& learner : stats.leading->learners) {
    status::Metrics::Learner& one = *out.add_learners();
    one.set_id(learner.server.value());
    one.set_lag_transactions(learner.lag_transactions);
    one.set_lag_ms(learner.lag_ms);
  }
}

void put_disk_metrics(const Stats& stats, const MachineStats& machine, status::Metrics& out) {
  if (const auto& disk = machine.data_disk) {
    out.set_data_disk_free_bytes(as_signed(disk->free_bytes));
    out.set_data_disk_total_bytes(as_signed(disk->total_bytes));
  }
  if (const auto& disk = machine.log_disk) {
    out.set_log_disk_free_bytes(as_signed(disk->free_bytes));
    out.set_log_disk_total_bytes(as_signed(disk->total_bytes));
  }
  if (machine.free_inodes) out.set_disk_free_inodes(*machine.free_inodes);
  out.set_quarantined_bytes(as_signed(machine.damaged_bytes));
  out.set_data_directory_remounted(machine.is_remounted);
  out.set_log_directory_lost(machine.is_log_missing);
  out.set_data_files_unusable(machine.are_files_unusable);
  out.set_data_directory_lost(stats.has_lost_data_directory);
  out.set_writes_refused(stats.disk_space != zab::DiskSpace::kEnough);
  out.set_sessions_refused(stats.disk_space == zab::DiskSpace::kNone);
  out.set_compaction_frees_bytes(as_signed(stats.compaction.frees_bytes));
  out.set_compaction_needs_bytes(as_signed(stats.compaction.needs_bytes));
  out.set_checkpoint_age_ms(stats.store.checkpoint_age_ms);
  out.set_store_used_bytes(as_signed(stats.store.used_bytes));
  out.set_store_map_bytes(as_signed(stats.store.map_bytes));
  out.set_cnt_fsynctime(as_signed(stats.flushes.duration_us.count()));
  out.set_sum_fsynctime(stats.flushes.duration_us.sum() / 1'000);
  out.set_history_retain_ms(stats.history.retain_ms);
  out.set_history_begin_ms(stats.history.begin_ms);
  out.set_history_failures(as_signed(stats.history.failures));
  out.set_history_lacks_space(stats.history.lacks_space);
}

void put_memory_metrics(const loop::MemoryStats& memory, status::Metrics& out) {
  const auto [part, bytes] = memory.use.largest();
  out.set_memory_limit_bytes(as_signed(memory.limit_bytes()));
  out.set_memory_used_bytes(as_signed(memory.use.total()));
  out.set_memory_largest_part(std::string(part));
  out.set_memory_largest_part_bytes(as_signed(bytes));
  out.set_memory_full(memory.own != zab::MemorySpace::kEnough);
  out.set_memory_refuses_writes(memory.space != zab::MemorySpace::kEnough);
}

void put_certificate(const CertificateStats& port, int64_t now_s, status::Metrics& out) {
  if (port.expiry.certificate_s == 0) return;  // A peer port may have only a secret.
  status::Metrics::Certificate& one = *out.add_certificates();
  one.set_port(port.port);
  one.set_left_s(port.expiry.certificate_s - now_s);
  if (port.expiry.authority_s != 0) one.set_ca_left_s(port.expiry.authority_s - now_s);
  if (port.expiry.list_s != 0) {
    one.set_revocation_list_left_s(port.expiry.list_s - now_s);
    one.set_revocation_list_lifetime_s(port.expiry.list_lifetime_s);
  }
  if (!port.rotation) return;
  out.set_tls_old_cas(as_signed(port.rotation->old_cas));
  out.set_tls_retired_cas(as_signed(port.rotation->retired_cas));
  out.set_tls_old_ca_connections(as_signed(old_ca_connections(port)));
  out.set_tls_revocations_checksum(port.revocation_sum);
}

void put_presented(const CertificateStats& port, status::MemberStatus& out) {
  out.add_capabilities(status::PRESENTED_CERTIFICATES);
  for (const tls::Presented* presented : notable_presented(port)) {
    status::Metrics::Presented& one = *out.mutable_metrics()->add_presented();
    one.set_client(presented->client);
    one.set_address(presented->address);
    one.set_until_s(presented->until_s);
    one.set_connections(as_signed(presented->connections));
    one.set_has_old_ca(presented->has_old_ca);
  }
}

void put_metrics(const Stats& stats, const AdminSource& source, const Reader& reader,
                 status::MemberStatus& status) {
  const MachineStats machine = source.machine_stats();
  status::Metrics& out = *status.mutable_metrics();
  out.set_uptime(stats.uptime_ms);
  out.set_wall_clock(stats.now.wall_ms);
  out.set_open_file_descriptor_count(as_signed(machine.open_files));
  out.set_max_file_descriptor_count(as_signed(stats.open_files_max));
  put_client_metrics(stats, out);
  if (reader.scope == Reader::Scope::kAll) put_prefixes(source, out);
  put_consensus_metrics(stats, out);
  put_disk_metrics(stats, machine, out);
  put_memory_metrics(stats.memory, out);
  for (const CertificateStats& port : stats.certificates) {
    put_certificate(port, stats.now.wall_ms / 1'000, out);
    if (reader.is_operator && port.presented != nullptr) put_presented(port, status);
  }
  for (int i = 0; i < status.peers_size(); ++i) {
    const loop::PeerStats& peer = stats.peers[static_cast<size_t>(i)];
    if (peer.state != loop::PeerState::kLinked || peer.round_trip_us == 0) continue;
    status.mutable_peers(i)->set_round_trip_us(peer.round_trip_us);
  }
}

// Any reader of the metrics learns the id of an ensemble that is outside a deployment.
void put_identity(const Stats& stats, bool is_whole, status::Identity& out) {
  if (stats.ensemble != EnsembleId() && (is_whole || stats.cluster.empty())) {
    out.set_ensemble_id(stats.ensemble.value());
  }
  if (!is_whole) return;
  out.set_deployment(stats.cluster.deployment);
  out.set_name(stats.cluster.name);
  out.set_id(stats.cluster.id);
  for (const CertificateStats& port : stats.certificates) {
    if (port.rotation) out.set_ca(port.rotation->ca);
  }
}

// ---- configuration -----------------------------------------------------------------------------

void put_addresses(const state::ConfiguredMember& member, status::Member::ClientAddresses& out) {
  if (member.client) out.set_plain(to_string(*member.client));
  if (member.secure_client) out.set_secure(to_string(*member.secure_client));
}

void put_member(const state::ConfiguredMember& member, const Settings& settings,
                status::Member& out) {
  out.set_id(member.id.value());
  if (!member.addresses.empty()) {
    const state::PeerAddress& first = member.addresses.front();
    out.set_peer_address(to_string(HostPort{first.host, first.quorum_port}));
  }
  out.set_is_observer(member.role == state::MemberRole::kObserver);
  out.set_weight(member.weight);
  out.set_group(member.group.value_or(0));
  out.set_cell(member.cell);
  put_addresses(member, *out.mutable_listed());
  const auto own = std::ranges::find(settings.published, member.id, &state::ConfiguredMember::id);
  if (own != settings.published.end()) put_addresses(*own, *out.mutable_published());
}

void put_ids(const std::set<ServerId>& ids, google::protobuf::RepeatedField<uint32_t>& out) {
  for (const ServerId id : ids) out.Add(id.value());
}

void put_stored_membership(const Settings& settings, status::Config& out) {
  const std::vector<state::ConfiguredMember>& members = settings.agreed.members;
  out.set_is_stored(settings.agreed.version != Zxid());
  for (const auto& member : members) put_member(member, settings, *out.add_members());
  for (const Guest& guest : settings.guests) {
    auto member = state::parse_member(guest.id, guest.line).value_or(state::ConfiguredMember());
    member.id = guest.id;
    member.cell = guest.cell;
    status::Member& one = *out.add_guests();
    put_member(member, settings, one);
    one.set_entry(guest.line);
  }
  const FileDifferences differences = differences_in(settings.config, members);
  status::Config::FileDifferences& file = *out.mutable_file();
  put_ids(differences.all(), *file.mutable_all());
  put_ids(differences.added, *file.mutable_added());
  put_ids(differences.missing, *file.mutable_missing());
  put_ids(differences.voters, *file.mutable_voters());
  put_ids(differences.observers, *file.mutable_observers());
  put_ids(differences.moved, *file.mutable_moved());
  if (would_begin_empty(settings.config, members)) out.set_begins_empty(true);
}

void put_config(const Settings& settings, const DirectorySizes& sizes, status::Config& out) {
  const config::Config& config = settings.config;
  out.set_server_id(config.server_id.value());
  out.set_client_port(shown_port(settings.client_port));
  out.set_secure_client_port(shown_port(settings.secure_client_port));
  out.set_database_dir(settings.data_dir);
  out.set_log_dir(settings.log_dir);
  out.set_max_session_timeout_ms(config.max_session_timeout_ms);
  out.set_restart_error(settings.restart_error);
  if (!config.begins_empty) out.set_begins_empty(false);
  put_ids(settings.voters_in_data, *out.mutable_voters_in_data());
  out.set_backup_error(sizes.backup_error);
  out.set_are_backup_times_unreadable(!sizes.backups);
  for (const std::string_view time : split(sizes.backups.value_or(""), ',')) {
    if (int64_t time_s = 0; parse_integer(time, time_s)) out.add_backup_times_s(time_s);
  }
  const bool has_others = settings.self() != nullptr && settings.members().size() > 1;
  if (has_others) {
    for (const auto& [name, value] : config::shared_settings(config)) {
      status::Config::Setting& setting = *out.add_settings();
      setting.set_name(name);
      setting.set_value(escaped(value));
    }
  }
  if (!settings.agreed.members.empty()) return put_stored_membership(settings, out);
  if (!has_others) return;
  for (const state::ConfiguredMember& member : config::listed_members(config)) {
    put_member(member, settings, *out.add_members());
  }
}

}  // namespace

status::MemberStatus member_status(const AdminSource& source, const Whitelist& whitelist,
                                   const Reader& reader) {
  const Stats stats = source.stats();
  status::MemberStatus status;
  for (const status::Capability capability :
       {status::FLIGHT_RECORDER, status::ETCD_API, status::ETCD_LISTINGS, status::GUESTS,
        status::BACKUP_TIMES, status::BEGINS_EMPTY, status::CLIENT_ADDRESSES, status::LOGINS}) {
    status.add_capabilities(capability);
  }
  put_state(stats, status);
  status.set_config_access(whitelist.access(Word::kConf, reader));
  if (!serves_clients(stats)) return status;
  const std::string_view version = config::protocol_version();
  status.set_version(std::string(version.substr(0, version.find(','))));
  bool shows_identity = reader.is_operator;
  if (status.config_access() == status::GRANTED) {
    const Settings settings = source.settings();
    put_config(settings, source.directory_sizes(), *status.mutable_config());
    shows_identity |= !settings.members().empty();
  }
  if (whitelist.access(Word::kMntr, reader) == status::GRANTED) {
    put_metrics(stats, source, reader, status);
    put_identity(stats, shows_identity, *status.mutable_identity());
  }
  return status;
}

}  // namespace topod::admin
