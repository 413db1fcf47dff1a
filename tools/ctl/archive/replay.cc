#include "tools/ctl/archive/replay.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/base/check.h"
#include "server/recovery/rewind.h"
#include "server/state/evaluate.h"
#include "server/state/path.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

using Bases = std::vector<storage::HistoryFile>;

constexpr size_t kCandidatesShownMax = 8;
// The memory of a znode besides its name and data, roughly.
constexpr uint64_t kZnodeBytes = 160;
// The memory is checked, and the progress shown, after so many bytes of entries.
constexpr size_t kCheckEveryBytes = size_t{1024} * 1024;

// Calls `visit` for the znodes of the scope, parents first, and says whether their data belongs to
// it.
void for_each_in_scope(const state::Tree& tree, const PastScope& scope,
                       const std::function<void(state::NodeSlot, bool)>& visit) {
  const auto levels = [](std::string_view path) {
    return path == "/" ? 0 : std::ranges::count(path, '/');
  };
  tree.for_each_in_subtree(tree.root(), [&](state::NodeSlot slot) {
    const std::string path = tree.path(slot);
    const bool is_inside = path == scope.path || is_below(path, scope.path);
    const bool is_always_there = is_below(scope.path, path) || path == state::kZookeeperPath ||
                                 is_below(path, state::kZookeeperPath);
    if (!is_inside && !is_always_there) return false;
    const bool is_whole = is_always_there || levels(path) - levels(scope.path) <= scope.depth;
    visit(slot, is_whole);
    return is_whole;
  });
}

topod::Result<Past> copy_of(const Past& past, const PastScope& scope, const HistorySource& source) {
  const state::State& state = past.tree.state;
  const state::Tree& tree = state.tree;
  size_t count = 0;
  uint64_t bytes = 0;
  bool is_whole = true;
  for_each_in_scope(tree, scope, [&](state::NodeSlot slot, bool with_data) {
    ++count;
    bytes += kZnodeBytes + (with_data ? tree.data(slot).value_or("").size() : 0);
    is_whole = is_whole && with_data;
  });
  TRY(source.check_memory(bytes));
  state::State copy;
  std::string why;
  state.acls.for_each([&](AclId id, const state::Acl& acl) { copy.load_acl(id, acl); });
  copy.tree.reserve(count);
  for_each_in_scope(tree, scope, [&](state::NodeSlot slot, bool with_data) {
    const NodeId parent = slot == tree.root() ? NodeId() : tree.id(tree.parent(slot));
    CHECK(copy.load_node(parent, tree.name(slot), with_data ? tree.data(slot) : std::nullopt,
                         tree.fields(slot), why, state::Rows::kSummed));
  });
  for (const auto& [id, session] : state.sessions) {
    copy.load_session({id, session.timeout_ms, session.secret, session.attachment, {}});
  }
  for (const auto& [id, member] : state.members) copy.load_member(member);
  CHECK(copy.finish_loading(state.applied, tree.next_node_id(), state.acls.counter(),
                            state.feature_level, why));
  CHECK(count < tree.size() || !is_whole || copy.digest == state.digest);
  return Past{{{}, std::move(copy)}, past.time_ms};
}

bool lacks_memory(const Error& error) { return error.kind == Error::kNoSpace; }

// Finds every place where the history passes a time. There are several after a clock step, and the
// stamps alone cannot tell which clock was right.
class TimeCandidates final : public ReplayObserver {
 public:
  explicit TimeCandidates(int64_t time_ms) : time_ms_(time_ms) {}

  void began(const Past& base) override { add(base.tree.state.applied, base.time_ms); }
  void evaluated(const state::State& state, const entry::Entry& entry) override {
    add(state.applied, entry.time_ms() == 0 ? last_ms_ : entry.time_ms());
  }
  void confirmed() override {}
  void interrupted(const Error& /*why*/) override {}

  // To be called once, at the end of the history.
  topod::Result<> require_one(std::optional<int64_t> now_ms) {
    // An age means nothing while the stamps are ahead of the clock from which it was counted.
    const bool is_ahead = now_ms && last_ms_ > *now_ms + kClockSkewMaxMs;
    if (last_ && (last_ms_ <= time_ms_ || is_ahead)) add_candidate("now");
    if (count_ <= 1) return {};
    if (count_ > kCandidatesShownMax) text_ += ", or later ones";
    return topod::failure(time_text_ms(time_ms_) +
                          " is ambiguous, because a server's clock was stepped. It can mean " +
                          text_ + ". Choose a zxid with `topoctl history`, and pass it to --at");
  }

