#include "server/tls/stores.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>

#include <climits>
#include <cstring>
#include <utility>

#include "proto/base/check.h"

namespace topod::tls {

namespace {

using Certificates = std::vector<CertificatePtr>;

enum class Format { kPem, kPkcs12, kJks, kJceks, kOther };

Format format_of(std::string_view bytes) {
  if (bytes.find("-----BEGIN") != std::string_view::npos) return Format::kPem;
  if (bytes.starts_with("\x30")) return Format::kPkcs12;
  if (bytes.starts_with("\xfe\xed\xfe\xed")) return Format::kJks;
  if (bytes.starts_with("\xce\xce\xce\xce")) return Format::kJceks;
  return Format::kOther;
}

tl::unexpected<std::string> refused(Format format) {
  if (format == Format::kOther) {
    return tl::unexpected<std::string>("is neither PEM nor PKCS12");
  }
  return tl::unexpected<std::string>(
      "is in Java's own format; convert it with keytool -importkeystore -srckeystore OLD "
      "-destkeystore NEW.p12 -deststoretype PKCS12");
}

BioPtr reader_of(std::string_view bytes) {
  CHECK(bytes.size() <= INT_MAX);
  return BioPtr(BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size())));
}

// Called by OpenSSL for an encrypted key.
int give_password(char* into, int size, int, void* password) {
  const auto& text = *static_cast<const std::string*>(password);
  if (text.size() > static_cast<size_t>(size)) return -1;
  return static_cast<int>(text.copy(into, text.size()));
}

// ---- PEM ---------------------------------------------------------------------------------------

bool has_pem_key(std::string_view bytes) {
  return bytes.find("PRIVATE KEY-----") != std::string_view::npos;
}

tl::expected<Certificates, std::string> pem_certificates(std::string_view bytes) {
  Certificates certificates;
  const BioPtr reader = reader_of(bytes);
  while (X509* certificate = PEM_read_bio_X509(reader.get(), nullptr, nullptr, nullptr)) {
    certificates.emplace_back(certificate);
  }
  const bool is_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  const std::string why = take_error();
  if (!is_end) return tl::unexpected("has a certificate that cannot be read: " + why);
  if (certificates.empty()) return tl::unexpected<std::string>("has no certificate");
  return certificates;
}

tl::expected<KeyStore, std::string> pem_key_store(std::string_view bytes,
                                                  const std::string& password) {
  KeyStore store;
  const BioPtr reader = reader_of(bytes);
  store.key.reset(PEM_read_bio_PrivateKey(reader.get(), nullptr, give_password,
                                          const_cast<std::string*>(&password)));
  if (store.key == nullptr) {
    const std::string why = take_error();
    if (!has_pem_key(bytes)) {
      return tl::unexpected<std::string>(
          "has no private key; the key must be in PEM, in the same file or in X.key beside X.crt");
    }
    if (bytes.find("ENCRYPTED") != std::string_view::npos) {
      return tl::unexpected<std::string>(password.empty()
                                             ? "is encrypted, and no password is given"
                                             : "cannot be decrypted with this password");
    }
    return tl::unexpected("has no private key that can be read: " + why);
  }
  auto certificates = pem_certificates(bytes);
  if (!certificates) return tl::unexpected(certificates.error());
  store.certificate = std::move(certificates->front());
  certificates->erase(certificates->begin());
  store.chain = std::move(*certificates);
  return store;
}

// ---- PKCS12 ------------------------------------------------------------------------------------

// With the old ciphers that such files have, and that nothing else here may use.
OSSL_LIB_CTX* library_with_old_ciphers() {
  static OSSL_LIB_CTX* const kLibrary = [] {
    OSSL_LIB_CTX* library = OSSL_LIB_CTX_new();
    CHECK(library != nullptr);
    OSSL_PROVIDER_load(library, "default");
    OSSL_PROVIDER_load(library, "legacy");
    ERR_clear_error();  // without it, files with old ciphers say so themselves
    return library;
  }();
  return kLibrary;
}

struct Pkcs12 {
  KeyPtr key;
  CertificatePtr certificate;
  Certificates others;
};

// A key whose object belongs to the library above cannot be used with a context of the default one.
KeyPtr in_default_library(const EVP_PKEY* key) {
  unsigned char* der = nullptr;
  const int length = i2d_PrivateKey(key, &der);
  if (length <= 0) return nullptr;
  const unsigned char* place = der;
  KeyPtr copy(d2i_AutoPrivateKey(nullptr, &place, length));
  OPENSSL_clear_free(der, static_cast<size_t>(length));
  return copy;
}

