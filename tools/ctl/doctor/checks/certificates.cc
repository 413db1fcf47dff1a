// Checks the certificates, revocation lists and secrets of the members.
#include "tools/ctl/doctor/checks/certificates.h"

#include <utility>

#include "server/tls/expiry.h"

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

bool has_own_ca(const MemberReport& report) { return report.metrics().has_tls_old_cas(); }

// The members share their CA, so the first one that expires is reported for the ensemble.
void check_ca(Examination& exam) {
  for (const MemberReport& report : exam.reports) {
    for (const auto& port : report.metrics().certificates()) {
      const int64_t days = port.ca_left_s() / (kDayMs / 1'000);
      if (!port.has_ca_left_s() || days >= kCaWarningDays) continue;
      exam.add(port.ca_left_s() < 0 ? Cause::kCertificateEndedCa : Cause::kCertificateEndsCa,
               kEnsemble,
               {{"days", days},
                {"remedy", has_own_ca(report)
                               ? "run `topoctl rekey` on a member, and then renew every client"
                               : "replace the CA and the certificates that it has signed"}});
      return;
    }
  }
}

void check_expiry(Examination& exam, const MemberReport& report,
                  const status::Metrics::Certificate& port) {
  const int64_t days = port.left_s() / (kDayMs / 1'000);
  // A certificate from the built-in CA is renewed automatically, until that CA expires.
  const bool ends_with_ca = port.has_ca_left_s() && port.ca_left_s() <= port.left_s();
  if (port.has_left_s() && days < kCertificateWarningDays &&
      !(ends_with_ca && has_own_ca(report))) {
    exam.add(port.left_s() < 0 ? Cause::kCertificateEnded
             : days == 0       ? Cause::kCertificateEndsToday
                               : Cause::kCertificateEnds,
             report, {{"port", port.port()}, {"days", days}, {"leftMs", port.left_s() * 1'000}});
  }
  const int64_t list_left_s = port.revocation_list_left_s();
  if (port.has_revocation_list_left_s() &&
      list_left_s <= tls::list_reserve_s(port.revocation_list_lifetime_s())) {
    exam.add(list_left_s <= 0 ? Cause::kRevocationsEnded : Cause::kRevocationsEnd, report,
             {{"port", port.port()}, {"leftMs", list_left_s * 1'000}});
  }
}

bool is_new_secret(const Event& event) {
  return event.name == "keys.renewed" && event.json.contains("acceptsNext");
}

void check_recorded_keys(Examination& exam, const Record& record) {
  for (const Event& event : record.events) {
    if (event.name == "keys.renewed") {
      exam.add_at(is_new_secret(event) ? Cause::kKeysRenewedSecret : Cause::kKeysRenewed, record,
                  event);
    } else if (event.name == "certificate.ends" && event.word("severity") == "error") {
      // A certificate that only expires soon has done no harm yet, and is in the member's report.
      exam.add_until(Cause::kCertificateEndedRecorded, record, event, is_event("keys.renewed"),
                     {{"text", event.text}, {"port", event.word("port")}});
    }
  }
}

// Returns when the peer secret was replaced without the steps of a rotation, unless a handshake has
// worked since. A second replacement is taken to undo the first.
std::optional<int64_t> secret_replaced_at(const Record& record) {
  std::optional<int64_t> replaced_ms;
  bool had_next = false;
  for (const Event& event : record.events) {
    if (event.name == "start" || event.name == "link.made") replaced_ms.reset();
    if (!is_new_secret(event)) continue;
    const bool has_next = event.holds("acceptsNext");
    const bool is_rotation = std::exchange(had_next, has_next) || has_next;
    replaced_ms = is_rotation || replaced_ms ? std::nullopt : std::optional(event.at_ms);
  }
  return replaced_ms;
}

// Established connections outlast the change, so nothing else shows it before the next restart.
void check_secrets(Examination& exam) {
  const auto unchanged = std::ranges::find_if(exam.records, [](const Record& record) {
    return record.runs && std::ranges::none_of(record.events, is_new_secret);
  });
  if (unchanged == exam.records.end()) return;
  for (const Record& record : exam.records) {
    const auto replaced_ms = secret_replaced_at(record);
    if (!replaced_ms || !record.runs) continue;
    exam.add_past(Cause::kSecretDiffers, record, *replaced_ms, record.until_ms,
                  {{"other", unchanged->server}})
        .is_over = false;
  }
}

// Returns the member that has applied the most revocations, or null if none reports a CA.
const MemberReport* best_informed(const ClusterReports& cluster) {
  const auto best = std::ranges::max_element(cluster.members, {}, [](const MemberReport& one) {
    return std::pair(!one.ca().empty(), one.metrics().tls_revocations_checksum());
  });
  return best == cluster.members.end() || best->ca().empty() ? nullptr : &*best;
}

int64_t revocation_sum_of(const ClusterReports& cluster) {
  const MemberReport* member = best_informed(cluster);
  return member == nullptr ? 0 : member->metrics().tls_revocations_checksum();
}

}  // namespace

void check_certificates(Examination& exam) {
  check_ca(exam);
  for (const MemberReport& report : exam.measured()) {
    for (const auto& port : report.metrics().certificates()) check_expiry(exam, report, port);
    if (report.metrics().tls_retired_cas() > 0) exam.add(Cause::kCaRetired, report);
  }
  for (const Record& record : exam.records) check_recorded_keys(exam, record);
  check_secrets(exam);
}

std::vector<Finding> compare_clusters(const std::vector<ClusterReports>& clusters) {
  std::vector<Finding> findings;
  if (clusters.empty()) return findings;
  const MemberReport* global = best_informed(clusters.front());
  const ClusterReports& newest = *std::ranges::max_element(clusters, {}, revocation_sum_of);
  for (const ClusterReports& cluster : clusters) {
    const MemberReport* member = best_informed(cluster);
    if (member == nullptr) continue;
    const auto add = [&](Cause cause, Json numbers) {
      findings.emplace_back(finding_of(cause, kEnsemble, std::move(numbers))).cluster =
          cluster.name;
    };
    if (global != nullptr && member->ca() != global->ca()) {
      add(Cause::kCaDiffers, {{"ca", member->ca()}, {"global", global->ca()}});
    } else if (member->metrics().tls_old_cas() > 0) {
      const bool is_retired = global != nullptr && global->metrics().tls_old_cas() == 0;
      add(is_retired ? Cause::kCaOldRetired : Cause::kCaOld, Json::object());
    }
    if (revocation_sum_of(cluster) < revocation_sum_of(newest)) {
      add(Cause::kRevocationsDiffer, {{"other", newest.name}});
    }
  }
  return findings;
}

}  // namespace topod::ctl::doctor
