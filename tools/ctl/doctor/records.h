// What servers have recorded, as values: a line for each minute, and events. Pure; any thread.
//
// Times are milliseconds since 1970 by the clock of who asked, whatever the servers' clocks say.
// What a line leaves out, or has of a wrong type, is 0 or empty.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/json.h"

namespace topod::ctl::doctor {

// Of how many, and bounds of a histogram by powers of two: at most twice the truth.
struct Durations {
  int64_t count = 0;
  int64_t p99_ms = 0;
  int64_t max_ms = 0;
};

// At one server.
struct ClientUse {
  std::string who;      // "10.0.1.12 x509:vtgate"
  std::string mostly;   // the operation
  std::string session;  // if it has only one
  // Sums over the time.
  int64_t requests = 0;
  int64_t bytes = 0;
  int64_t begun = 0;  // sessions; "new" in the line
  int64_t left = 0;   // connections that ended without closing their session
  int64_t refused = 0;
  int64_t znodes = 0;  // added
  // The following counts are taken at the end of the minute. The counts of a killed server exclude
  // what moved to other servers.
  int64_t sessions = 0;
  int64_t watches = 0;
  int64_t locks = 0;
};

// One of the clients that wrote the most bytes, or had the most failed writes.
struct Writer {
  std::string who;
  int64_t bytes = 0;
  int64_t failed = 0;
  std::string operation;
  std::string path;  // It is that of one of the writes.
};

struct PathUse {
  std::string path;
  int64_t requests = 0;
};

// Refused handshakes or requests of one kind, from one source.
struct ClientFailure {
  std::string what;  // "tls.certificate", "noAuth", "tooLarge", "clone"
  std::string who;
  int64_t count = 0;
  // Of the latest one, as far as they apply.
  std::string why;
  std::string operation;
  std::string path;
  int64_t bytes = 0;
  int64_t server = 0;   // the id that a clone uses
  int64_t last_ms = 0;  // It happened by this time after the beginning of the minute. 0 is unknown.
  int64_t first_ms = 0;  // This is the same for the first one, or 0 if they are equal.
};

// The longest current wait for one lock.
struct LockWait {
  std::string path;
  int64_t ms = 0;
  int64_t waiters = 0;
  std::string holder;    // a session id
  bool is_lock = false;  // Otherwise it may be an election.
};

// The first and the last one of a run are shorter, and so is a look.
struct Minute {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  bool is_open = false;  // it has not ended yet, or the process was killed in it
  // At its end.
  std::string role;  // looking, standalone, leader, follower, observer
  int64_t leader = 0;
  std::vector<int64_t> linked;
  int64_t lag = 0;
  int64_t free_bytes = 0;
  bool is_full = false;
  int64_t connections = 0;
  int64_t sessions = 0;  // of the whole ensemble
  int64_t watches = 0;
  int64_t znodes = 0;
  int64_t data_bytes = 0;
  std::vector<LockWait> lock_waits;
  // Over it.
  int64_t no_leader_ms = 0;
  int64_t requests = 0;
  Durations reads;
  Durations writes;
  Durations flushes;
  int64_t flushing_ms = 0;  // all of them together
  int64_t writing_ms = 0;
  // A stall is a time in which the event loop was due, but its thread did not run.
  int64_t stalls = 0;
  int64_t stalled_ms = 0;
  int64_t begun = 0;
  int64_t left = 0;
  int64_t added = 0;
  int64_t expired = 0;
  std::map<std::string, int64_t> refused;  // by reason
  std::map<std::string, int64_t> limited;  // refused and delayed requests, by reason
  std::vector<ClientFailure> failures;     // the most frequent first
  int64_t busy_percent = 0;
  std::vector<ClientUse> clients;
  std::vector<Writer> writers;
  std::vector<PathUse> paths;
  Json json;  // the whole line, with "t" by our clock

  // Never 0, so that it can divide.
  [[nodiscard]] double seconds() const;
  // Returns whether repeated stalls took a large part of this time.
  [[nodiscard]] bool is_starved() const;
};

struct Event {
  int64_t at_ms = 0;
  std::string name;  // "link.lost"; empty: any other line of the log
  std::string text;
  Json json;  // the whole line, with "t" by our clock

  [[nodiscard]] int64_t number(const char* key) const;
  [[nodiscard]] std::string word(const char* key) const;
  [[nodiscard]] bool holds(const char* key) const;
};

// Of one server.
struct Record {
  std::string address;  // empty: it was read from a disk
  int64_t server = 0;   // 0: not known
  std::string silent;   // why it did not answer at all; empty: it did
  std::string untold;   // why one that answers has told no record, if there is more to say
  // It has told one: ZooKeeper and older servers do not.
  bool is_told = false;
  bool is_withheld = false;  // `untold` names the credentials that topoctl lacks
  bool runs = false;         // it has told it itself, at `until_ms`; of a file that is not known
  std::string version;
  std::string cell;
  std::string file;      // where it keeps what is older than `since_ms`
  int64_t since_ms = 0;  // of what was before it knows nothing
  int64_t until_ms = 0;  // when it was asked, or the end of a file
  int64_t clock_ahead_ms = 0;
  std::vector<Minute> minutes;  // oldest first
  std::vector<Event> events;    // oldest first
  std::optional<Minute> look;   // the last five seconds, which the minutes have too

  // Returns the last five seconds, or null if this minute is long past. The current minute may be
  // too short to be judged, so the one before it counts too.
  [[nodiscard]] const Minute* look_after(const Minute& minute) const;
};

// In what `ask_past` returns, this stands before the answer of each member.
struct Asked {
  std::string address;
  int64_t server = 0;
  int64_t sent_ms = 0;
  int64_t received_ms = 0;
  std::string silent = {};
  std::string untold = {};
  bool is_withheld = false;
};
[[nodiscard]] std::string line_of(const Asked& asked);

// Of what `ask_past` returns, of one answer to the word `past`, or of a server's file. Cut and
// foreign lines are skipped; if there are no others, there is no record.
[[nodiscard]] std::vector<Record> read_records(std::string_view text);

// The moment up to which they tell.
[[nodiscard]] int64_t end_of(const std::vector<Record>& records);

}  // namespace topod::ctl::doctor
