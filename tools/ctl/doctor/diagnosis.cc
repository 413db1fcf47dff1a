#include "tools/ctl/doctor/diagnosis.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

using Severity = Finding::Severity;

// The members record the effects of a cause within this time.
constexpr int64_t kFollowsWithinMs = 15'000;
constexpr int64_t kClocksWithinMs = 2'000;

// The members' reports show whether these faults last. A record may have missed their end.
constexpr CauseSet kSeenInReports(Cause::kServerSilent, Cause::kServerCutOff, Cause::kServerWaits,
                                  Cause::kLinkLost, Cause::kQuorumLost, Cause::kQuorumUnseen,
                                  Cause::kMembersRefuse, Cause::kDiverged, Cause::kCertificateEnded,
                                  Cause::kMemoryFull);

constexpr CauseSet kOutages(Cause::kQuorumLost, Cause::kQuorumUnseen);
// The advice for these ends the fault, and would do harm or mislead once it is over.
constexpr CauseSet kMootWhenOver(Cause::kDataRemoved, Cause::kQuorumLost, Cause::kQuorumUnseen,
                                 Cause::kStartFailed, Cause::kCertificateEnded);

bool have_common_server(const std::vector<int64_t>& a, const std::vector<int64_t>& b) {
  return std::find_first_of(a.begin(), a.end(), b.begin(), b.end()) != a.end();
}

// ---- repeated findings -------------------------------------------------------------------------

// The result has the numbers of the worst part, except that counts are added.
void merge_into(Finding& whole, Finding part) {
  const auto weight = [](const Finding& finding) {
    const Json first = finding.numbers.empty() ? Json() : finding.numbers.front();
    return std::pair(-static_cast<int>(finding.severity),
                     first.is_number() ? first.get<double>() : 0);
  };
  const bool is_worse = weight(part) >= weight(whole);
  Json numbers = is_worse ? part.numbers : whole.numbers;
  for (const char* sum : {"count", "times"}) {
    if (!numbers.contains(sum)) continue;
    numbers[sum] = whole.numbers.value(sum, 0.0) + part.numbers.value(sum, 0.0);
    numbers[sum] = static_cast<int64_t>(std::min(numbers[sum].get<double>(), 1e15));
  }
  Finding joined = finding_of(is_worse ? part.cause : whole.cause, whole.where, std::move(numbers));
  whole.cause = joined.cause;
  whole.severity = joined.severity;
  whole.what = std::move(joined.what);
  whole.advice = std::move(joined.advice);
  whole.numbers = std::move(joined.numbers);
  whole.to_ms = std::max(whole.to_ms, part.to_ms);
  whole.is_over = whole.is_over && part.is_over;
  for (auto [all, more] :
       {std::pair(&whole.servers, &part.servers), {&whole.blames, &part.blames}}) {
    for (const int64_t server : *more) {
      if (!have_common_server(*all, {server})) all->push_back(server);
    }
  }
}

// Merges findings with the same id and place that are at most a minute apart.
std::vector<Finding> merge_repeats(std::vector<Finding> parts) {
  std::stable_sort(parts.begin(), parts.end(),
                   [](const Finding& a, const Finding& b) { return a.from_ms < b.from_ms; });
  std::vector<Finding> wholes;
  std::map<std::tuple<Cause, std::string, std::vector<int64_t>>, size_t> last;
  for (Finding& part : parts) {
    const auto servers = part.client.empty() ? part.servers : std::vector<int64_t>();
    // Each reason for refusals has its own remedy, and each leader that was lost its own cause.
    std::string reason;
    if (part.kind == Cause::kConnectionsRefused || part.kind == Cause::kRequestsLimited)
      reason = part.numbers.value("why", "");
    if (part.kind == Cause::kLeaderChanged) reason = part.numbers.value("previous", Json()).dump();
    const auto [known, is_new] = last.try_emplace({part.kind, part.where + reason, servers});
    if (!is_new && part.from_ms - wholes[known->second].to_ms <= kMinuteMs) {
      merge_into(wholes[known->second], std::move(part));
      continue;
    }
    known->second = wholes.size();
    wholes.push_back(std::move(part));
  }
  for (Finding& whole : wholes) {
    const auto times = whole.numbers.value("times", int64_t{0});
    if (times > 1) whole.what += " (" + std::to_string(times) + " times)";
  }
  return wholes;
}

