#include "server/monitor/administration.h"

#include <filesystem>
#include <fstream>

#include "server/monitor/namespace_quotas.h"
#include "server/system/disk.h"

namespace topod::monitor {

namespace {

constexpr int64_t kTraceMaskDefault = 306;

uint64_t directory_bytes(const std::string& directory) {
  uint64_t bytes = 0;
  std::error_code error;
  std::filesystem::recursive_directory_iterator it(directory, error);
  const std::filesystem::recursive_directory_iterator end;
  for (; !error && it != end; it.increment(error)) {
    std::error_code file_error;
    if (!it->is_regular_file(file_error)) continue;
    const uint64_t size = it->file_size(file_error);
    if (!file_error) bytes += size;
  }
  return bytes;
}

// Numbers and commas, whatever the file holds.
std::string noted_backups(const std::string& data_dir) {
  constexpr size_t kBytesMax = 64;
  const std::string path = data_dir + "/backup-times";
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return {};
  std::string text(kBytesMax, '\0');
  std::ifstream(path).read(text.data(), kBytesMax - 1);
  return text.substr(0, text.find_first_not_of("0123456789,"));
}

// Where a guest is; empty if its file does not say it.
std::string line_of(ServerId guest, std::string_view lines) {
  const std::string key = "server." + std::to_string(guest.value()) + "=";
  if (!lines.starts_with(key)) return {};
  const std::string_view line = lines.substr(0, lines.find('\n')).substr(key.size());
  return state::parse_member(guest, line) ? std::string(line) : std::string();
}

uint64_t open_files() {
  std::error_code error;
  std::filesystem::directory_iterator it("/proc/self/fd", error);
  return error ? 0 : static_cast<uint64_t>(std::distance(it, {}));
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

loop::WordAnswer Administration::answer(std::string_view word, std::string_view argument) {
  const std::optional<admin::Word> known = admin::parse_word(word);
  if (!known) return {};
  const size_t needed = whitelist_.allows(*known) ? admin::argument_bytes(*known) : 0;
  if (argument.size() < needed) return {loop::WordAnswer::Kind::kNeedsArgument, {}};
  admin::Answer answer = admin::answer(*known, argument, whitelist_, *this);
  switch (answer.request) {
    case admin::Request::kNothing: break;
    case admin::Request::kResetConnectionStats: replica_.clients().reset_connection_stats(); break;
    case admin::Request::kResetServerStats: replica_.clients().reset_stats(); break;
    case admin::Request::kSetTraceMask: trace_mask_ = answer.trace_mask; break;
  }
  return {loop::WordAnswer::Kind::kAnswer, std::move(answer.text)};
}

admin::Environment Administration::environment() const {
  admin::Environment now = environment_;
  now.memory = admin::read_memory();
  return now;
}

admin::MachineStats Administration::machine_stats() const {
  return {.data_disk = system::disk_size(config_.data_dir),
          .log_disk = system::disk_size(facts_.log_dir),
          .open_files = open_files()};
}

int64_t Administration::free_bytes() const {
  return std::min(system::disk_size(config_.data_dir).free_bytes,
                  system::disk_size(facts_.log_dir).free_bytes);
}

std::vector<admin::NamespaceQuota> Administration::quotas() const {
  return quotas_by_namespace(replica_.state());
}

std::vector<admin::ConnectionInfo> Administration::connections() const {
  std::vector<admin::ConnectionInfo> infos;
  for (const loop::ClientSocket& socket : net_.sockets()) {
    admin::ConnectionInfo info;
    info.peer = socket.peer;
    info.interest_bits = socket.asks_word || !socket.is_read ? 0 : 1;
    info.queued = socket.unsent_bytes > 0 ? 1 : 0;
    if (const replica::Connection* connection = replica_.clients().find(socket.id)) {
      info.queued += connection->pending.size();
      info.session = connection->shown_session();
      if (connection->session != info.session) info.owner = connection->session;
      info.timeout_ms = connection->timeout_ms;
      info.stats = connection->stats;
      info.stats.received += socket.asks_word ? 1 : 0;
    }
    infos.push_back(std::move(info));
  }
  return infos;
}

admin::DirectorySizes Administration::directory_sizes() const {
  return {.data_bytes = directory_bytes(tree_.path()),
          .log_bytes = directory_bytes(facts_.log_dir),
          .backups = noted_backups(config_.data_dir)};
}

// Servers that the ensemble serves though no configuration names them.
std::vector<admin::Guest> Administration::guests() const {
  std::vector<admin::Guest> guests;
  const zab::Leader* leader = replica_.zab().leading();
  if (leader == nullptr) return guests;
  for (const auto& [server, learner] : leader->learners()) {
    if (!replica_.zab().membership().is_guest(server)) continue;
    guests.push_back({server, line_of(server, learner.lines)});
  }
  return guests;
}

admin::Settings Administration::settings() const {
  const zab::Membership& membership = replica_.zab().membership();
  std::set<ServerId> voters_in_data;
  if (membership.differs()) {
    for (const zab::Voter& voter : membership.voters()) voters_in_data.insert(voter.id);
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
          .voters_in_data = std::move(voters_in_data)};
}

admin::SessionsDump Administration::sessions() const {
  const Moment now = clock_.now();
  admin::SessionsDump dump;
  if (config_.local_sessions) {
    auto& buckets = dump.local_expiring_at_ms.emplace();
    for (const auto& [id, session] : replica_.clients().local_sessions().by_id()) {
      buckets[now.wall_ms + session.deadline_ms() - now.monotonic_ms()].push_back(id);
    }
  }
  if (replica_.zab().leading() == nullptr) {
    dump.expires_here = false;
    for (const auto& [id, session] : replica_.state().sessions) {
      dump.timeouts_ms.emplace_back(id, state::lifetime_ms(session));
    }
    return dump;
  }
  for (const auto& [deadline_ms, ids] : replica_.tracker().buckets().buckets()) {
    auto& list = dump.expiring_at_ms[now.wall_ms + deadline_ms - now.monotonic_ms()];
    list.assign(ids.begin(), ids.end());
  }
  return dump;
}

admin::ConnectionsDump Administration::connection_expiry() const {
  // Connections expire with their session; those without one soon after they were opened.
  const Moment now = clock_.now();
  admin::ConnectionsDump dump;
  for (const loop::ClientSocket& socket : net_.sockets()) {
    const replica::Connection* connection = replica_.clients().find(socket.id);
    if (connection == nullptr) continue;
    const bool live = connection->session != SessionId{};
    const int64_t deadline_ms = live ? connection->touched_ms + connection->timeout_ms
                                     : connection->opened_ms + config_.sessionless_timeout_ms;
    dump.expiring_at_ms[now.wall_ms + deadline_ms - now.monotonic_ms()].push_back(
        {socket.peer, connection->shown_session()});
  }
  return dump;
}

std::map<SessionId, std::vector<std::string>> Administration::ephemerals() const {
  const state::State& state = replica_.state();
  std::map<SessionId, std::vector<std::string>> result;
  for (const auto& [id, session] : state.sessions) {
    for (const NodeId node : session.ephemerals) {
      result[id].push_back(state.tree.path(state.tree.by_id(node)));
    }
  }
  return result;
}

state::Watches::Summary Administration::watch_summary() const {
  return replica_.clients().watches().summary();
}

std::map<std::string, std::set<SessionId>> Administration::watches_by_path() const {
  std::map<std::string, std::set<SessionId>> result;
  for (const auto& [path, connections] : replica_.clients().watches().by_path()) {
    for (const ConnectionId id : connections) {
      const replica::Connection* connection = replica_.clients().find(id);
      if (connection != nullptr) result[path].insert(connection->shown_session());
    }
  }
  return result;
}

std::vector<admin::DigestEntry> Administration::digest_log() const {
  std::vector<admin::DigestEntry> entries;
  for (const auto& sample : replica_.comparison().samples()) {
    entries.push_back({sample.zxid, sample.digest.low()});
  }
  return entries;
}

}  // namespace topod::monitor
