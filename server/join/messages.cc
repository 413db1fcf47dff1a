#include "server/join/messages.h"

#include "proto/jute.h"
#include "server/tls/secrets.h"

namespace topod::join {

namespace {

constexpr std::string_view kOfNewcomer = "topod newcomer";
constexpr std::string_view kOfMember = "topod member";

std::string with_proof(std::string_view body, std::string_view who, const config::Secret& key,
                       std::string_view session) {
  return std::string(body) +
         tls::hmac_sha256(key.reveal(), std::string(who).append(session).append(body));
}

std::string_view without_proof(std::string_view bytes) {
  return bytes.substr(0, bytes.size() < tls::kHmacBytes ? 0 : bytes.size() - tls::kHmacBytes);
}

bool has_proof(std::string_view bytes, std::string_view who, const config::Secret& key,
               std::string_view session) {
  return tls::are_equal(bytes, with_proof(without_proof(bytes), who, key, session));
}

void write_number(JuteWriter& out, std::optional<uint32_t> number) {
  out.write_long(number ? int64_t{*number} : -1);
}

std::optional<uint32_t> read_number(JuteReader& in) {
  const int64_t number = in.read_long();
  return number < 0 ? std::nullopt : std::optional(static_cast<uint32_t>(number));
}

std::string read_text(JuteReader& in) { return std::string(in.read_buffer().value_or("")); }

}  // namespace

// What later versions append to either message is passed over.
std::string encode(const JoinRequest& request, const config::Secret& key,
                   std::string_view session) {
  std::string body(1, kJoinRequestType);
  JuteWriter out(body);
  out.write_buffer(request.token_id);
  out.write_bool(request.is_rekey);
  write_number(out, request.server);
  out.write_bool(request.has_key_store);
  if (request.creates_cell) out.write_bool(true);
  return with_proof(body, kOfNewcomer, key, session);
}

std::optional<JoinRequest> decode_join_request(std::string_view bytes) {
  JuteReader in(without_proof(bytes));
  if (in.read_byte() != kJoinRequestType) return std::nullopt;
  JoinRequest request{read_text(in), in.read_bool(), read_number(in), in.read_bool()};
  request.creates_cell = !in.rest().empty() && in.read_bool();
  return in.ok() ? std::optional(std::move(request)) : std::nullopt;
}

bool is_proved(std::string_view request, const config::Secret& key, std::string_view session) {
  return has_proof(request, kOfNewcomer, key, session);
}

std::string encode(const JoinResponse& response, const config::Secret& key,
                   std::string_view session) {
  std::string body;
  JuteWriter out(body);
  out.write_byte(static_cast<uint8_t>(response.verdict));
  out.write_buffer(response.why);
  out.write_buffer(response.secret.reveal());
  out.write_buffer(response.authority.reveal());
  write_number(out, response.server);
  write_number(out, response.replaces);
  out.write_buffer(response.members);
  out.write_buffer(response.settings.reveal());
  out.write_buffer(response.trust_store);
  out.write_int(response.client_port);
  out.write_int(response.secure_client_port);
  if (!response.new_cell.empty()) out.write_buffer(response.new_cell);
  return with_proof(body, kOfMember, key, session);
}

std::optional<JoinResponse> decode_join_response(std::string_view bytes, const config::Secret& key,
                                                 std::string_view session) {
  if (!has_proof(bytes, kOfMember, key, session)) return std::nullopt;
  JuteReader in(without_proof(bytes));
  JoinResponse response{.verdict = static_cast<JoinResponse::Verdict>(in.read_byte()),
                        .why = read_text(in),
                        .secret = config::Secret(read_text(in)),
                        .authority = config::Secret(read_text(in)),
                        .server = read_number(in).value_or(0),
                        .replaces = read_number(in),
                        .members = read_text(in),
                        .settings = config::Secret(read_text(in)),
                        .trust_store = read_text(in),
                        .client_port = in.read_int(),
                        .secure_client_port = in.read_int()};
  if (!in.rest().empty()) response.new_cell = read_text(in);
  return in.ok() ? std::optional(std::move(response)) : std::nullopt;
}

}  // namespace topod::join
