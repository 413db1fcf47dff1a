#include "tools/zookeeper/rebuild.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <utility>

#include "tools/zookeeper/files.h"
#include "tools/zookeeper/snapshot.h"
#include "tools/zookeeper/streams.h"
#include "tools/zookeeper/zxids.h"

namespace topod::zookeeper {

namespace {

constexpr Zxid kFirstAlone{1};
constexpr Zxid kFirstOfEnsemble{0x1'0000'0001};

class Rebuilder {
 public:
  Rebuilder(const Source& source, DataFiles files, const Report& report)
      : source_(source),
        files_(std::move(files)),
        report_([this, &report](const std::string& what) {
          if (said_.insert(what).second) report(what);  // each attempt finds it again
        }) {}

  Result<Rebuilt> run() {
    // An older snapshot may be complete where the log does not reach the end of a newer one.
    for (auto snapshot = files_.snapshots.rbegin(); snapshot != files_.snapshots.rend();
         ++snapshot) {
      auto rebuilt = TRY(from_snapshot(*snapshot, false));
      if (rebuilt) return std::move(*rebuilt);
    }
    auto rebuilt = TRY(from_nothing());
    if (rebuilt) return std::move(*rebuilt);
    return from_mixture();
  }

 private:
  // nullopt: it cannot be read, or the log ends before all that it shows.
  Result<std::optional<Rebuilt>> from_snapshot(const DataFile& snapshot, bool accept_mixture) {
    Rebuilt begun;
    begun.snapshot = snapshot.path;
    const auto shown = open_stream(snapshot.path).and_then([&](auto stream) {
      return read_snapshot(std::move(stream), begun.tree);
    });
    if (!shown) {
      const bool is_being_written =
          source_.is_running && snapshot.path == files_.snapshots.back().path;
      if (!is_being_written) report_(snapshot.path + " is left out: " + shown.error().what);
      return std::nullopt;
    }
    if (!readable_) readable_ = snapshot;
    if (snapshot.is_renamed) {
      report_("the name of " + snapshot.path +
              " does not give its starting zxid: if the server took writes while writing it, it is "
              "a fuzzy (inconsistent) snapshot");
    }
    return complete(std::move(begun), snapshot.is_renamed ? *shown : snapshot.zxid,
                    std::max(snapshot.zxid, *shown), accept_mixture);
  }

  // ZooKeeper 3.4 writes no snapshot at first.
  Result<std::optional<Rebuilt>> from_nothing() {
    if (files_.logs.empty()) return std::nullopt;
    const auto first = TRY(first_zxid(files_.logs.front().path));
    if (first != kFirstAlone && first != kFirstOfEnsemble) return std::nullopt;
    Rebuilt begun;
    begun.tree = RebuiltTree::blank();
    return complete(std::move(begun), {}, {}, false);
  }

  Result<Rebuilt> from_mixture() {
    if (!readable_ && files_.log_dir.empty()) {
      return damaged(files_.snapshots.front().path + " is not a complete ZooKeeper snapshot");
    }
    if (!readable_) {
      return damaged("no snapshot can be read, and the log does not begin with the first change");
    }
    if (!source_.without_lost && files_.log_dir.empty()) {
      return damaged("changes were made while " + readable_->path +
                     " was written, so it is a fuzzy (inconsistent) snapshot. Give the directory "
                     "that has its log too, or use --discard-damaged to accept it as it is");
    }
    if (!source_.without_lost) {
      return damaged(
          "the log does not reach the end of any snapshot, so all of them are fuzzy "
          "(inconsistent). Check whether part of the log is in dataLogDir. If it is lost, "
          "--discard-damaged accepts the newest snapshot as it is");
    }
    report_(readable_->path + " is used as it is, although it is fuzzy (inconsistent)");
    auto rebuilt = TRY(from_snapshot(*readable_, true));
    if (!rebuilt) return damaged(readable_->path + " can no longer be read");
    return std::move(*rebuilt);
  }