// Whether a finding from the members' reports and one from their flight recorders describe the same
// fault. If a foreign server has taken a member's address, the recorders show that member as down.
bool is_same_fault(const Finding& reported, const Finding& recorded) {
  const bool is_replaced =
      reported.kind == Cause::kEnsembleDiffers && recorded.kind == Cause::kServerSilent;
  const bool is_outage = kOutages.contains(reported.kind) && kOutages.contains(recorded.kind);
  const bool is_refusal =
      reported.kind == Cause::kMembersRefuse && recorded.kind == Cause::kLinkLost;
  return (is_replaced || is_outage || is_refusal || reported.kind == recorded.kind) &&
         std::ranges::is_permutation(reported.servers, recorded.servers);
}

// Returns whether the members' reports show that a fault in the records was misread.
bool is_refuted(const Finding& recorded, const std::vector<MemberReport>& reports) {
  return !recorded.is_over && std::ranges::any_of(reports, [&](const MemberReport& report) {
    if (recorded.cause == Cause::kQuorumUnseen) return report.has_leader();
    // A member that dies during a handshake seems to refuse it.
    return recorded.cause == Cause::kMembersRefuse && !report.runs && !report.is_unknown() &&
           report.id == recorded.servers.back();
  });
}

// A current fault gets its text from the members' reports, and its start time from the records.
void add_recorded(std::vector<Finding> recorded, bool has_reports, std::vector<Finding>& findings) {
  const size_t standing = findings.size();
  for (Finding& one : recorded) {
    bool stands = false;
    for (size_t i = 0; i < standing && !one.is_over; ++i) {
      Finding& same = findings[i];
      if (!is_same_fault(same, one)) continue;
      same.from_ms = one.from_ms;
      same.is_by_minutes = one.is_by_minutes;
      stands = true;
    }
    if (stands) continue;
    if (has_reports && kSeenInReports.contains(one.kind)) one.is_over = true;
    if (one.from_ms != 0 || !one.is_over) findings.push_back(std::move(one));
  }
}

// ---- causes and effects ------------------------------------------------------------------------

bool is_in_its_time(const Finding& cause, const Finding& effect, int64_t now_ms) {
  const bool is_recent = now_ms - cause.to_ms <= kFollowsWithinMs;
  // A fault that lasts is not hidden below a note.
  if (!effect.is_over) return !cause.is_over || (is_recent && cause.severity < Severity::kNote);
  const int64_t from_ms = cause.from_ms != 0 ? cause.from_ms : now_ms;
  const int64_t to_ms = cause.is_over ? cause.to_ms : now_ms;
  // Sessions expire a while after their clients are gone.
  const int64_t slack_ms = effect.is_by_minutes ? kMinuteMs : kFollowsWithinMs;
  const bool names_nobody = effect.servers.empty() && effect.blames.empty();
  if (names_nobody && !cause.servers.empty() && effect.from_ms > from_ms + slack_ms) return false;
  // An operator's action has an exact time.
  const bool is_exact = cause.severity == Severity::kNote && !effect.is_by_minutes;
  return effect.from_ms >= from_ms - (is_exact ? kClocksWithinMs : slack_ms) &&
         effect.from_ms <= to_ms + slack_ms;
}

