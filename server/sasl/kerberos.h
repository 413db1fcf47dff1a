// The server's side of logins by Kerberos: SASL's GSSAPI (RFC 4752) as ZooKeeper's clients speak
// it. It reads the keytab and krb5.conf and writes a cache against replays, so it is not for a
// thread that others wait for. A login belongs to one thread at a time, keys to all.
#pragma once

#include <gssapi/gssapi.h>

#include <memory>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

#include "proto/base/error.h"
#include "server/sasl/login_reply.h"

namespace topod::sasl {

// Of "alice/host1.example.com@EXAMPLE.TEST".
struct KerberosNames {
  bool drop_host = false;
  bool drop_realm = false;
};

// The id of whoever has this principal. Principals of other realms than the default one have none:
// without their realm they could pass for others.
[[nodiscard]] tl::expected<std::string, std::string> kerberos_user(std::string_view principal,
                                                                   std::string_view default_realm,
                                                                   const KerberosNames& names);

// The keys of a service: any of them opens a ticket.
class KerberosKeys {
 public:
  [[nodiscard]] static Result<std::shared_ptr<const KerberosKeys>> open(const std::string& keytab,
                                                                        const KerberosNames& names);
  ~KerberosKeys();
  KerberosKeys(const KerberosKeys&) = delete;
  KerberosKeys& operator=(const KerberosKeys&) = delete;

  [[nodiscard]] gss_cred_id_t credential() const { return credential_; }
  [[nodiscard]] tl::expected<std::string, std::string> user_of(std::string_view principal) const {
    return kerberos_user(principal, realm_, names_);
  }

 private:
  KerberosKeys(const KerberosNames& names, std::string realm)
      : names_(names), realm_(std::move(realm)) {}

  KerberosNames names_;
  std::string realm_;  // the default one of this machine
  gss_cred_id_t credential_ = GSS_C_NO_CREDENTIAL;
};

class KerberosLogin {
 public:
  explicit KerberosLogin(std::shared_ptr<const KerberosKeys> keys) : keys_(std::move(keys)) {}
  ~KerberosLogin();
  KerberosLogin(const KerberosLogin&) = delete;
  KerberosLogin& operator=(const KerberosLogin&) = delete;

  // The client's next token. The error is for the log.
  [[nodiscard]] tl::expected<LoginReply, std::string> take(std::string_view token);

 private:
  enum class Phase {
    kTicket,
    kProved,  // who it is; the client has been sent the proof of who this server is
    kLayer,   // it has been told that nothing will be encrypted
  };

  [[nodiscard]] tl::expected<LoginReply, std::string> accept(std::string_view token);
  [[nodiscard]] tl::expected<LoginReply, std::string> offer_no_layer();
  [[nodiscard]] tl::expected<LoginReply, std::string> finish(std::string_view token);

  std::shared_ptr<const KerberosKeys> keys_;
  gss_ctx_id_t context_ = GSS_C_NO_CONTEXT;
  Phase phase_ = Phase::kTicket;
  std::string user_;
};

}  // namespace topod::sasl
