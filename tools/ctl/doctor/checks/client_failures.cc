// Finds what clients suffer: refusals, lost sessions and large replies. The
// servers record a failure with its reason, client and path, and one rule judges all reasons.
#include <algorithm>
#include <map>
#include <span>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

struct FailureRule {
  std::string_view reason;
  Cause cause;
  std::string_view remedy = "see troubleshooting.md#clients-are-refused and the server's log";
  // Failures are reported if there are this many within kFailureWindowMs, of any clients.
  int64_t many = kManyRefusals;
  // They are also reported if this many of one client are spread over kRepeatsSpreadMs.
  int64_t repeats = kManyRefusals;
};
constexpr int64_t kNever = INT64_MAX;
// A failure is dated to the end of the server's look, which takes this long.
constexpr int64_t kLookMs = 5'000;

constexpr FailureRule kFailureRules[] = {
    {"session_lost", Cause::kSessionsLost, "", kNever, kRepeatedLosses},
    {"large_reply", Cause::kRepliesLarge, "", 1},
    {"tooLarge", Cause::kRequestsTooLarge, "", 1},
    {"noAuth", Cause::kRequestsDenied},
    {"tls.not_tls", Cause::kConnectionsRefusedTls,
     "a client or a health check at that address speaks plain text to the TLS port: give it a "
     "certificate (`topoctl client NAME`), or make it a TCP check that sends nothing"},
    {"tls.no_certificate", Cause::kConnectionsRefusedTls,
     "give that client a certificate: `topoctl client NAME`"},
    // A client such as Prometheus retries only a few times a minute.
    {"tls.certificate", Cause::kConnectionsRefusedTls,
     "if that client should have access, issue a new certificate with `topoctl client NAME`, which "
     "also readmits a revoked name; if not, stop the client",
     kManyRefusals, 2},
    {"tls.refused_by_client", Cause::kConnectionsRefusedTls,
     "the client does not trust the server's certificate: give it the current ca.pem, and connect "
     "by a name that the certificate contains",
     kManyRefusals, 2},
    {"login", Cause::kConnectionsRefusedOwn, "correct that client's password or principal"},
    {"maxClientCnxns", Cause::kConnectionsRefusedOwn,
     "check that client for a connection leak, or raise maxClientCnxns"},
    {"maxCnxns", Cause::kConnectionsRefused,
     "find a client that leaks connections with `topoctl top`, or raise maxCnxns"},
    {"authentication_required", Cause::kRequestsLimitedOwn,
     "the server requires a login (enforce.auth.enabled): give that client its credentials"},
    {"quota", Cause::kRequestsLimitedOwn, "delete data below that path, or raise its hard quota"},
    {"etcd_resource_exhausted", Cause::kRequestsLimited,
     "a quota, the memory limit or a full disk refuses these calls: the client's error says which"},
    {"too_many_watches", Cause::kRequestsLimitedOwn,
     "check that client for a watch leak (`topoctl watches`), or raise maxWatchesPerConnection"},
    {"invalid_acl", Cause::kRequestsLimitedOwn,
     "correct the ACL that the client sends. The scheme `auth` needs a login first"},
    {"unimplemented", Cause::kRequestsLimitedOwn,
     "TTL nodes need extendedTypesEnabled=true on all members; compatibility.md lists the rest"},
    {"bad_arguments", Cause::kRequestsLimitedOwn, "correct the path or the flags in that client"},
    {"no_children_for_ephemerals", Cause::kRequestsLimitedOwn,
     "the parent is an ephemeral znode: make the client create a persistent one"},
    {"bad_frame", Cause::kRequestsLimitedOwn,
     "that client speaks another protocol, such as TLS or HTTP, to this port: correct its address "
     "or its TLS setting. The server's log says what it sent"},
    {"slow_reader", Cause::kRequestsLimitedOwn,
     "that client does not read its replies: check whether it hangs or is overloaded"},
    {"rate_limit", Cause::kRequestsLimitedDelayed,
     "slow that client down, or raise maxRequestsPerSecondPerAddress"},
    // After an outage or an election, many clients meet one of these once.
    {"client_ahead", Cause::kRequestsLimitedOwn,
     "the client has seen newer data than the servers have. It used another ensemble before, or "
     "the data were replaced: restart it",
     kNever},
    {"session_unknown", Cause::kRequestsLimited,
     "the client keeps resuming a session that has expired: make it open a new one", kNever},
    // These close a connection whose client goes on elsewhere, or are reported as expiries.
    {"session_moved", Cause::kRequestsLimited, "", kNever, kNever},
    {"session_expired", Cause::kRequestsLimited, "", kNever, kNever},
    // This is a peer, which `check_servers` reports.
    {"clone", Cause::kRequestsLimited, "", kNever, kNever},
};

