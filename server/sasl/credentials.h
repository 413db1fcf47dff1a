// What logins are checked against: what the files hold that the configuration names for them. Plain
// values; the functions read files.
#pragma once

#include <memory>
#include <optional>

#include "proto/base/error.h"
#include "server/config/config.h"
#include "server/sasl/digest_users.h"
#include "server/sasl/kerberos.h"
#include "server/sasl/passwords.h"

namespace topod::sasl {

struct Credentials {
  std::optional<DigestUsers> digest_users;       // nothing: everybody is believed
  Passwords passwords;                           // for DIGEST-MD5
  std::shared_ptr<const KerberosKeys> kerberos;  // null: no keytab
};

// The error names the key, the file and the line, and nothing secret.
[[nodiscard]] Result<Credentials> read_credentials(const config::Config& config);

}  // namespace topod::sasl
