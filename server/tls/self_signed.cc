#include "server/tls/self_signed.h"

#include <openssl/ec.h>

#include "proto/base/check.h"

namespace topod::tls {

KeyStore make_self_signed(const std::string& name) {
  // It lives as long as its process, and nobody looks at its dates.
  constexpr long kYearsS = 20L * 365 * 24 * 3600;
  KeyStore made;
  made.key.reset(EVP_EC_gen("P-256"));
  made.certificate.reset(X509_new());
  CHECK(made.key != nullptr && made.certificate != nullptr);
  X509* certificate = made.certificate.get();
  X509_set_version(certificate, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1);
  X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate), kYearsS);
  X509_NAME* subject = X509_get_subject_name(certificate);
  X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.data()),
                             static_cast<int>(name.size()), -1, 0);
  X509_set_issuer_name(certificate, subject);
  X509_set_pubkey(certificate, made.key.get());
  CHECK(X509_sign(certificate, made.key.get(), EVP_sha256()) > 0);
  return made;
}

}  // namespace topod::tls
