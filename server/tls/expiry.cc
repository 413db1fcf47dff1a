#include "server/tls/expiry.h"

#include <algorithm>
#include <ctime>

#include "server/tls/stores.h"

namespace topod::tls {

int64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (time == nullptr || ASN1_TIME_to_tm(time, &parts) != 1) return 0;
  return timegm(&parts);
}

std::string date_of(int64_t time_s) {
  const std::time_t time = time_s;
  std::tm utc{};
  gmtime_r(&time, &utc);
  std::string text(32, '\0');
  text.resize(std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%SZ", &utc));
  return text;
}

namespace {

int64_t end_of(const CertificatePtr& certificate) {
  return seconds_of(X509_get0_notAfter(certificate.get()));
}

int64_t end_of(const RevocationListPtr& list) {
  return seconds_of(X509_CRL_get0_nextUpdate(list.get()));
}

int64_t first_end(const KeyStore& store) {
  int64_t first = end_of(store.certificate);
  for (const CertificatePtr& certificate : store.chain) {
    first = std::min(first, end_of(certificate));
  }
  return first;
}

bool is_replaced(const RevocationListPtr& list, const RevocationLists& revoked) {
  return std::any_of(
      revoked.lists.begin(), revoked.lists.end(), [&](const RevocationListPtr& other) {
        const int64_t end_s = end_of(other);
        return X509_NAME_cmp(X509_CRL_get_issuer(list.get()), X509_CRL_get_issuer(other.get())) ==
                   0 &&
               (end_s == 0 || end_s > end_of(list));
      });
}

}  // namespace

int64_t end_of_trust(const TrustStore& trusted) {
  int64_t last = 0;
  for (const CertificatePtr& authority : trusted.certificates) {
    last = std::max(last, end_of(authority));
  }
  return last;
}

Expiry expiry_of(const KeyStore& keys, const TrustStore* trusted, const RevocationLists& revoked) {
  Expiry expiry{.certificate_s = first_end(keys)};
  expiry.valid_from_s = seconds_of(X509_get0_notBefore(keys.certificate.get()));
  if (trusted != nullptr) {
    expiry.authority_s = end_of_trust(*trusted);
    expiry.certificate_s = std::min(expiry.certificate_s, expiry.authority_s);
  }
  for (const RevocationListPtr& list : revoked.lists) {
    const int64_t end_s = end_of(list);
    if (end_s == 0 || is_replaced(list, revoked) || (expiry.list_s != 0 && expiry.list_s <= end_s))
      continue;
    expiry.list_s = end_s;
    expiry.list_lifetime_s = end_s - seconds_of(X509_CRL_get0_lastUpdate(list.get()));
  }
  return expiry;
}

}  // namespace topod::tls
