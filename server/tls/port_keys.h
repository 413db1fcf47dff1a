// The TLS keys and the trust store of one port. One thread at a time may call `read` and
// `needs_renewal`; any thread may call the rest.
#pragma once

#include <atomic>
#include <ctime>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "proto/base/error.h"
#include "server/config/text_file.h"
#include "server/config/tls_options.h"
#include "server/tls/authority.h"
#include "server/tls/expiry.h"
#include "server/tls/listed_authority.h"
#include "server/tls/openssl.h"

namespace topod::tls {

class PortKeys {
 public:
  // `prefix` of the keys in the configuration, such as "ssl.", for the errors.
  [[nodiscard]] static Result<std::unique_ptr<PortKeys>> load(const config::TlsOptions& options,
                                                              std::string prefix);

  // A reference of the caller's own: sessions that began with it go on with it.
  [[nodiscard]] ContextPtr context() const;
  // Reads the files again, for new sessions. After an error the old keys stay in use.
  [[nodiscard]] Result<> read(std::time_t now_s = std::time(nullptr));
  // A certificate that this server issued to itself is old, or the clock has been set back.
  [[nodiscard]] bool needs_renewal(std::time_t now_s = std::time(nullptr)) const;
  // The marks that the files had just before `load` read them.
  [[nodiscard]] const config::FileMarks& initial_marks() const { return initial_marks_; }
  [[nodiscard]] Expiry expiry() const;

  // Where the ensemble's own CA is trusted: what of it is refused from now on.
  void withdraw(Withdrawn withdrawn);
  // An ensemble of a deployment honours admin certificates. It also accepts certificates from the
  // successor of its CA, which the global ensemble gets first.
  void set_in_deployment(bool is_in_deployment) { is_in_deployment_ = is_in_deployment; }
  [[nodiscard]] bool honours_admins() const;
  // As Authority::objection.
  [[nodiscard]] int objection(X509& certificate, const STACK_OF(X509) * chain) const;
  // The same by names and the date alone, which costs no signature check. A certificate that passes
  // may still come from a retired CA, through an intermediate one.
  [[nodiscard]] int objection_by_name(const std::string& client, const std::string& issuer,
                                      int64_t issued_s) const;
  // Nothing: the port does not trust the ensemble's own CA.
  [[nodiscard]] std::optional<Rotation> rotation() const;

 private:
  PortKeys(const config::TlsOptions& options, std::string prefix)
      : options_(options), prefix_(std::move(prefix)) {}
  // Sets `intermediates` if the CA is in two files.
  [[nodiscard]] Result<std::optional<Authority>> read_authority(
      std::vector<CertificatePtr>& intermediates) const;
  [[nodiscard]] Result<KeyStore> read_keys() const;
  void find_retired_names();  // The caller holds the mutex.
  static int verify(X509_STORE_CTX* check, void* self);
  [[nodiscard]] Result<std::string> read_store(const config::StoreFile& file,
                                               const std::string& key) const;
  [[nodiscard]] Result<std::string> password_of(const config::StoreFile& file,
                                                const std::string& key) const;
  [[nodiscard]] Error error_of(const std::string& key, const std::string& path,
                               const std::string& why) const;

  config::TlsOptions options_;
  std::string prefix_;
  config::FileMarks initial_marks_;
  std::optional<std::time_t> signed_s_;  // when the CA signed this certificate, since 1970
  std::atomic<bool> is_in_deployment_ = false;
  mutable std::mutex mutex_;  // of what follows
  ContextPtr context_;
  Expiry expiry_;
  // Shared, so that signatures are verified without holding the mutex.
  std::shared_ptr<const Authority> trusted_authority_;
  std::shared_ptr<const ListedAuthority> listed_authority_;
  std::shared_ptr<const Withdrawn> withdrawn_ = std::make_shared<Withdrawn>();
  std::vector<std::string> retired_names_;
};

}  // namespace topod::tls
