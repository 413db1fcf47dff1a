// Checks the backups and the history.
#include <cstdlib>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// Backups that follow each other sooner are no schedule.
constexpr int64_t kBackupsApartMinS = 600;
// A history that begins this soon after the start of its server has had no gap since.
constexpr int64_t kHistoryBeginsWithinMs = 60'000;

// Three backups at even distances are a schedule. Returns its period, or 0 if there is none.
int64_t backup_period_s(const status::Config& config) {
  const auto& times_s = config.backup_times_s();
  if (times_s.size() < 3 || times_s[2] <= 0 || times_s[1] < times_s[2]) return 0;
  const int64_t period_s = times_s[0] - times_s[1];
  const bool is_even = std::abs(times_s[1] - times_s[2] - period_s) <= period_s / 4;
  return period_s >= kBackupsApartMinS && is_even ? period_s : 0;
}

// One member that keeps its schedule is enough.
void check_backup_schedule(Examination& exam) {
  const MemberReport* overdue = nullptr;
  Json numbers;
  std::optional<int64_t> newest_s;
  for (const MemberReport& report : exam.measured()) {
    if (report.config().backup_times_s().empty()) continue;
    const int64_t age_s = report.metrics().wall_clock() / 1'000 - report.config().backup_times_s(0);
    newest_s = std::min(newest_s.value_or(age_s), age_s);
    const int64_t period_s = backup_period_s(report.config());
    if (period_s == 0 || age_s < 0) continue;
    if (age_s <= 2 * period_s) return;
    overdue = &report;
    numbers = {{"ageMs", age_s * 1'000}, {"everyMs", period_s * 1'000}};
  }
  if (overdue != nullptr) {
    exam.add(Cause::kBackupOld, *overdue, numbers);
  } else if (newest_s > kOldBackupDays * kDayMs / 1'000) {
    exam.add(Cause::kBackupOldUnscheduled, kEnsemble, {{"ageMs", *newest_s * 1'000}});
  }
}

// A member that does not answer may be the one that takes the backups.
void check_missing_backups(Examination& exam) {
  bool has_none = !exam.reports.empty();
  for (const MemberReport& report : exam.reports) {
    const status::Config& config = report.config();
    if (!config.backup_error().empty()) {
      exam.add(Cause::kBackupOldFailed, report, {{"why", config.backup_error()}});
    }
    if (config.are_backup_times_unreadable()) {
      exam.add(Cause::kServerUnaskedCheck, report,
               {{"check", "the backups"}, {"why", "the server cannot read its file backup-times"}});
    }
    has_none &= report.has(status::BACKUP_TIMES) && report.status.has_config() &&
                config.backup_error().empty() && config.backup_times_s().empty() &&
                !config.are_backup_times_unreadable();
  }
  if (has_none) exam.add(Cause::kBackupNone, kEnsemble);
}

// Each member keeps its own history, so one member with a long one is enough.
void check_history(Examination& exam) {
  const MemberReport* longest = nullptr;
  int64_t longest_ms = 0;
  for (const MemberReport& report : exam.measured()) {
    const status::Metrics& metrics = report.metrics();
    const int64_t retention_ms = metrics.history_retain_ms();
    if (retention_ms <= 0) continue;
    if (metrics.history_lacks_space()) {
      exam.add(Cause::kHistoryShortSpace, report);
      continue;
    }
    if (metrics.history_begin_ms() <= 0) {
      if (metrics.history_failures() > 0) exam.add(Cause::kHistoryFailed, report);
      continue;
    }
    const int64_t window_ms =
        std::max<int64_t>(metrics.wall_clock() - metrics.history_begin_ms(), 1'000);
    if (window_ms < std::min(retention_ms, metrics.uptime()) - kHistoryBeginsWithinMs) {
      exam.add(Cause::kHistoryShort, report,
               {{"windowMs", window_ms}, {"retentionMs", retention_ms}});
    }
    if (window_ms <= longest_ms) continue;
    longest = &report;
    longest_ms = window_ms;
  }
  if (longest == nullptr) return;
  exam.add(Cause::kGoodHistory, "history",
           {{"windowMs", longest_ms}, {"member", ctl::name_of(*longest)}});
}

}  // namespace

void check_backups(Examination& exam) {
  check_backup_schedule(exam);
  check_missing_backups(exam);
  check_history(exam);
}

}  // namespace topod::ctl::doctor