 private:
  void add(Zxid zxid, int64_t stamp_ms) {
    // A stamp that is earlier than the one which passed the time shows that one to be doubtful.
    const bool passes = !last_ || last_ms_ <= time_ms_ || stamp_ms < passed_ms_ - kClockSkewMaxMs;
    if (stamp_ms > time_ms_ && passes) {
      add_candidate(time_text_ms(stamp_ms));
      passed_ms_ = stamp_ms;
    }
    last_ = zxid;
    last_ms_ = stamp_ms;
  }

  void add_candidate(const std::string& until) {
    if (++count_ > kCandidatesShownMax) return;
    if (count_ > 1) text_ += ", or ";
    text_ += last_ ? "zxid " + hex_number(last_->value()) + " (from " + time_text_ms(last_ms_) +
                         " to " + until + ")"
                   : "a point before the history begins";
  }

  const int64_t time_ms_;
  std::optional<Zxid> last_;
  int64_t last_ms_ = 0;
  int64_t passed_ms_ = 0;  // the stamp after the last candidate
  size_t count_ = 0;
  std::string text_;
};

// Replays from one base until a target zxid, the end of the history, or an interruption.
class Replay {
 public:
  Replay(const HistorySource& source, Past base, ReplayObserver& observer, HistoryPoint target = {},
         PastScope scope = {})
      : source_(source),
        target_(target),
        scope_(std::move(scope)),
        observer_(observer),
        now_(std::move(base)) {}
  ~Replay() { source_.show_progress(""); }
  Replay(const Replay&) = delete;
  Replay& operator=(const Replay&) = delete;

  // Succeeds at the target, or at the end of the history.
  topod::Result<> run() {
    for (bool has_failed = false; !is_done();) {
      const Zxid before = state_.applied;
      auto read = read_next();
      if (is_wrong_ || (!read && lacks_memory(read.error()))) return read;
      if (state_.applied != before || is_done()) {
        has_failed = false;
      } else if (!read) {
        // The entries may have moved from the WAL to the archive meanwhile.
        if (std::exchange(has_failed, true)) return read;
      } else if (state_.applied >= source_.log.applied) {
        break;
      } else if (!source_.wait()) {
        return damaged("the WAL ends before zxid " + hex_number(source_.log.applied.value()) +
                       ", which the server has applied");
      }
    }
    return {};
  }

  // The entries that were evaluated since the last digest must not be shown.
  [[nodiscard]] bool is_wrong() const { return is_wrong_; }
  // Only a base above this zxid can continue the history.
  [[nodiscard]] Zxid reached() const { return Zxid(state_.applied.value() - (is_wrong_ ? 1 : 0)); }
  [[nodiscard]] std::string position() const {
    return is_wrong_ ? confirmed_ : point_text(now_.time_ms, state_.applied);
  }

  Past take_last() { return std::move(now_); }

  // Returns the state at the target, if the replay has shown what it was.
  std::optional<Past> take_target() {
    if (is_wrong_ && !is_target_confirmed_) return std::nullopt;
    const bool is_unchanged_since = target_.is_time() && is_at_present();
    if (!found_ && state_.applied != target_.zxid && !is_unchanged_since) return std::nullopt;
    const storage::CheckpointMeta base = now_.tree.meta;
    zab::Promises promises;
    promises.founding.set_ensemble(base.ensemble.value());
    // A restore of this tree must skip the epochs that were used after it.
    promises.accepted_epoch = promises.current_epoch =
        std::max(base.accepted_epoch, epoch_of(std::max(state_.applied, source_.log.applied)));
    Past past = found_ ? std::move(*found_) : std::move(now_);
    past.tree.meta =
        recovery::checkpoint_meta(past.tree.state, promises, {base.ensemble, base.server}, {});
    return past;
  }

 private:
  [[nodiscard]] bool is_at_present() const {
    return source_.is_current && state_.applied >= source_.log.applied;
  }
  // Any later entry can make a time ambiguous.
  [[nodiscard]] bool is_done() const {
    return (is_target_confirmed_ && !target_.is_time()) || is_at_present();
  }

  topod::Result<> read_next() {
    const auto continues = [&](const storage::HistoryFile& file) {
      return file.after <= state_.applied && state_.applied < file.through;
    };
    if (std::ranges::none_of(files_, continues)) {
      files_ = TRY(storage::list_history(*source_.files, source_.data_dir));
    }
    const auto next = std::ranges::find_if(files_, continues);
    const Zxid before = state_.applied;
    topod::Result<> archived;
    if (next != files_.end()) archived = read_archive(*next);
    if (is_wrong_ || state_.applied != before || is_done()) return archived;
    if (!archived && (source_.downloaded || lacks_memory(archived.error()))) return archived;
    if (source_.downloaded) return topod::failure(kNotInLog);
    // The WAL may still have the entries of a corrupt file.
    auto logged = read_live_log(source_.log, state_, [this](const storage::LogRecordView& record) {
      return evaluate(record).map([this] { return !is_done(); });
    });
    return archived || is_wrong_ ? logged : archived;
  }

