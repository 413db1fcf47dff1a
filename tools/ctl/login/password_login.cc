#include <utility>

#include "proto/base/codecs.h"
#include "server/sasl/digest_fields.h"
#include "tools/client/client.h"
#include "tools/ctl/login/logins.h"

namespace topod::ctl {

namespace {

using sasl::DigestFields;

std::string quoted(const std::string& text) {
  std::string quoted = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + "\"";
}

class PasswordLogin : public client::Login {
 public:
  PasswordLogin(std::string user, std::string password)
      : user_(std::move(user)), password_(std::move(password)) {}

  Token answer(std::string_view token) override {
    if (!std::exchange(has_begun_, true)) return "";
    if (proof_of_server_.empty()) return respond(token);
    if (token == proof_of_server_) return std::nullopt;
    return tl::unexpected(std::string("the server could not prove that it knows the password"));
  }

 private:
  Token respond(std::string_view challenge) {
    const auto offered = sasl::parse_digest_fields(challenge);
    if (!offered || !offered->contains("nonce")) {
      return tl::unexpected(std::string("the server does not offer password login"));
    }
    const auto realm = offered->find("realm");
    DigestFields fields = {
        {"username", user_},
        {"realm", realm == offered->end() ? std::string(sasl::kRealm) : realm->second},
        {"nonce", offered->find("nonce")->second},
        {"cnonce", hex_number(static_cast<int64_t>(client::random_seed()))},
        {"digest-uri", "zookeeper/" + std::string(sasl::kRealm)}};
    std::string response = "charset=utf-8,nc=00000001,qop=auth";
    for (const auto& [name, value] : fields) response += "," + name + "=" + quoted(value);
    fields["nc"] = "00000001";
    fields["qop"] = "auth";
    const sasl::Md5 secret = sasl::digest_of(user_, password_, fields["realm"]);
    proof_of_server_ = "rspauth=" + sasl::digest_proof(secret, fields, "");
    return response + ",response=" + sasl::digest_proof(secret, fields, "AUTHENTICATE");
  }

  const std::string user_;
  const std::string password_;
  bool has_begun_ = false;
  std::string proof_of_server_;  // expected after the response
};

}  // namespace

std::unique_ptr<client::Login> password_login(std::string user, std::string password) {
  return std::make_unique<PasswordLogin>(std::move(user), std::move(password));
}

}  // namespace topod::ctl
