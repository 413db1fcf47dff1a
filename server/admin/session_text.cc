// The words that show sessions, watches and digests: dump, wchs, wchc, wchp, hash.
#include <fmt/format.h>

#include <ctime>
#include <iterator>

#include "proto/base/escape.h"
#include "server/admin/listings.h"
#include "server/admin/text.h"

namespace topod::admin {

namespace {

// The difference between the clocks, taken once so that equal deadlines stay equal.
int64_t wall_offset_ms(const AdminSource& source) {
  const Moment now = source.stats().now;
  return now.wall_ms - now.monotonic_ms();
}

std::string entry_text(SessionId session) { return hex(session.value()); }
std::string entry_text(const std::string& text) { return text; }

// "<name> Sets (<buckets>)/(<entries>):", then each bucket with its entries.
template <class Entry>
LongText buckets_text(std::string_view name, const std::map<int64_t, std::vector<Entry>>& buckets) {
  size_t entries = 0;
  for (const auto& bucket : buckets) {
    entries += bucket.second.size();
    co_yield "";
  }
  co_yield fmt::format("{} Sets ({})/({}):\n", name, buckets.size(), entries);
  for (const auto& bucket : buckets) {
    co_yield fmt::format("{} expire at {}:\n", bucket.second.size(), date_text(bucket.first));
    for (const Entry& entry : bucket.second) co_yield "\t" + entry_text(entry) + "\n";
  }
}

LongText sessions_text(const SessionsDump& dump) {
  if (dump.tables.has_local) co_yield buckets_text("Local Session", dump.local_expiring_at_ms);
  if (dump.tables.expires_here) {
    const std::string_view name = dump.tables.has_local ? "Global Session" : "Session";
    co_yield buckets_text(name, dump.expiring_at_ms);
    co_return;
  }
  co_yield fmt::format("Global Sessions({}):\n", dump.timeouts_ms.size());
  for (const auto& [id, timeout_ms] : dump.timeouts_ms) {
    co_yield fmt::format("{}\t{}ms\n", hex(id.value()), timeout_ms);
  }
}

LongText connection_expiry_text(const AdminSource& source) {
  const int64_t offset_ms = wall_offset_ms(source);
  std::map<int64_t, std::vector<std::string>> expiring_at_ms;
  state::Cursor cursor;
  while (const auto connection = source.next_connection(cursor)) {
    if (connection->deadline_ms) {
      expiring_at_ms[*connection->deadline_ms + offset_ms].push_back(
          fmt::format("ip: /{} sessionId: {}", connection->peer, hex(connection->session.value())));
    }
    co_yield "";
  }
  co_yield buckets_text("Connections", expiring_at_ms);
}

// A client can watch any string, even one that is not a valid path. A line feed in it would forge
// lines of the answer.
std::string watched_path_text(std::string_view path) {
  return path.find('\n') == std::string_view::npos ? std::string(path) : escaped(path);
}

}  // namespace

std::string date_text(int64_t at_ms) {
  const std::time_t at_s = static_cast<std::time_t>(at_ms / 1000);
  std::tm fields{};
  char text[64];
  if (gmtime_r(&at_s, &fields) == nullptr ||
      std::strftime(text, sizeof text, "%a %b %d %H:%M:%S UTC %Y", &fields) == 0) {
    return std::to_string(at_ms);
  }
  return text;
}

LongText gather_sessions(const AdminSource& source, SessionsDump& dump) {
  const int64_t offset_ms = wall_offset_ms(source);
  dump.tables = source.session_tables();
  state::Cursor local;
  while (const auto session = source.next_local_session(local)) {
    dump.local_expiring_at_ms[session->deadline_ms.value_or(0) + offset_ms].push_back(session->id);
    co_yield "";
  }
  state::Cursor global;
  while (const auto session = source.next_session(global)) {
    if (!dump.tables.expires_here) {
      dump.timeouts_ms.emplace_back(session->id, session->timeout_ms);
    } else if (session->deadline_ms) {
      dump.expiring_at_ms[*session->deadline_ms + offset_ms].push_back(session->id);
    }
    if (session->has_ephemerals) dump.with_ephemerals.push_back(session->id);
    co_yield "";
  }
}

LongText gather_watchers(const AdminSource& source, Watchers& watchers) {
  state::Cursor cursor;
  while (const auto connection = source.next_connection(cursor)) {
    if (connection->has_watches) watchers[connection->session].push_back(connection->id);
    co_yield "";
  }
}

LongText dump_text(const AdminSource& source) {
  SessionsDump dump;
  co_yield gather_sessions(source, dump);
  co_yield "SessionTracker dump:\n";
  co_yield sessions_text(dump);
  co_yield fmt::format("ephemeral nodes dump:\nSessions with Ephemerals ({}):\n",
                       dump.with_ephemerals.size());
  for (const SessionId session : dump.with_ephemerals) {
    co_yield hex(session.value()) + ":\n";
    for (state::Cursor cursor; !cursor.is_at_end;) {
      const std::vector<std::string> piece = source.ephemerals(session, cursor);
      for (const std::string& path : piece) co_yield "\t" + path + "\n";
    }
  }
  co_yield "Connections dump:\n";
  co_yield connection_expiry_text(source);
}

std::string wchs_text(const state::Watches::Summary& summary) {
  return fmt::format("{} connections watching {} paths\nTotal watches:{}\n", summary.connections,
                     summary.paths, summary.pairs);
}

LongText wchc_text(const AdminSource& source) {
  Watchers watchers;
  co_yield gather_watchers(source, watchers);
  for (const auto& [session, connections] : watchers) {
    co_yield hex(session.value()) + "\n";
    for (const ConnectionId connection : connections) {
      for (state::Cursor cursor; !cursor.is_at_end;) {
        const std::vector<std::string> piece = source.watched_paths(connection, cursor);
        for (const std::string& path : piece) co_yield "\t" + watched_path_text(path) + "\n";
        co_yield cursor;
      }
    }
  }
  co_yield "\n";
}

LongText wchp_text(const AdminSource& source) {
  for (state::Cursor cursor; !cursor.is_at_end;) {
    const auto piece = source.watches_by_path(cursor);
    for (const auto& [path, sessions] : piece) {
      co_yield watched_path_text(path) + "\n";
      for (const SessionId session : sessions) co_yield "\t" + hex(session.value()) + "\n";
    }
    co_yield cursor;
  }
  co_yield "\n";
}

std::string hash_text(const std::vector<DigestEntry>& entries) {
  std::string text;
  for (const DigestEntry& entry : entries) {
    fmt::format_to(std::back_inserter(text), "{:x}: {}\n",
                   static_cast<uint64_t>(entry.zxid.value()), entry.digest);
  }
  return text;
}

}  // namespace topod::admin
