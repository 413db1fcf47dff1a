// Checks for long waits and for abandoned locks.
#include "tools/ctl/doctor/checks/locks.h"

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

void check_lock_wait(Examination& exam, const Record& record, const Minute& minute,
                     const LockWait& wait) {
  // A server without a leader does not see a lock being released.
  if (wait.ms < kLongLockWaitMs || minute.role == "looking") return;
  // The candidates of an election wait by design.
  const bool is_lock = wait.is_lock || wait.path.ends_with("/locks");
  std::string whose;
  for (const Record& other : exam.records) {
    if (!other.look || wait.holder.empty()) continue;
    const auto client = std::ranges::find(other.look->clients, wait.holder, &ClientUse::session);
    if (client != other.look->clients.end()) whose = " of " + client->who;
  }
  Finding& finding = exam.add_past(is_lock ? Cause::kLockWait : Cause::kLockWaitUnsure, wait.path,
                                   minute.to_ms - wait.ms, minute.to_ms,
                                   {{"waitMs", wait.ms},
                                    {"waiters", wait.waiters},
                                    {"holder", wait.holder},
                                    {"whose", whose},
                                    {"path", wait.path}});
  const Minute* look = record.look_after(minute);
  finding.is_over = look == nullptr || std::ranges::none_of(look->lock_waits, [&](const auto& now) {
                      return now.path == wait.path && now.ms >= wait.ms;
                    });
}

}  // namespace

void check_locks(Examination& exam) {
  for (const Record& record : exam.records) {
    for (const Minute& minute : record.minutes) {
      for (const LockWait& wait : minute.lock_waits) check_lock_wait(exam, record, minute, wait);
    }
  }
}

void check_abandoned_locks(const std::vector<Queue>& queues, const Owners& owners,
                           const std::string& cell, std::vector<Finding>& findings) {
  for (const Queue& queue : queues) {
    const Contender& holder = queue.holders.front();
    const std::string why = owners.trouble_of(holder.session);
    if (why.empty()) continue;
    std::erase_if(findings, [&](const Finding& one) {
      return one.kind == Cause::kLockWait && one.where == queue.path;
    });
    findings.push_back(finding_of(
        Cause::kLockAbandoned, queue.named,
        {{"holder", holder_text(holder)}, {"why", why}, {"remedy", how_to_break(queue, cell)}}));
  }
}

}  // namespace topod::ctl::doctor
