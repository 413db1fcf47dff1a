#include "server/sasl/kerberos.h"

#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <krb5.h>

#include <algorithm>
#include <utility>

#include "server/sasl/gssapi.h"

namespace topod::sasl {

namespace {

// The first byte of the answer to the offer of security layers: none.
constexpr char kNoLayer = 1;
// It is followed by the longest message that fits the layer, then by who the client asks to be.
constexpr size_t kLayerBytes = 4;

// Empty: this machine has none.
std::string realm_of_machine() {
  krb5_context context = nullptr;
  if (krb5_init_context(&context) != 0) return {};
  std::string realm;
  if (char* text = nullptr; krb5_get_default_realm(context, &text) == 0) {
    realm = text;
    krb5_free_default_realm(context, text);
  }
  krb5_free_context(context);
  return realm;
}

}  // namespace

tl::expected<std::string, std::string> kerberos_user(std::string_view principal,
                                                     std::string_view default_realm,
                                                     const KerberosNames& names) {
  const auto refused = [&](const char* why) {
    return tl::unexpected("the principal " + std::string(principal) + " " + why);
  };
  const size_t at = principal.find('@');
  const std::string_view name = principal.substr(0, at);
  const size_t slash = name.find('/');
  const bool is_simple = at != std::string_view::npos && at > 0 && slash != 0 &&
                         principal.find('@', at + 1) == std::string_view::npos &&
                         std::count(name.begin(), name.end(), '/') <= 1 &&
                         principal.find('\\') == std::string_view::npos;
  if (!is_simple) return refused("is not name@REALM or name/host@REALM");
  if (principal.substr(at + 1) != default_realm) return refused("belongs to another realm");
  std::string user(names.drop_host ? name.substr(0, slash) : name);
  if (!names.drop_realm) user += principal.substr(at);
  return user;
}

Result<std::shared_ptr<const KerberosKeys>> KerberosKeys::open(const std::string& keytab,
                                                               const KerberosNames& names) {
  std::string realm = realm_of_machine();
  if (realm.empty()) return failure("krb5.conf names no default_realm");
  std::shared_ptr<KerberosKeys> keys(new KerberosKeys(names, std::move(realm)));
  gss_key_value_element_desc place = {"keytab", keytab.c_str()};
  const gss_key_value_set_desc store = {1, &place};
  gss_OID_set_desc mechanisms = {1, gss_mech_krb5};
  OM_uint32 minor = 0;
  const OM_uint32 major =
      gss_acquire_cred_from(&minor, GSS_C_NO_NAME, GSS_C_INDEFINITE, &mechanisms, GSS_C_ACCEPT,
                            &store, &keys->credential_, nullptr, nullptr);
  if (major != GSS_S_COMPLETE) return failure(gss_text(major, minor));
  return keys;
}

KerberosKeys::~KerberosKeys() {
  OM_uint32 minor = 0;
  gss_release_cred(&minor, &credential_);
}

KerberosLogin::~KerberosLogin() {
  OM_uint32 minor = 0;
  gss_delete_sec_context(&minor, &context_, GSS_C_NO_BUFFER);
}

tl::expected<LoginReply, std::string> KerberosLogin::take(std::string_view token) {
  switch (phase_) {
    case Phase::kTicket: return accept(token);
    case Phase::kProved:
      if (!token.empty()) return tl::unexpected(std::string("an empty token was expected"));
      return offer_no_layer();
    case Phase::kLayer: break;
  }
  return finish(token);
}

tl::expected<LoginReply, std::string> KerberosLogin::accept(std::string_view token) {
  gss_buffer_desc input = borrowed(token);
  GssBuffer output;
  GssName client;
  OM_uint32 minor = 0;
  const OM_uint32 major = gss_accept_sec_context(&minor, &context_, keys_->credential(), &input,
                                                 GSS_C_NO_CHANNEL_BINDINGS, client.place(), nullptr,
                                                 output.get(), nullptr, nullptr, nullptr);
  if (GSS_ERROR(major)) return tl::unexpected(gss_text(major, minor));
  if (major == GSS_S_CONTINUE_NEEDED) return LoginReply{std::string(output.text())};
  GssBuffer principal;
  if (gss_display_name(&minor, client.get(), principal.get(), nullptr) != GSS_S_COMPLETE) {
    return tl::unexpected(std::string("the client has no name"));
  }
  auto user = keys_->user_of(principal.text());
  if (!user) return tl::unexpected(std::move(user.error()));
  user_ = std::move(*user);
  // Java's clients do not ask who the server is: for them there is no token, and no step of its
  // own.
  if (output.text().empty()) return offer_no_layer();
  phase_ = Phase::kProved;
  return LoginReply{std::string(output.text())};
}

tl::expected<LoginReply, std::string> KerberosLogin::offer_no_layer() {
  gss_buffer_desc offer = borrowed({"\1\0\0\0", kLayerBytes});
  GssBuffer wrapped;
  OM_uint32 minor = 0;
  const OM_uint32 major =
      gss_wrap(&minor, context_, 0, GSS_C_QOP_DEFAULT, &offer, nullptr, wrapped.get());
  if (major != GSS_S_COMPLETE) return tl::unexpected(gss_text(major, minor));
  phase_ = Phase::kLayer;
  return LoginReply{std::string(wrapped.text())};
}

// Who the client asks to be is not looked at: it is who its ticket says.
tl::expected<LoginReply, std::string> KerberosLogin::finish(std::string_view token) {
  gss_buffer_desc input = borrowed(token);
  GssBuffer answer;
  OM_uint32 minor = 0;
  const OM_uint32 major = gss_unwrap(&minor, context_, &input, answer.get(), nullptr, nullptr);
  if (major != GSS_S_COMPLETE) return tl::unexpected(gss_text(major, minor));
  if (answer.text().size() < kLayerBytes || answer.text().front() != kNoLayer) {
    return tl::unexpected(std::string("the client wants its requests encrypted by SASL"));
  }
  return LoginReply{std::nullopt, user_};
}

}  // namespace topod::sasl