  topod::Result<> read_archive(const storage::HistoryFile& file) {
    auto reader =
        TRY(storage::ArchivedLogReader::open(*source_.files, file.path, file.after, file.through));
    while (const storage::LogRecordView* record = TRY(reader.next())) {
      if (record->zxid > state_.applied) TRY(evaluate(*record));
    }
    return compare(state_.digest == state::Digest(reader.digest_low(), reader.digest_high()));
  }

  topod::Result<> evaluate(const storage::LogRecordView& record) {
    const bool is_valid =
        Zxid(static_cast<int64_t>(record.number)) == state_.applied &&
        entry_.ParseFromArray(record.payload.data(), static_cast<int>(record.payload.size()));
    if (!is_valid) {
      return damaged("the entry at zxid " + hex_number(record.zxid.value()) + " is invalid");
    }
    if (entry_.raise_feature_level().level() > state::kFeatureLevel) {
      return damaged("later entries were written by a newer topod, and need its topoctl");
    }
    // The replay continues up to the next digest, which vouches for this state too.
    if (!found_ && target_.is_before(record.zxid, entry_.time_ms())) {
      found_ = TRY(copy_of(now_, scope_, source_));
    }
    unchecked_bytes_ += record.payload.size();
    if (unchecked_bytes_ >= kCheckEveryBytes) {
      unchecked_bytes_ = 0;
      TRY(source_.check_memory(kCheckEveryBytes));
      source_.show_progress("replaying the history: " + time_text(now_.time_ms / 1'000));
    }
    TRY(observer_.evaluating(source_, state_, record.zxid, entry_));
    state::evaluate(state_, record.zxid, entry_, effects_);
    if (entry_.time_ms() != 0) now_.time_ms = entry_.time_ms();
    observer_.evaluated(state_, entry_);
    state_.changes.clear();
    const auto known = source_.digests.find(record.zxid);
    if (known == source_.digests.end()) return {};
    return compare(state_.digest.low() >> kDigestShift == known->second);
  }

  topod::Result<> compare(bool is_equal) {
    if (!is_equal) {
      is_wrong_ = true;
      return damaged("the replayed tree differs from the server's digest at zxid " +
                     hex_number(state_.applied.value()));
    }
    confirmed_ = position();
    is_target_confirmed_ = found_ || state_.applied == target_.zxid;
    observer_.confirmed();
    return {};
  }

  const HistorySource& source_;
  const HistoryPoint target_;
  const PastScope scope_;
  ReplayObserver& observer_;
  Past now_;
  state::State& state_ = now_.tree.state;
  std::string confirmed_ = point_text(now_.time_ms, state_.applied);
  std::vector<storage::HistoryFile> files_;
  std::optional<Past> found_;
  bool is_target_confirmed_ = false;
  bool is_wrong_ = false;
  size_t unchecked_bytes_ = 0;
  entry::Entry entry_;
  state::Effects effects_;
};

struct BaseList {
  Bases all;
  ptrdiff_t before_point = 0;  // so many of them precede every file that is later than the point
};

topod::Result<BaseList> list_bases(const HistorySource& source, HistoryPoint point) {
  BaseList bases;
  const auto files = TRY(storage::list_history(*source.files, source.data_dir));
  const auto last = storage::last_base_before(files, point.zxid, point.time_ms);
  for (size_t i = 0; i < files.size(); ++i) {
    if (files[i].is_base) bases.all.push_back(files[i]);
    if (i == last) bases.before_point = std::ssize(bases.all);
  }
  if (bases.all.empty()) return tl::unexpected(no_history(source));
  return bases;
}

topod::Result<Past> load_history_base(const HistorySource& source,
                                      const storage::HistoryFile& base) {
  const auto meta = TRY(storage::read_base_checkpoint(*source.files, base.path));
  TRY(source.check_memory(tree_bytes(meta)));
  source.show_progress("loading the tree of " + time_text(base.time_ms / 1'000));
  auto tree = TRY(recovery::load_base_tree(base.path, *source.files));
  // The leader's clock may be a little ahead of this server's. A much later mtime is left over from
  // a clock step, and says nothing about this base.
  int64_t time_ms = std::max(base.time_ms, recovery::last_change_ms(tree.state));
  if (time_ms > base.time_ms + kClockSkewMaxMs) time_ms = base.time_ms;
  return Past{std::move(tree), time_ms};
}

Bases::const_iterator first_base_after(const Bases& bases, Zxid zxid) {
  return std::ranges::upper_bound(bases, zxid, {}, &storage::HistoryFile::through);
}

std::string begin_text(const storage::HistoryFile& oldest) {
  return "the history begins at " + point_text(oldest.time_ms, oldest.through);
}

Error interruption(Error why, const Bases& bases, const Replay& replay) {
  const auto next = first_base_after(bases, replay.reached());
  why.what = "the history has a gap from " + replay.position() + ", to " +
             (next == bases.end() ? "its end" : point_text(next->time_ms, next->through)) + ": " +
             why.what;
  return why;
}

// Replays from the base `file` to the end of the history, across any gaps.
topod::Result<std::optional<Past>> replay_from(const HistorySource& source, const Bases& bases,
                                               Bases::const_iterator file,
                                               ReplayObserver& observer) {
  while (file != bases.end()) {
    auto base = load_history_base(source, *file++);
    if (!base && lacks_memory(base.error())) return tl::unexpected(base.error());
    if (!base) {
      observer.interrupted({Error::kDamaged, base.error().what});
      continue;
    }
    observer.began(*base);
    Replay replay(source, std::move(*base), observer);
    auto ended = replay.run();
    if (!ended && lacks_memory(ended.error())) return tl::unexpected(ended.error());
    if (!replay.is_wrong()) observer.confirmed();
    file = first_base_after(bases, replay.reached());
    if (ended && file == bases.end()) return replay.take_last();
    if (ended) ended = topod::failure("the entries in between are not known to be committed");
    observer.interrupted(interruption(ended.error(), bases, replay));
  }
  return std::nullopt;
}

// Replays from the last usable base before `next`, and sets `next` to the first base that the
// replay has not reached.
topod::Result<Past> replay_to_first_match(const HistorySource& source, const Bases& bases,
                                          Bases::const_iterator& next, HistoryPoint point,
                                          const PastScope& scope, ReplayObserver& observer) {
  const std::string advice = "; " + begin_text(source.oldest.value_or(bases.front())) +
                             ". Try another member, or --from BACKUP";
  std::string unreadable;
  for (auto file = std::make_reverse_iterator(next); file != bases.rend(); ++file) {
    // An older base leads to the same state if this one cannot be used.
    auto base = load_history_base(source, *file);
    if (!base && lacks_memory(base.error())) return base;
    if (!base) unreadable = base.error().what + "; ";
    if (!base || point.time_ms < base->time_ms) continue;
    observer.began(*base);
    Replay replay(source, std::move(*base), observer, point, scope);
    const auto ended = replay.run();
    if (!ended && lacks_memory(ended.error())) return tl::unexpected(ended.error());
    next = first_base_after(bases, replay.reached());
    if (auto past = replay.take_target()) return std::move(*past);
    const std::string why = ended ? "the history ends at " + replay.position()
                                  : interruption(ended.error(), bases, replay).what;
    return topod::failure(unreadable.append(why).append(advice));
  }
  if (unreadable.empty()) return topod::failure("that point is too early" + advice);
  return topod::failure(unreadable + "no older base can replace it" + advice);
}

}  // namespace

std::string point_text(int64_t time_ms, Zxid zxid) {
  return time_text_ms(time_ms) + ", zxid " + hex_number(zxid.value());
}

uint64_t tree_bytes(const storage::CheckpointMeta& meta) {
  return meta.data_bytes + meta.znode_count * kZnodeBytes;
}

Error no_history(const HistorySource& source) {
  return {Error::kFailed, source.data_dir +
                              " has no history: historyDays is 0, the disk is short of space, or "
                              "the server has only just started. To read a backup, use --from"};
}

topod::Result<Past> replay_to(const HistorySource& source, HistoryPoint point,
                              const PastScope& scope) {
  const BaseList bases = TRY(list_bases(source, point));
  auto next = bases.all.begin() + bases.before_point;
  TimeCandidates candidates(point.time_ms);
  auto past = replay_to_first_match(source, bases.all, next, point, scope, candidates);
  if (!point.is_time() || (!past && lacks_memory(past.error()))) return past;
  TRY(replay_from(source, bases.all, next, candidates));
  TRY(candidates.require_one(point.now_ms));
  return past;
}

topod::Result<std::optional<Past>> replay_since(const HistorySource& source, HistoryPoint since,
                                                ReplayObserver& observer) {
  const BaseList bases = TRY(list_bases(source, since));
  const auto first = bases.all.begin() + std::max<ptrdiff_t>(bases.before_point - 1, 0);
  return replay_from(source, bases.all, first, observer);
}

topod::Result<Past> replay_further(const HistorySource& source, Past last,
                                   ReplayObserver& observer) {
  Replay replay(source, std::move(last), observer);
  TRY(replay.run());
  observer.confirmed();
  return replay.take_last();
}

}  // namespace topod::ctl
