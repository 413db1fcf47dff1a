// What servers are given for logins: SASL tokens and principals from strangers, and the files that
// say who may log in. The first byte chooses.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proto/base/check.h"
#include "server/sasl/digest_md5.h"
#include "server/sasl/digest_users.h"
#include "server/sasl/jaas.h"
#include "server/sasl/kerberos.h"
#include "server/sasl/passwords.h"
#include "tests/fuzz/target.h"

namespace topod::login_fuzz {

void test_input(const uint8_t* bytes, size_t size) {
  using namespace topod::sasl;
  if (size == 0) return;
  const std::string_view text(reinterpret_cast<const char*>(bytes) + 1, size - 1);
  switch (bytes[0] % 5) {
    case 0: {
      static const Passwords kPasswords = {{"bob", digest_of("bob", "secret")}};
      // Nobody guesses a proof.
      CHECK(!DigestMd5("nonce").check(text, kPasswords));
      break;
    }
    case 1: (void)parse_jaas(text); break;
    case 2: (void)parse_passwords(text); break;
    case 3: (void)parse_digest_users(text, "SHA1"); break;
    default: {
      // Whoever has an id without a realm is of ours.
      const auto user = kerberos_user(text, "R", {.drop_host = true, .drop_realm = true});
      CHECK(!user || (text.ends_with("@R") && text.starts_with(*user)));
      CHECK(!user || user->find_first_of("/@\\") == std::string::npos);
      break;
    }
  }
}

const fuzz::Target kTarget("login_fuzz", test_input);

}  // namespace topod::login_fuzz
