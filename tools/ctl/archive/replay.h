// Reproduces past states of a server: it loads a base, and evaluates the archived entries and then
// those of the WAL. Every digest that the server has recorded on the way is compared.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proto/entry.pb.h"
#include "server/recovery/stored_tree.h"
#include "storage/archive.h"
#include "tools/ctl/archive/live_log.h"

namespace topod::ctl {

// Clocks that differ by no more than this are taken to be skewed, and not stepped.
inline constexpr int64_t kClockSkewMaxMs = 10'000;

// A point in the history. It lies before the first entry with a higher zxid or a later time.
struct HistoryPoint {
  Zxid zxid{std::numeric_limits<int64_t>::max()};
  int64_t time_ms = std::numeric_limits<int64_t>::max();
  std::optional<int64_t> now_ms = {};  // if the time was given as an age, counted from here

  [[nodiscard]] bool is_before(Zxid other, int64_t other_ms) const {
    return zxid < other || time_ms < other_ms;
  }
  [[nodiscard]] bool is_time() const { return zxid == HistoryPoint().zxid; }
};

// The number of low bits that mntr omits from a digest.
inline constexpr int kDigestShift = 16;

struct HistorySource {
  storage::FileSystem* files = &storage::posix_file_system();
  std::string data_dir;
  LiveLog log;
  // A download owns its `files`. It has no WAL, and may lack the server's oldest files.
  std::shared_ptr<storage::FileSystem> downloaded;
  std::optional<storage::HistoryFile> oldest;
  // The server has synced with its leader, so no acknowledged write is later than `log.applied`.
  bool is_current = false;
  // The lower halves of recent digests of the server, shifted by kDigestShift.
  std::map<Zxid, uint64_t> digests;
  // Gives the server time to log what it has applied. Returns false when the time is up.
  std::function<bool()> wait = [] { return false; };
  // An empty text ends the progress.
  std::function<void(const std::string&)> show_progress = [](const std::string&) {};
  // Fails with kNoSpace, which ends a replay, unless this many more bytes of memory are free.
  std::function<topod::Result<>(uint64_t)> check_memory = [](uint64_t) {
    return topod::Result<>();
  };
};

// The memory that this tree needs, roughly.
[[nodiscard]] uint64_t tree_bytes(const storage::CheckpointMeta& meta);

[[nodiscard]] Error no_history(const HistorySource& source);

// The znodes that a caller will read. Others may be missing from a past tree, which saves the
// memory of a second copy. The ancestors of the path and /zookeeper are always there.
struct PastScope {
  std::string path = "/";
  int depth = std::numeric_limits<int>::max();  // the children of the last level have only names
};

struct Past {
  recovery::StoredTree tree;  // without a position in any log
  int64_t time_ms = 0;        // of its last entry, or of the base
};

// "2026-12-29T10:03:11.042Z, zxid 0x16a1163b42899".
[[nodiscard]] std::string point_text(int64_t time_ms, Zxid zxid);

// The error says which part of the history is available. A time that fits several zxids,
// because a clock was stepped, is an error that names them.
[[nodiscard]] topod::Result<Past> replay_to(const HistorySource& source, HistoryPoint point,
                                            const PastScope& scope = {});

class ReplayObserver {
 public:
  virtual ~ReplayObserver() = default;
  // A base was loaded: the first one, or one that ends a gap.
  virtual void began(const Past& base) = 0;
  // The entry with this zxid comes next. Only a lack of memory may fail.
  virtual topod::Result<> evaluating(const HistorySource& /*source*/, const state::State& /*state*/,
                                     Zxid /*zxid*/, const entry::Entry& /*entry*/) {
    return {};
  }
  // `state.changes` are those of this entry.
  virtual void evaluated(const state::State& state, const entry::Entry& entry) = 0;
  // The entries so far have led to the server's digest, or no later digest is known.
  virtual void confirmed() = 0;
  // The entries after the last confirmed one are unknown up to the next base, if there is one.
  virtual void interrupted(const Error& why) = 0;
};

// Replays to the end, from the last base before `since`, or else from the first base. Returns the
// last state, unless the history ends with a gap.
[[nodiscard]] topod::Result<std::optional<Past>> replay_since(const HistorySource& source,
                                                              HistoryPoint since,
                                                              ReplayObserver& observer);
// Continues such a replay with the entries that have come since. Fails at a gap.
[[nodiscard]] topod::Result<Past> replay_further(const HistorySource& source, Past last,
                                                 ReplayObserver& observer);

}  // namespace topod::ctl
