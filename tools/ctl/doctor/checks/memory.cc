// Checks the memory of each member, and the quotas and shares of prefixes.
#include <map>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

constexpr int64_t kQuotaWarningPercent = 90;

void check_memory_of(Examination& exam, const MemberReport& report) {
  const status::Metrics& memory = report.metrics();
  const auto is_full = [](const MemberReport& one) { return one.metrics().memory_full(); };
  if (memory.memory_refuses_writes() && !exam.any(is_full))
    exam.add(Cause::kMemoryFullOther, report);
  const int64_t limit = memory.memory_limit_bytes();
  const bool is_high = memory.memory_used_bytes() >= limit / 100 * kHighMemoryPercent;
  if (limit <= 0 || (!is_full(report) && !is_high)) return;
  exam.add(is_full(report) ? Cause::kMemoryFull : Cause::kMemoryHigh, report,
           {{"usedBytes", memory.memory_used_bytes()},
            {"limitBytes", limit},
            {"largest", memory.memory_largest_part()},
            {"largestBytes", memory.memory_largest_part_bytes()}});
}

void check_prefix(Examination& exam, const status::Metrics::Prefix& prefix) {
  const std::string& path = prefix.path();
  const int64_t percent = prefix.quota_fullest_percent();
  if (prefix.quota_unenforced()) {
    exam.add(percent > 100 ? Cause::kQuotaUnenforced : Cause::kQuotaUnenforcedWithin, path,
             {{"percent", percent}, {"path", path}});
  }
  if (percent >= kQuotaWarningPercent) {
    exam.add(Cause::kQuotaNear, path, {{"percent", percent}, {"path", path}});
  }
  if (prefix.has_share_exceeded_bytes()) {
    exam.add(Cause::kPrefixShare, path,
             {{"heldBytes", prefix.share_exceeded_bytes()}, {"path", path}});
  }
  if (prefix.has_watches_exceeded_bytes()) {
    exam.add(Cause::kPrefixShareOfWatches, path,
             {{"heldBytes", prefix.watches_exceeded_bytes()}, {"path", path}});
  }
}

}  // namespace

void check_memory(Examination& exam) {
  // A prefix is reported once, with whatever any member says of it.
  std::map<std::string, status::Metrics::Prefix> prefixes;
  for (const MemberReport& report : exam.measured()) {
    check_memory_of(exam, report);
    for (const auto& one : report.metrics().prefixes()) prefixes[one.path()].MergeFrom(one);
  }
  for (const auto& [path, prefix] : prefixes) check_prefix(exam, prefix);
  for (const Record& record : exam.records) {
    for (const Event& event : events_named(record, "memory.full")) {
      exam.add_until(Cause::kMemoryFullRecorded, record, event, is_event("memory.free"),
                     {{"largestBytes", event.number("largestBytes")},
                      {"largest", event.word("largest")},
                      {"limitBytes", event.number("limitBytes")}});
    }
  }
}

}  // namespace topod::ctl::doctor
