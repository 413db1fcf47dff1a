// What one server has refused, and who suffered from it.
#include <algorithm>
#include <map>
#include <utility>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// In one minute, on one server.
constexpr int64_t kManyRefusals = 10;
// The failures of a single command fall into this time, because they are dated to five seconds.
constexpr int64_t kRareRetryMs = 8'000;

constexpr std::pair<std::string_view, std::string_view> kRefusalRemedies[] = {
    {"tls.not_tls",
     "a client or a health check at that address speaks plain text to the TLS port: give it a "
     "certificate (`topoctl client NAME`), or make it a TCP check that sends nothing"},
    {"tls.no_certificate", "give that client a certificate: `topoctl client NAME`"},
    {"tls.certificate",
     "if that client should have access, issue a new certificate with `topoctl client NAME`, which "
     "also readmits a revoked name; if not, stop the client"},
    {"tls.refused_by_client",
     "the client does not trust the server's certificate: give it the current ca.pem, and connect "
     "by a name that the certificate contains"},
    {"login", "correct that client's password or principal"},
    {"maxClientCnxns", "check that client for a connection leak, or raise maxClientCnxns"},
};

std::string_view remedy_for_refusal(std::string_view reason) {
  for (const auto& [known, remedy] : kRefusalRemedies) {
    if (known == reason) return remedy;
  }
  return "the server's log has the details; see troubleshooting.md#clients-are-refused";
}

const ClientFailure* most_frequent(const Minute& minute, std::string_view what) {
  const auto found = std::ranges::find(minute.failures, what, &ClientFailure::what);
  return found == minute.failures.end() ? nullptr : &*found;
}

bool is_main_source(const ClientFailure& source, int64_t all) {
  return source.count >= kManyRefusals || (all >= kManyRefusals && 2 * source.count > all);
}

// "setData on /vitess/global/keyspaces".
std::string request_text(const ClientFailure& failure) {
  const std::string operation = failure.operation.empty() ? "a request" : failure.operation;
  return failure.path.empty() ? operation : operation + " on " + failure.path;
}

class Failures {
 public:
  Failures(Examination& exam, const Record& record) : exam_(exam), record_(record) {}

  void run() {
    for (const Minute& minute : record_.minutes) {
      for (const auto& [reason, count] : minute.refused) judge_refusals(minute, reason, count);
      for (const auto& [reason, count] : minute.limited) judge_limit(minute, reason, count);
      for (const ClientFailure& failure : minute.failures) judge_failure(minute, failure);
      judge_lock(minute);
      if (minute.expired < 10) continue;
      Finding& finding = add_in(Cause::kSessionsLeft, minute, {{"count", minute.expired}});
      finding.where = kEnsemble;
      finding.servers.clear();
    }
  }

 private:
  Finding& add_in(Cause cause, const Minute& minute, Json numbers) {
    Finding& finding =
        exam_.add_past(cause, record_, minute.from_ms, minute.to_ms, std::move(numbers));
    finding.is_by_minutes = true;
    return finding;
  }

  // Its place is the client, so that the findings of all servers are merged.
  Finding& add_of_client(Cause cause, const Minute& minute, const ClientFailure& failure,
                         Json numbers) {
    Finding& finding = add_in(cause, minute, std::move(numbers));
    finding.where = "client " + failure.who;
    finding.client = failure.who;
    const Minute* look = record_.look_after(minute);
    finding.is_over = look == nullptr || std::ranges::none_of(look->failures, [&](const auto& one) {
                        return one.what == failure.what && one.who == failure.who;
                      });
    return finding;
  }

  Finding& add_handshakes(const Minute& minute, const ClientFailure& source) {
    return add_of_client(Cause::kConnectionsRefusedTls, minute, source,
                         {{"count", source.count},
                          {"why", source.what},
                          {"whose", " from " + source.who},
                          {"detail", source.why.empty() ? source.what : source.why},
                          {"remedy", remedy_for_refusal(source.what)}});
  }

