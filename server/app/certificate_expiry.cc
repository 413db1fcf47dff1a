#include "server/app/certificate_expiry.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "server/system/logging.h"

namespace topod::server {

namespace {

using tls::date_of;

constexpr int64_t kDayS = 24 * 3'600;
constexpr int64_t kWarnDays[] = {0, 1, 7, 30};
constexpr int64_t kNotWarned = 31;

}  // namespace

std::vector<admin::CertificateStats>::iterator CertificateExpiry::find(std::string_view port) {
  return std::ranges::find_if(stats_, [&](const auto& known) { return known.port == port; });
}

size_t CertificateExpiry::place_of(std::string_view port) {
  const auto found = find(port);
  if (found != stats_.end()) return static_cast<size_t>(found - stats_.begin());
  stats_.push_back({.port = std::string(port)});
  warned_.push_back({.days = kNotWarned});
  return stats_.size() - 1;
}

void CertificateExpiry::note(std::string_view port, const tls::Expiry& expiry, int64_t now_s) {
  const size_t place = place_of(port);
  Warned& warned = warned_[place];
  const tls::Expiry known = std::exchange(stats_[place].expiry, expiry);
  if (known.certificate_s != expiry.certificate_s) warned.days = kNotWarned;  // it is another one
  warn_of_certificate(port, expiry.certificate_s, now_s, warned.days);
  warn_of_list(port, expiry, now_s, warned.list);
  const bool is_early = now_s < expiry.valid_from_s;
  if (std::exchange(warned.is_early, is_early) || !is_early) return;
  system::log_error("tls",
                    "the certificate or its CA is not valid yet, so clients refuse it: check the "
                    "clock, or replace the certificate (topoctl rekey replaces the CA)",
                    {{"port", port}, {"validFrom", date_of(expiry.valid_from_s)}});
}

void CertificateExpiry::warn_of_certificate(std::string_view port, int64_t end_s, int64_t now_s,
                                            int64_t& warned_days) {
  const int64_t left_s = end_s - now_s;
  const auto* mark = std::find_if(std::begin(kWarnDays), std::end(kWarnDays),
                                  [&](int64_t days) { return left_s <= days * kDayS; });
  if (mark == std::end(kWarnDays) || *mark >= warned_days) return;
  warned_days = *mark;
  if (left_s <= 0) {
    system::log(
        system::Event::kCertificateExpires, system::LogLevel::kError, "tls",
        "a certificate has expired, so clients and peers that verify it cannot connect: replace it",
        {{"port", port}, {"ended", date_of(end_s)}});
  } else {
    system::log(system::Event::kCertificateExpires, system::LogLevel::kWarn, "tls",
                "a certificate expires soon: replace it",
                {{"port", port}, {"ends", date_of(end_s)}});
  }
}

void CertificateExpiry::warn_of_list(std::string_view port, const tls::Expiry& expiry,
                                     int64_t now_s, ListAge& warned) {
  const int64_t left_s = expiry.list_s - now_s;
  ListAge age = ListAge::kFresh;
  if (expiry.list_s > 0 && left_s <= tls::list_reserve_s(expiry.list_lifetime_s)) {
    age = left_s > 0 ? ListAge::kOld : ListAge::kEnded;
  }
  if (std::exchange(warned, age) == age) return;
  if (age == ListAge::kEnded) {
    system::log(system::Event::kCertificateExpires, system::LogLevel::kError, "tls",
                "a revocation list has expired: all certificates from its CA are refused until it "
                "is replaced",
                {{"port", port}, {"ended", date_of(expiry.list_s)}});
  } else if (age == ListAge::kOld) {
    system::log(system::Event::kCertificateExpires, system::LogLevel::kWarn, "tls",
                "a revocation list expires soon: replace it, or all certificates from its CA will "
                "be refused",
                {{"port", port}, {"ends", date_of(expiry.list_s)}});
  }
}

void CertificateExpiry::set_outdated(std::string_view port, bool is_outdated) {
  if (!is_outdated && find(port) == stats_.end()) return;  // the port may have no keys at all
  stats_[place_of(port)].is_outdated = is_outdated;
}

void CertificateExpiry::set_rotation(std::string_view port, std::optional<tls::Rotation> rotation) {
  stats_[place_of(port)].rotation = std::move(rotation);
}

void CertificateExpiry::set_clients(const join::ClientList& list) {
  const auto port = find("client");
  if (port == stats_.end()) return;
  auto expiry_s = std::make_shared<std::map<std::string, int64_t>>();
  for (const auto& [name, client] : list.clients) {
    if (client.until_s != 0) expiry_s->emplace(name, client.until_s);
  }
  port->client_expiry_s = std::move(expiry_s);
  port->revocation_sum = list.revocation_sum();
}

void CertificateExpiry::set_presented(std::vector<tls::Presented> presented) {
  const auto port = find("client");
  if (port == stats_.end()) return;
  std::ranges::sort(presented, {}, &tls::Presented::until_s);
  port->presented = std::make_shared<std::vector<tls::Presented>>(std::move(presented));
}

void CertificateExpiry::warn_of_presented(int64_t now_s) {
  constexpr size_t kWarningsPerDayMax = 100;
  const auto port = find("client");
  if (port == stats_.end() || port->presented == nullptr) return;
  if (std::exchange(checked_clients_s_, now_s) == now_s) return;
  if (std::exchange(warned_day_, now_s / kDayS) != now_s / kDayS) warned_clients_.clear();
  for (const tls::Presented& one : *port->presented) {
    if (one.until_s - join::kClientWarningS > now_s || warned_clients_.size() == kWarningsPerDayMax)
      break;
    if (one.client == tls::kMemberToolName || !warned_clients_.insert(one.client).second) continue;
    system::log_warn(
        "tls",
        "a connected client's certificate expires soon or has expired: install a "
        "renewed one there, and let the client reconnect",
        {{"client", one.client}, {"address", one.address}, {"ends", date_of(one.until_s)}});
  }
}

}  // namespace topod::server
