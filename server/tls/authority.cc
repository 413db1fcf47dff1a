#include "server/tls/authority.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/codecs.h"
#include "server/tls/expiry.h"
#include "server/tls/secrets.h"

namespace topod::tls {

namespace {

constexpr int kAuthorityDays = 3'652;
// Clocks of clients may be late.
constexpr int kDaysBefore = 1;
constexpr size_t kCommonNameMax = 64;  // ub-common-name of RFC 5280
// The name of a CA that is made here is this prefix and so many random bytes in hexadecimal.
constexpr std::string_view kNamePrefix = "topod ";
constexpr size_t kNameBytes = 4;

using NamesPtr = std::unique_ptr<GENERAL_NAMES, Free<GENERAL_NAMES_free>>;

CertificatePtr shared(const CertificatePtr& certificate) {
  X509_up_ref(certificate.get());
  return CertificatePtr(certificate.get());
}

KeyPtr shared(const KeyPtr& key) {
  EVP_PKEY_up_ref(key.get());
  return KeyPtr(key.get());
}

bool is_root(const CertificatePtr& certificate) {
  return X509_self_signed(certificate.get(), 0) == 1;
}

bool set_common_name(X509* certificate, const std::string& name) {
  const bool is_set =
      X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(name.data()),
                                 static_cast<int>(name.size()), -1, 0) == 1;
  ERR_clear_error();
  return is_set;
}

// Every certificate has a number of its own, by which it can be told from all others.
void set_serial(X509* certificate) {
  std::array<unsigned char, 16> bytes{};
  CHECK(RAND_bytes(bytes.data(), bytes.size()) == 1);
  bytes[0] = (bytes[0] & 0x3f) | 0x40;  // positive, and always as long
  const std::unique_ptr<BIGNUM, Free<BN_free>> number(
      BN_bin2bn(bytes.data(), bytes.size(), nullptr));
  CHECK(BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr);
}

std::string common_name(const X509_NAME* subject) {
  std::array<char, kCommonNameMax * 4 + 1> name{};
  X509_NAME_get_text_by_NID(subject, NID_commonName, name.data(), name.size());
  return name.data();
}

bool is_printable(const std::string& name) {
  return !name.empty() &&
         std::ranges::none_of(name, [](unsigned char one) { return one < ' ' || one == 0x7f; });
}

std::string name_of_authority(const X509_NAME* subject) {
  std::string name = common_name(subject);
  if (is_printable(name) && name.front() != ' ') return name;
  return "CA " + std::to_string(X509_NAME_hash_ex(subject, nullptr, nullptr, nullptr));
}

std::string name_of_authority(const CertificatePtr& authority) {
  return name_of_authority(X509_get_subject_name(authority.get()));
}

bool is_signed_by(X509& certificate, const X509& authority) {
  const bool is_signed = X509_verify(&certificate, X509_get0_pubkey(&authority)) == 1;
  ERR_clear_error();
  return is_signed;
}

// OpenSSL chooses the digest: SHA-256 for RSA and EC keys, none for Ed25519 and Ed448.
bool add_signature(X509* certificate, const KeyPtr& key) {
  return X509_sign(certificate, key.get(), nullptr) > 0;
}

void expire_with(X509* certificate, const CertificatePtr& authority) {
  const ASN1_TIME* end = X509_get0_notAfter(authority.get());
  if (ASN1_TIME_compare(end, X509_get0_notAfter(certificate)) >= 0) return;
  CHECK(X509_set1_notAfter(certificate, end) == 1);
}

CertificatePtr begin_certificate(const KeyPtr& key, int days,
                                 std::time_t made_s = std::time(nullptr)) {
  CertificatePtr made(X509_new());
  CHECK(made != nullptr && key != nullptr);
  X509_set_version(made.get(), X509_VERSION_3);
  set_serial(made.get());
  CHECK(X509_time_adj_ex(X509_getm_notBefore(made.get()), -kDaysBefore, 0, &made_s) != nullptr);
  CHECK(X509_time_adj_ex(X509_getm_notAfter(made.get()), days, 0, &made_s) != nullptr);
  X509_set_pubkey(made.get(), key.get());
  return made;
}

// `text`: written here, never by users, for OpenSSL takes it for a small language.
void extend(X509* certificate, const X509* issuer, int kind, const char* text) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, const_cast<X509*>(issuer), certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, Free<X509_EXTENSION_free>> extension(
      X509V3_EXT_conf_nid(nullptr, &context, kind, text));
  CHECK(extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1);
}

