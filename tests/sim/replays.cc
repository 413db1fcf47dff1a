#include "tests/sim/replays.h"

#include <utility>

#include "proto/base/check.h"
#include "tools/ctl/archive/replay.h"

namespace topod::sim {

namespace {

constexpr const char* kArchiveDir = "/archive";
constexpr int64_t kArchiveStepMs = 1'000;
constexpr int64_t kReplayPauseMaxMs = 20'000;
constexpr int64_t kArchiveRetainMs = 86'400'000;
constexpr uint64_t kArchiveBytesMax = uint64_t{1} << 30;

}  // namespace

Replays::Replays(History& history, const storage::LogIdentity& identity, uint64_t seed)
    : history_(history), identity_(identity), random_(seed) {
  CHECK(disk_.make_dir(kArchiveDir).has_value());
}

std::string Replays::step(const Server& server, int64_t now_ms) {
  const storage::Log& log = server.log;
  // After a restart the log often ends with entries that will be truncated.
  const bool has_restarted = archive_ && life_ != server.life;
  if (!archive_ || has_restarted) {
    life_ = server.life;
    archive_.emplace(storage::ArchiveOptions{.data_dir = kArchiveDir,
                                             .log_dir = log.dir(),
                                             .identity = identity_,
                                             .retain_ms = kArchiveRetainMs,
                                             .max_bytes = kArchiveBytesMax,
                                             .files = &disk_,
                                             .log_files = &log.file_system()});
  }
  const Zxid logged = log.contents().last_zxid();
  if (now_ms >= archive_due_ms_) {
    archive_due_ms_ = now_ms + kArchiveStepMs;
    const std::string earlier = std::exchange(archived_tree_, server.store.dir());
    if (!earlier.empty() && earlier != archived_tree_) gap_end_ = server.applied;
    const auto done = archive_->step(server.store, {log.end(), logged}, false, now_ms);
    if (!done && history_.is_calm()) return "archiving fails: " + done.error().what;
  }
  if (history_.size() > 0 && (has_restarted || now_ms >= replay_due_ms_)) {
    replay_due_ms_ = now_ms + random_.between(1, kReplayPauseMaxMs);
    const bool takes_tail = has_restarted || random_.chance(250);
    const Zxid target = takes_tail ? logged : history_.zxid_at(random_.index(history_.size()));
    if (std::string what = replay(server, target); !what.empty()) return what;
  }
  while (!unchecked_.empty() && unchecked_.begin()->first <= history_.last_zxid()) {
    history_.replayed(unchecked_.begin()->first, unchecked_.begin()->second);
    unchecked_.erase(unchecked_.begin());
  }
  return {};
}

std::string Replays::replay(const Server& server, Zxid target) {
  ctl::HistorySource source;
  source.files = &disk_;
  source.data_dir = kArchiveDir;
  // Half of the replays get no answer from the server, as if it were stopped.
  source.is_current = random_.chance(500);
  source.log = {&server.log.file_system(), server.log.dir(), identity_,
                source.is_current ? server.applied : Zxid()};
  const auto past = ctl::replay_to(source, {target});
  if (!past) {
    const std::string& why = past.error().what;
    // After a snapshot transfer, the history has a gap until the archive's next step.
    const bool is_at_hand = history_.is_calm() && source.is_current && target <= server.applied &&
                            archived_tree_ == server.store.dir() && target >= gap_end_ &&
                            server.applied <= server.log.contents().last_zxid();
    const bool is_wrong = why.find("digest") != std::string::npos;
    return is_at_hand || is_wrong ? "a replay to " + text_of(target) + " fails: " + why : "";
  }
  const state::State& state = past->tree.state;
  // A later entry may prove that the target itself was never committed.
  if (state.applied != target && history_.count_at(target)) {
    return "a replay to " + text_of(target) + " ends at " + text_of(state.applied);
  }
  if (state.applied != Zxid()) unchecked_[state.applied] = state.digest;
  return {};
}

}  // namespace topod::sim
