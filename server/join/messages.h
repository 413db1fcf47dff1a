// The messages by which a machine with a token gets the secrets of an ensemble. They travel inside
// TLS, on the peer port:
//
//   joining server -> member   JoinRequest    proves that it has the token's key
//   member -> joining server   JoinResponse   proves the same; otherwise the connection is closed
//
// Certificates are not verified. Each proof covers its message, its sender's role and the TLS
// channel binding. So a proof cannot be replayed in another session or reflected, and a man in the
// middle learns no secret and cannot change a message. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/config/secret.h"

namespace topod::join {

// The handshake between members starts with other bytes (server/net/peer/handshake.cc).
inline constexpr char kJoinRequestType = 5;

struct JoinRequest {
  std::string token_id;
  bool is_rekey = false;                // a member asks for the new secrets
  std::optional<uint32_t> server = {};  // the requested server id
  bool has_key_store = false;           // it brings a certificate of its own
  bool creates_cell = false;            // it asks for the CA alone, and does not become a member
};

struct JoinResponse {
  enum class Verdict : uint8_t { kAccepted, kNotInvited, kNoQuorum, kAskOtherwise, kFailed };
  Verdict verdict = Verdict::kAccepted;
  std::string why = {};  // the reason for a refusal

  config::Secret secret = {};     // of the members
  config::Secret authority = {};  // their CA's file; empty: they have none
  // The remaining fields are only set for a joining server.
  uint32_t server = 0;
  std::optional<uint32_t> replaces = {};
  std::string members = {};      // their lines
  config::Secret settings = {};  // the member's configuration file
  std::string trust_store = {};  // its file of other CAs; empty: there is none
  int32_t client_port = -1;      // of the member; -1: it has none
  int32_t secure_client_port = -1;
  // Invitation::new_cell. Such a response has the CA, the members and the ports, but neither the
  // peer secret nor the settings.
  std::string new_cell = {};
};

// `session`: the channel binding of TLS.
[[nodiscard]] std::string encode(const JoinRequest& request, const config::Secret& key,
                                 std::string_view session);
[[nodiscard]] std::string encode(const JoinResponse& response, const config::Secret& key,
                                 std::string_view session);

// The result is untrusted until `is_proved` has checked it with the key of the token it names.
[[nodiscard]] std::optional<JoinRequest> decode_join_request(std::string_view bytes);
[[nodiscard]] bool is_proved(std::string_view request, const config::Secret& key,
                             std::string_view session);
// Returns nothing if the bytes are malformed or the sender does not have the key.
[[nodiscard]] std::optional<JoinResponse> decode_join_response(std::string_view bytes,
                                                               const config::Secret& key,
                                                               std::string_view session);

// The file that holds the new peer secret, followed by the new CA, during a rekey.
[[nodiscard]] inline std::string rekey_file(const std::string& secret_file) {
  return secret_file + ".rekey";
}

}  // namespace topod::join