// Time alone would blame a slow disk for whatever comes next.
bool follows_from(const Finding& cause, const Finding& effect, int64_t now_ms) {
  const CauseSet& explains = row_of(cause.cause).explains;
  if (!cause.client.empty() && !effect.client.empty()) {
    const bool overlap =
        effect.from_ms <= cause.to_ms + kMinuteMs && cause.from_ms <= effect.to_ms + kMinuteMs;
    // One address may have several programs, so only the signs of a heavy load go together.
    const bool is_related =
        effect.cause < kFirstRiskCause ||
        (explains.contains(effect.kind) && effect.cause != Cause::kRequestsLimitedOwn);
    return cause.client == effect.client && overlap && is_related &&
           cause.severity < Severity::kNote;
  }
  // A server refuses requests for the same causes as connections, and when its memory is full.
  const bool is_refusal = effect.cause == Cause::kRequestsLimited;
  const bool is_explained =
      explains.contains(is_refusal                            ? Cause::kConnectionsRefused
                        : effect.kind == Cause::kSessionsLost ? Cause::kSessionsLeft
                                                              : effect.kind);
  if (!is_explained && !(is_refusal && cause.kind == Cause::kMemoryFull)) return false;
  if (!cause.client.empty() && effect.kind == Cause::kConnectionsRefused) return false;
  // A client that is at fault is to be named, whatever befell the server meanwhile.
  if (effect.cause == Cause::kConnectionsRefusedOwn || effect.cause == Cause::kRequestsLimitedOwn)
    return false;
  // A port's keys affect only the connections to that port.
  const char* port = effect.kind == Cause::kConnectionsRefused ? "client" : "quorum";
  if (cause.numbers.contains("port") && cause.numbers["port"] != port) return false;
  // A handshake depends on the keys, not on the quorum.
  if (effect.cause == Cause::kConnectionsRefusedTls && !cause.numbers.contains("port"))
    return false;
  // A server that cannot be asked may have any fault, but missing keys explain why it cannot.
  if (cause.kind == Cause::kStartAtRisk) return effect.cause == Cause::kServerUnaskedTls;
  const std::vector<int64_t>& blamed = effect.blames.empty() ? effect.servers : effect.blames;
  return (cause.servers.empty() || blamed.empty() || have_common_server(cause.servers, blamed)) &&
         is_in_its_time(cause, effect, now_ms);
}

// The effect may also follow from another effect, but not from a link, whose other end is innocent.
bool is_effect_of(const Finding& cause, const Finding& effect, int64_t now_ms) {
  if (follows_from(cause, effect, now_ms)) return true;
  if (!effect.is_over && cause.severity >= Severity::kNote) return false;
  return std::any_of(cause.with.begin(), cause.with.end(), [&](const Finding& between) {
    return (between.kind != Cause::kLinkLost || cause.kind == Cause::kLinkLost) &&
           follows_from(between, effect, now_ms);
  });
}

// Returns how long two findings overlap. A negative result is the time between them.
int64_t common_ms(const Finding& a, const Finding& b, int64_t now_ms) {
  const auto from = [&](const Finding& one) { return one.from_ms != 0 ? one.from_ms : now_ms; };
  const auto to = [&](const Finding& one) { return one.is_over ? one.to_ms : now_ms; };
  return std::min(to(a), to(b)) - std::max(from(a), from(b));
}

void put_below(Finding& cause, Finding effect) {
  if (!effect.is_over) {
    cause.severity = std::min(cause.severity, effect.severity);
    cause.is_over = false;
    if (cause.from_ms == 0) cause.from_ms = effect.from_ms;
  }
  cause.with.push_back(std::move(effect));
}

std::vector<Finding> group_by_cause(std::vector<Finding> findings, int64_t now_ms) {
  std::ranges::stable_sort(findings, {}, &Finding::cause);
  std::vector<Finding> causes;
  for (Finding& effect : findings) {
    Finding* cause = nullptr;
    for (Finding& one : causes) {
      const bool is_nearer =
          cause == nullptr || common_ms(one, effect, now_ms) > common_ms(*cause, effect, now_ms);
      if (is_nearer && is_effect_of(one, effect, now_ms)) cause = &one;
    }
    if (cause == nullptr) {
      causes.push_back(std::move(effect));
    } else {
      put_below(*cause, std::move(effect));
    }
  }
  return causes;
}

// ---- gaps in the records -----------------------------------------------------------------------

