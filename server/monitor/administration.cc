#include "server/monitor/administration.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "proto/base/escape.h"
#include "server/monitor/lock_owner.h"
#include "server/monitor/namespace_quotas.h"
#include "server/system/disk.h"

namespace topod::monitor {

namespace {

constexpr int64_t kTraceMaskDefault = 306;

// Where a guest is; empty if its file does not say it.
std::string line_of(ServerId guest, std::string_view lines) {
  const std::string key = "server." + std::to_string(guest.value()) + "=";
  if (!lines.starts_with(key)) return {};
  const std::string_view line = lines.substr(0, lines.find('\n')).substr(key.size());
  return state::parse_member(guest, line) ? std::string(line) : std::string();
}

std::string cell_of_guest(ServerId guest, std::string_view lines) {
  const std::string key = "\ncell." + std::to_string(guest.value()) + "=";
  const size_t found = lines.find(key);
  if (found == std::string_view::npos) return {};
  lines.remove_prefix(found + key.size());
  return std::string(lines.substr(0, lines.find('\n')));
}

// The lowest id above `last` of a connection of either protocol.
std::optional<ConnectionId> connection_after(const replica::Replica& replica, ConnectionId last) {
  std::optional<ConnectionId> lowest;
  for (const auto* connections : {&replica.clients().by_id(), &replica.etcd().by_id()}) {
    const auto next = connections->upper_bound(last);
    if (next != connections->end() && (!lowest || next->first < *lowest)) lowest = next->first;
  }
  return lowest;
}

}  // namespace

Administration::Administration(const config::Config& config, Facts facts, replica::Replica& replica,
                               const loop::ClientNet& net, const loop::LogStore& log,
                               const loop::TreeStore& tree, const system::Clock& clock)
    : config_(config),
      facts_(std::move(facts)),
      replica_(replica),
      net_(net),
      log_(log),
      tree_(tree),
      clock_(clock),
      whitelist_(config.four_letter_words),
      environment_(admin::read_environment()),
      trace_mask_(kTraceMaskDefault) {}

loop::WordAnswer Administration::answer(std::string_view word, std::string_view argument,
                                        const std::vector<state::AuthId>& ids) {
  const std::optional<admin::Word> known = admin::parse_word(word);
  if (!known) return {};
  const admin::Reader reader = admin::reader_of(config_, ids);
  const size_t needed =
      whitelist_.refusal(*known, reader).empty() ? admin::argument_bytes(*known) : 0;
  if (argument.size() < needed) return {loop::WordAnswer::Kind::kNeedsArgument, {}};
  admin::Answer answer = admin::answer(*known, argument, whitelist_, *this, reader);
  switch (answer.request) {
    case admin::Request::kNothing: break;
    case admin::Request::kResetConnectionStats: reset_connection_stats(); break;
    case admin::Request::kResetServerStats: reset_server_stats(); break;
    case admin::Request::kSetTraceMask: trace_mask_ = answer.trace_mask; break;
  }
  return {loop::WordAnswer::Kind::kAnswer, std::move(answer.text), std::move(answer.rest)};
}

admin::Environment Administration::environment() const {
  admin::Environment now = environment_;
  now.memory = admin::read_memory();
  return now;
}

admin::MachineStats Administration::machine_stats() const {
  const system::FileSample sample = files();
  std::optional<int64_t> inodes;
  for (const auto& disk : {sample.data_disk, sample.log_disk}) {
    if (disk && disk->free_inodes && (!inodes || disk->free_inodes < inodes))
      inodes = disk->free_inodes;
  }
  return {.data_disk = sample.data_disk,
          .log_disk = sample.log_disk,
          .open_files = sample.open_files,
          .is_log_missing = sample.is_log_missing,
          .are_files_unusable = !sample.error.empty(),
          .is_remounted = sample.is_remounted,
          .free_inodes = inodes,
          .damaged_bytes = sample.damaged_bytes};
}

int64_t Administration::free_bytes() const {
  const system::FileSample sample = files();
  if (!sample.data_disk || !sample.log_disk) return 0;  // The flight recorder omits a 0.
  return std::min(sample.data_disk->free_bytes, sample.log_disk->free_bytes);
}

std::vector<admin::NamespaceQuota> Administration::quotas() const {
  std::vector<admin::NamespaceQuota> quotas = quotas_by_namespace(replica_.state());
  for (admin::NamespaceQuota& quota : quotas) {
    // If a prefix exceeds its quota, a client that is not confined may have written there.
    const bool is_confined =
        replica_.tenants().is_listed("/" + quota.name) && quota.fullest_percent <= 100;
    quota.is_unenforced &= !config_.enforce_quota && !is_confined;
  }
  return quotas;
}

std::optional<admin::ConnectionInfo> Administration::next_connection(state::Cursor& cursor) const {
  const auto id =
      connection_after(replica_, ConnectionId(static_cast<uint64_t>(cursor.last.value_or(0))));
  if (!id) return std::nullopt;
  cursor.last = static_cast<int64_t>(id->value());
  const loop::ClientSocket socket = net_.describe(*id);
  admin::ConnectionInfo info;
  info.id = *id;
  info.peer = socket.peer;
  info.interest_bits = socket.asks_word || !socket.is_read ? 0 : 1;
  info.queued = socket.unsent_bytes > 0 ? 1 : 0;
  const replica::Connection* connection = replica_.clients().find(*id);
  if (connection == nullptr) {
    const auto& of_etcd = replica_.etcd().by_id();
    if (const auto found = of_etcd.find(*id); found != of_etcd.end()) {
      info.login = found->second->login();
    }
    return info;
  }
  info.login = connection->login();
  info.queued += connection->pending.size();
  info.session = connection->shown_session();
  if (connection->session != info.session) info.owner = connection->session;
  info.timeout_ms = connection->timeout_ms;
  info.stats = connection->stats;
  info.stats.received += socket.asks_word ? 1 : 0;
  // A connection expires with its session; one without a session soon after it was opened.
  info.deadline_ms = connection->session != SessionId{}
                         ? connection->touched_ms + connection->timeout_ms
                         : connection->opened_ms + config_.sessionless_timeout_ms;
  info.has_watches = replica_.clients().watches().has_listed(*id);
  return info;
}

admin::DirectorySizes Administration::directory_sizes() const {
  const system::FileSample sample = files();
  return {.data_bytes = sample.tree_bytes,
          .log_bytes = sample.log_bytes,
          .backups = sample.backup_times,
          .backup_error = sample.backup_error};
}

// Servers that the ensemble serves though no configuration names them.
std::vector<admin::Guest> Administration::guests() const {
  std::vector<admin::Guest> guests;
  const zab::Leader* leader = replica_.zab().leading();
  if (leader == nullptr) return guests;
  for (const auto& [server, learner] : leader->learners()) {
    if (!replica_.zab().membership().is_guest(server)) continue;
    guests.push_back(
        {server, line_of(server, learner.lines), cell_of_guest(server, learner.lines)});
  }
  return guests;
}

admin::Settings Administration::settings() const {
  const zab::Membership& membership = replica_.zab().membership();
  std::set<ServerId> voters_in_data;
  if (membership.differs()) {
    for (const zab::Voter& voter : membership.voters()) voters_in_data.insert(voter.id);
  }
  std::vector<state::ConfiguredMember> published = replica_.published().members;
  for (const admin::Guest& guest : guests()) {
    const auto line = state::parse_member(guest.id, guest.line);
    if (line) published.push_back(replica_.member_addresses().resolve(*line));
  }
  return {.config = config_,
          .client_port = facts_.client_port,
          .secure_client_port = facts_.secure_client_port,
          .data_dir = tree_.path(),
          .log_dir = facts_.log_dir,
          .metrics_port = facts_.metrics_port,
          .metrics_https_port = facts_.metrics_https_port,
          .agreed = state::configuration_of(replica_.state()),
          .guests = guests(),
          .voters_in_data = std::move(voters_in_data),
          .restart_error = restart_error_,
          .published = std::move(published)};
}

admin::SessionTables Administration::session_tables() const {
  return {.expires_here = replica_.zab().leading() != nullptr, .has_local = config_.local_sessions};
}

std::optional<admin::SessionInfo> Administration::next_session(state::Cursor& cursor) const {
  const state::Sessions& sessions = replica_.state().sessions;
  const auto next = cursor.last ? sessions.after(SessionId(*cursor.last)) : sessions.begin();
  if (next == sessions.end()) return std::nullopt;
  const auto& [id, session] = *next;
  cursor.last = id.value();
  admin::SessionInfo info{.id = id,
                          .timeout_ms = state::lifetime_ms(session),
                          .has_ephemerals = !session.ephemerals.empty()};
  // The time that is left at time 0 is the deadline.
  const int64_t deadline_ms = replica_.tracker().buckets().left_ms(id, 0);
  if (deadline_ms > 0) info.deadline_ms = deadline_ms;
  return info;
}

std::optional<admin::SessionInfo> Administration::next_local_session(state::Cursor& cursor) const {
  const auto& sessions = replica_.clients().local_sessions().by_id();
  const auto next = cursor.last ? sessions.upper_bound(SessionId(*cursor.last)) : sessions.begin();
  if (next == sessions.end()) return std::nullopt;
  const auto& [id, session] = *next;
  cursor.last = id.value();
  return admin::SessionInfo{id, session.timeout_ms, session.deadline_ms()};
}

std::vector<std::string> Administration::ephemerals(SessionId owner, state::Cursor& cursor) const {
  const state::State& state = replica_.state();
  std::vector<std::string> piece;
  const state::Session* session = state.sessions.find(owner);
  cursor.is_at_end = session == nullptr;
  if (cursor.is_at_end) return piece;
  const auto& nodes = session->ephemerals;
  auto next = nodes.upper_bound(NodeId(static_cast<uint64_t>(cursor.last.value_or(0))));
  for (size_t bytes = 0;
       next != nodes.end() && piece.size() < state::kPieceRows && bytes < state::kPieceBytes;
       ++next) {
    bytes += piece.emplace_back(state.tree.path(state.tree.by_id(*next))).size();
    cursor.last = static_cast<int64_t>(next->value());
  }
  cursor.is_at_end = next == nodes.end();
  return piece;
}

state::Watches::Summary Administration::watch_summary() const {
  return replica_.clients().watches().summary();
}

std::vector<std::string> Administration::watched_paths(ConnectionId connection,
                                                       state::Cursor& cursor) const {
  return replica_.clients().watches().paths_of(connection, cursor);
}

std::map<std::string, std::set<SessionId>> Administration::watches_by_path(
    state::Cursor& cursor) const {
  std::map<std::string, std::set<SessionId>> result;
  for (const auto& [path, connections] : replica_.clients().watches().by_path(cursor)) {
    std::set<SessionId>& sessions = result.try_emplace(result.end(), path)->second;
    for (const ConnectionId id : connections) {
      const replica::Connection* connection = replica_.clients().find(id);
      if (connection != nullptr) sessions.insert(connection->shown_session());
    }
  }
  return result;
}

admin::LongText Administration::etcd_locks() const {
  NodeId last;
  while (const auto key = locks_->next_etcd_key(last)) {
    const LockOwner owner = owner_of_lock(replica_, *key, clock_.now());
    const std::string client = owner.connection ? net_.describe(*owner.connection).peer : "";
    co_yield fmt::format("lease={:#x} ttlMs={} leftMs={} idleMs={} abandoned={:d} client={}\n",
                         static_cast<uint64_t>(key->lease.value()), owner.ttl_ms, owner.left_ms,
                         owner.idle_ms, owner.seems_abandoned, client);
  }
  co_yield "\n";
}

// The leader lists every lease, and another member those that its own clients have used. A time of
// -1 is unknown.
admin::LongText Administration::etcd_leases() const {
  for (std::optional<SessionId> last;;) {
    const state::Sessions& sessions = replica_.state().sessions;
    const auto next = last ? sessions.after(*last) : sessions.begin();
    if (next == sessions.end()) break;
    last = next->first;
    const std::string line = state::is_lease(next->second) ? lease_line(next->second) : "";
    co_yield line;
  }
  co_yield "\n";
}

std::string Administration::lease_line(const state::Session& lease) const {
  const auto& renewals = replica_.etcd().renewals();
  const auto renewal = renewals.find(lease.id);
  const bool is_used_here = renewal != renewals.end();
  if (!is_used_here && !replica_.tracker().is_active()) return "";
  return fmt::format(
      "lease={:#x} ttlMs={} keys={} idleMs={} prefix={} user={} client={}\n",
      static_cast<uint64_t>(lease.id.value()), state::lifetime_ms(lease), lease.ephemerals.size(),
      is_used_here ? clock_.now().monotonic_ms() - renewal->second.monotonic_ms : -1,
      replica_.tenants().prefix_of(lease.id),
      is_used_here ? escaped(replica_.tenants().name_of(renewal->second.user.client)) : "",
      is_used_here ? net_.describe(renewal->second.connection).peer : "");
}

// As in wchc, each client is followed by its keys. An asterisk marks the prefix of a range.
admin::LongText Administration::etcd_watches() const {
  replica::EtcdWatchId id{};
  ConnectionId listed;
  while (const state::KeyRange* range = replica_.etcd().watches().next(id)) {
    std::string lines;
    if (std::exchange(listed, id.stream.connection) != id.stream.connection) {
      lines = net_.describe(listed).peer + "\n";
    }
    lines += "\t";
    lines += range->is_single() ? escaped(range->key()) : escaped(range->common_prefix()) + "*";
    co_yield lines + "\n";
  }
  co_yield "\n";
}

std::vector<admin::DigestEntry> Administration::digest_log() const {
  std::vector<admin::DigestEntry> entries;
  for (const auto& sample : replica_.comparison().samples()) {
    entries.push_back({sample.zxid, sample.digest.low()});
  }
  return entries;
}

}  // namespace topod::monitor
