#include "tools/ctl/setup/join_client.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <thread>

#include <asio/connect.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>

#include "server/net/peer/frame.h"
#include "server/tls/context.h"
#include "server/tls/session.h"
#include "tools/client/address.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/cli/password.h"

namespace topod::ctl {

namespace {

constexpr auto kConnectPatience = std::chrono::seconds(10);
constexpr auto kAnswerPatience = std::chrono::seconds(60);
constexpr auto kJoinRetryDelay = std::chrono::seconds(1);
// Three small files, and the lines of the members.
constexpr size_t kJoinResponseBytesMax = size_t{4} * 1024 * 1024;

// One connection to a port of members. Errors are sentences.
class JoinConnection {
 public:
  explicit JoinConnection(SSL_CTX& context) : session_(context, std::string()) {}

  tl::expected<void, std::string> open(const client::Address& member) {
    asio::error_code error;
    const auto endpoints = asio::ip::tcp::resolver(io_).resolve(member.host, member.port, error);
    if (error) return tl::unexpected(error.message());
    asio::async_connect(socket_, endpoints, [this](auto result, const auto&) { done_ = result; });
    TRY(await(kConnectPatience));
    std::string nothing;
    session_.receive({}, nothing);
    while (!session_.is_established()) {
      if (const auto more = exchange(kConnectPatience); !more) {
        return tl::unexpected("this is not a peer port, or it does not use TLS (" + more.error() +
                              ")");
      }
    }
    return {};
  }

  // Nothing: it has ended without one.
  tl::expected<std::optional<std::string>, std::string> ask(std::string_view question) {
    std::string frame;
    net::append_peer_frame(frame, question);
    session_.send(frame);
    while (true) {
      const auto next = frames_.next();
      if (next.verdict == net::PeerFrameReader::Verdict::kFrame) return std::string(next.payload);
      if (next.verdict != net::PeerFrameReader::Verdict::kNeedMore) return std::nullopt;
      const auto more = exchange(kAnswerPatience);
      if (!more && done_ == asio::error::eof) return std::nullopt;
      if (!more) return tl::unexpected(more.error());
    }
  }

  // Only a client port agrees to HTTP/2.
  [[nodiscard]] bool is_client_port() const { return session_.has_agreed_protocol(); }
  [[nodiscard]] std::string binding() const { return session_.channel_binding(); }
  [[nodiscard]] std::string own_address() const {
    asio::error_code ignored;
    return socket_.local_endpoint(ignored).address().to_string();
  }

 private:
  tl::expected<void, std::string> await(std::chrono::seconds patience) {
    done_ = asio::error::timed_out;
    io_.restart();
    io_.run_for(patience);
    if (done_) return tl::unexpected(done_.message());
    return {};
  }

  // Sends what the session has to say, and takes what comes next.
  tl::expected<void, std::string> exchange(std::chrono::seconds patience) {
    asio::error_code told_by_reading;
    asio::write(socket_, asio::buffer(session_.output()), told_by_reading);
    session_.output().clear();
    socket_.async_read_some(asio::buffer(piece_), [this](auto result, size_t count) {
      done_ = result;
      received_ = count;
    });
    TRY(await(patience));
    std::string plaintext;
    if (session_.receive({piece_.data(), received_}, plaintext) == tls::Session::Status::kFailed) {
      return tl::unexpected("TLS: " + session_.error());
    }
    std::ranges::copy(plaintext, frames_.writable(plaintext.size()).begin());
    frames_.filled(plaintext.size());
    return {};
  }

  tls::Session session_;
  net::PeerFrameReader frames_{kJoinResponseBytesMax};
  std::array<char, 16'384> piece_{};
  size_t received_ = 0;
  asio::error_code done_;
  asio::io_context io_;
  asio::ip::tcp::socket socket_{io_};
};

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
      tls::parse_key_store(key_store.empty() ? "" : read_file(key_store).value_or(""), {});
  // Whose certificate it shows does not matter: it has to prove that it knows the token.
  const auto context = tls::make_context({.keys = own ? &*own : nullptr,
                                          .peer = config::PeerCertificate::kNone,
                                          .with_tls_1_2 = false});
  if (!context) return failure(ExitCode::kUsage, key_store + ": " + context.error());
  const auto unreachable = [&](const std::string& why) {
    const bool wants_one = why.find("certificate required") != std::string::npos;
    if (!wants_one) return failure(ExitCode::kUnreachable, address + " cannot be reached: " + why);
    return failure(
        ExitCode::kUsage,
        "this ensemble uses your own CA: give this machine's certificate with --key-store");
  };
  static constexpr std::array<unsigned char, 3> kHttp2 = {2, 'h', '2'};
  SSL_CTX_set_alpn_protos(context->get(), kHttp2.data(), kHttp2.size());
  JoinConnection connection(**context);
  const auto opened = connection.open(members->front());
  if (connection.is_client_port()) {
    return failure(ExitCode::kUsage, address +
                                         " is a client port: use the member's peer port, as in the "
                                         "printed command (by default 2888)");
  }
  if (!opened) return unreachable(opened.error());
  request.token_id = token.id;
  const auto answer = connection.ask(encode(request, token.key, connection.binding()));
  if (!answer) return unreachable(answer.error());
  auto response = join::decode_join_response(answer->value_or(""), token.key, connection.binding());
  if (!response) {
    return failure(
        ExitCode::kForbidden,
        address + " does not know this token: " +
            (request.is_rekey ? "run topoctl rekey there to get a valid one"
                              : "it is not a member of the ensemble that issued the token"));
  }
  return Admission{std::move(*response), connection.own_address()};
}

}  // namespace

Result<join::Token> token_from(const std::string& word) {
  const auto text = TRY(word.empty() ? typed_unseen("Token") : word);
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
