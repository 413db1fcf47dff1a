// The keys of one port and whom it trusts, kept up to date with the files they come from.
// `refresh` is called from one thread at a time, everything else from any.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "proto/error.h"
#include "server/config/text_file.h"
#include "server/config/tls_options.h"
#include "server/tls/authority.h"
#include "server/tls/expiry.h"
#include "server/tls/openssl.h"

namespace topod::tls {

class PortKeys {
 public:
  // `prefix` of the keys in the configuration, such as "ssl.", for the errors.
  [[nodiscard]] static Result<std::unique_ptr<PortKeys>> load(const config::TlsOptions& options,
                                                              std::string prefix);

  // A reference of the caller's own: sessions that began with it go on with it.
  [[nodiscard]] ContextPtr context() const;
  // Reads the files again if any of them is another one than before, also behind symbolic links, by
  // which Kubernetes replaces secrets. True: new sessions have new keys. After an error the old
  // ones stay in use. A certificate that the ensemble's CA has signed is made anew in time.
  [[nodiscard]] Result<bool> refresh();
  [[nodiscard]] Expiry expiry() const;

  // Where the ensemble's own CA is trusted: what of it is refused from now on.
  void withdraw(Withdrawn withdrawn);
  // As Authority::objection.
  [[nodiscard]] int objection(X509& certificate) const;

 private:
  PortKeys(const config::TlsOptions& options, std::string prefix)
      : options_(options), prefix_(std::move(prefix)) {}
  [[nodiscard]] std::vector<config::FileMark> marks() const;
  [[nodiscard]] Result<> read();
  [[nodiscard]] Result<std::optional<Authority>> read_authority() const;
  [[nodiscard]] Result<KeyStore> read_keys() const;
  static int verify(X509_STORE_CTX* check, void* self);
  [[nodiscard]] Result<std::string> read_store(const config::StoreFile& file,
                                               const std::string& key) const;
  [[nodiscard]] Result<std::string> password_of(const config::StoreFile& file,
                                                const std::string& key) const;
  [[nodiscard]] Error error_of(const std::string& key, const std::string& path,
                               const std::string& why) const;

  config::TlsOptions options_;
  std::string prefix_;
  std::vector<config::FileMark> marks_;
  std::optional<std::time_t> renewal_s_;  // since 1970
  mutable std::mutex mutex_;              // of what follows
  ContextPtr context_;
  Expiry expiry_;
  std::optional<Authority> trusted_authority_;
  Withdrawn withdrawn_;
};

}  // namespace topod::tls
