// The words that show the server and its connections: srvr, stat, cons, conf, dirs, envi.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <set>

#include "proto/base/escape.h"
#include "server/admin/listings.h"
#include "server/admin/members_in_file.h"
#include "server/admin/text.h"
#include "server/config/changes.h"
#include "server/config/config_node.h"

namespace topod::admin {
namespace {

constexpr std::string_view kReadOnly = "read-only";

std::string version_line(std::string_view version, const Stats& stats) {
  const std::string text = fmt::format("Zookeeper version: {}\n", version);
  return mode_of(stats) == kReadOnly ? text + "READ-ONLY mode; serving only read-only clients\n"
                                     : text;
}

void append_stats(std::string& text, const Stats& stats) {
  const LatencyMs latency = in_ms(stats.clients.latency);
  fmt::format_to(std::back_inserter(text),
                 "Latency min/avg/max: {}/{}/{}\n"
                 "Received: {}\n"
                 "Sent: {}\n"
                 "Connections: {}\n"
                 "Outstanding: {}\n"
                 "Zxid: {}\n"
                 "Mode: {}\n"
                 "Node count: {}\n",
                 latency.min, average_text(latency.average), latency.max, stats.clients.received,
                 stats.clients.sent, stats.connections, stats.outstanding_requests,
                 hex(stats.newest.value()), mode_of(stats), stats.znodes);
  if (stats.leading) {
    const zab::Leader::ProposalBytes& bytes = stats.leading->proposal_bytes;
    fmt::format_to(std::back_inserter(text), "Proposal sizes last/min/max: {}/{}/{}\n", bytes.last,
                   bytes.min, bytes.max);
  }
}

void append_brief(std::string& text, const ConnectionInfo& connection) {
  fmt::format_to(std::back_inserter(text), " /{}[{:x}](queued={},recved={},sent={}",
                 connection.peer, connection.interest_bits, connection.queued,
                 connection.stats.received, connection.stats.sent);
}

void append_session(std::string& text, const ConnectionInfo& connection) {
  const replica::ConnectionStats& stats = connection.stats;
  const LatencyMs latency = in_ms(stats.latency);
  fmt::format_to(std::back_inserter(text), ",sid={},lop={},est={},to={}",
                 hex(connection.session.value()), short_name_of(stats.last_op),
                 stats.established_wall_ms, connection.timeout_ms);
  if (stats.last_xid >= 0) {
    fmt::format_to(std::back_inserter(text), ",lcxid={}", hex(stats.last_xid));
  }
  fmt::format_to(std::back_inserter(text),
                 ",lzxid={},lresp={},llat={},minlat={},avglat={},maxlat={}", hex(stats.last_zxid),
                 stats.last_response_ms, stats.last_latency_us / 1000, latency.min,
                 static_cast<int64_t>(latency.average), latency.max);
}

void append_quorum(std::string& text, const config::Config& config,
                   const state::ConfiguredMember& self) {
  fmt::format_to(std::back_inserter(text),
                 "initLimit={}\n"
                 "syncLimit={}\n"
                 "electionAlg=3\n"
                 "electionPort={}\n"
                 "quorumPort={}\n"
                 "peerType={}\n",
                 config.init_limit_ticks, config.sync_limit_ticks,
                 self.addresses.front().election_port, self.addresses.front().quorum_port,
                 self.role == state::MemberRole::kObserver ? 1 : 0);
}

void append_configured(std::string& text, const config::Config& config) {
  for (const state::ConfiguredMember& member : config.members) {
    if (member.cell.empty()) continue;
    fmt::format_to(std::back_inserter(text), "cell.{}={}\n", member.id.value(), member.cell);
  }
  text += "membership: \n" + config::config_node_text(config);
}

void append_client_addresses(std::string& text,
                             const std::vector<state::ConfiguredMember>& members) {
  for (const state::ConfiguredMember& member : members) {
    const auto append = [&](std::string_view key, const std::optional<HostPort>& address) {
      if (address) text += fmt::format("{}.{}={}\n", key, member.id.value(), to_string(*address));
    };
    append("clientAddress", member.client);
    append("secureClientAddress", member.secure_client);
  }
}

void append_shared_settings(std::string& text, const config::Config& config) {
  for (const auto& [name, value] : config::shared_settings(config)) {
    text += "setting." + name + "=" + escaped(value) + "\n";
  }
}

void append_ids(std::string& text, std::string_view key, const std::set<ServerId>& ids) {
  if (!ids.empty()) fmt::format_to(std::back_inserter(text), "{}={}\n", key, text_of_ids(ids));
}

void append_agreed(std::string& text, const Settings& settings) {
  for (const Guest& guest : settings.guests) {
    fmt::format_to(std::back_inserter(text), "guest.{}={}\n", guest.id.value(), guest.line);
    if (guest.cell.empty()) continue;
    fmt::format_to(std::back_inserter(text), "guestCell.{}={}\n", guest.id.value(), guest.cell);
  }
  const FileDifferences file = differences_in(settings.config, settings.agreed.members);
  append_ids(text, "differsInFile", file.all());
  append_ids(text, "addedInFile", file.added);
  append_ids(text, "missingInFile", file.missing);
  append_ids(text, "votersInFile", file.voters);
  append_ids(text, "observersInFile", file.observers);
  append_ids(text, "movedInFile", file.moved);
  if (would_begin_empty(settings.config, settings.agreed.members)) text += "beginsEmpty=true\n";
  text += "membership: \n" + state::lines_of(settings.agreed.members) +
          state::version_line(settings.agreed.version);
}

}  // namespace

std::string_view name_of(Role role) {
  switch (role) {
    case Role::kLooking: return "looking";
    case Role::kStandalone: return "standalone";
    case Role::kLeader: return "leader";
    case Role::kFollower: return "follower";
    case Role::kObserver: return "observer";
  }
  return "unknown";
}

std::string ensemble_id_of(const Stats& stats) {
  return stats.ensemble == EnsembleId() ? "" : fmt::format("0x{:016x}", stats.ensemble.value());
}

std::string_view mode_of(const Stats& stats) {
  return stats.is_read_only || stats.role == Role::kLooking ? kReadOnly : name_of(stats.role);
}

LatencyMs in_ms(const replica::LatencyStats& latency) {
  const double sum_ms = static_cast<double>(latency.sum_us) / 1000;
  return {.min = std::max<int64_t>(latency.min_us, 0) / 1000,
          .average = latency.count == 0 ? 0 : sum_ms / static_cast<double>(latency.count),
          .max = latency.max_us / 1000};
}

std::string average_text(double average) {
  if (!std::isfinite(average)) return "0.0";
  std::string text = fmt::format("{:.4f}", average);
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') text += '0';
  return text == "-0.0" ? "0.0" : text;
}

std::string_view short_name_of(OpCode operation) {
  switch (operation) {
    case OpCode::kPing: return "PING";
    case OpCode::kCreateSession: return "SESS";
    case OpCode::kMulti: return "MULT";
    case OpCode::kMultiRead: return "MLTR";
    case OpCode::kCreate:
    case OpCode::kCreate2:
    case OpCode::kCreateTtl:
    case OpCode::kCreateContainer: return "CREA";
    case OpCode::kDelete:
    case OpCode::kDeleteContainer: return "DELE";
    case OpCode::kSetData: return "SETD";
    case OpCode::kReconfig: return "RECO";
    case OpCode::kSetAcl: return "SETA";
    case OpCode::kCloseSession: return "CLOS";
    case OpCode::kSync: return "SYNC";
    case OpCode::kCheck: return "CHEC";
    case OpCode::kExists: return "EXIS";
    case OpCode::kGetData: return "GETD";
    case OpCode::kSetWatches: return "SETW";
    case OpCode::kSetWatches2: return "STW2";
    case OpCode::kAddWatch: return "ADDW";
    case OpCode::kGetAcl: return "GETA";
    case OpCode::kGetChildren:
    case OpCode::kGetChildren2: return "GETC";
    case OpCode::kGetAllChildrenNumber: return "GETACN";
    case OpCode::kCheckWatches: return "CHKW";
    case OpCode::kRemoveWatches: return "REMW";
    case OpCode::kWhoAmI: return "HOMI";
    case OpCode::kGetEphemerals: return "GETE";
    case OpCode::kNotification:
    case OpCode::kAuth:
    case OpCode::kSasl:
    case OpCode::kError: return "NA";
  }
  return "NA";
}

std::string srvr_text(std::string_view version, const Stats& stats) {
  std::string text = version_line(version, stats);
  append_stats(text, stats);
  return text;
}

std::optional<int64_t> lost_for_ms(const loop::PeerStats& peer, const Moment& now) {
  if (peer.state == loop::PeerState::kLinked || peer.links == 0) return std::nullopt;
  return std::max<int64_t>(now.monotonic_ms() - peer.since_ms, 0);
}

std::string status_text(const Stats& stats) {
  const std::string& last_refusal = stats.refused_peers.last;
  const std::string refused = last_refusal.empty() ? "" : "Last refused: " + last_refusal + "\n";
  std::string text =
      stats.awaits_data ? "No data: beginsEmpty=false, so it waits for a member with data\n" : "";
  if (is_wal_stalled(stats)) {
    text += fmt::format("Stalled WAL: {} ms without an fsync\n", stats.pending_flush_ms);
  }
  if (stats.role == Role::kStandalone) return text + refused;
  for (const loop::PeerStats& peer : stats.peers) {
    const std::string& details =
        peer.state == loop::PeerState::kLinked ? peer.address : peer.last_error;
    fmt::format_to(std::back_inserter(text), "Peer {}: {}", peer.server.value(),
                   loop::name_of(peer.state));
    text += details.empty() ? "\n" : " (" + details + ")\n";
  }
  for (const loop::PeerStats& peer : stats.peers) {
    if (const auto lost_ms = lost_for_ms(peer, stats.now)) {
      fmt::format_to(std::back_inserter(text), "Lost {}: {} ms ago\n", peer.server.value(),
                     *lost_ms);
    } else if (peer.is_silent) {
      fmt::format_to(std::back_inserter(text), "Silent {}: for {} ms\n", peer.server.value(),
                     stats.now.monotonic_ms() - peer.heard_ms);
    }
  }
  if (stats.is_given_up) {
    text += "Given up: another ensemble has gone on in the place of this server's\n";
  } else if (stats.awaits_answers) {
    fmt::format_to(std::back_inserter(text),
                   "Own data: {} znodes; it serves when the other voters of its file have "
                   "answered, none with data of its own\n",
                   stats.znodes);
  }
  if (!stats.last_change.empty()) text += "Last change: " + stats.last_change + "\n";
  return text + refused;
}

LongText stat_text(std::string_view version, const AdminSource& source) {
  const Stats stats = source.stats();
  co_yield version_line(version, stats) + "Clients:\n";
  state::Cursor cursor;
  while (const auto connection = source.next_connection(cursor)) {
    std::string line;
    append_brief(line, *connection);
    co_yield line + ")\n";
  }
  std::string text = "\n";
  append_stats(text, stats);
  co_yield text + status_text(stats);
}

LongText cons_text(const AdminSource& source, bool with_logins) {
  state::Cursor cursor;
  while (const auto connection = source.next_connection(cursor)) {
    std::string line;
    append_brief(line, *connection);
    if (connection->session != SessionId{}) append_session(line, *connection);
    // The login comes last, because a certificate's subject may contain commas and parentheses.
    if (with_logins && !connection->login.empty()) line += ",login=" + escaped(connection->login);
    co_yield line + ")\n";
  }
  co_yield "\n";
}

std::string conf_text(const Settings& settings, const DirectorySizes& sizes,
                      std::string_view identity) {
  const config::Config& config = settings.config;
  std::string text = fmt::format(
      "clientPort={}\n"
      "secureClientPort={}\n"
      "dataDir={}\n"
      "dataDirSize={}\n"
      "dataLogDir={}\n"
      "dataLogSize={}\n"
      "tickTime={}\n"
      "maxClientCnxns={}\n"
      "minSessionTimeout={}\n"
      "maxSessionTimeout={}\n"
      "clientPortListenBacklog={}\n"
      "serverId={}\n",
      shown_port(settings.client_port), shown_port(settings.secure_client_port), settings.data_dir,
      sizes.data_bytes, settings.log_dir, sizes.log_bytes, config.tick_time_ms,
      config.max_connections_per_address, config.min_session_timeout_ms,
      config.max_session_timeout_ms, config.listen_backlog, config.server_id.value());
  // By the names of the keys with which the ports are configured.
  if (settings.metrics_port != 0) {
    text += fmt::format("metricsProvider.httpPort={}\n", settings.metrics_port);
  }
  if (settings.metrics_https_port != 0) {
    text += fmt::format("metricsProvider.httpsPort={}\n", settings.metrics_https_port);
  }
  const state::ConfiguredMember* self = settings.self();
  const bool has_others = self != nullptr && settings.members().size() > 1;
  if (has_others) append_quorum(text, config, *self);
  append_ids(text, "votersInData", settings.voters_in_data);
  if (sizes.backups != "") text += "backups=" + sizes.backups.value_or("unreadable") + "\n";
  if (!sizes.backup_error.empty()) text += "backupError=" + sizes.backup_error + "\n";
  if (!settings.restart_error.empty()) text += "restartError=" + settings.restart_error + "\n";
  if (!config.begins_empty) text += "beginsEmpty=false\n";
  // A server without server lines answers as a standalone ZooKeeper does.
  if (!settings.members().empty()) text += identity;
  append_client_addresses(text, settings.published);
  if (has_others) append_shared_settings(text, config);
  if (!settings.agreed.members.empty()) {
    append_agreed(text, settings);
  } else if (has_others) {
    append_configured(text, config);
  }
  return text;
}

std::string dirs_text(const DirectorySizes& sizes) {
  return fmt::format("datadir_size: {}\nlogdir_size: {}\n", sizes.data_bytes, sizes.log_bytes);
}

std::string envi_text(std::string_view version, const Environment& environment) {
  return fmt::format(
      "Environment:\n"
      "zookeeper.version={}\n"
      "host.name={}\n"
      "os.name={}\n"
      "os.arch={}\n"
      "os.version={}\n"
      "user.name={}\n"
      "user.home={}\n"
      "user.dir={}\n"
      "os.memory.free={}MB\n"
      "os.memory.max={}MB\n"
      "os.memory.total={}MB\n",
      version, environment.host_name, environment.os_name, environment.os_arch,
      environment.os_version, environment.user_name, environment.user_home, environment.user_dir,
      environment.memory.free, environment.memory.total, environment.memory.total);
}

}  // namespace topod::admin