// A recorded failure. Its client is empty if the server did not name one.
struct Failure : ClientFailure {
  const Record* record;
  const Minute* minute;
  int64_t at_ms;  // This is the time of the latest one.

  [[nodiscard]] int64_t first_at_ms() const {
    return first_ms > 0 ? minute->from_ms + first_ms : at_ms;
  }
};
using Failures = std::vector<Failure>;

int64_t count_of(std::span<const Failure> failures) {
  int64_t count = 0;
  for (const Failure& failure : failures) count += failure.count;
  return count;
}

// Returns whether some window holds `least` failures that are spread over `spread_ms`.
bool reaches(const Failures& failures, int64_t least, int64_t window_ms, int64_t spread_ms = 0) {
  int64_t count = 0;
  auto first = failures.begin();
  return std::ranges::any_of(failures, [&](const Failure& last) {
    for (count += last.count; last.at_ms - first->at_ms > window_ms; ++first) count -= first->count;
    return count >= least && last.at_ms - first->first_at_ms() >= spread_ms;
  });
}

// A minute counts all refusals by reason. It names only their main clients, or none if it is old.
void collect(const Record& record, const Minute& minute, std::map<std::string, Failures>& all) {
  std::map<std::string, int64_t> unnamed = minute.limited;
  unnamed.insert(minute.refused.begin(), minute.refused.end());
  unnamed["expired"] = minute.expired;
  for (const ClientFailure& failure : minute.failures) {
    const int64_t at_ms = failure.last_ms > 0 ? minute.from_ms + failure.last_ms : minute.to_ms;
    all[failure.what].push_back({failure, &record, &minute, at_ms});
    unnamed[failure.what == "tooLarge" ? "bad_frame" : failure.what] -= failure.count;
  }
  for (const auto& [reason, count] : unnamed) {
    if (count <= 0) continue;
    Failure& rest = all[reason].emplace_back(Failure{{}, &record, &minute, minute.to_ms});
    rest.count = count;
    for (const ClientUse& client : minute.clients) {
      if (reason.ends_with("Cnxns") && 2 * client.refused > count) rest.who = client.who;
    }
  }
}

// Failures last while a server still sees them, or until two that were due have not come.
bool have_ended(const Failures& failures, const FailureRule& rule, int64_t now_ms) {
  const Failure& last = failures.back();
  const auto is_still_seen = [&](const Failure& one) {
    const Minute* look = one.record->look_after(*one.minute);
    if (look == nullptr) return false;
    const bool is_named = std::ranges::any_of(look->failures, [&](const ClientFailure& seen) {
      return seen.what == rule.reason && seen.who == one.who;
    });
    const std::string reason(rule.reason);
    return is_named ||
           (one.what.empty() && (look->refused.contains(reason) || look->limited.contains(reason)));
  };
  if (std::ranges::any_of(failures, is_still_seen)) return false;
  // A large reply stays a risk after it was read.
  if (rule.cause == Cause::kRepliesLarge) return now_ms - last.at_ms > kFailureWindowMs;
  const auto recent = std::ranges::find_last_if(failures, [&](const Failure& one) {
    return last.at_ms - one.first_at_ms() >= kRepeatsSpreadMs / 2;
  });
  if (recent.empty() || last.what.empty()) return true;
  const int64_t earlier = recent.front().first_ms > 0 ? 1 : recent.front().count;
  const int64_t pace_ms = (last.at_ms - recent.front().first_at_ms()) /
                          std::max<int64_t>(count_of(recent) - earlier, 1);
  const int64_t patience_ms = rule.cause == Cause::kSessionsLost ? kFailureWindowMs : 2 * kMinuteMs;
  return now_ms - last.at_ms > std::min(2 * pace_ms, patience_ms) + kRepeatsSpreadMs / 2;
}

