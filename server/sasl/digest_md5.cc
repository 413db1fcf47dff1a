#include "server/sasl/digest_md5.h"

#include <openssl/crypto.h>

#include "server/sasl/digest_fields.h"

namespace topod::sasl {

namespace {

constexpr size_t kResponseBytesMax = 4'096;

}  // namespace

std::string DigestMd5::challenge() const {
  return "realm=\"" + realm_ + "\",nonce=\"" + nonce_ +
         "\",charset=utf-8,algorithm=md5-sess,qop=\"auth\"";
}

tl::expected<DigestMd5::Accepted, std::string> DigestMd5::check(std::string_view response,
                                                                const Passwords& passwords) const {
  const auto refused = [](std::string why) { return tl::unexpected(std::move(why)); };
  if (response.size() > kResponseBytesMax) return refused("the response is too long");
  auto fields = parse_digest_fields(response);
  if (!fields) return refused("the response cannot be read");
  fields->emplace("qop", "auth");  // what its absence means
  for (const char* name : {"username", "nonce", "cnonce", "nc", "digest-uri", "response"}) {
    if (!fields->contains(name)) return refused(std::string("the response has no ") + name);
  }
  const auto is = [&](const char* name, std::string_view value) {
    const auto field = fields->find(name);
    return field == fields->end() || field->second == value;
  };
  if (!is("nonce", nonce_)) return refused("the response is to another challenge");
  if (!is("realm", realm_)) return refused("the response is for another realm");
  if (!is("nc", "00000001")) return refused("the response was used before");
  if (!is("qop", "auth")) return refused("the client requests a protection other than auth");
  const std::string& user = fields->find("username")->second;
  // A caller is who he proved to be, never who he asks to be.
  if (!is("authzid", user)) return refused("the client asks to act as another user");
  const auto known = passwords.find(user);
  // An unknown user takes as long as a wrong password.
  const Md5 secret = known == passwords.end() ? Md5{} : known->second;
  const std::string expected = digest_proof(secret, *fields, "AUTHENTICATE");
  const std::string& given = fields->find("response")->second;
  const bool is_right = given.size() == expected.size() &&
                        CRYPTO_memcmp(given.data(), expected.data(), expected.size()) == 0;
  if (known == passwords.end()) return refused("there is no such user");
  if (!is_right) return refused("the password is wrong");
  return Accepted{user, "rspauth=" + digest_proof(secret, *fields, "")};
}

}  // namespace topod::sasl
