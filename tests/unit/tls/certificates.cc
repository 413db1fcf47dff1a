#include "tests/unit/tls/certificates.h"

#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#include "proto/base/check.h"

namespace topod::tls {

namespace {

void add_extension(X509* certificate, const X509* issuer, int nid, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, const_cast<X509*>(issuer), certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
  CHECK(extension != nullptr && X509_add_ext(certificate, extension, -1) == 1);
  X509_EXTENSION_free(extension);
}

EVP_PKEY* make_key(const Wanted& wanted) {
  if (wanted.is_weak) return EVP_RSA_gen(1024);
  if (wanted.key_type == "RSA") return EVP_RSA_gen(2048);
  if (wanted.key_type.empty()) return EVP_EC_gen("P-256");
  if (wanted.key_type.starts_with("P-")) return EVP_EC_gen(wanted.key_type.c_str());
  return EVP_PKEY_Q_keygen(nullptr, nullptr, wanted.key_type.c_str());
}

std::string text_of(BIO* bio) {
  char* data = nullptr;
  const long length = BIO_get_mem_data(bio, &data);
  return {data, static_cast<size_t>(length)};
}

}  // namespace

KeyStore make_certificate(const Wanted& wanted, const KeyStore* issuer) {
  static long serial = 0;
  KeyStore made;
  made.key.reset(make_key(wanted));
  made.certificate.reset(X509_new());
  X509* certificate = made.certificate.get();
  const X509* signer = issuer == nullptr ? certificate : issuer->certificate.get();
  X509_set_version(certificate, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(certificate), ++serial);
  X509_gmtime_adj(X509_getm_notBefore(certificate), wanted.begins_in_s);
  X509_gmtime_adj(X509_getm_notAfter(certificate), wanted.ends_in_s);
  X509_set_pubkey(certificate, made.key.get());
  X509_NAME* name = X509_get_subject_name(certificate);
  X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(wanted.common_name.data()),
                             static_cast<int>(wanted.common_name.size()), -1, 0);
  X509_set_issuer_name(certificate, X509_get_subject_name(signer));
  add_extension(certificate, signer, NID_basic_constraints,
                (issuer == nullptr || wanted.is_authority ? "CA:TRUE" : "CA:FALSE") +
                    wanted.more_constraints);
  if (!wanted.alternative_names.empty()) {
    add_extension(certificate, signer, NID_subject_alt_name, wanted.alternative_names);
  }
  EVP_PKEY* key = issuer == nullptr ? made.key.get() : issuer->key.get();
  CHECK(X509_sign(certificate, key, wanted.is_weak ? EVP_sha1() : nullptr) > 0);
  return made;
}

TrustStore trust(const KeyStore& authority) {
  TrustStore store;
  X509_up_ref(authority.certificate.get());
  store.certificates.emplace_back(authority.certificate.get());
  return store;
}

RevocationListPtr make_revocation_list(const KeyStore& authority, const ListWanted& wanted) {
  RevocationListPtr list(X509_CRL_new());
  CHECK(X509_CRL_set_version(list.get(), X509_CRL_VERSION_2) == 1 &&
        X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(authority.certificate.get())) ==
            1);
  const std::unique_ptr<ASN1_TIME, Free<ASN1_TIME_free>> time(ASN1_TIME_new());
  X509_gmtime_adj(time.get(), wanted.begins_in_s);
  X509_CRL_set1_lastUpdate(list.get(), time.get());
  for (const KeyStore* revoked : wanted.revoked) {
    X509_REVOKED* entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked->certificate.get()));
    X509_REVOKED_set_revocationDate(entry, time.get());
    CHECK(X509_CRL_add0_revoked(list.get(), entry) == 1);
  }
  X509_gmtime_adj(time.get(), wanted.ends_in_s);
  X509_CRL_set1_nextUpdate(list.get(), time.get());
  CHECK(X509_CRL_sign(list.get(), authority.key.get(), EVP_sha256()) > 0);
  return list;
}

std::string pem_of(const X509_CRL& list) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio_X509_CRL(out.get(), const_cast<X509_CRL*>(&list)) == 1);
  return text_of(out.get());
}

std::string pem_of(const X509& certificate) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  CHECK(PEM_write_bio_X509(out.get(), const_cast<X509*>(&certificate)) == 1);
  return text_of(out.get());
}

std::string pem_of(const KeyStore& store, const std::string& password) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  const EVP_CIPHER* cipher = password.empty() ? nullptr : EVP_aes_256_cbc();
  CHECK(PEM_write_bio_PKCS8PrivateKey(out.get(), store.key.get(), cipher, password.data(),
                                      static_cast<int>(password.size()), nullptr, nullptr) == 1);
  std::string pem = text_of(out.get()) + pem_of(*store.certificate);
  for (const CertificatePtr& certificate : store.chain) pem += pem_of(*certificate);
  return pem;
}

std::string pkcs12_of(const KeyStore& store, const std::string& password) {
  PKCS12* file = PKCS12_create(password.c_str(), "topod", store.key.get(), store.certificate.get(),
                               nullptr, 0, 0, 0, 0, 0);
  CHECK(file != nullptr);
  const BioPtr out(BIO_new(BIO_s_mem()));
  CHECK(i2d_PKCS12_bio(out.get(), file) == 1);
  PKCS12_free(file);
  return text_of(out.get());
}

}  // namespace topod::tls