void sign(X509* certificate, const X509* issuer, const KeyPtr& issuer_key) {
  X509_set_issuer_name(certificate, X509_get_subject_name(issuer));
  extend(certificate, issuer, NID_subject_key_identifier, "hash");
  if (X509_get_ext_by_NID(issuer, NID_subject_key_identifier, -1) >= 0) {
    extend(certificate, issuer, NID_authority_key_identifier, "keyid");
  }
  CHECK(add_signature(certificate, issuer_key));  // `parse` has tried the key
}

CertificatePtr certify_authority(const KeyPtr& key, const std::string& name, const X509* issuer,
                                 const KeyPtr& issuer_key) {
  CertificatePtr made = begin_certificate(key, kAuthorityDays);
  CHECK(set_common_name(made.get(), name));
  extend(made.get(), nullptr, NID_basic_constraints, "critical,CA:TRUE");
  extend(made.get(), nullptr, NID_key_usage, "critical,keyCertSign,cRLSign");
  sign(made.get(), issuer == nullptr ? made.get() : issuer, issuer_key);
  return made;
}

// Two CAs of one name would be taken for one another.
std::string fresh_name() { return std::string(kNamePrefix) + to_hex(random_bytes(kNameBytes)); }

// Only the name tells a successor's cross-certificate from a predecessor that is an intermediate
// CA, as `init --authority` may have been given.
bool is_cross_certificate(const CertificatePtr& certificate) {
  const std::string name = name_of_authority(certificate);
  return !is_root(certificate) && name.starts_with(kNamePrefix) &&
         name.size() == kNamePrefix.size() + 2 * kNameBytes &&
         name.find_first_not_of("0123456789abcdef", kNamePrefix.size()) == std::string::npos;
}

// Null: no certificate can hold it.
GENERAL_NAME* alternative_name(const std::string& name) {
  const bool is_plain = std::all_of(name.begin(), name.end(),
                                    [](unsigned char one) { return one > ' ' && one < 0x7f; });
  if (name.empty() || !is_plain) return nullptr;
  GENERAL_NAME* made = GENERAL_NAME_new();
  if (ASN1_OCTET_STRING* address = a2i_IPADDRESS(name.c_str()); address != nullptr) {
    GENERAL_NAME_set0_value(made, GEN_IPADD, address);
    return made;
  }
  ERR_clear_error();
  ASN1_IA5STRING* host = ASN1_IA5STRING_new();
  CHECK(ASN1_STRING_set(host, name.data(), static_cast<int>(name.size())) == 1);
  GENERAL_NAME_set0_value(made, GEN_DNS, host);
  return made;
}

void add_alternative_names(X509* certificate, const std::vector<std::string>& names) {
  const NamesPtr all(GENERAL_NAMES_new());
  for (const std::string& name : names) {
    if (GENERAL_NAME* one = alternative_name(name); one != nullptr) {
      CHECK(sk_GENERAL_NAME_push(all.get(), one) > 0);
    }
  }
  if (sk_GENERAL_NAME_num(all.get()) == 0) return;
  CHECK(X509_add1_ext_i2d(certificate, NID_subject_alt_name, all.get(), 0, 0) == 1);
}

std::string text_of(const BioPtr& memory) {
  char* data = nullptr;
  const long length = BIO_get_mem_data(memory.get(), &data);
  return {data, static_cast<size_t>(length)};
}

void write_certificates(const BioPtr& out, const std::vector<CertificatePtr>& certificates) {
  for (const CertificatePtr& one : certificates) CHECK(PEM_write_bio_X509(out.get(), one.get()));
}

}  // namespace

Authority Authority::make() {
  KeyStore own;
  own.key.reset(EVP_EC_gen("P-256"));
  own.certificate = certify_authority(own.key, fresh_name(), nullptr, own.key);
  return Authority(std::move(own));
}