void add_gaps(const std::vector<Record>& records, Span span, std::vector<Finding>& findings) {
  for (const Record& record : records) {
    const bool is_from_its_birth =
        std::any_of(record.events.begin(), record.events.end(),
                    [](const Event& event) { return event.name == "start" && event.holds("new"); });
    const int64_t needed_ms = is_from_its_birth ? span.to_ms : span.from_ms;
    if (record.is_told && record.since_ms <= needed_ms) continue;
    const std::string why = record.silent + record.untold;
    Finding gap =
        !record.is_told
            ? finding_of(Cause::kRecordShortNone, name_of(record),
                         {{"why", why.empty() ? "the server has no flight recorder" : why}})
        : record.file.empty()
            ? finding_of(Cause::kRecordShortFile, name_of(record))
            : finding_of(Cause::kRecordShort, name_of(record), {{"file", record.file}});
    gap.servers = {record.server};
    gap.is_over = record.is_told;
    if (record.is_told) gap.from_ms = gap.to_ms = record.since_ms;
    findings.push_back(std::move(gap));
  }
}

void sort_gravest_first(std::vector<Finding>& findings) {
  std::stable_sort(findings.begin(), findings.end(), [](const Finding& a, const Finding& b) {
    return std::pair(a.severity, a.is_over ? a.from_ms : 0) <
           std::pair(b.severity, b.is_over ? b.from_ms : 0);
  });
}

}  // namespace

std::vector<Finding> diagnose(const std::vector<Record>& records, std::vector<MemberReport> reports,
                              Span span, bool is_global) {
  const int64_t now_ms = std::max(span.to_ms, end_of(records));
  // A server that does not serve tells its id only in its record.
  for (MemberReport& report : reports) {
    const auto record = std::ranges::find(records, report.address, &Record::address);
    if (report.id || record == records.end() || !record->is_told) continue;
    report.id = static_cast<uint32_t>(record->server);
  }
  Examination exam(reports, records, is_global);
  run_checks(exam);
  std::vector<Finding> findings = std::move(exam.current);
  std::vector<Finding> recorded = merge_repeats(std::move(exam.recorded));
  const auto is_outside = [&](int64_t margin_ms) {
    return [=](const Finding& finding) {
      return finding.from_ms > span.to_ms + margin_ms ||
             (finding.is_over && finding.to_ms < span.from_ms - margin_ms);
    };
  };
  // A cause may lie just before the span, and its effects inside.
  std::erase_if(recorded, is_outside(kMinuteMs));
  if (span.to_ms + kMinuteMs < now_ms) {
    // A fault without a start time may have begun after the span.
    std::erase_if(recorded, [](const Finding& finding) { return finding.from_ms == 0; });
  }
  std::erase_if(recorded, [&](const Finding& one) { return is_refuted(one, reports); });
  add_recorded(std::move(recorded), !reports.empty(), findings);
  add_gaps(records, span, findings);
  findings = group_by_cause(std::move(findings), now_ms);
  std::erase_if(findings, [&](const Finding& finding) {
    return finding.kind != Cause::kRecordShort && is_outside(0)(finding) &&
           std::all_of(finding.with.begin(), finding.with.end(), is_outside(0));
  });
  const bool is_recorded = std::any_of(records.begin(), records.end(), [&](const Record& record) {
    return record.is_told && record.since_ms <= span.to_ms;
  });
  if (reports.empty() && is_recorded && !any_trouble(findings)) {
    findings.push_back(finding_of(Cause::kGoodPast, kEnsemble));
  }
  sort_gravest_first(findings);
  return findings;
}

std::vector<Finding> as_of_now(std::vector<Finding> findings) {
  const auto is_gap = [](const Finding& finding) { return finding.kind == Cause::kRecordShort; };
  std::erase_if(findings, is_gap);
  for (Finding& finding : findings) {
    std::erase_if(finding.with, is_gap);
    if (finding.is_over && kMootWhenOver.contains(finding.kind)) finding.advice.clear();
    if (finding.is_over) finding.severity = std::max(finding.severity, Severity::kNote);
  }
  sort_gravest_first(findings);
  return findings;
}

}  // namespace topod::ctl::doctor