tl::expected<Pkcs12, std::string> pkcs12(std::string_view bytes, const std::string& password) {
  PKCS12* file = PKCS12_init_ex(NID_pkcs7_data, library_with_old_ciphers(), nullptr);
  const BioPtr reader = reader_of(bytes);
  const bool is_read = file != nullptr && d2i_PKCS12_bio(reader.get(), &file) != nullptr;
  // Only now: a failure frees the object that was to be filled.
  const std::unique_ptr<PKCS12, Free<PKCS12_free>> owned_file(file);
  if (!is_read) return tl::unexpected("is not a readable PKCS12 file: " + take_error());
  EVP_PKEY* key = nullptr;
  X509* certificate = nullptr;
  STACK_OF(X509)* others = nullptr;
  if (PKCS12_parse(file, password.c_str(), &key, &certificate, &others) != 1) {
    const bool is_password = ERR_GET_REASON(ERR_peek_last_error()) == PKCS12_R_MAC_VERIFY_FAILURE;
    const std::string why = take_error();
    return tl::unexpected(is_password ? std::string("cannot be decrypted with this password")
                                      : "is not a readable PKCS12 file: " + why);
  }
  Pkcs12 result;
  const KeyPtr owned_key(key);
  if (owned_key != nullptr) result.key = in_default_library(owned_key.get());
  result.certificate.reset(certificate);
  while (sk_X509_num(others) > 0) result.others.emplace_back(sk_X509_shift(others));
  sk_X509_free(others);
  return result;
}

}  // namespace

std::string key_file_beside(const std::string& path) {
  return path.ends_with(".crt") ? path.substr(0, path.rfind('.')) + ".key" : "";
}

std::string separate_key_file(const std::string& path, std::string_view bytes) {
  return format_of(bytes) == Format::kPem && !has_pem_key(bytes) ? key_file_beside(path) : "";
}

tl::expected<KeyStore, std::string> parse_key_store(std::string_view bytes,
                                                    const std::string& password) {
  ERR_clear_error();
  const Format format = format_of(bytes);
  KeyStore store;
  if (format == Format::kPem) {
    auto parsed = pem_key_store(bytes, password);
    if (!parsed) return parsed;
    store = std::move(*parsed);
  } else if (format == Format::kPkcs12) {
    auto parsed = pkcs12(bytes, password);
    if (!parsed) return tl::unexpected(parsed.error());
    store = {std::move(parsed->key), std::move(parsed->certificate), std::move(parsed->others)};
    if (store.key == nullptr || store.certificate == nullptr) {
      return tl::unexpected<std::string>("has no private key with a certificate");
    }
  } else {
    return refused(format);
  }
  if (X509_check_private_key(store.certificate.get(), store.key.get()) != 1) {
    ERR_clear_error();
    return tl::unexpected<std::string>(
        "has a private key that does not belong to its first certificate");
  }
  return store;
}

tl::expected<TrustStore, std::string> parse_trust_store(std::string_view bytes,
                                                        const std::string& password) {
  ERR_clear_error();
  const Format format = format_of(bytes);
  if (format == Format::kPem) {
    return pem_certificates(bytes).map(
        [](Certificates&& certificates) { return TrustStore{std::move(certificates)}; });
  }
  if (format != Format::kPkcs12) return refused(format);
  auto parsed = pkcs12(bytes, password);
  if (!parsed) return tl::unexpected(parsed.error());
  if (parsed->certificate != nullptr) parsed->others.push_back(std::move(parsed->certificate));
  if (parsed->others.empty()) return tl::unexpected<std::string>("has no certificate");
  return TrustStore{std::move(parsed->others)};
}

tl::expected<RevocationLists, std::string> parse_revocation_lists(std::string_view bytes) {
  ERR_clear_error();
  const BioPtr reader = reader_of(bytes);
  RevocationLists read;
  if (format_of(bytes) != Format::kPem) {
    read.lists.emplace_back(d2i_X509_CRL_bio(reader.get(), nullptr));
    if (read.lists.front() != nullptr) return read;
    ERR_clear_error();
    return tl::unexpected<std::string>("holds no revocation list in PEM or DER");
  }
  while (X509_CRL* list = PEM_read_bio_X509_CRL(reader.get(), nullptr, nullptr, nullptr)) {
    read.lists.emplace_back(list);
  }
  const bool is_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  const std::string why = take_error();
  if (!is_end) return tl::unexpected("has a revocation list that cannot be read: " + why);
  if (read.lists.empty()) {
    return tl::unexpected<std::string>("holds no revocation list in PEM or DER");
  }
  return read;
}

}  // namespace topod::tls
