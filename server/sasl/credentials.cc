#include "server/sasl/credentials.h"

#include <string>
#include <string_view>
#include <utility>

#include "server/config/text_file.h"
#include "server/sasl/jaas.h"

namespace topod::sasl {

namespace {

constexpr const char* kDigestUsersFile = "digestUsersFile";
constexpr const char* kJaasFile = "jaasFile";
constexpr const char* kSaslPasswordFile = "saslPasswordFile";
constexpr const char* kSaslKeytab = "saslKeytab";
// Of the JAAS file.
constexpr std::string_view kServerSection = "Server";
constexpr std::string_view kUserOption = "user_";

tl::unexpected<Error> wrong(const char* key, const std::string& path, const std::string& why) {
  return failure(std::string(key) + ": " + path + ": " + why);
}

Result<> check_is_private(const char* key, const std::string& path) {
  if (!config::is_open_to_others(path)) return {};
  return wrong(key, path, std::string("others can read or write it: ") + config::kHowToClose);
}

// What `parse` makes of the file, which holds secrets.
template <class Parse>
auto read_private(const char* key, const std::string& path, const Parse& parse)
    -> Result<std::remove_cvref_t<decltype(*parse(std::string()))>> {
  TRY(check_is_private(key, path));
  const auto text = config::read_small_file(path).and_then(config::decoded_text);
  if (!text) return wrong(key, path, "cannot be read: " + text.error());
  auto parsed = parse(*text);
  if (!parsed) return wrong(key, path, parsed.error());
  return std::move(*parsed);
}

struct JaasServer {
  Passwords passwords;
  std::string keytab;
};

tl::expected<JaasServer, std::string> server_of(const JaasSections& sections) {
  const auto section = sections.find(kServerSection);
  if (section == sections.end())
    return tl::unexpected(std::string("the file has no section Server"));
  JaasServer server;
  for (const JaasModule& module : section->second) {
    for (const auto& [name, value] : module.options) {
      if (name.starts_with(kUserOption)) {
        const std::string user = name.substr(kUserOption.size());
        server.passwords.insert_or_assign(user, digest_of(user, value));
      } else if (name == "keyTab") {
        server.keytab = value;
      }
    }
  }
  if (server.passwords.empty() && server.keytab.empty()) {
    return tl::unexpected(std::string("its section Server has neither user_NAME nor keyTab"));
  }
  return server;
}

}  // namespace

Result<Credentials> read_credentials(const config::Config& config) {
  Credentials credentials;
  if (!config.digest_users_file.empty()) {
    credentials.digest_users =
        TRY(read_private(kDigestUsersFile, config.digest_users_file, [&](const std::string& text) {
          return parse_digest_users(text, config.digest_algorithm);
        }));
  }
  if (!config.sasl_password_file.empty()) {
    credentials.passwords =
        TRY(read_private(kSaslPasswordFile, config.sasl_password_file, parse_passwords));
  }
  std::string keytab = config.sasl_keytab;
  const char* keytab_key = kSaslKeytab;
  if (!config.jaas_file.empty()) {
    JaasServer server = TRY(read_private(kJaasFile, config.jaas_file, [](const std::string& text) {
      return parse_jaas(text).and_then(server_of);
    }));
    // Users of both files have the password of ours.
    credentials.passwords.merge(server.passwords);
    if (keytab.empty()) {
      keytab = std::move(server.keytab);
      keytab_key = kJaasFile;
    }
  }
  if (keytab.empty()) return credentials;
  TRY(check_is_private(keytab_key, keytab));
  auto keys = KerberosKeys::open(
      keytab, {.drop_host = config.kerberos_drops_host, .drop_realm = config.kerberos_drops_realm});
  if (!keys) return wrong(keytab_key, keytab, keys.error().what);
  credentials.kerberos = std::move(*keys);
  return credentials;
}

}  // namespace topod::sasl
