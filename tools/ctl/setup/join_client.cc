#include "tools/ctl/setup/join_client.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>

#include "server/net/peer/frame.h"
#include "server/tls/context.h"
#include "server/tls/key_files.h"
#include "server/tls/session.h"
#include "tools/client/address.h"
#include "tools/client/blocking_connection.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/data/password.h"

namespace topod::ctl {

namespace {

constexpr auto kConnectPatience = std::chrono::seconds(10);
constexpr auto kAnswerPatience = std::chrono::seconds(60);
constexpr auto kJoinRetryDelay = std::chrono::seconds(1);
// Three small files, and the lines of the members.
constexpr size_t kJoinResponseBytesMax = size_t{4} * 1024 * 1024;

// Returns an empty string if the member closes the connection without a valid frame.
tl::expected<std::string, client::ConnectionError> exchange_frames(
    client::BlockingConnection& connection, std::string_view request) {
  std::string bytes;
  net::append_peer_frame(bytes, request);
  connection.send(bytes);
  net::PeerFrameReader frames(kJoinResponseBytesMax);
  while (true) {
    bytes.clear();
    const auto is_open = connection.receive(bytes);
    if (!is_open && is_open.error().kind == client::ConnectionError::kUnanswered) return "";
    TRY(is_open);
    std::ranges::copy(bytes, frames.writable(bytes.size()).begin());
    frames.filled(bytes.size());
    const auto next = frames.next();
    if (next.verdict == net::PeerFrameReader::Verdict::kFrame) return std::string(next.payload);
    if (next.verdict != net::PeerFrameReader::Verdict::kNeedMore || !*is_open) return "";
  }
}

Failure refusal_of(const std::string& address, const join::JoinResponse& response) {
  switch (response.verdict) {
    case join::JoinResponse::Verdict::kNotInvited:
      return {ExitCode::kForbidden, address + ": " + response.why};
    case join::JoinResponse::Verdict::kNoQuorum:
      return {ExitCode::kUnreachable,
              address + " has no quorum, so no server can join. Run topoctl doctor there"};
    case join::JoinResponse::Verdict::kAskOtherwise: return {ExitCode::kUsage, response.why};
    default: return {ExitCode::kFailed, address + ": " + response.why};
  }
}

// Whatever the verdict is.
Result<Admission> request_join_once(const std::string& address, const join::Token& token,
                                    join::JoinRequest request, const std::string& key_store) {
  auto members = client::parse_addresses(address);
  if (!members || members->size() != 1 || members->front().is_local()) {
    return failure(ExitCode::kUsage,
                   "the member's address must be HOST:PORT. Copy the command again");
  }
  if (!address.ends_with(":" + members->front().port)) members->front().port = "2888";
  const auto own =
      tls::parse_key_store(tls::KeyFiles::read(key_store).value_or(tls::KeyFiles()).bytes, {});
  // Whose certificate it shows does not matter: it has to prove that it knows the token.
  const auto target = tls::make_context({.keys = own ? &*own : nullptr,
                                         .peer = config::PeerCertificate::kNone,
                                         .with_tls_1_2 = false});
  if (!target) return failure(ExitCode::kUsage, key_store + ": " + target.error());
  const auto unreachable = [&](const std::string& why) {
    return failure(ExitCode::kUnreachable, address + " cannot be reached: " + why);
  };
  static constexpr std::array<unsigned char, 3> kHttp2 = {2, 'h', '2'};
  SSL_CTX_set_alpn_protos(target->get(), kHttp2.data(), kHttp2.size());
  client::BlockingConnection connection(kAnswerPatience);
  connection.set_deadline(std::chrono::steady_clock::now() + kConnectPatience);
  if (const auto made = connection.connect(members->front()); !made)
    return unreachable(made.error().why);
  const tls::Session& session = connection.start_tls(**target, own.has_value());
  tl::expected<bool, client::ConnectionError> is_open = true;
  for (std::string none; is_open.value_or(false) && !session.is_established();)
    is_open = connection.receive(none);
  // Only a client port agrees to HTTP/2.
  if (session.has_agreed_protocol()) {
    return failure(ExitCode::kUsage, address +
                                         " is a client port: use the member's peer port, as in the "
                                         "printed command (by default 2888)");
  }
  if (!is_open.value_or(false)) {
    return unreachable("this is not a peer port, or it does not use TLS" +
                       (is_open ? "" : " (" + is_open.error().why + ")"));
  }
  connection.set_deadline(client::BlockingConnection::Time::max());
  request.token_id = token.id;
  const std::string binding = session.channel_binding();
  const auto answer = exchange_frames(connection, encode(request, token.key, binding));
  if (!answer && answer.error().kind == client::ConnectionError::kCertificate && !own) {
    return failure(
        ExitCode::kUsage,
        "this ensemble uses your own CA: give this machine's certificate with --key-store");
  }
  if (!answer) return unreachable(answer.error().why);
  auto response = join::decode_join_response(*answer, token.key, binding);
  if (!response) {
    return failure(
        ExitCode::kForbidden,
        address + " does not know this token: " +
            (request.is_rekey ? "run topoctl rekey there to get a valid one"
                              : "it is not a member of the ensemble that issued the token, or a "
                                "rekey has cancelled the token. Run topoctl invite again"));
  }
  return Admission{std::move(*response), connection.own_address()};
}

}  // namespace

Result<join::Token> token_from(const std::string& word, const std::optional<Failure>& if_none) {
  std::string text = TRY(word.empty() ? typed_unseen("Token") : word);
  if (text.empty() && if_none) return tl::unexpected(*if_none);
  // The printed command comes last, and ends with the token.
  text.erase(0, text.find_last_of(' ') + 1);
  auto token = join::parse_token(text);
  if (!token) return failure(ExitCode::kUsage, token.error());
  return std::move(*token);
}

Result<Admission> request_join(const std::string& address, const join::Token& token,
                               const join::JoinRequest& request, const std::string& key_store,
                               std::chrono::seconds patience) {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  while (true) {
    auto admission = TRY(request_join_once(address, token, request, key_store));
    const join::JoinResponse::Verdict verdict = admission.response.verdict;
    if (verdict == join::JoinResponse::Verdict::kAccepted) return admission;
    if (verdict != join::JoinResponse::Verdict::kNoQuorum ||
        std::chrono::steady_clock::now() >= deadline) {
      return tl::unexpected(refusal_of(address, admission.response));
    }
    std::this_thread::sleep_for(kJoinRetryDelay);
  }
}

}  // namespace topod::ctl
