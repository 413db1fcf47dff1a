#include "tools/ctl/archive/live_log.h"

#include <algorithm>
#include <vector>

#include "server/recovery/stopped_tree.h"
#include "server/zab/configurations.h"
#include "storage/wal/log_reader.h"

namespace topod::ctl {

namespace {

// The newest segment that begins at or before this zxid has everything after it, with later ones.
topod::Result<uint64_t> first_segment(const LiveLog& log, const std::vector<uint64_t>& segments,
                                      Zxid after) {
  for (size_t i = segments.size(); i-- > 0;) {
    storage::BatchWalker head(*log.files, log.dir, log.identity, {segments[i]});
    const auto step = TRY(head.next());
    if (step != storage::BatchWalker::Step::kBatch) continue;
    if (Zxid(head.batch().header.last_zxid) <= after) return segments[i];
  }
  return topod::failure(kNotInLog);
}

// The first pass finds the end and the truncations.
topod::Result<storage::LogScan> scan_live_log(const LiveLog& log, Zxid after) {
  storage::LogScan scan;
  scan.segments = TRY(storage::list_segments(*log.files, log.dir));
  const uint64_t first = TRY(first_segment(log, scan.segments, after));
  std::erase_if(scan.segments, [&](uint64_t number) { return number < first; });
  scan.begin = scan.end = {first, 0};
  storage::BatchWalker walker(*log.files, log.dir, log.identity, scan.segments);
  while (TRY(walker.next()) == storage::BatchWalker::Step::kBatch) {
    const std::string reason = storage::apply_batch(walker.batch(), walker.position(), scan);
    if (!reason.empty()) return damaged(log.dir + ": " + reason);
    scan.end = walker.end();
  }
  return scan;
}

}  // namespace

topod::Result<> read_live_log(const LiveLog& log, const state::State& state,
                              const TakeEntry& take) {
  const storage::LogScan scan = TRY(scan_live_log(log, state.applied));
  Zxid committed = scan.contents.committed();
  // A log that ends before the applied zxid may end with entries that are about to be truncated.
  if (scan.contents.last_zxid() >= log.applied) committed = std::max(committed, log.applied);
  // A quorum of one logs no watermark: it has committed whatever it has logged.
  entry::Founding founding;
  bool is_alone = founding.ParseFromString(scan.contents.founding()) &&
                  recovery::is_only_voter(log.identity.server, state, founding);
  storage::LogReader reader(*log.files, log.dir, log.identity, scan, scan.begin);
  while (const storage::LogRecordView* record = TRY(reader.next())) {
    if (record->zxid <= state.applied) continue;
    if (Zxid(static_cast<int64_t>(record->number)) != state.applied) break;
    is_alone = is_alone && !zab::lets_others_vote(record->payload, log.identity.server);
    if (record->zxid > committed && !is_alone) return {};
    if (!TRY(take(*record))) return {};
  }
  // The server has installed a snapshot instead of these entries.
  if (state.applied < scan.contents.last_zxid()) return topod::failure(kNotInLog);
  return {};
}

}  // namespace topod::ctl
