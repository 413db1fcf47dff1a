// Writes JSON directly, indented like the other commands: a document in memory would take longer to
// build and to free than a turn may.
#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "server/admin/listings.h"
#include "server/admin/text.h"

namespace topod::admin {

// The separators and indentation of one array or object, whose opening bracket is written already.
// The frames of public coroutines hold it, so GCC does not allow it in the unnamed namespace.
class JsonItems {
 public:
  JsonItems(size_t depth, char bracket) : indent_(2 * depth, ' '), bracket_(bracket) {}

  [[nodiscard]] std::string add(std::string_view item) {
    return fmt::format("{}\n{}  {}", std::exchange(is_empty_, false) ? "" : ",", indent_, item);
  }
  [[nodiscard]] std::string add(SessionId session) { return add(std::to_string(session.value())); }
  // A field whose value is an array.
  [[nodiscard]] std::string open(int64_t key) { return add(fmt::format("\"{}\": [", key)); }
  [[nodiscard]] std::string close() const {
    return is_empty_ ? std::string(1, bracket_) : "\n" + indent_ + bracket_;
  }

 private:
  std::string indent_;
  char bracket_;
  bool is_empty_ = true;
};

namespace {

// Clients choose paths, which need not be valid UTF-8.
std::string json_string(std::string_view text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string connection_json(const ConnectionInfo& connection, bool is_brief) {
  const replica::ConnectionStats& stats = connection.stats;
  JsonItems fields(2, '}');
  std::string text = "{";
  const auto add = [&](std::string_view name, const auto& value) {
    text += fields.add(fmt::format("\"{}\": {}", name, value));
  };
  add("remote_socket_address", json_string(connection.peer));
  add("interest_ops", connection.interest_bits);
  add("outstanding_requests", connection.queued);
  add("packets_received", stats.received);
  add("packets_sent", stats.sent);
  if (connection.session != SessionId{} && !is_brief) {
    const LatencyMs latency = in_ms(stats.latency);
    add("session_id", connection.session.value());
    if (connection.owner != SessionId{}) add("ephemeral_owner", connection.owner.value());
    add("last_operation", json_string(short_name_of(stats.last_op)));
    add("established", stats.established_wall_ms);
    add("session_timeout", connection.timeout_ms);
    add("last_cxid", stats.last_xid);
    add("last_zxid", stats.last_zxid);
    add("last_response_time", stats.last_response_ms);
    add("last_latency", stats.last_latency_us / 1000);
    add("min_latency", latency.min);
    add("avg_latency", static_cast<int64_t>(latency.average));
    add("max_latency", latency.max);
  }
  return text + fields.close();
}

LongText list_connections(const AdminSource& source, bool is_brief) {
  co_yield "  \"connections\": [";
  JsonItems list(1, ']');
  state::Cursor cursor;
  while (const auto connection = source.next_connection(cursor)) {
    co_yield list.add(connection_json(*connection, is_brief));
  }
  co_yield list.close() + ",\n  \"secure_connections\": [],\n";
}

}  // namespace

LongText connections_json(const AdminSource& source) { return list_connections(source, false); }

LongText brief_connections_json(const AdminSource& source) {
  return list_connections(source, true);
}

LongText dump_json(const AdminSource& source) {
  SessionsDump dump;
  co_yield gather_sessions(source, dump);
  for (const auto& [at_ms, sessions] : dump.local_expiring_at_ms) {
    std::vector<SessionId>& bucket = dump.expiring_at_ms[at_ms];
    bucket.insert(bucket.end(), sessions.begin(), sessions.end());
    co_yield "";
  }
  co_yield "  \"expiry_time_to_session_ids\": {";
  JsonItems buckets(1, '}');
  for (const auto& [at_ms, sessions] : dump.expiring_at_ms) {
    co_yield buckets.open(at_ms);
    JsonItems ids(2, ']');
    for (const SessionId session : sessions) co_yield ids.add(session);
    co_yield ids.close();
  }
  co_yield buckets.close() + ",\n  \"session_id_to_ephemeral_paths\": {";
  JsonItems owners(1, '}');
  for (const SessionId session : dump.with_ephemerals) {
    co_yield owners.open(session.value());
    JsonItems paths(2, ']');
    for (state::Cursor cursor; !cursor.is_at_end;) {
      const std::vector<std::string> piece = source.ephemerals(session, cursor);
      for (const std::string& path : piece) co_yield paths.add(json_string(path));
    }
    co_yield paths.close();
  }
  co_yield owners.close() + ",\n";
}

LongText watches_json(const AdminSource& source) {
  Watchers watchers;
  co_yield gather_watchers(source, watchers);
  co_yield "  \"session_id_to_watched_paths\": {";
  JsonItems sessions(1, '}');
  for (const auto& [session, connections] : watchers) {
    co_yield sessions.open(session.value());
    JsonItems paths(2, ']');
    for (const ConnectionId connection : connections) {
      for (state::Cursor cursor; !cursor.is_at_end;) {
        const std::vector<std::string> piece = source.watched_paths(connection, cursor);
        for (const std::string& path : piece) co_yield paths.add(json_string(path));
        co_yield cursor;
      }
    }
    co_yield paths.close();
  }
  co_yield sessions.close() + ",\n";
}

LongText watches_by_path_json(const AdminSource& source) {
  co_yield "  \"path_to_session_ids\": {";
  JsonItems paths(1, '}');
  for (state::Cursor cursor; !cursor.is_at_end;) {
    const auto piece = source.watches_by_path(cursor);
    for (const auto& [path, sessions] : piece) {
      co_yield paths.add(json_string(path) + ": [");
      JsonItems ids(2, ']');
      for (const SessionId session : sessions) co_yield ids.add(session);
      co_yield ids.close();
    }
    co_yield cursor;
  }
  co_yield paths.close() + ",\n";
}

}  // namespace topod::admin
