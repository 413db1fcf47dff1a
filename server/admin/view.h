// What four-letter words and /commands show besides the stats, and the interface through which a
// server provides all of it. A word asks only for what it shows, so that cheap words stay cheap.
//
// An AdminSource is called by the thread that answers words (the loop); the caller owns what it
// returns. Times are in milliseconds; "at" means wall clock since 1970.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "server/admin/environment.h"
#include "server/admin/long_text.h"
#include "server/admin/stats.h"
#include "server/config/config.h"
#include "server/replica/connection.h"
#include "server/replica/tenants.h"
#include "server/state/configuration.h"
#include "server/state/cursor.h"
#include "server/state/read/watches.h"
#include "server/system/disk.h"

namespace topod::admin {

struct ConnectionInfo {
  std::string peer;           // "127.0.0.1:53164"
  int32_t interest_bits = 0;  // 1 = being read; 0 = asks a four-letter word
  uint64_t queued = 0;
  SessionId session;  // 0: none
  // What others see as the owner of its ephemeral znodes, if that is not `session`; or 0.
  SessionId owner = {};
  int32_t timeout_ms = 0;
  replica::ConnectionStats stats;
  ConnectionId id = {};
  std::optional<int64_t> deadline_ms = {};  // monotonic; clients of etcd's API have none
  bool has_watches = false;                 // that wchc lists
  std::string login = {};  // These are the authenticated identities, without secrets.
};

struct SessionInfo {
  SessionId id;
  int64_t timeout_ms = 0;
  std::optional<int64_t> deadline_ms = {};  // monotonic; known only where the session is expired
  bool has_ephemerals = false;
};

struct SessionTables {
  bool expires_here = true;  // this server expires the sessions of the ensemble
  bool has_local = false;    // it may have sessions that no other server knows
};

struct DigestEntry {
  Zxid zxid;
  uint64_t digest = 0;
};

struct DirectorySizes {
  uint64_t data_bytes = 0;
  uint64_t log_bytes = 0;
  std::optional<std::string> backups = "";  // See system::FileSample for these two.
  std::string backup_error = {};
};

// A server that is no member, as its leader knows it.
struct Guest {
  ServerId id;
  std::string line;       // behind "server.N=", as its own file has it; empty: that says nothing
  std::string cell = {};  // behind "cell.N=" in that file
};

// What the server was told, and what it made of it.
struct Settings {
  const config::Config& config;
  uint16_t client_port = 0;         // as bound; 0: there is none
  uint16_t secure_client_port = 0;  // likewise
  std::string data_dir;             // where the tree lies
  std::string log_dir;
  uint16_t metrics_port = 0;  // as the ports of clients
  uint16_t metrics_https_port = 0;
  // The members that the ensemble has agreed on, which count instead of the configured ones; empty:
  // it has not.
  state::Configuration agreed = {};
  std::vector<Guest> guests = {};  // only a leader knows them
  // Until then: those that it was founded with, if the file says something else.
  std::set<ServerId> voters_in_data = {};
  std::string restart_error = {};  // why a restart would fail; empty: it would not

  // The members and guests with their real client addresses.
  std::vector<state::ConfiguredMember> published = {};

  // Those that count.
  [[nodiscard]] const std::vector<state::ConfiguredMember>& members() const {
    return agreed.members.empty() ? config.members : agreed.members;
  }
  // nullptr: this server is none of them.
  [[nodiscard]] const state::ConfiguredMember* self() const {
    const auto found = std::ranges::find(members(), config.server_id, &state::ConfiguredMember::id);
    // One that was removed is still where its file says.
    return found == members().end() ? config::find_self(config) : &*found;
  }
};

// What only the operating system knows.
struct MachineStats {
  std::optional<system::DiskSize> data_disk;
  std::optional<system::DiskSize> log_disk;
  uint64_t open_files = 0;
  bool is_log_missing = false;
  bool are_files_unusable = false;
  bool is_remounted = false;
  std::optional<int64_t> free_inodes = {};  // of the disk that has fewer
  uint64_t damaged_bytes = 0;               // in damaged-N directories
};

// All quotas below one child of the root, added up; -1: no limit.
struct NamespaceQuota {
  std::string name;  // of that child
  int64_t count_limit = -1;
  int64_t bytes_limit = -1;
  int64_t count_usage = 0;
  int64_t bytes_usage = 0;
  int64_t fullest_percent = 0;  // of any one limit: sums hide that
  // A hard limit does not bind the clients that write here.
  bool is_unenforced = false;
};

class AdminSource {
 public:
  virtual ~AdminSource() = default;

  [[nodiscard]] virtual Stats stats() const = 0;
  [[nodiscard]] virtual MachineStats machine_stats() const = 0;
  [[nodiscard]] virtual std::vector<NamespaceQuota> quotas() const = 0;
  // Returns the prefixes that exceed their shares of the memory, with the bytes that they hold.
  [[nodiscard]] virtual std::vector<replica::ExceededShare> exceeding_prefixes() const {
    return {};
  }
  [[nodiscard]] virtual int64_t trace_mask() const = 0;
  [[nodiscard]] virtual Settings settings() const = 0;
  [[nodiscard]] virtual DirectorySizes directory_sizes() const = 0;
  [[nodiscard]] virtual Environment environment() const = 0;
  [[nodiscard]] virtual SessionTables session_tables() const = 0;
  [[nodiscard]] virtual state::Watches::Summary watch_summary() const = 0;

  // Tables of any size are read by a cursor. These return the next row; nothing at the end.
  [[nodiscard]] virtual std::optional<ConnectionInfo> next_connection(state::Cursor&) const = 0;
  [[nodiscard]] virtual std::optional<SessionInfo> next_session(state::Cursor&) const = 0;
  [[nodiscard]] virtual std::optional<SessionInfo> next_local_session(state::Cursor&) const = 0;
  // These return the next piece, which may be empty, until the cursor is at the end.
  [[nodiscard]] virtual std::vector<std::string> ephemerals(SessionId, state::Cursor&) const = 0;
  [[nodiscard]] virtual std::vector<std::string> watched_paths(ConnectionId,
                                                               state::Cursor&) const = 0;
  [[nodiscard]] virtual std::map<std::string, std::set<SessionId>> watches_by_path(
      state::Cursor&) const = 0;

  // The answers to lcks, leas and wche.
  [[nodiscard]] virtual LongText etcd_locks() const = 0;
  [[nodiscard]] virtual LongText etcd_leases() const = 0;
  [[nodiscard]] virtual LongText etcd_watches() const = 0;

  // Oldest first; those that the server remembers.
  [[nodiscard]] virtual std::vector<DigestEntry> digest_log() const = 0;
  // Lines of the record. A negative time is so long before now.
  [[nodiscard]] virtual std::string past(int64_t since_ms) const = 0;

  // As `crst` and `srst`. They change the server's counters, and nothing in the source itself.
  virtual void reset_connection_stats() const = 0;
  virtual void reset_server_stats() const = 0;
};

}  // namespace topod::admin