tl::expected<Authority, std::string> Authority::parse(std::string_view pem) {
  auto own = parse_key_store(pem, "");
  if (!own) return tl::unexpected(own.error());
  if (X509_check_ca(own->certificate.get()) != 1) {
    return tl::unexpected<std::string>("holds the certificate of a server or client, not of a CA");
  }
  const CertificatePtr trial = begin_certificate(own->key, 1);
  if (!add_signature(trial.get(), own->key)) {
    return tl::unexpected("has a key that cannot sign certificates (" + take_error() +
                          "): use a CA with an RSA, EC, Ed25519 or Ed448 key");
  }
  return Authority(std::move(*own));
}

std::string Authority::pem() const { return to_pem(own_); }

std::string Authority::name() const { return name_of_authority(own_.certificate); }

TrustStore Authority::trusted() const {
  TrustStore store;
  store.certificates.push_back(shared(own_.certificate));
  for (const CertificatePtr& one : own_.chain) {
    if (!is_cross_certificate(one)) store.certificates.push_back(shared(one));
  }
  return store;
}

std::vector<std::string> Authority::names() const {
  std::vector<std::string> all;
  for (const CertificatePtr& one : trusted().certificates) all.push_back(name_of_authority(one));
  return all;
}

std::optional<int64_t> Authority::expiry_s(const std::string& name) const {
  for (const CertificatePtr& one : trusted().certificates) {
    if (name_of_authority(one) == name) return seconds_of(X509_get0_notAfter(one.get()));
  }
  return std::nullopt;
}

int64_t Authority::valid_from_s() const {
  return seconds_of(X509_get0_notBefore(own_.certificate.get()));
}

std::string Authority::why_invalid(std::time_t now_s) const {
  const int64_t end_s = seconds_of(X509_get0_notAfter(own_.certificate.get()));
  if (now_s < valid_from_s())
    return "holds a CA that is not valid before " + date_of(valid_from_s());
  if (now_s >= end_s) return "holds a CA that expired at " + date_of(end_s);
  return {};
}

std::vector<CertificatePtr> Authority::bridges() const {
  std::vector<CertificatePtr> found;
  for (const CertificatePtr& one : own_.chain) {
    if (!is_root(one)) found.push_back(shared(one));
  }
  return found;
}

KeyStore Authority::sign_server(const std::vector<std::string>& names, int days,
                                std::time_t made_s) const {
  CHECK(!names.empty());
  KeyStore made;
  made.key.reset(EVP_EC_gen("P-256"));
  made.certificate = begin_certificate(made.key, days, made_s);
  X509* certificate = made.certificate.get();
  // Clients look at the names below it alone, and a long name has no place here.
  if (!set_common_name(certificate, names.front())) CHECK(set_common_name(certificate, "topod"));
  extend(certificate, nullptr, NID_basic_constraints, "critical,CA:FALSE");
  extend(certificate, nullptr, NID_ext_key_usage, "serverAuth,clientAuth");
  add_alternative_names(certificate, names);
  expire_with(certificate, own_.certificate);
  sign(certificate, own_.certificate.get(), own_.key);
  made.chain = bridges();
  return made;
}

tl::expected<KeyStore, std::string> Authority::sign_client(const std::string& name, int days,
                                                           std::time_t made_s,
                                                           const Rights& rights) const {
  KeyStore made;
  made.key.reset(EVP_EC_gen("P-256"));
  made.certificate = begin_certificate(made.key, days, made_s);
  if (!is_printable(name) || !set_common_name(made.certificate.get(), name)) {
    return tl::unexpected("a certificate name must have 1 to " + std::to_string(kCommonNameMax) +
                          " printable characters");
  }
  extend(made.certificate.get(), nullptr, NID_basic_constraints, "critical,CA:FALSE");
  extend(made.certificate.get(), nullptr, NID_ext_key_usage, "clientAuth");
  set_rights(*made.certificate, rights);
  expire_with(made.certificate.get(), own_.certificate);
  sign(made.certificate.get(), own_.certificate.get(), own_.key);
  made.chain = bridges();
  return made;
}

