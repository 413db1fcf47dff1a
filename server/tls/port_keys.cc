#include "server/tls/port_keys.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/base/text.h"
#include "server/config/machine.h"
#include "server/config/text_file.h"
#include "server/tls/chain_cache.h"
#include "server/tls/context.h"
#include "server/tls/key_files.h"
#include "server/tls/stores.h"

namespace topod::tls {

namespace {

constexpr const char* kKeyStore = "keyStore.location";
constexpr const char* kTrustStore = "trustStore.location";
// A server's certificate is made anew before anybody warns of its end.
constexpr int kServerDays = 90;
constexpr int64_t kRenewalS = int64_t{59} * 86'400;
// A clock that goes back further has been corrected, and the certificate may date from the future.
constexpr int64_t kClockStepS = 60;

std::vector<std::string> with_names_of_machine(std::vector<std::string> names) {
  names.push_back(config::machine_name());
  for (std::string& address : config::machine_addresses()) names.push_back(std::move(address));
  names.insert(names.end(), {"localhost", "127.0.0.1", "::1"});
  return names;
}

}  // namespace

Result<std::unique_ptr<PortKeys>> PortKeys::load(const config::TlsOptions& options,
                                                 std::string prefix) {
  std::unique_ptr<PortKeys> keys(new PortKeys(options, std::move(prefix)));
  keys->initial_marks_ = config::marks_of(
      {options.keys.path, options.keys.password_path, options.trusted.path,
       options.trusted.password_path, options.revocation_file, options.authority_file,
       key_file_beside(options.keys.path), key_file_beside(options.authority_file)});
  TRY(keys->read());
  return keys;
}

ContextPtr PortKeys::context() const {
  const std::lock_guard lock(mutex_);
  SSL_CTX_up_ref(context_.get());
  return ContextPtr(context_.get());
}

Expiry PortKeys::expiry() const {
  const std::lock_guard lock(mutex_);
  return expiry_;
}

bool PortKeys::needs_renewal(std::time_t now_s) const {
  return signed_s_ && (now_s >= *signed_s_ + kRenewalS || now_s < *signed_s_ - kClockStepS);
}

Error PortKeys::error_of(const std::string& key, const std::string& path,
                         const std::string& why) const {
  return Error{Error::kFailed, prefix_ + key + ": " + path + " " + why, {}, 0};
}

Result<std::string> PortKeys::password_of(const config::StoreFile& file,
                                          const std::string& key) const {
  if (file.password_path.empty()) return file.password.reveal();
  const auto text = config::read_small_file(file.password_path).and_then(config::decoded_text);
  if (text) return std::string(trimmed(*text));
  return tl::unexpected(error_of(key, file.password_path, "cannot be read: " + text.error()));
}

Result<std::string> PortKeys::read_store(const config::StoreFile& file,
                                         const std::string& key) const {
  auto bytes = config::read_small_file(file.path).and_then(config::decoded_if_marked);
  if (bytes) return std::move(*bytes);
  return tl::unexpected(error_of(key, file.path, "cannot be read: " + bytes.error()));
}

Result<std::optional<Authority>> PortKeys::read_authority(
    std::vector<CertificatePtr>& intermediates) const {
  if (options_.authority_file.empty()) return std::nullopt;
  const auto refused = [](const std::string& why) { return failure("authorityFile: " + why); };
  const auto files = KeyFiles::read(options_.authority_file);
  if (!files) return refused(files.error());
  if (const std::string why = files->why_exposed(); !why.empty()) return refused(why);
  auto authority = files->authority();
  if (!authority) return refused(authority.error());
  if (!files->key_path.empty()) intermediates = files->intermediates();
  return std::move(*authority);
}

Result<KeyStore> PortKeys::read_keys() const {
  if (options_.keys.path.empty()) {
    return failure(
        prefix_ + kKeyStore +
        ": is required: the file with this server's key and certificate, in PEM or PKCS12");
  }
  const auto refused = [this](const std::string& why) {
    return failure(prefix_ + kKeyStore + ": " + why);
  };
  const auto files = KeyFiles::read(options_.keys.path);
  if (!files) return refused(files.error());
  const auto key_password = TRY(password_of(options_.keys, "keyStore.passwordPath"));
  auto keys = parse_key_store(files->bytes, key_password);
  if (!keys) return refused(files->name() + " " + keys.error());
  // A password protects the key as well, if others cannot read that, too.
  const auto is_locked = [&] {
    return !config::is_open_to_others(options_.keys.password_path) &&
           !parse_key_store(files->bytes, {});
  };
  if (const std::string why = files->why_exposed(); !why.empty() && !is_locked()) {
    return refused(why);
  }
  return std::move(*keys);
}

Result<> PortKeys::read(std::time_t now_s) {
  ContextOptions options;
  options.peer = options_.peer_certificate;
  options.with_tls_1_2 = options_.with_tls_1_2;
  options.with_tls_1_3 = options_.with_tls_1_3;
  options.ciphers = options_.ciphers;
  options.with_http2 = options_.with_http2;
  options.with_weak_certificates = options_.takes_weak_certificates;
  std::vector<CertificatePtr> intermediates;
  auto authority = TRY(read_authority(intermediates));
  const bool signs = authority && options_.keys.path.empty();
  KeyStore keys =
      TRY(signs ? authority->sign_server(with_names_of_machine(options_.names), kServerDays, now_s)
                : read_keys());
  // Clients may trust only the root.
  if (signs && !intermediates.empty()) keys.chain = std::move(intermediates);
  options.keys = &keys;
  const int64_t authority_from_s = signs ? authority->valid_from_s() : 0;

  TrustStore trusted;
  std::shared_ptr<const ListedAuthority> listed;
  if (!options_.trusted.path.empty()) {
    const auto bytes = TRY(read_store(options_.trusted, kTrustStore));
    const auto password = TRY(password_of(options_.trusted, "trustStore.passwordPath"));
    auto parsed = parse_trust_store(bytes, password);
    if (!parsed)
      return tl::unexpected(error_of(kTrustStore, options_.trusted.path, parsed.error()));
    trusted = std::move(*parsed);
    options.trusted = &trusted;
    if (authority) listed = ListedAuthority::find(std::move(*authority), trusted);
    options.enforces_access = listed != nullptr;
    authority.reset();
  } else if (authority) {
    trusted = authority->trusted();
    options.trusted = &trusted;
    options.enforces_access = true;
  } else if (options_.peer_certificate != config::PeerCertificate::kNone) {
    return failure(prefix_ + kTrustStore +
                   ": is required: the file with the CAs of connecting clients; or set " + prefix_ +
                   "clientAuth=none to request no certificates");
  }
  RevocationLists revoked;
  if (options_.checks_revocation) {
    if (options_.revocation_file.empty()) {
      return failure(prefix_ + "crlFile: is required because " + prefix_ +
                     "crl is true: a file with revocation lists; none is fetched from the "
                     "network");
    }
    const auto bytes = TRY(read_store({options_.revocation_file, {}, {}}, "crlFile"));
    auto parsed = parse_revocation_lists(bytes);
    if (!parsed)
      return tl::unexpected(error_of("crlFile", options_.revocation_file, parsed.error()));
    revoked = std::move(*parsed);
    options.revoked = &revoked;
  }
  auto context = make_context(options);
  if (!context) {
    options.with_weak_certificates = true;
    const bool is_too_weak = make_context(options).has_value();
    return failure(
        prefix_ + "*: " + context.error() +
        (is_too_weak ? "; " + prefix_ + "weakCertificates=true accepts it temporarily" : ""));
  }
  const bool asks_others = options_.peer_certificate != config::PeerCertificate::kNone;
  Expiry expiry = expiry_of(keys, asks_others ? &trusted : nullptr, revoked);
  expiry.valid_from_s = std::max(expiry.valid_from_s, authority_from_s);
  if (authority) expiry.authority_s = authority->expiry_s(authority->name()).value_or(0);
  if (authority || listed) SSL_CTX_set_cert_verify_callback(context->get(), verify, this);
  if (signs) signed_s_ = now_s;
  const std::lock_guard lock(mutex_);
  context_ = std::move(*context);
  expiry_ = expiry;
  listed_authority_ = std::move(listed);
  trusted_authority_ = authority ? std::make_shared<Authority>(std::move(*authority)) : nullptr;
  find_retired_names();
  return {};
}

void PortKeys::withdraw(Withdrawn withdrawn) {
  const std::lock_guard lock(mutex_);
  withdrawn_ = std::make_shared<Withdrawn>(std::move(withdrawn));
  find_retired_names();
}

bool PortKeys::honours_admins() const {
  const std::lock_guard lock(mutex_);
  return is_in_deployment_ && trusted_authority_ != nullptr;
}

int PortKeys::objection(X509& certificate, const STACK_OF(X509) * chain) const {
  std::unique_lock lock(mutex_);
  const auto authority = trusted_authority_;
  const auto withdrawn = withdrawn_;
  const auto listed = listed_authority_;
  lock.unlock();
  if (listed)
    return listed->objection(certificate, *withdrawn, is_in_deployment_ ? chain : nullptr);
  if (!authority) return X509_V_OK;
  return authority->objection(certificate, *withdrawn, is_in_deployment_ ? chain : nullptr);
}

int PortKeys::objection_by_name(const std::string& client, const std::string& issuer,
                                int64_t issued_s) const {
  const std::lock_guard lock(mutex_);
  if (!trusted_authority_ && !(listed_authority_ && listed_authority_->covers(issuer)))
    return X509_V_OK;
  if (std::ranges::count(retired_names_, issuer) > 0)
    return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
  return withdrawn_->revokes(client, issued_s) ? X509_V_ERR_CERT_REVOKED : X509_V_OK;
}

void PortKeys::find_retired_names() {
  retired_names_.clear();
  if (!trusted_authority_) return;
  retired_names_ = trusted_authority_->names();
  for (const std::string& name :
       trusted_authority_->without_retired(withdrawn_->sole_authority).names()) {
    std::erase(retired_names_, name);
  }
}

std::optional<Rotation> PortKeys::rotation() const {
  const std::lock_guard lock(mutex_);
  if (!trusted_authority_) return std::nullopt;
  const Authority& authority = *trusted_authority_;
  const size_t old_cas = authority.without_retired(withdrawn_->sole_authority).predecessors();
  return Rotation{authority.name(), old_cas, authority.predecessors() - old_cas};
}

// Within the handshake, so that the client is told why. Revocations change without a reload, so
// their result is never cached.
int PortKeys::verify(X509_STORE_CTX* check, void* self) {
  if (verify_chain(check) != 1) return 0;
  const int why = static_cast<const PortKeys*>(self)->objection(
      *X509_STORE_CTX_get0_cert(check), X509_STORE_CTX_get0_untrusted(check));
  if (why == X509_V_OK) return 1;
  X509_STORE_CTX_set_error(check, why);
  return X509_STORE_CTX_get_verify_cb(check)(0, check);
}

}  // namespace topod::tls
