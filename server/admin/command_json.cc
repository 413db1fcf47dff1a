#include "server/admin/command_json.h"

#include <algorithm>
#include <iterator>

#include <nlohmann/json.hpp>

#include "proto/base/text.h"
#include "server/admin/listings.h"
#include "server/admin/text.h"
#include "server/config/version.h"

namespace topod::admin {

using Json = nlohmann::ordered_json;

struct Command {
  std::string_view name;
  std::string_view short_name;  // empty: none
  std::optional<Word> word;
  bool needs_serving;
  void (*add)(const AdminSource& source, Json& json);
  LongText (*list)(const AdminSource& source) = nullptr;  // further fields, of any size
};

namespace {

void add_configuration(const AdminSource& source, Json& json) {
  const Settings settings = source.settings();
  const config::Config& config = settings.config;
  json["client_port"] = settings.client_port;
  json["data_dir"] = settings.data_dir;
  json["data_log_dir"] = settings.log_dir;
  json["tick_time"] = config.tick_time_ms;
  json["max_client_cnxns"] = config.max_connections_per_address;
  json["min_session_timeout"] = config.min_session_timeout_ms;
  json["max_session_timeout"] = config.max_session_timeout_ms;
  json["server_id"] = config.server_id.value();
  json["client_port_listen_backlog"] = config.listen_backlog;
  if (settings.metrics_port != 0) json["metrics_http_port"] = settings.metrics_port;
  if (settings.metrics_https_port != 0) json["metrics_https_port"] = settings.metrics_https_port;
  const state::ConfiguredMember* self = settings.self();
  if (self == nullptr || settings.members().size() < 2) return;
  json["init_limit"] = config.init_limit_ticks;
  json["sync_limit"] = config.sync_limit_ticks;
  json["election_alg"] = 3;
  json["election_port"] = self->addresses.front().election_port;
  json["quorum_port"] = self->addresses.front().quorum_port;
  json["peer_type"] = self->role == state::MemberRole::kObserver ? 1 : 0;
}

void add_dirs(const AdminSource& source, Json& json) {
  const DirectorySizes sizes = source.directory_sizes();
  json["datadir_size"] = sizes.data_bytes;
  json["logdir_size"] = sizes.log_bytes;
}

void add_environment(const AdminSource& source, Json& json) {
  const Environment environment = source.environment();
  json["zookeeper.version"] = config::protocol_version();
  json["host.name"] = environment.host_name;
  json["os.name"] = environment.os_name;
  json["os.arch"] = environment.os_arch;
  json["os.version"] = environment.os_version;
  json["user.name"] = environment.user_name;
  json["user.home"] = environment.user_home;
  json["user.dir"] = environment.user_dir;
  json["os.memory.free"] = std::to_string(environment.memory.free) + "MB";
  json["os.memory.max"] = std::to_string(environment.memory.total) + "MB";
  json["os.memory.total"] = std::to_string(environment.memory.total) + "MB";
}

void add_trace_mask(const AdminSource& source, Json& json) {
  json["tracemask"] = source.trace_mask();
}

void add_hash(const AdminSource& source, Json& json) {
  Json& digests = json["digests"] = Json::array();
  for (const DigestEntry& entry : source.digest_log()) {
    digests.push_back({{"zxid", entry.zxid.value()}, {"digest", entry.digest}});
  }
}

void add_read_only(const AdminSource& source, Json& json) {
  json["read_only"] = source.stats().is_read_only;
}

void add_last_snapshot(const AdminSource& source, Json& json) {
  const auto last = source.stats().last_checkpoint.value_or(loop::StoredCheckpoint{});
  json["zxid"] = hex(last.zxid.value()).substr(2);  // bare, here alone
  json["timestamp"] = last.wall_ms / 1000;
}

void add_leader(const AdminSource& source, Json& json) {
  const Stats stats = source.stats();
  json["is_leader"] = leads(stats);
  json["leader_id"] = stats.leader;
  json["leader_ip"] = "";
  const Settings settings = source.settings();
  for (const state::ConfiguredMember& member : settings.members()) {
    if (member.id.value() == stats.leader) json["leader_ip"] = member.addresses.front().host;
  }
}

void add_monitor(const AdminSource& source, const Reader& reader, Json& json) {
  for (const MntrMetric& metric : mntr_stats(config::protocol_version(), source.stats(),
                                             source.machine_stats(), quotas_for(reader, source))) {
    std::visit([&](const auto& value) { json[metric.name] = value; }, metric.value);
  }
}

void add_observers(const AdminSource& source, Json& json) {
  Json observers = Json::array();
  const Stats stats = source.stats();
  if (stats.leading) {
    for (const LearnerStats& learner : stats.leading->learners) {
      if (learner.observes && learner.is_synchronised) observers.push_back(learner.server.value());
    }
  }
  json["synced_observers"] = observers.size();
  json["observers"] = std::move(observers);
}

void add_nothing(const AdminSource&, Json&) {}

void reset_connection_stats(const AdminSource& source, Json&) { source.reset_connection_stats(); }

void reset_server_stats(const AdminSource& source, Json&) { source.reset_server_stats(); }

void add_server_stats(const AdminSource& source, Json& json) {
  const Stats stats = source.stats();
  const replica::ClientStats& clients = stats.clients;
  const LatencyMs latency = in_ms(clients.latency);
  const DirectorySizes sizes = source.directory_sizes();
  const Json responses = {{"last_buffer_size", clients.last_reply_bytes},
                          {"min_buffer_size", clients.min_reply_bytes},
                          {"max_buffer_size", clients.max_reply_bytes}};
  json["version"] = config::protocol_version();
  json["read_only"] = stats.is_read_only;
  const size_t plain_connections = stats.connections - stats.port.secure_connections;
  json["server_stats"] = {{"packets_sent", clients.sent},
                          {"packets_received", clients.received},
                          {"client_response_stats", responses},
                          {"provider_null", false},
                          {"uptime", stats.uptime_ms},
                          {"server_state", mode_of(stats)},
                          {"outstanding_requests", stats.outstanding_requests},
                          {"min_latency", latency.min},
                          {"avg_latency", latency.average},
                          {"max_latency", latency.max},
                          {"data_dir_size", sizes.data_bytes},
                          {"log_dir_size", sizes.log_bytes},
                          {"last_processed_zxid", stats.newest.value()},
                          {"num_alive_client_connections", stats.connections},
                          {"auth_failed_count", clients.auth_failures},
                          {"non_mtlsremote_conn_count", plain_connections},
                          {"non_mtlslocal_conn_count", 0}};
  json["client_response"] = responses;
  if (stats.leading) {
    const zab::Leader::ProposalBytes& bytes = stats.leading->proposal_bytes;
    json["proposal_stats"] = {{"last_buffer_size", bytes.last},
                              {"min_buffer_size", bytes.min},
                              {"max_buffer_size", bytes.max}};
  }
  json["node_count"] = stats.znodes;
}

std::string client_address_of(const config::Config& config, const state::ConfiguredMember& member) {
  return member.client && !config.hides_client_addresses ? to_string(*member.client) : "";
}

std::vector<std::string> addresses_of(const state::ConfiguredMember& member,
                                      uint16_t state::PeerAddress::* port) {
  std::vector<std::string> addresses;
  addresses.reserve(member.addresses.size());
  for (const state::PeerAddress& address : member.addresses) {
    addresses.push_back(to_string(HostPort{address.host, address.*port}));
  }
  return addresses;
}

void add_voting_view(const AdminSource& source, Json& json) {
  const Settings settings = source.settings();
  Json& voters = json["current_config"] = Json::object();
  for (const state::ConfiguredMember& member : settings.members()) {
    if (member.role == state::MemberRole::kObserver) continue;
    voters[std::to_string(member.id.value())] = {
        {"server_addresses", addresses_of(member, &state::PeerAddress::quorum_port)},
        {"election_addresses", addresses_of(member, &state::PeerAddress::election_port)},
        {"client_address", client_address_of(settings.config, member)},
        {"learner_type", "participant"}};
  }
}

void add_watch_summary(const AdminSource& source, Json& json) {
  const state::Watches::Summary summary = source.watch_summary();
  json["num_connections"] = summary.connections;
  json["num_paths"] = summary.paths;
  json["num_total_watches"] = summary.pairs;
}

void add_zab_state(const AdminSource& source, Json& json) {
  const Stats stats = source.stats();
  const Settings settings = source.settings();
  json["myid"] = stats.server.value();
  json["is_leader"] = leads(stats);
  if (const state::ConfiguredMember* self = settings.self()) {
    json["quorum_address"] = addresses_of(*self, &state::PeerAddress::quorum_port).front();
    json["election_address"] = addresses_of(*self, &state::PeerAddress::election_port).front();
    json["client_address"] = client_address_of(settings.config, *self);
  }
  json["voting"] = stats.votes;
  json["last_zxid"] = hex(stats.newest.value());
  json["zab_epoch"] = epoch_of(stats.newest).value();
  json["zab_counter"] = counter_of(stats.newest);
  json["zabstate"] = stats.phase;
  Json& lost = json["lost_links_ms"] = Json::object();
  for (const loop::PeerStats& peer : stats.peers) {
    if (const auto lost_ms = lost_for_ms(peer, stats.now)) {
      lost[std::to_string(peer.server.value())] = *lost_ms;
    }
  }
}

constexpr Command kCommands[] = {
    {"configuration", "conf", Word::kConf, true, add_configuration},
    {"connection_stat_reset", "crst", std::nullopt, true, reset_connection_stats},
    {"connections", "cons", Word::kCons, true, add_nothing, connections_json},
    {"dirs", "", Word::kDirs, true, add_dirs},
    {"dump", "", Word::kDump, true, add_nothing, dump_json},
    {"environment", "envi", Word::kEnvi, false, add_environment},
    {"get_trace_mask", "gtmk", Word::kGtmk, false, add_trace_mask},
    {"hash", "", Word::kHash, true, add_hash},
    {"is_read_only", "isro", Word::kIsro, true, add_read_only},
    {"last_snapshot", "lsnp", std::nullopt, true, add_last_snapshot},
    {"leader", "lead", std::nullopt, true, add_leader},
    {"monitor", "mntr", Word::kMntr, true, add_nothing},
    {"observers", "obsr", std::nullopt, true, add_observers},
    {"ruok", "", std::nullopt, true, add_nothing},
    {"server_stats", "srvr", Word::kSrvr, true, add_server_stats},
    {"stat_reset", "srst", std::nullopt, true, reset_server_stats},
    {"stats", "stat", Word::kStat, true, add_server_stats, brief_connections_json},
    {"voting_view", "", std::nullopt, true, add_voting_view},
    {"watch_summary", "wchs", Word::kWchs, true, add_watch_summary},
    {"watches", "wchc", Word::kWchc, true, add_nothing, watches_json},
    {"watches_by_path", "wchp", Word::kWchp, true, add_nothing, watches_by_path_json},
    {"zabstate", "", std::nullopt, false, add_zab_state},
};

// Paths are whatever clients have named them.
std::string indented(const Json& json) {
  return json.dump(2, ' ', false, Json::error_handler_t::replace);
}

std::string finished(Json json, std::string_view command, const char* error) {
  json["command"] = command;
  json["error"] = error == nullptr ? Json(nullptr) : Json(error);
  return indented(json) + "\n";
}

// An object that is left open for more fields.
std::string unfinished(const Json& json) {
  if (json.empty()) return "{\n";
  const std::string text = indented(json);
  return text.substr(0, text.rfind('\n')) + ",\n";
}

}  // namespace

const Command* find_command(std::string_view name) {
  // A name that ZooKeeper knows too.
  if (name == "config") name = "configuration";
  if (name == "env") name = "environment";
  const auto* found =
      std::find_if(std::begin(kCommands), std::end(kCommands), [&](const Command& command) {
        return command.name == name || (!name.empty() && command.short_name == name);
      });
  return found == std::end(kCommands) ? nullptr : found;
}

std::optional<std::string> refused_command(const Command& command, const Whitelist& words,
                                           const Reader& reader) {
  std::string why;
  if (command.word) {
    why = words.refusal(*command.word, reader);
  } else if (const std::optional<Word> reset = parse_word(command.short_name)) {
    why = words.refusal_of_reader(*reset, reader);
  } else if (reader.scope == Reader::Scope::kConfined && command.name != "ruok") {
    why = "this command is not executed because the certificate is confined to a prefix.";
  }
  if (why.empty()) return std::nullopt;
  return finished(Json::object(), command.name, why.c_str());
}

LongText run(const Command& command, const AdminSource& source, Reader reader) {
  Json json = Json::object();
  const char* error = nullptr;
  if (command.needs_serving && !serves_clients(source.stats())) {
    error = "This ZooKeeper instance is not currently serving requests";
  } else if (command.word == Word::kMntr) {
    add_monitor(source, reader, json);
  } else {
    command.add(source, json);
  }
  if (error != nullptr || command.list == nullptr) {
    const std::string text = finished(std::move(json), command.name, error);
    co_yield text;
    co_return;
  }
  co_yield unfinished(json);
  co_yield command.list(source);
  const std::string last_fields = finished(Json::object(), command.name, nullptr);
  co_yield last_fields.substr(last_fields.find('\n') + 1);
}

std::optional<std::string> unsupported_command(std::string_view name) {
  if (name == "snapshot" || name == "snap") {
    return finished(Json::object(), "snapshot",
                    "topod does not serve snapshots over HTTP: run `topoctl backup FILE` or "
                    "`etcdctl snapshot save FILE`");
  }
  if (name != "restore" && name != "rest") return std::nullopt;
  return finished(Json::object(), "restore", std::string(trimmed(kRestoreHint)).c_str());
}

std::string unknown_command(std::string_view name) {
  const std::string error = "Unknown command: " + std::string(name);
  return finished(Json::object(), name, error.c_str());
}

std::string command_links(const Whitelist& words, const Reader& reader) {
  std::string page;
  for (const Command& command : kCommands) {
    if (refused_command(command, words, reader)) continue;
    const std::string name(command.name);
    page += "<a href=\"/commands/" + name + "\">" + name + "</a>\n<br/>\n";
  }
  return page;
}

}  // namespace topod::admin