int Authority::objection(X509& certificate, const Withdrawn& withdrawn,
                         const STACK_OF(X509) * chain) const {
  // Only the signature counts: a thief of a retired CA can write any issuer and any date.
  if (expiry_s(withdrawn.sole_authority)) {
    const TrustStore current = without_retired(withdrawn.sole_authority).trusted();
    const auto is_current = [&](X509& candidate) {
      return std::ranges::any_of(current.certificates,
                                 [&](const auto& one) { return is_signed_by(candidate, *one); });
    };
    bool is_accepted = is_current(certificate);
    // The cross-certificate of a successor comes first, after the client's own at most.
    for (int i = 0; !is_accepted && i < std::min(sk_X509_num(chain), 2); ++i) {
      X509* issuer = sk_X509_value(chain, i);
      is_accepted =
          X509_check_ca(issuer) == 1 && is_signed_by(certificate, *issuer) && is_current(*issuer);
    }
    if (!is_accepted) return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
  }
  return withdrawn.revokes(common_name_of(certificate), issued_s(certificate))
             ? X509_V_ERR_CERT_REVOKED
             : X509_V_OK;
}

Authority Authority::successor() const {
  KeyStore next;
  next.key.reset(EVP_EC_gen("P-256"));
  const std::string name = fresh_name();
  next.certificate = certify_authority(next.key, name, nullptr, next.key);
  next.chain.push_back(certify_authority(next.key, name, own_.certificate.get(), own_.key));
  next.chain.push_back(shared(own_.certificate));
  // A cross-certificate of a retired CA is left behind, so that the chain does not grow for ever.
  const TrustStore roots = trusted();
  for (const CertificatePtr& one : own_.chain) {
    const auto has_signed = [&](const auto& root) { return is_signed_by(*one, *root); };
    if (!is_cross_certificate(one) || std::ranges::any_of(roots.certificates, has_signed)) {
      next.chain.push_back(shared(one));
    }
  }
  return Authority(std::move(next));
}

bool Authority::can_cross_sign() const {
  long below = 0;  // CAs between this one and a certificate of the successor
  for (const CertificatePtr& one : trusted().certificates) {
    const long allowed = X509_get_pathlen(one.get());
    if (++below > allowed && allowed >= 0) return false;
  }
  return true;
}

bool Authority::descends_from(X509& authority) const {
  const auto is_related = [&](const CertificatePtr& one) {
    return X509_cmp(one.get(), &authority) == 0 || is_signed_by(*one, authority);
  };
  return is_related(own_.certificate) || std::ranges::any_of(own_.chain, is_related);
}

Authority Authority::without_retired(const std::string& oldest) const {
  Authority result = without_predecessors();
  bool is_retired = name() == oldest;
  for (const CertificatePtr& one : own_.chain) {
    if (!is_cross_certificate(one)) {
      if (is_retired) continue;
      is_retired = name_of_authority(one) == oldest;
    }
    result.own_.chain.push_back(shared(one));
  }
  return result;
}

Authority Authority::without_predecessors() const {
  KeyStore own;
  own.key = shared(own_.key);
  own.certificate = shared(own_.certificate);
  return Authority(std::move(own));
}

std::string issuer_name(const X509& certificate) {
  return name_of_authority(X509_get_issuer_name(&certificate));
}

std::string common_name_of(const X509& certificate) {
  return common_name(X509_get_subject_name(&certificate));
}

int64_t issued_s(const X509& certificate) {
  return seconds_of(X509_get0_notBefore(&certificate)) + int64_t{kDaysBefore} * 86'400;
}

std::string to_pem(const KeyStore& store) {
  const BioPtr out(BIO_new(BIO_s_secmem()));
  CHECK(PEM_write_bio_PKCS8PrivateKey(out.get(), store.key.get(), nullptr, nullptr, 0, nullptr,
                                      nullptr) == 1);
  CHECK(PEM_write_bio_X509(out.get(), store.certificate.get()) == 1);
  write_certificates(out, store.chain);
  return text_of(out);
}

std::string to_pem(const TrustStore& store) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  write_certificates(out, store.certificates);
  return text_of(out);
}

}  // namespace topod::tls