// `client` is empty if the failures are of several clients, or of unknown ones.
void report(Examination& exam, const FailureRule& rule, const std::string& client,
            const Failures& failures) {
  const auto has_client = [](const Failure& one) { return !one.who.empty(); };
  const auto named = std::ranges::find_last_if(failures, has_client);
  const Failure& last = named.empty() ? failures.back() : named.front();
  std::string request = last.operation.empty() ? "a request" : last.operation;
  if (!last.path.empty()) request += " on " + last.path;
  Json numbers = {
      {"count", count_of(failures)},
      {"why", rule.reason},
      {"whose", named.empty() ? "" : " from " + last.who + (client.empty() ? " and others" : "")},
      {"detail", last.why.empty() ? rule.reason : last.why},
      {"remedy", rule.remedy},
      {"request", request},
      {"example", last.operation.empty() ? "" : ", such as " + request},
      {"path", last.path.empty() ? "/" : last.path},
      {"sizeBytes", last.bytes}};
  const Failure& first = failures.front();
  const int64_t from_ms = first.last_ms == 0
                              ? first.minute->from_ms
                              : std::max(first.minute->from_ms, first.first_at_ms() - kLookMs);
  Cause cause = rule.cause;
  if (cause == Cause::kRepliesLarge && !last.why.empty()) cause = Cause::kRepliesLargeDropped;
  if (cause == Cause::kSessionsLost && last.path.empty()) cause = Cause::kSessionsLostEmpty;
  if (cause == Cause::kConnectionsRefusedTls && client.empty()) cause = Cause::kConnectionsRefused;
  Finding& finding = exam.add_past(cause, *last.record, from_ms, failures.back().minute->to_ms,
                                   std::move(numbers));
  for (const Failure& one : failures) {
    if (!std::ranges::contains(finding.servers, one.record->server)) {
      finding.servers.push_back(one.record->server);
    }
  }
  std::ranges::sort(finding.servers);
  const bool names_client = row_of(cause).sentence.contains("{whose}");
  if (finding.servers.size() > 1 || !names_client) {
    finding.where = client.empty() ? kEnsemble : "client " + client;
  }
  finding.client = client;
  finding.is_by_minutes = true;
  finding.is_over = have_ended(failures, rule, exam.end_ms);
}

// Reports each client that reaches a threshold by itself, and then all others together.
void judge(Examination& exam, const FailureRule& rule, std::span<const Failure> episode) {
  std::map<std::string, Failures> by_client;
  for (const Failure& failure : episode) by_client[failure.who].push_back(failure);
  Failures others;
  for (const auto& [client, own] : by_client) {
    const bool is_enough = reaches(own, rule.many, kFailureWindowMs) ||
                           reaches(own, rule.repeats, kFailureWindowMs, kRepeatsSpreadMs);
    if (is_enough && !client.empty()) {
      report(exam, rule, client, own);
    } else {
      others.append_range(own);
    }
  }
  std::ranges::stable_sort(others, {}, &Failure::at_ms);
  if (!reaches(others, rule.many, kFailureWindowMs)) return;
  // Refusals that a server's state causes belong to that server and to that time.
  for (const Record& record : exam.records) {
    const auto is_own = [&](const Failure& one) { return one.record == &record; };
    const auto follows = [](const Failure& one, const Failure& next) {
      return next.minute->from_ms - one.minute->to_ms <= kMinuteMs;
    };
    for (auto&& run : others | std::views::filter(is_own) | std::views::chunk_by(follows)) {
      const auto part = std::ranges::to<Failures>(run);
      if (count_of(part) * std::ssize(exam.records) >= rule.many) report(exam, rule, "", part);
    }
  }
}

void check_expiries(Examination& exam, const Failures& expiries) {
  if (!reaches(expiries, kManyExpiries, kExpiryWindowMs)) return;
  Finding& finding =
      exam.add_past(Cause::kSessionsLeft, kEnsemble, expiries.front().minute->from_ms,
                    expiries.back().minute->to_ms, {{"count", count_of(expiries)}});
  finding.is_by_minutes = true;
  // The sessions of one outage expire within two minutes.
  finding.is_over = finding.to_ms - finding.from_ms <= 2 * kMinuteMs + kRepeatsSpreadMs ||
                    exam.end_ms - finding.to_ms > kMinuteMs;
}

}  // namespace

void check_client_failures(Examination& exam) {
  std::map<std::string, Failures> by_reason;
  for (const Record& record : exam.records) {
    for (const Minute& minute : record.minutes) collect(record, minute, by_reason);
  }
  for (auto& [reason, failures] : by_reason) {
    std::ranges::stable_sort(failures, {}, &Failure::at_ms);
    // A new reason in the server needs no rule here.
    FailureRule rule{reason, reason.starts_with("tls.")  ? Cause::kConnectionsRefusedTls
                             : reason.contains("ulimit") ? Cause::kConnectionsRefused
                                                         : Cause::kRequestsLimited};
    const auto* known = std::ranges::find(kFailureRules, reason, &FailureRule::reason);
    if (known != std::end(kFailureRules)) rule = *known;
    const int64_t window_ms = reason == "expired" ? 2 * kMinuteMs : kFailureWindowMs;
    const auto follows = [&](const Failure& one, const Failure& next) {
      return next.at_ms - one.at_ms <= window_ms;
    };
    for (const auto& episode : failures | std::views::chunk_by(follows)) {
      if (reason == "expired") {
        check_expiries(exam, std::ranges::to<Failures>(episode));
      } else {
        judge(exam, rule, episode);
      }
    }
  }
}

}  // namespace topod::ctl::doctor
