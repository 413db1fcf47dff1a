#include <gssapi/gssapi_krb5.h>

#include "server/sasl/gssapi.h"
#include "tools/ctl/login/logins.h"

namespace topod::ctl {

namespace {

using sasl::GssBuffer;

constexpr const char* kService = "zookeeper@";  // of each server, whatever it runs

// SASL's GSSAPI (RFC 4752): the ticket, the server's proof, and that nothing will be encrypted.
class TicketLogin : public client::Login {
 public:
  explicit TicketLogin(const std::string& host) {
    const std::string service = kService + host;
    gss_buffer_desc name = sasl::borrowed(service);
    OM_uint32 minor = 0;
    gss_import_name(&minor, &name, GSS_C_NT_HOSTBASED_SERVICE, service_.place());
  }
  ~TicketLogin() override {
    OM_uint32 minor = 0;
    gss_delete_sec_context(&minor, &context_, GSS_C_NO_BUFFER);
  }
  TicketLogin(const TicketLogin&) = delete;
  TicketLogin& operator=(const TicketLogin&) = delete;

  Token answer(std::string_view token) override {
    switch (phase_) {
      case Phase::kTicket: return show_ticket(token);
      case Phase::kLayer: return want_no_layer(token);
      case Phase::kOver: break;
    }
    return std::nullopt;
  }

 private:
  enum class Phase { kTicket, kLayer, kOver };

  Token show_ticket(std::string_view token) {
    gss_buffer_desc input = sasl::borrowed(token);
    GssBuffer output;
    OM_uint32 minor = 0;
    const OM_uint32 major =
        gss_init_sec_context(&minor, GSS_C_NO_CREDENTIAL, &context_, service_.get(), gss_mech_krb5,
                             GSS_C_MUTUAL_FLAG | GSS_C_INTEG_FLAG, 0, GSS_C_NO_CHANNEL_BINDINGS,
                             &input, nullptr, output.get(), nullptr, nullptr);
    if (GSS_ERROR(major)) return failed(major, minor);
    if (major == GSS_S_COMPLETE) phase_ = Phase::kLayer;
    return std::string(output.text());
  }

  Token want_no_layer(std::string_view token) {
    gss_buffer_desc offer = sasl::borrowed(token);
    GssBuffer layers;
    OM_uint32 minor = 0;
    OM_uint32 major = gss_unwrap(&minor, context_, &offer, layers.get(), nullptr, nullptr);
    if (major != GSS_S_COMPLETE) return failed(major, minor);
    // Who we ask to be follows it: nobody else than the ticket says.
    gss_buffer_desc wanted = sasl::borrowed({"\1\0\0\0", 4});
    GssBuffer wrapped;
    major = gss_wrap(&minor, context_, 0, GSS_C_QOP_DEFAULT, &wanted, nullptr, wrapped.get());
    if (major != GSS_S_COMPLETE) return failed(major, minor);
    phase_ = Phase::kOver;
    return std::string(wrapped.text());
  }

  static tl::unexpected<std::string> failed(OM_uint32 major, OM_uint32 minor) {
    return tl::unexpected("Kerberos login failed: " + sasl::gss_text(major, minor));
  }

  sasl::GssName service_;
  gss_ctx_id_t context_ = GSS_C_NO_CONTEXT;
  Phase phase_ = Phase::kTicket;
};

}  // namespace

std::unique_ptr<client::Login> ticket_login(const std::string& host) {
  return std::make_unique<TicketLogin>(host);
}

}  // namespace topod::ctl
