// How a machine with a token gets the secrets of an ensemble. Inside TLS, at the port of members:
//
//   newcomer -> member   Knock     with a proof that it has the token's key
//   member -> newcomer   Welcome   with a proof that it has it, too; or the connection ends
//
// Nobody looks at certificates. Each proof covers its message, who says it, and what only the two
// ends of this session of TLS can compute: so it is worth nothing in another session or sent back,
// and somebody in between learns no secret and cannot give other data. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/config/secret.h"

namespace topod::join {

// What members say first begins with other bytes (server/net/peer/handshake.cc).
inline constexpr char kKnockType = 5;

struct Knock {
  std::string token_id;
  bool is_rekey = false;                // a member asks for the new secrets
  std::optional<uint32_t> server = {};  // the number that it wants
  bool has_key_store = false;           // it brings a certificate of its own
};

struct Welcome {
  enum class Verdict : uint8_t { kLetIn, kNotInvited, kNoQuorum, kAskOtherwise, kFailed };
  Verdict verdict = Verdict::kLetIn;
  std::string why = {};  // it was not let in

  config::Secret secret = {};     // of the members
  config::Secret authority = {};  // their CA's file; empty: they have none
  // The rest is for who joins.
  uint32_t server = 0;
  std::optional<uint32_t> replaces = {};
  std::string members = {};      // their lines
  config::Secret settings = {};  // the member's configuration file
  std::string trust_store = {};  // its file of other CAs; empty: there is none
  int32_t client_port = -1;      // of the member; -1: it has none
  int32_t secure_client_port = -1;
};

// `session`: the channel binding of TLS.
[[nodiscard]] std::string encode(const Knock& knock, const config::Secret& key,
                                 std::string_view session);
[[nodiscard]] std::string encode(const Welcome& welcome, const config::Secret& key,
                                 std::string_view session);

// Not to be believed before `is_proved`, which needs the key of the token that it names.
[[nodiscard]] std::optional<Knock> decode_knock(std::string_view bytes);
[[nodiscard]] bool is_proved(std::string_view knock, const config::Secret& key,
                             std::string_view session);
// Nothing: it is none, or of somebody without the key.
[[nodiscard]] std::optional<Welcome> decode_welcome(std::string_view bytes,
                                                    const config::Secret& key,
                                                    std::string_view session);

// Where a member keeps its new secret, and behind that line its new CA, as long as they are being
// handed round.
[[nodiscard]] inline std::string rekey_file(const std::string& secret_file) {
  return secret_file + ".rekey";
}

}  // namespace topod::join