  // A client such as Prometheus retries too rarely for the other rules. It is reported if it also
  // failed in the minute before, and until it has missed two attempts.
  void judge_rare_handshakes(const Minute& minute, const ClientFailure& failure) {
    const auto refused = minute.refused.find(failure.what);
    if (refused == minute.refused.end() || failure.last_ms == 0) return;
    const int64_t at_ms = minute.from_ms + failure.last_ms;
    const int64_t since_ms =
        at_ms - std::exchange(last_failures_ms_[failure.what + failure.who], at_ms);
    if (since_ms < kRareRetryMs || since_ms > 2 * kMinuteMs ||
        is_main_source(failure, refused->second))
      return;
    const int64_t pace_ms = since_ms / std::max<int64_t>(failure.count, 1);
    add_handshakes(minute, failure).is_over = record_.until_ms - at_ms > 2 * pace_ms + kRareRetryMs;
  }

  void judge_refusals(const Minute& minute, const std::string& reason, int64_t count) {
    if (count < kManyRefusals) return;
    const std::string_view remedy = remedy_for_refusal(reason);
    const ClientFailure* source = most_frequent(minute, reason);
    if (source != nullptr && is_main_source(*source, count)) {
      add_handshakes(minute, *source);
      return;
    }
    std::string who;
    for (const ClientUse& client : minute.clients) {
      if (2 * client.refused > count) who = client.who;
    }
    const std::string whose = !who.empty()        ? " from " + who
                              : source != nullptr ? " from " + source->who + " and others"
                                                  : "";
    Finding& finding =
        add_in(Cause::kConnectionsRefused, minute,
               {{"count", count}, {"why", reason}, {"whose", whose}, {"remedy", remedy}});
    finding.client = who;
    const Minute* look = record_.look_after(minute);
    finding.is_over = look == nullptr || !look->refused.contains(reason);
  }

  // One rule for every counter, so that a new limit in the server needs no new rule here.
  void judge_limit(const Minute& minute, const std::string& reason, int64_t count) {
    if (count < kManyRefusals) return;
    Finding& finding =
        add_in(reason == "rate_limit" ? Cause::kRequestsLimitedDelayed : Cause::kRequestsLimited,
               minute, {{"count", count}, {"why", reason}});
    const Minute* look = record_.look_after(minute);
    finding.is_over = look == nullptr || !look->limited.contains(reason);
  }

  void judge_failure(const Minute& minute, const ClientFailure& failure) {
    if (failure.what == "noAuth" && failure.count >= kManyRefusals) {
      add_of_client(Cause::kRequestsDenied, minute, failure,
                    {{"count", failure.count}, {"request", request_text(failure)}});
    } else if (failure.what == "tls.certificate" || failure.what == "tls.refused_by_client") {
      judge_rare_handshakes(minute, failure);
    } else if (failure.what == "tooLarge") {
      add_of_client(Cause::kRequestsTooLarge, minute, failure,
                    {{"count", failure.count},
                     {"request", request_text(failure)},
                     {"sizeBytes", failure.bytes}});
    }
  }

  void judge_lock(const Minute& minute) {
    const LockWait& wait = minute.lock_wait;
    if (wait.ms < kLongLockWaitMs) return;
    // Other recipes use the same znodes for elections, whose candidates wait by design.
    const bool is_lock = wait.path.ends_with("/locks");
    Finding& finding = exam_.add_past(is_lock ? Cause::kLockWait : Cause::kLockWaitUnsure,
                                      wait.path, minute.to_ms - wait.ms, minute.to_ms,
                                      {{"waitMs", wait.ms},
                                       {"waiters", wait.waiters},
                                       {"holder", wait.holder},
                                       {"path", wait.path}});
    const Minute* look = record_.look_after(minute);
    finding.is_over =
        look == nullptr || look->lock_wait.path != wait.path || look->lock_wait.ms < wait.ms;
  }

  Examination& exam_;
  const Record& record_;
  std::map<std::string, int64_t> last_failures_ms_;  // by kind and source
};

}  // namespace

void check_client_failures(Examination& exam) {
  for (const Record& record : exam.records) Failures(exam, record).run();
}

}  // namespace topod::ctl::doctor
