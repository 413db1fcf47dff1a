// Checks the space and the speed of each member's disks.
#include <cmath>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// A compaction creates a directory and two files.
constexpr int64_t kCompactionInodes = 3;
// The advice is rounded, and the server's other files grow while the operator frees space.
constexpr int64_t kCompactionMarginBytes = int64_t{4} * 1024 * 1024;

// These two are bounds of the servers' histograms.
constexpr int64_t kSlowP99FsyncMs = 66;
constexpr int64_t kBelowAnyPauseMs = 525;
// Among few fsyncs the p99 is the slowest one, and any disk has a slow one now and then. A minute's
// fsyncs must therefore also have taken this long together.
constexpr int64_t kSlowFsyncsTotalMs = 1'000;

void check_free_space(Examination& exam, const MemberReport& report, const char* disk, int64_t free,
                      int64_t total) {
  const bool is_grave = free < kFreeProblemBytes;
  const bool is_small_share =
      static_cast<double>(free) * 100 < static_cast<double>(total) * kLowDiskPercent;
  const bool is_low =
      (is_small_share && free < kPlentyOfDiskBytes) || free < std::min(kLowDiskBytes, total / 2);
  if (!is_grave && !is_low) return;
  exam.add(is_grave ? Cause::kDiskLowGrave : Cause::kDiskLow, report,
           {{"disk", disk}, {"freeBytes", free}, {"totalBytes", total}});
}

void check_space(Examination& exam, const MemberReport& report) {
  const status::Metrics& disks = report.metrics();
  if (disks.writes_refused() && has_full_disk(exam.reports, report)) {
    exam.add(disks.sessions_refused() ? Cause::kDiskFullSessions : Cause::kDiskFull, report);
  } else if (disks.writes_refused()) {
    exam.add(Cause::kWritesRefused, report).blames = blamed_by(exam.quorum_check());
  }
  if (disks.has_unmeasured_disk()) {
    exam.add(Cause::kServerUnaskedDisk, report, {{"disk", disks.unmeasured_disk()}});
  }
  if (disks.has_data_disk_free_bytes()) {
    check_free_space(exam, report, "data", disks.data_disk_free_bytes(),
                     disks.data_disk_total_bytes());
  }
  const bool is_same_disk = disks.log_disk_free_bytes() == disks.data_disk_free_bytes() &&
                            disks.log_disk_total_bytes() == disks.data_disk_total_bytes();
  if (disks.has_log_disk_free_bytes() && !is_same_disk) {
    check_free_space(exam, report, "log", disks.log_disk_free_bytes(),
                     disks.log_disk_total_bytes());
  }
  if (disks.store_map_bytes() > 0 &&
      disks.store_used_bytes() / kFullStorePercent > disks.store_map_bytes() / 100) {
    exam.add(Cause::kDiskLowMap, report,
             {{"usedBytes", disks.store_used_bytes()}, {"mapBytes", disks.store_map_bytes()}});
  }
  if (disks.checkpoint_age_ms() > kOldCheckpointMs && !disks.writes_refused()) {
    exam.add(Cause::kDiskSlowCheckpoint, report, {{"ageMs", disks.checkpoint_age_ms()}});
  }
  // Some file systems create inodes on demand, and run out of them only when they are full.
  if (disks.has_disk_free_inodes() && disks.disk_free_inodes() < kLowInodes &&
      !report.is_short_of_space()) {
    exam.add(Cause::kDiskLowInodes, report, {{"freeInodes", disks.disk_free_inodes()}});
  }
}

void check_reclaimable_space(Examination& exam, const MemberReport& report) {
  const status::Metrics& disks = report.metrics();
  if (disks.quarantined_bytes() > 0) {
    std::string place = data_dir_of(report);
    const std::string& log_dir = report.config().log_dir();
    if (!log_dir.empty() && log_dir != place + "/wal" && log_dir != place)
      place += " or " + log_dir;
    exam.add(Cause::kDiskQuarantine, report,
             {{"dataDir", place}, {"quarantinedBytes", disks.quarantined_bytes()}});
  }
  const int64_t lacks = disks.compaction_needs_bytes() - disks.data_disk_free_bytes();
  const int64_t frees = disks.compaction_frees_bytes();
  if (disks.has_data_disk_free_bytes() && lacks > 0) {
    exam.add(Cause::kDiskCompaction, report,
             {{"freesBytes", frees}, {"lacksBytes", lacks + kCompactionMarginBytes}});
  } else if (frees > 0 && disks.has_disk_free_inodes() &&
             disks.disk_free_inodes() < kCompactionInodes) {
    exam.add(Cause::kDiskCompactionInodes, report, {{"freesBytes", frees}});
  }
}

