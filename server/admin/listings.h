// The four-letter commands and /commands that list connections, sessions or watches. Each reads its
// source by a cursor; the source must outlive the text.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "server/admin/long_text.h"
#include "server/admin/view.h"

namespace topod::admin {

// ---- server_text.cc, session_text.cc --------------------------------------------------------
[[nodiscard]] LongText stat_text(std::string_view version, const AdminSource& source);
[[nodiscard]] LongText cons_text(const AdminSource& source, bool with_logins);
[[nodiscard]] LongText dump_text(const AdminSource& source);
[[nodiscard]] LongText wchc_text(const AdminSource& source);
[[nodiscard]] LongText wchp_text(const AdminSource& source);

// ---- json_listings.cc: fields of a top-level object, each followed by a comma ---------------
[[nodiscard]] LongText connections_json(const AdminSource& source);
[[nodiscard]] LongText brief_connections_json(const AdminSource& source);
[[nodiscard]] LongText dump_json(const AdminSource& source);
[[nodiscard]] LongText watches_json(const AdminSource& source);
[[nodiscard]] LongText watches_by_path_json(const AdminSource& source);

// ---- session_text.cc: what both forms must count or sort first. These yield no text. --------
struct SessionsDump {
  // By wall-clock time of expiry.
  std::map<int64_t, std::vector<SessionId>> expiring_at_ms;
  std::map<int64_t, std::vector<SessionId>> local_expiring_at_ms;
  // A server that does not expire sessions knows only their timeouts.
  std::vector<std::pair<SessionId, int64_t>> timeouts_ms;
  std::vector<SessionId> with_ephemerals;
  SessionTables tables;
};
[[nodiscard]] LongText gather_sessions(const AdminSource& source, SessionsDump& dump);
using Watchers = std::map<SessionId, std::vector<ConnectionId>>;
[[nodiscard]] LongText gather_watchers(const AdminSource& source, Watchers& watchers);

}  // namespace topod::admin
