#include "server/recovery/replay.h"

#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"
#include "proto/entry.pb.h"
#include "server/state/configuration.h"
#include "server/system/clock.h"
#include "server/system/logging.h"
#include "storage/wal/history_reader.h"
#include "storage/wal/log_reader.h"

namespace topod::recovery {

namespace {

// Changes are collected after so many entries or changed znodes, or after so many bytes of entries.
constexpr uint64_t kReplayedPerCollection = 4'096;
constexpr size_t kReplayedBytesPerCollection = size_t{1} * 1024 * 1024;

// As far as the stored tree tells.
bool is_alone(const OpenedData& data, const replica::Replica& replica) {
  if (!data.is_alone || MUTANT(AloneByFile)) return data.is_alone;
  const state::Configuration configuration = state::configuration_of(replica.state());
  return std::all_of(configuration.members.begin(), configuration.members.end(),
                     [&](const state::ConfiguredMember& member) {
                       return member.id == data.identity.server ||
                              member.role == state::MemberRole::kObserver;
                     });
}

class Replay {
 public:
  Replay(const OpenedData& data, replica::Replica& replica, const Collect& collect,
         const Observe& observe)
      : data_(data),
        replica_(replica),
        collect_(collect),
        observe_(observe),
        // A quorum of one has committed what it has logged, until others vote, too.
        committed_(is_alone(data, replica) || MUTANT(TailAppliedAtStart)
                       ? data.log->contents().last_zxid()
                       : data.log->contents().committed()),
        last_(replica.state().applied) {}

  Result<Replayed> run() {
    if (data_.log->recovered().batches > 0) TRY(read_log());
    if (!prepared_) prepare();
    return replayed_;
  }

 private:
  Result<> read_log() {
    const storage::LogScan& scan = data_.log->recovered();
    storage::LogReader reader(*data_.log_files, data_.log_dir, data_.log_identity, scan,
                              data_.replay_from.value_or(scan.begin));
    while (true) {
      const auto record = TRY(reader.next());
      if (record == nullptr) return {};
      if (record->zxid <= last_) continue;  // the checkpoint covers it
      TRY(take(*record));
    }
  }

  Result<> take(const storage::LogRecordView& record) {
    TRY(check_follows(record, last_));
    if (zab::lets_others_vote(record.payload, data_.identity.server)) {
      committed_ = std::min(committed_, std::max(last_, data_.log->contents().committed()));
    }
    last_ = record.zxid;
    if (record.zxid > committed_) {
      TRY(check_level(record));
      if (!prepared_) prepare();
      replica_.restore(record.zxid, Zxid(static_cast<int64_t>(record.number)), record.payload);
      if (observe_) observe_(record, false);
      ++replayed_.uncommitted;
      return {};
    }
    if (!replica_.replay(record.zxid, record.payload)) {
      TRY(check_level(record));
      return damaged("the log entry at zxid " + system::hex(record.zxid.value()) +
                     " cannot be decoded");
    }
    if (observe_) observe_(record, true);
    uncollected_bytes_ += record.payload.size();
    if (++replayed_.transactions % kReplayedPerCollection == 0 ||
        replica_.changes().nodes.size() >= kReplayedPerCollection ||
        uncollected_bytes_ >= kReplayedBytesPerCollection) {
      collect();
    }
    return {};
  }

  // After such an entry everything may mean what this topod does not know.
  [[nodiscard]] Result<> check_level(const storage::LogRecordView& record) const {
    entry::Entry entry;
    if (!entry.ParseFromArray(record.payload.data(), static_cast<int>(record.payload.size()))) {
      return {};
    }
    const uint32_t needed = entry.raise_feature_level().level();
    if (needed <= data_.feature_level) return {};
    return failure(too_new("the log", needed, data_.feature_level));
  }

  void collect() {
    collect_(replica_.state(), replica_.changes());
    replica_.changes().clear();
    uncollected_bytes_ = 0;
  }

  void prepare() {
    collect();
    const storage::LogScan& scan = data_.log->recovered();
    zab::Restored restored = restored_from(scan.contents);
    restored.promises = data_.promises;
    restored.log_begin =
        storage::history_begin(*data_.log_files, data_.log_dir, data_.log_identity, scan);
    replica_.prepare(std::move(restored));
    prepared_ = true;
  }

  const OpenedData& data_;
  replica::Replica& replica_;
  const Collect& collect_;
  const Observe& observe_;
  Zxid committed_;
  Zxid last_;  // read
  size_t uncollected_bytes_ = 0;
  bool prepared_ = false;
  Replayed replayed_;
};

}  // namespace

zab::Restored restored_from(const storage::LogContents& contents) {
  zab::Restored restored;
  restored.diverged = contents.diverged().has_value();
  for (const Zxid end : contents.epoch_ends()) {
    restored.epoch_ends.push_back({epoch_of(end), counter_of(end)});
  }
  return restored;
}

Result<Replayed> replay_log(const OpenedData& data, replica::Replica& replica,
                            const Collect& collect, const Observe& observe) {
  const int64_t began_ms = system::monotonic_ms();
  auto replayed = Replay(data, replica, collect, observe).run();
  if (replayed) replayed->milliseconds = system::monotonic_ms() - began_ms;
  return replayed;
}

}  // namespace topod::recovery