void add_good_disks(Examination& exam) {
  constexpr CauseSet kShortOfSpace(Cause::kDiskUnwritable, Cause::kDiskFull, Cause::kWritesRefused,
                                   Cause::kDiskLow);
  const auto is_short = [&](const Finding& one) { return kShortOfSpace.contains(one.kind); };
  if (std::ranges::any_of(exam.current, is_short) || exam.any(&MemberReport::has_lost_files))
    return;
  int64_t least = INT64_MAX;
  for (const MemberReport& report : exam.measured()) {
    const status::Metrics& disks = report.metrics();
    if (disks.has_data_disk_free_bytes()) least = std::min(least, disks.data_disk_free_bytes());
    if (disks.has_log_disk_free_bytes()) least = std::min(least, disks.log_disk_free_bytes());
  }
  if (least != INT64_MAX) exam.add(Cause::kGoodDisks, "disks", {{"freeBytes", least}});
}

// ---- speed -------------------------------------------------------------------------------------

void check_current_speed(Examination& exam, const MemberReport& report) {
  const auto record = std::ranges::find(exam.records, report.address, &Record::address);
  const bool has_record = record != exam.records.end() && record->is_told;
  // A starved process also measures its stalls as the duration of its fsyncs.
  const bool is_starved = has_record && record->look && record->look->is_starved();
  const double mean_ms =
      static_cast<double>(report.metrics().sum_fsynctime()) /
      static_cast<double>(std::max<int64_t>(report.metrics().cnt_fsynctime(), 1));
  if (report.status.has_stalled_wal_ms()) {
    exam.add(Cause::kDiskSlowNow, report, {{"flushMs", report.status.stalled_wal_ms()}});
  } else if (report.flush_ms > kSlowFsyncMs && !is_starved) {
    exam.add(Cause::kDiskSlowNow, report, {{"flushMs", std::round(*report.flush_ms)}});
  } else if (mean_ms > kSlowFsyncMs && !has_record) {
    // The mean since the start says less than the recorded minutes.
    exam.add(Cause::kDiskSlowMean, report, {{"flushMs", std::round(mean_ms)}});
  }
}

// Finds slow fsyncs in one record. A paused process measures its pause as part of an fsync, and
// only the rest is the disk's.
class RecordedFsyncs {
 public:
  RecordedFsyncs(Examination& exam, const Record& record) : exam_(exam), record_(record) {}

  void check() {
    for (const Event& event : events_named(record_, "paused")) pauses_.push_back(&event);
    for (const Event& event : events_named(record_, "flush.slow")) check_event(event);
    for (const Minute& minute : record_.minutes) check_minute(minute);
  }

 private:
  struct Pauses {
    int64_t count = 0;
    int64_t ms = 0;
  };

  // A pause that overlaps this time counts with its whole length.
  [[nodiscard]] Pauses pauses_in(int64_t from_ms, int64_t to_ms) const {
    Pauses sum;
    for (const Event* pause : pauses_) {
      const int64_t ms = std::clamp<int64_t>(pause->number("ms"), 0, kDayMs);
      if (pause->at_ms < from_ms || pause->at_ms - ms > to_ms) continue;
      ++sum.count;
      sum.ms += ms;
    }
    return sum;
  }

  static bool has_slow_fsyncs(const Minute& minute) {
    return minute.flushes.p99_ms > kSlowP99FsyncMs ||
           static_cast<double>(minute.flushing_ms) >
               kSlowFsyncMs * static_cast<double>(minute.flushes.count);
  }