  // `applied`: all up to it is there; `shown`: and something of what came until then.
  Result<std::optional<Rebuilt>> complete(Rebuilt begun, Zxid applied, Zxid shown,
                                          bool accept_mixture) {
    Replay replay(begun.tree, applied, shown, report_);
    TRY(replay.follow(files_.logs));
    if (!replay.loss().empty()) {
      if (!source_.without_lost) {
        return damaged(replay.loss() + ". --discard-damaged leaves out everything from there on");
      }
      report_(replay.loss() + ". Everything from there on is left out");
    }
    // A follower that was sent its snapshot may look like this; so does a log that went on
    // elsewhere.
    if (source_.log_dir.empty() && !files_.logs.empty() && files_.logs.back().zxid <= applied &&
        replay.last_read() < applied) {
      return failure(
          Error::kMissing,
          fmt::format("{} is at zxid {:#x}, and the log in {} ends at {:#x}. If the log continues "
                      "in ZooKeeper's dataLogDir, give that directory with --zookeeper-log-dir; if "
                      "not, give this one",
                      begun.snapshot, applied.value(), files_.log_dir, replay.last_read().value()));
    }
    if (replay.applied() < shown && !accept_mixture) {
      if (files_.log_dir.empty() || source_.is_running) return std::nullopt;
      report_(
          fmt::format("{} shows changes up to zxid {:#x}, but the log ends at {:#x}: the changes "
                      "in between are lost",
                      begun.snapshot, shown.value(), replay.applied().value()));
      return std::nullopt;
    }
    TRY(judge_digest(replay, begun.tree));
    begun.zxid = std::max(replay.applied(), shown);
    begun.time_ms = replay.time_ms();
    begun.may_lack_writes = source_.without_lost || files_.logs.empty();
    if (!source_.is_running && !files_.snapshots.empty() &&
        files_.snapshots.back().zxid > begun.zxid) {
      begun.may_lack_writes = true;
      report_(fmt::format("{} could not be used, and the log ends at {:#x}: later changes are lost",
                          files_.snapshots.back().path, begun.zxid.value()));
    }
    return std::optional<Rebuilt>(std::move(begun));
  }

  // All that finds a loss at the end of an epoch.
  Result<> judge_digest(const Replay& replay, const RebuiltTree& tree) {
    if (replay.differs_from() == Zxid{}) return {};
    const std::string what =
        fmt::format("from zxid {:#x} on, the tree does not match the digests that ZooKeeper logged",
                    replay.differs_from().value());
    if (!tree.root_was_written() && !source_.without_lost) {
      return damaged(what +
                     ": changes before it are missing. --discard-damaged continues without them");
    }
    report_(what + (tree.root_was_written()
                        ? ". Some ZooKeeper versions log wrong digests after a write to /"
                        : ""));
    return {};
  }

  const Source& source_;
  const DataFiles files_;
  std::set<std::string> said_;
  const Report report_;
  std::optional<DataFile> readable_;  // the newest one
};

}  // namespace

Result<Rebuilt> rebuild(const Source& source, const Report& report) {
  auto files = TRY(find_files(source.data_dir, source.log_dir));
  if (!files.logs.empty() && files.snapshots.size() == 1 && files.snapshots.front().is_renamed) {
    return failure(files.snapshots.front().path +
                   " must have the name that ZooKeeper gave it, snapshot.ZXID, so that the log can "
                   "be replayed from that zxid");
  }
  if (files.logs.empty() && !files.log_dir.empty()) {
    // Whoever names it as the folder of the log, too, says that there is none.
    const std::string own = std::filesystem::path(files.snapshots.front().path).parent_path();
    std::error_code error;
    const bool is_sure =
        !source.log_dir.empty() && std::filesystem::equivalent(own, files.log_dir, error);
    if (!is_sure) {
      return failure(Error::kMissing, files.log_dir +
                                          " holds no log of ZooKeeper. Give ZooKeeper's dataLogDir "
                                          "with --zookeeper-log-dir, or " +
                                          own + " if there is no log");
    }
  }
  auto rebuilt = TRY(Rebuilder(source, files, report).run());
  if (rebuilt.may_lack_writes || files.snapshot_dir.empty()) return rebuilt;
  const uint32_t epoch = TRY(read_epoch(files.snapshot_dir, kCurrentEpochName));
  rebuilt.zxid = ranked_zxid(rebuilt.zxid, epoch);
  return rebuilt;
}

}  // namespace topod::zookeeper