  // That time is recent, and nothing has shown the disk to be quick since.
  [[nodiscard]] bool is_slow_since(int64_t at_ms) const {
    const auto& look = record_.look;
    if (!look || record_.until_ms - at_ms > kMinuteMs) return false;
    if (look->to_ms < at_ms) return true;
    if (look->flushes.count > 0) return has_slow_fsyncs(*look);
    return look->from_ms - at_ms < look->to_ms - look->from_ms;
  }

  void check_event(const Event& event) {
    const int64_t from_ms = event.at_ms - event.number("ms");
    const Pauses paused = pauses_in(from_ms, event.at_ms);
    const int64_t ms = event.number("ms") - paused.ms;
    if (paused.count > 0 && ms < kSlowFsyncsTotalMs) return;
    exam_.add_past(Cause::kDiskSlow, record_, from_ms, event.at_ms, {{"flushMs", ms}}).is_over =
        !is_slow_since(event.at_ms);
    reported_ms_.push_back(event.at_ms);
  }

  void check_minute(const Minute& minute) {
    const Durations& fsyncs = minute.flushes;
    if (!has_slow_fsyncs(minute) || minute.flushing_ms < kSlowFsyncsTotalMs) return;
    const Pauses paused = pauses_in(minute.from_ms, minute.to_ms);
    // Stalls that were too short for an event of their own lengthen fsyncs too. A stall is only
    // measured from the tick that it delays, so it may have been twice as long.
    if (minute.flushing_ms < 2 * (minute.stalled_ms - paused.ms)) return;
    const int64_t rest_ms = minute.flushing_ms - paused.ms;
    if (paused.count > 0 &&
        (fsyncs.p99_ms > kBelowAnyPauseMs || fsyncs.p99_ms <= kSlowP99FsyncMs)) {
      // Each pause lengthens one fsync. The p99 shows that if they are more than one in a hundred.
      const bool is_of_pause =
          paused.count > fsyncs.count / 100 || fsyncs.p99_ms <= kSlowP99FsyncMs;
      if (rest_ms < kSlowFsyncsTotalMs) return;
      if (is_of_pause && rest_ms / std::max<int64_t>(fsyncs.count, 1) <= kSlowP99FsyncMs) return;
    }
    // An event has the exact time.
    const Interval time{minute.from_ms, minute.to_ms};
    if (std::ranges::any_of(reported_ms_, [&](int64_t at_ms) { return time.has(at_ms); })) return;
    const int64_t longest_ms = std::min(fsyncs.max_ms, std::max(rest_ms, kBelowAnyPauseMs));
    const Minute* look = record_.look_after(minute);
    exam_.add_in(Cause::kDiskSlow, record_, minute, {{"flushMs", longest_ms}}).is_over =
        look == nullptr || !has_slow_fsyncs(*look);
  }

  Examination& exam_;
  const Record& record_;
  std::vector<const Event*> pauses_;
  std::vector<int64_t> reported_ms_;  // Slow fsyncs with an event of their own ended then.
};

}  // namespace

void check_disks(Examination& exam) {
  for (const MemberReport& report : exam.reports) {
    if (report.status.is_wal_full()) {
      exam.add(Cause::kDiskUnwritable, report, {{"why", report.unreachable}});
    } else if (report.status.has_rejected_snapshot_bytes()) {
      exam.add(Cause::kDiskUnwritableSnapshot, report,
               {{"neededBytes", report.status.rejected_snapshot_bytes()}});
    }
    check_current_speed(exam, report);
  }
  for (const MemberReport& report : exam.measured()) {
    if (report.has_lost_files()) continue;
    check_space(exam, report);
    check_reclaimable_space(exam, report);
  }
  add_good_disks(exam);
  for (const Record& record : exam.records) {
    RecordedFsyncs(exam, record).check();
    for (const Event& event : events_named(record, "disk.full")) {
      // A server records only so many events, and may have left out the one that ends this.
      const auto& look = record.look;
      exam.add_until(Cause::kDiskFullRecorded, record, event, is_event("disk.space")).is_over |=
          look && look->from_ms > event.at_ms && look->free_bytes > kFreeProblemBytes;
    }
  }
}

}  // namespace topod::ctl::doctor
